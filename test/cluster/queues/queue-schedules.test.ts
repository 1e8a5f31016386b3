import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { connectCluster } from '@conclave/cluster'
import { TaskCluster } from '../support/task-cluster.ts'

const PERIOD_MS = 50
const cron = () => ({ next: afterMs => (Math.floor(afterMs / PERIOD_MS) + 1) * PERIOD_MS })
const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 4, threads: 1, cron }

test('schedules into a queue - runs never overlap, and each adds one task, also across leaders', async () => {
  await using scene = await TaskCluster.start(NODE, NODE)
  await using cluster = await connectCluster({ connect: scene.connect, cron })
  const queue = cluster.queue('reports')
  const added = () => scene.logs.filter(({ message }) => message === 'a scheduled task is added')
  await queue.pause()
  const options = { queue: 'reports', orderKey: 'k', attempts: 5, encoding: 'rich' } as const
  await cluster.schedule('report', 'often', 'echo', new Date(7), options)
  // This schedule counts the periods that pass.
  await cluster.schedule('clock', 'often', 'echo', 1, { queue: 'clock' })
  const periods = async (count: number) => {
    const { succeeded } = await cluster.queue('clock').stats()
    await eventually(async () => (await cluster.queue('clock').stats()).succeeded >= succeeded + count)
  }
  await periods(3)
  await scene.nodes.find(({ role }) => role === 'leader')!.close()
  await periods(3)
  const [, schedule] = await cluster.schedules.list()
  expect(schedule).toMatchObject({ queue: 'reports', keys: { orderKey: 'k' }, input: new Date(7) })
  expect((await queue.list()).tasks).toMatchObject([{ id: schedule!.lastTaskId, orderKey: 'k' }])

  await queue.resume()
  expect(await cluster.task(schedule!.lastTaskId!).result()).toEqual(new Date(7))
  await eventually(async () => (await queue.stats()).succeeded >= 3)
  for (const name of ['report', 'clock']) await cluster.schedules.pause(name)
  const [clock] = await cluster.schedules.list()
  await cluster.task(clock!.lastTaskId!).result()
  expect((await cluster.queue('clock').stats()).added).toBe(
    added().filter(each => each.queue === 'clock').length,
  )
  expect((await cluster.status()).jobs).toEqual([])
})

test('schedules into a queue - a dead letter ends its run', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { cluster } = scene.nodes[0]!
  await cluster.schedule('failing', 'often', 'needsFile', scene.path('none'), { queue: 'q', attempts: 1 })
  await eventually(async () => (await cluster.queue('q').stats()).dead >= 2)
  expect(await cluster.queue('q').stats()).toMatchObject({ retried: 0, succeeded: 0 })
})

test('schedules into a queue - a task that expires ends its run', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { cluster } = scene.nodes[0]!
  await cluster.queue('q').pause()
  await cluster.schedule('late', 'often', 'echo', 1, { queue: 'q', expiresInMs: 1 })
  await eventually(async () => (await cluster.queue('q').stats()).expired! >= 2)
})

test('schedules - a run that no node can run ends when its schedule names another task', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { cluster } = scene.nodes[0]!
  const targets = { job: {}, task: { queue: 'q', orderKey: 'k' }, unchanged: { queue: 'other' } }
  const lastRuns = async () => (await cluster.schedules.list()).map(each => each.lastJobId ?? each.lastTaskId)
  for (const [name, options] of Object.entries(targets))
    await cluster.schedule(name, 'often', 'gone', 1, options)
  await eventually(async () => !(await lastRuns()).includes(undefined))
  const [jobId, taskId, unchanged] = await lastRuns()
  for (const name of ['job', 'task']) await cluster.schedule(name, 'often', 'echo', 1, targets[name])
  await expect(cluster.task(taskId!).result()).rejects.toMatchObject({ code: 'TASK_CANCELLED' })
  await eventually(async () => (await cluster.queue('q').stats()).succeeded >= 2)
  await eventually(async () => (await lastRuns())[0] !== jobId)
  expect((await cluster.status()).jobs).toContainEqual(
    expect.objectContaining({ id: jobId, state: 'cancelled' }),
  )
  expect(await cluster.task(unchanged!).info()).toMatchObject({ state: 'waiting' })
})

test('schedules into a queue - options that do not go together are refused', async () => {
  await using scene = await TaskCluster.start()
  await using cluster = await connectCluster({ connect: scene.connect, cron })
  for (const [options, reason] of [
    [{ orderKey: 'k' }, 'orderKey needs a queue'],
    [{ queue: 'a/b' }, 'cannot be the name of a queue'],
    [{ queue: 'q', concurrency: 1 }, "concurrency holds for the whole queue; configure the queue 'q'"],
    [{ queue: 'q', deadlineMs: 1 }, 'deadlineMs is an option of jobs'],
    [{ expiresInMs: 1 }, 'expiresInMs needs a queue'],
    [{ queue: 'q', dedupMs: 1 }, 'dedupMs needs a dedupKey'],
    [{ queue: 'q', at: 1 }, "no option 'at'"],
  ] as const)
    await expect(cluster.schedule('s', 'often', 'echo', 1, options)).rejects.toThrow(reason)
  await expect(cluster.schedule('s', 'often', 'echo', 'x'.repeat(300_000), { queue: 'q' })).rejects.toThrow(
    'can have 262144 bytes',
  )
  expect(await cluster.schedules.list()).toEqual([])
})

test('schedules into a queue - each task gets the periods of its schedule', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { cluster } = scene.nodes[0]!
  const periods = { retentionMs: 0, deadLetterMs: 5_000 }
  await cluster.schedule('brief', 'often', 'echo', 1, { queue: 'q', ...periods })
  await eventually(async () => (await cluster.queue('q').stats()).succeeded >= 2)
  expect(await cluster.queue('q').count({ state: 'succeeded' })).toBe(0)
  expect(await cluster.schedules.list()).toMatchObject([{ keys: periods }])
  await expect(cluster.schedule('job', 'often', 'echo', 1, periods)).rejects.toThrow(
    'deadLetterMs needs a queue',
  )
})
