// @module-tag ci

import { findDamage } from '@conclave/cluster'
import { eventually, type TestProcess } from '@conclave/testing'
import { expect, onTestFailed, test } from 'vitest'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { builtRelease, PREVIOUS_RELEASE, PREVIOUS_VERSION } from '../../scripts/releases.mjs'
import { outputOf, printed, Stage, TODAY } from '../support/stage.ts'

const PATIENCE = { timeoutMs: 180_000, everyMs: 100 }
const TIMEOUT_MS = 900_000
const KEYS = 4

/** A program of the previous release's guides: a leader, shards, and a queue whose runs it logs. */
const SHOP = `
import { appendFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'
const cluster = await connectCluster({ defaults: '0.10', closeOnSignal: true })
const shop = cluster.service('shop')
const shards = shop.shards(4, ({ shard }) => shard)
const server = createServer(async ({ url }, response) => {
  try {
    if (url === '/leader') await shop.asLeader(() => {})
    else if (url !== '/') await shards.asOwner(url.slice(1), () => {})
  } catch (error) {
    response.writeHead(error.statusCode ?? 500, error.headers)
  }
  response.end()
})
await shop.register(server.listen(process.env.PORT, '127.0.0.1'))
await cluster.queue('orders').work({
  note: ([key, number]) => (appendFileSync(process.env.RUNS, key + ' ' + number + '\\n'), number),
  flow: async (number, { step, sleep }) => (await sleep('pause', 500), step('double', () => 2 * number)),
}, { concurrency: 8 })
await Promise.all([shop.lead(), shards.serve()])`

/** Repeats each action until the disposal, and collects the errors. */
class Traffic {
  readonly errors: string[] = []
  readonly counts: number[] = []
  readonly #loops: Promise<unknown>[] = []
  #isRunning = true

  repeat(action: (count: number) => Promise<unknown>): void {
    const at = this.counts.push(0) - 1
    const step = async (): Promise<boolean> => {
      await action(this.counts[at]!++).catch(error => this.errors.push(String(error)))
      return !this.#isRunning
    }
    this.#loops.push(eventually(step, { everyMs: 50, timeoutMs: TIMEOUT_MS }))
  }

  /** Waits until each loop has made progress. */
  async untilServed(): Promise<void> {
    const before = [...this.counts]
    await eventually(() => this.counts.every((count, at) => count > before[at]! + 2), PATIENCE)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false
    await Promise.all(this.#loops)
  }
}

test(
  'rolling upgrade - three hubs, a service and busy queues leave the previous release and return, and lose nothing',
  { tags: ['apache-zookeeper', 'previous-release'], timeout: TIMEOUT_MS },
  async () => {
    await using hubs = new ThreeHubs()
    await using old = new Stage(await builtRelease(PREVIOUS_RELEASE))
    await using today = new Stage(TODAY)
    onTestFailed(() => void process.stderr.write(hubs.logs + old.logs + today.logs))
    Object.assign(hubs.env, QUICK_JAVA)
    hubs.program = old.bin
    await hubs.serve()
    const runs = old.write('runs')
    for (const stage of [old, today]) {
      Object.assign(stage.env, { CONCLAVE_CONNECT: hubs.url, RUNS: runs })
      stage.write('app.js', SHOP)
    }
    const startAgent = async (stage: Stage): Promise<TestProcess> => {
      const agent = stage.conclave('up --defaults 0.10 --name shop -n 2 -- node app.js')
      await printed(agent, 'Ctrl-C ends it')
      return agent
    }
    let agent = await startAgent(old)

    const clients = await Promise.all([old, today].map(stage => stage.connect({ defaults: '0.10' })))
    const results: Promise<unknown>[] = []
    const added: string[] = []
    await using traffic = new Traffic()
    for (const [at, client] of clients.entries()) {
      const [shop, queue] = [client.service('shop'), client.queue('orders')]
      const expectResult = (task, expected: number): void =>
        void results.push(
          task.result().then(result => result === expected || `${task.id}: ${result}`, String),
        )
      traffic.repeat(async count =>
        expect((await shop.fetchLeader('/leader')).status, `call ${count}`).toBe(200),
      )
      traffic.repeat(async count =>
        expect((await shop.fetchOwner(`k${count}`, `/k${count}`)).status).toBe(200),
      )
      traffic.repeat(async number => {
        const orderKey = `${at}-${number % KEYS}`
        expectResult(await queue.add('note', [orderKey, number], { orderKey }), number)
        added.push(`${orderKey} ${number}`)
        if (number % 10 === 0) expectResult(await queue.add('flow', number), 2 * number)
      })
    }

    const replaceHubs = async (stage: Stage): Promise<void> => {
      hubs.program = stage.bin
      for (const hub of HUBS) {
        await eventually(async () => (await clients[1].status()).hubs?.survivesLoss, PATIENCE)
        await traffic.untilServed()
        expect(await hubs.processes[hub]!.terminate(60_000)).toMatchObject({ code: 0 })
        await hubs.serve([hub])
      }
    }
    const replaceAgent = async (stage: Stage): Promise<void> => {
      const successor = await startAgent(stage)
      await traffic.untilServed()
      expect(await agent.terminate(60_000)).toMatchObject({ code: 0 })
      agent = successor
      await traffic.untilServed()
    }
    await replaceHubs(today)
    await replaceAgent(today)
    const operator = { CONCLAVE_CONNECT: hubs.env['CONCLAVE_OPERATOR']! }
    await outputOf(today.conclave(`downgrade ${PREVIOUS_VERSION}`, operator))
    await replaceHubs(old)
    await replaceAgent(old)
    await traffic[Symbol.asyncDispose]()

    expect(traffic.errors).toEqual([])
    expect(new Set(await Promise.all(results))).toEqual(new Set([true]))
    // A stable sort keeps the order within each key.
    const byKey = (lines: string[]) => lines.toSorted((a, b) => a.slice(0, 3).localeCompare(b.slice(0, 3)))
    expect(byKey(old.read('runs').trim().split('\n'))).toEqual(byKey(added))
    const admin = await today.connect({ connect: operator.CONCLAVE_CONNECT })
    expect(await findDamage(admin.zk, 'default')).toEqual([])
  },
)
