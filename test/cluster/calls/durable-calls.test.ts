import { CallFailedError, connectCluster } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 4, threads: 1 }
const durable = true

let scene: TaskCluster
beforeAll(async () => {
  scene = await TaskCluster.start({ ...NODE, nodeId: 'only' })
  await eventually(() => scene.nodes[0]!.role === 'leader')
})
afterAll(() => scene[Symbol.asyncDispose]())

const calls = (cluster = scene.cluster) => cluster.queue('conclave.calls')

test('durable calls - are tasks of a queue, also with large values', async () => {
  expect(await scene.cluster.call('context', null, { durable })).toMatchObject({ queue: 'conclave.calls' })
  const large = 'x'.repeat(2_000_000)
  expect((await scene.cluster.call('echo', large, { durable })) === large).toBe(true)
})

test('durable calls - a failure names the node, uses all attempts, and leaves no dead letter', async () => {
  const input = { trace: scene.path('failing'), name: 'f', failures: 9 }
  const error = await scene.cluster.call('traced', input, { durable, attempts: 2 }).catch(thrown => thrown)
  expect(error).toBeInstanceOf(CallFailedError)
  expect(error).toMatchObject({ nodeId: 'only', error: { message: 'attempt 2' } })
  expect((error as CallFailedError).error).not.toHaveProperty('workerId')
  expect((await calls().stats()).dead).toBe(0)
})

test('durable calls - an abort and a timeout cancel the task', async () => {
  const { cancelled } = await calls().stats()
  const aborting = new AbortController()
  const input = { trace: scene.path('aborted'), name: 'a', gate: scene.path('never') }
  const call = scene.cluster.call('traced', input, { durable, signal: aborting.signal })
  await eventually(() => scene.lines('aborted').length === 1)
  aborting.abort()
  await expect(call).rejects.toMatchObject({ code: 'ABORTED', outcome: 'unknown' })
  await eventually(async () => (await calls().stats()).cancelled === cancelled + 1)
  await expect(scene.cluster.call('unknown', 1, { durable, timeoutMs: 300 })).rejects.toMatchObject({
    code: 'TIMEOUT',
  })
  await calls().drained()
})

test('durable calls - the task outlives its caller, and the queue lists its result', async () => {
  const input = { trace: scene.path('orphan'), name: 'orphan', gate: scene.path('orphan-gate') }
  const caller = await connectCluster({ connect: scene.connect })
  const call = caller.call('traced', input, { durable }).catch(({ code }) => code)
  await eventually(() => scene.lines('orphan').length === 1)
  await caller.close()
  expect(await call).toBe('CLOSED')
  scene.write('orphan-gate')
  await calls().drained()
  expect((await calls().list({ state: 'succeeded' })).tasks).toContainEqual(
    expect.objectContaining({ task: 'traced', result: 'orphan' }),
  )
})

test('ended tasks - are listed page by page, also from the pages of a fold', async () => {
  const queue = scene.cluster.queue('listed')
  const inputs = Array.from({ length: 30 }, (_, number) => `${number}`.padEnd(200_000))
  const ids: string[] = []
  for (const input of inputs) ids.push((await queue.add('echo', input)).id)
  await queue.drained()
  await (await queue.add('echo', 1, { delayMs: 86_400_000 })).cancel()
  const listed: string[] = []
  let after: string | undefined
  do {
    const page = await queue.list({ state: 'succeeded', after, limit: 4 })
    listed.push(...page.tasks.map(({ id }) => id))
    after = page.next
  } while (after !== undefined)
  expect(listed).toEqual(ids)
  expect((await queue.list({ state: 'cancelled' })).tasks).toHaveLength(1)
})

test('durable calls - an abort cancels the task even while no node runs', async () => {
  await using own = await TaskCluster.start(NODE)
  await eventually(() => own.nodes[0]!.role === 'leader')
  await calls(own.cluster).pause()
  const aborting = new AbortController()
  const call = own.cluster.call('echo', 1, { durable, signal: aborting.signal })
  await eventually(async () => (await calls(own.cluster).stats()).waiting === 1)
  await own.nodes[0]!.close()
  aborting.abort()
  await expect(call).rejects.toMatchObject({ code: 'ABORTED' })
  await own.cluster.close()
  const { cluster } = await own.join(NODE)
  await eventually(async () => (await calls(cluster).stats()).cancelled === 1)
})
