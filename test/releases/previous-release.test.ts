// @module-tag ci

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { findDamage } from '@conclave/cluster'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { expect, onTestFailed, test } from 'vitest'
import { builtRelease, PREVIOUS_RELEASE, PREVIOUS_VERSION } from '../../scripts/releases.mjs'
import { conclave, disposable } from '../hub/support/command.ts'
import { libraryOf, TODAY } from '../support/stage.ts'
import { HUB_KEY, SETUP_ACCESS, urlOf } from './data/hub-access.mjs'
import { mixedCluster } from './mixed-cluster.ts'

const WORKER = fileURLToPath(new URL('./hub-worker.mjs', import.meta.url))
const LARGE = 'x'.repeat(600_000)
const tags = ['previous-release']

function start(args: string[], env: Record<string, string>) {
  const child = disposable(new TestProcess(process.execPath, args, { env }))
  onTestFailed(() => void process.stderr.write(child.stderr))
  return child
}

/** A hub whose folder and port outlast its process. */
async function replaceableHub(data: string) {
  const port = await freePort()
  const args = ['hub', '--data', data, '--port', String(port), '--dashboard-port', '0']
  const env = { CONCLAVE_HUB_KEY: HUB_KEY, CONCLAVE_HUB_ACCESS: SETUP_ACCESS }
  let running: TestProcess | undefined
  return {
    url: urlOf('setup', [`127.0.0.1:${port}`]),
    async deploy(checkout: string) {
      if (running !== undefined) expect(await running.terminate(60_000)).toMatchObject({ code: 0 })
      const hub = (running = start([join(checkout, 'packages/conclave/bin/conclave.js'), ...args], env))
      await eventually(() => !hub.isRunning || hub.stderr.includes('The hub serves'))
      expect(hub.isRunning, hub.stderr).toBe(true)
    },
    [Symbol.asyncDispose]: async () => void (await running?.kill()),
  }
}

async function expectCallAndJob(client, task: string): Promise<void> {
  expect(await client.call(task, 3)).toBe(9)
  const values: unknown[] = []
  for await (const { value } of (await client.submit(task, [1, 2])).results({ ordered: true }))
    values.push(value)
  expect(values).toEqual([1, 4])
}

/** Adds a parked flow, a dead letter and a delayed large task. Returns a function that checks and finishes them. */
async function leaveWork(queue) {
  await queue.configure({ failureTask: { task: 'echo' } })
  const flow = await queue.add('flow', 3)
  const large = await queue.add('echo', LARGE, { delayMs: 3_600_000, expiresInMs: 7_200_000 })
  const dead = await queue.add('fails', null, { attempts: 1 })
  await expect(dead.result()).rejects.toThrow('failure 1')
  await eventually(async () => (await flow.info()).steps.length === 3)
  return async () => {
    await flow.send('go', 'on')
    await large.runNow()
    expect(await flow.result()).toEqual([3, 9, 'on'])
    expect((await large.result()) === LARGE).toBe(true)
    expect(await dead.info()).toMatchObject({ state: 'dead', history: [{ logs: [{ text: 'trying' }] }] })
  }
}

/** Starts an at-most-once task. Returns a function that finishes the task, and checks that nothing has disturbed it. */
async function holdTask(queue, worker: TestProcess, file: string) {
  const task = await queue.add('hold', file, { attempts: 1, orderKey: 'held' })
  const starts = () => worker.stdout.split(`started ${file}\n`).length - 1
  await eventually(() => starts() > 0)
  return async () => {
    writeFileSync(file, '')
    expect(await task.result()).toEqual({ attempt: 1, isAborted: false })
    expect(starts()).toBe(1)
  }
}

test('previous release - its hub upgrades and rolls back while both releases work', { tags }, async () => {
  const previous = await builtRelease(PREVIOUS_RELEASE)
  await using folder = temporaryFolder()
  await using hub = await replaceableHub(join(folder.path, 'data'))
  await hub.deploy(previous)
  const env = { CONCLAVE_CONNECT: hub.url }
  await using oldWorker = start([WORKER, previous, 'old'], env)
  await using newWorker = start([WORKER, TODAY, 'new'], env)
  await using oldClient = await (await libraryOf(previous)).connectCluster({ connect: hub.url })
  await using newClient = await (await libraryOf(TODAY)).connectCluster({ connect: hub.url })
  const pairs = [
    { client: oldClient, worker: newWorker, name: 'new' },
    { client: newClient, worker: oldWorker, name: 'old' },
  ]

  for (const [change, checkout] of Object.entries({ upgrade: TODAY, rollback: previous })) {
    const finishers = await Promise.all(
      pairs.flatMap(({ client, worker, name }) => [
        leaveWork(client.queue(name)),
        holdTask(client.queue(name), worker, join(folder.path, `${change}-${name}`)),
      ]),
    )
    if (change === 'rollback')
      expect(await conclave(['downgrade', PREVIOUS_VERSION], env)).toMatchObject({ code: 0 })
    await hub.deploy(checkout)
    await Promise.all(finishers.map(finish => finish()))
    for (const { client, name } of pairs) await expectCallAndJob(client, `${name}#square`)
  }
  expect(await findDamage(newClient.zk, 'default')).toEqual([])
})

test("previous release - its nodes and today's nodes lead and succeed each other", { tags }, async () => {
  const previous = await builtRelease(PREVIOUS_RELEASE)
  await using scene = await mixedCluster()
  await using oldClient = await scene.connectWith(previous)
  const clients = [oldClient, scene.cluster]
  let leader = await scene.join(previous, 'first')
  for (const [nodeId, checkout] of Object.entries({ upgraded: TODAY, 'rolled-back': previous })) {
    const follower = await scene.join(checkout, nodeId, '--labels', nodeId)
    for (const client of clients) {
      const task = await client.queue('q').add('whereAfter', 0, { needs: [nodeId] })
      expect(await task.result()).toBe(nodeId)
      await expectCallAndJob(client, 'square')
    }
    const finishers = await Promise.all(clients.map(client => leaveWork(client.queue('q'))))
    expect(await leader.terminate(60_000)).toMatchObject({ code: 0 })
    await Promise.all(finishers.map(finish => finish()))
    leader = follower
  }
  expect(await findDamage(scene.cluster.zk, 'default')).toEqual([])
})
