// @module-tag ci

import '../support/pauses/virtual-modules.ts'
import { expect, test } from 'vitest'
import { CLAIM_MS, SHORT_CLAIM_MS } from '../../src/dispatch/module-precedence.ts'
import { refusalOf, withApplications, type Applications } from '../support/applications.ts'

const HANDLERS = { resize: () => 'handler' }
const ADVICE = "no node has a task module with 'resize'; to run a handler, write q#resize"

async function valuesOf(job) {
  const values = new Set()
  for await (const { value } of (await job).results()) values.add(value)
  return [...values].join()
}

function joinModule({ world }: Applications, nodeId: string, runMs = 0) {
  return world.join(nodeId, () => ({ resize: () => world.sleep(runMs).then(() => 'module') }))
}

const askAll = cluster =>
  Promise.all([
    valuesOf(cluster.submit('resize', [1, 2])),
    cluster.call('resize', 1, { durable: true, timeoutMs: 2 * CLAIM_MS }),
    cluster.call('resize', 1, { timeoutMs: 60_000 }),
  ])

test.for(['module', 'handler'])(
  'namesakes - jobs and calls wait while the node of a task module restarts; the leader has the %s',
  leader =>
    withApplications(async scene => {
      const [app, client] = [await scene.connect('app'), await scene.connect('client')]
      if (leader === 'handler') await app.work(HANDLERS)
      const node = await joinModule(scene, 'first')
      if (leader === 'module') await app.work(HANDLERS)
      await scene.world.sleep(1_000)
      await node.close()
      const answers = askAll(client.cluster)
      expect(await refusalOf(client.cluster.call('resize', 1, { timeoutMs: 20_000 }))).toContain(ADVICE)
      expect(scene.logged('tasks wait for a node')[0].reason).toBe(ADVICE)
      expect(await client.cluster.call('q#resize')).toBe('handler')
      expect(await (await client.queue.add('resize')).result()).toBe('handler')
      await joinModule(scene, 'second')
      expect(await answers).toEqual(['module', 'module', 'module'])
    }),
)

test('namesakes - work waits for the task module if the handler first appears during its restart', () =>
  withApplications(async scene => {
    const [app, client] = [await scene.connect('app'), await scene.connect('client')]
    const node = await joinModule(scene, 'first')
    await scene.world.sleep(1_000)
    await node.close()
    await app.work(HANDLERS)
    const answers = askAll(client.cluster)
    await scene.world.sleep(SHORT_CLAIM_MS - 5_000)
    await joinModule(scene, 'second')
    expect(await answers).toEqual(['module', 'module', 'module'])
  }))

test('namesakes - a job stays with its task module for good, also under the next leader', () =>
  withApplications(async scene => {
    const [app, client] = [await scene.connect('app'), await scene.connect('client')]
    const node = await joinModule(scene, 'first', 3_000)
    const values = valuesOf(client.cluster.submit('resize', Array(40).fill(1)))
    await scene.world.sleep(2_000)
    await node.close()
    await app.work(HANDLERS)
    // No handler has met this module, so new work waits only for a usual restart.
    await scene.world.sleep(SHORT_CLAIM_MS)
    expect(await askAll(client.cluster)).toEqual(['handler', 'handler', 'handler'])
    await scene.world.sleep(CLAIM_MS + 10_000)
    await joinModule(scene, 'second')
    expect(await values).toBe('module')
  }))

test('namesakes - the name of a removed task module passes to its handler, across a change of the leader', () =>
  withApplications(async scene => {
    const [a, b] = [await scene.connect('a'), await scene.connect('b')]
    await a.work(HANDLERS)
    await b.work(HANDLERS)
    const node = await joinModule(scene, 'first')
    await scene.world.sleep(1_000)
    await node.close()
    await scene.world.sleep(CLAIM_MS - 30_000)
    await a.cluster.close()
    expect(await refusalOf(b.cluster.call('resize', 1, { timeoutMs: 20_000 }))).toContain(ADVICE)
    expect(await askAll(b.cluster)).toEqual(['handler', 'handler', 'handler'])
  }))
