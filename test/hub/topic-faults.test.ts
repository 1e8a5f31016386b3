// oxlint-disable-next-line no-restricted-imports -- the delays are the injected faults, and wait for no result
import { setTimeout as sleep } from 'node:timers/promises'
import { deferred, shuffle } from '@conclave/core'
import { eventually, FaultProxy, seededRandom } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { startHubProcess } from '../../bench/support/hub-process.ts'
import { BroadcastHistory } from '../../packages/recipes/test/support/broadcasting.ts'
import { root } from '../architecture/repository.ts'
import { seeds } from '../support/seeds.ts'

const PATIENCE = { timeoutMs: 120_000 }
const MIX = { kill: 10, freeze: 15, loseReplies: 30, loseRequests: 20, expire: 12, stall: 10, restore: 3 }

test.each(seeds(1))(
  'topics - 100 faults lose no message in silence, with seed %i',
  { timeout: 1_200_000 },
  async seed => {
    const hub = await startHubProcess([], root)
    onTestFinished(() => hub[Symbol.asyncDispose]())
    const [random, history, url] = [seededRandom(seed), new BroadcastHistory(), new URL(hub.connectString)]
    const replicas = []
    for (const name of ['a', 'b', 'c']) {
      const proxy = await FaultProxy.start({ host: '127.0.0.1', port: Number(url.port) })
      const connect = hub.connectString.replace(url.host, proxy.connectString)
      const cluster = await connectCluster({ connect, sessionTimeoutMs: 2_000, logger: { log() {} } })
      onTestFinished(() => cluster.close().then(() => proxy.close()))
      const replica = {
        proxy,
        zk: cluster.zk,
        publish: bytes => history.publish(cluster.topic('news'), name, bytes),
      }
      await history.subscribe(cluster.topic('news'), () => replica.stall?.promise)
      replicas.push(replica)
    }
    await hub.backUp()
    const sending = []
    const traffic = setInterval(
      () => sending.push(replicas[sending.length % 3].publish(sending.length % 7 === 0 ? 3_000 : 0)),
      20,
    )
    onTestFinished(() => clearInterval(traffic))

    const lose =
      direction =>
      async ({ proxy }) => {
        proxy.hold(direction)
        await sleep(150)
        proxy.cut()
        proxy.heal()
      }
    const faults = {
      kill: () => hub.restart(),
      restore: () => hub.restore(),
      loseReplies: lose('toClient'),
      loseRequests: lose('toServer'),
      async freeze() {
        process.kill(hub.pid, 'SIGSTOP')
        await sleep(random.float() * 2_500)
        process.kill(hub.pid, 'SIGCONT')
      },
      async expire({ proxy, zk }, other) {
        const mark = () => zk.create('/alive-', null, { mode: 'ephemeralSequential' })
        const { path } = await eventually(mark, PATIENCE)
        proxy.hold()
        await eventually(async () => (await other.zk.exists(path)) === null, PATIENCE)
        proxy.heal()
      },
      async stall(replica, other) {
        replica.stall = deferred()
        for (let i = 0; i < 80; i++) await other.publish(60_000)
        replica.stall.resolve()
      },
    }
    const plan = shuffle(
      random,
      Object.entries(MIX).flatMap(([name, count]) => Array(count).fill(name)),
    )
    expect(plan).toHaveLength(100)
    for (const name of plan) {
      const [victim, other] = shuffle(random, [...replicas])
      await faults[name](victim, other)
      // Half of the faults hit before the victim has recovered from the previous fault.
      if (random.float() < 0.5) await victim.publish()
    }
    clearInterval(traffic)
    await Promise.all(sending)
    const finals = []
    await eventually(async () => {
      finals.push(await replicas[0].publish())
      return finals.some(id => history.hasReachedAll(id))
    }, PATIENCE)
    const isDue = id => id < finals[0]
    history.check(isDue)

    // The check must notice gaps that go unreported.
    const complete = [...history.seen]
    history.seen.splice(0, 3, ...complete.map(events => events.filter(({ reason }) => reason !== 'behind')))
    expect(() => history.check(isDue)).toThrow('lost in silence')
    expect(complete.map(events => events.some(({ reason }) => reason === 'reset'))).toEqual([
      true,
      true,
      true,
    ])
    for (const events of complete) expect(events.length).toBeGreaterThan(history.sent.length / 3)
  },
)
