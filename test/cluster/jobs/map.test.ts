import type { QueuedTask } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const tasks = new URL('../support/map-tasks.js', import.meta.url)
const sumOfSquares = (count: number) => ((count - 1) * count * (2 * count - 1)) / 6

const errorOf = (task: QueuedTask) =>
  task.result().then(
    value => expect.unreachable(`the task has returned ${JSON.stringify(value)}`),
    failure => failure.error,
  )

/** Resolves to the id of the job, once the task has parked with this many entries. */
const jobOf = (task: QueuedTask, entries = 1) =>
  eventually(async () => {
    const { state, steps } = await task.info()
    return state === 'parked' && steps.length === entries && steps[0]!.jobId
  })

const removal = ({ cluster }: TaskCluster, id: string) =>
  eventually(async () => !(await cluster.zk.getChildren('/conclave/default/jobs')).children.includes(id))

describe('map on one slot', () => {
  let scene: TaskCluster
  beforeAll(async () => void (scene = await TaskCluster.start({ tasks, slots: 1 })))
  afterAll(() => scene[Symbol.asyncDispose]())
  const add = (task: string, input?: unknown, options = {}) =>
    scene.cluster.queue('maps').add(task, input, options)

  test('the inputs are read once, and the job stays until its task has ended', { tags: ['ci'] }, async () => {
    const task = await add('sum', { count: 5_000, log: scene.path('once'), waits: true })
    const jobId = await jobOf(task, 2)
    expect((await task.info()).steps[0]).toMatchObject({
      kind: 'job',
      subject: 'square',
      state: 'succeeded',
    })
    expect(await (await scene.cluster.job(jobId)).record()).toMatchObject({
      state: 'finished',
      parentId: task.id,
    })
    await task.send('go')
    expect(await task.result()).toEqual({ total: sumOfSquares(5_000), taskCount: 5_000, failedCount: 0 })
    expect(scene.lines('once')).toEqual(['inputs'])
    await removal(scene, jobId)
  })

  test('rich and large values arrive in order, and similar names are different jobs', async () => {
    const task = await add('richValues', null, { encoding: 'rich' })
    expect(await task.result()).toEqual([new Date(5), 2n ** 70n, 'a\tb\n😀', true, 0])
  })

  test.each(['exit', 'throw'])('a submission that ends half-way (%s) begins again', async stop => {
    const [log, marker] = [scene.path(stop), scene.path(`${stop}-marker`)]
    const task = await add('sum', {
      count: 1_000,
      padding: 'x'.repeat(1_000),
      stop,
      stopAt: 900,
      marker,
      log,
    })
    expect(await task.result()).toMatchObject({ total: sumOfSquares(1_000), taskCount: 1_000 })
    expect(scene.lines(stop)).toEqual(['inputs', 'inputs'])
  })

  test('a failed task rejects with its error, and a retry of the parent repeats only that task', async () => {
    const [trace, gate] = [scene.path('retry'), scene.path('retry-gate')]
    const task = await add('sum', { count: 3, bad: 1, gate, trace, log: trace, options: { attempts: 1 } })
    expect(await errorOf(task)).toMatchObject({
      code: 'TASKS_FAILED',
      message: expect.stringMatching(
        /^1 of the 3 tasks of job task-\S+-all-squares-\w+ failed, such as task 1: no 1$/,
      ),
      cause: { name: 'RangeError', code: 'E_BAD' },
    })
    scene.write('retry-gate')
    await task.retry()
    expect(await task.result()).toEqual({ total: 5, taskCount: 3, failedCount: 0 })
    expect(scene.lines('retry')).toEqual(['inputs', 'square 0', 'square 1', 'square 2', 'square 1'])
  })

  test('allowFailures resolves with the other results, and a discarded parent takes its job along', async () => {
    const input = { count: 4, bad: 2, gate: scene.path('never') }
    const tolerant = await add('sum', { ...input, options: { allowFailures: true } })
    expect(await tolerant.result()).toEqual({ total: 10, taskCount: 4, failedCount: 1 })
    const strict = await add('sum', input)
    const { jobId } = (await errorOf(strict)).fields
    expect((await scene.cluster.job(jobId)).taskCount).toBe(4)
    await strict.discard()
    await removal(scene, jobId)
  })

  test('cancelling the parent aborts and removes the job', async () => {
    const task = await add('sum', {
      task: 'gated',
      count: 3,
      gate: scene.path('never'),
      trace: scene.path('cancel'),
    })
    const jobId = await jobOf(task)
    await eventually(() => scene.lines('cancel').length > 0)
    await task.cancel()
    await removal(scene, jobId)
    await eventually(() => expect(scene.lines('cancel')).toEqual(['gated 0', 'aborted']))
  })

  test.each([
    ['cancel', 'JOB_CANCELLED', 1],
    ['remove', 'JOB_NOT_FOUND', 2],
  ] as const)('%s of the job rejects, and a retry of the parent goes on', async (action, code, readings) => {
    const [log, gate] = [scene.path(`${action}-log`), scene.path(`${action}-gate`)]
    const task = await add('sum', { task: 'gated', count: 3, gate, log })
    await (await scene.cluster.job(await jobOf(task)))[action]()
    expect(await errorOf(task)).toMatchObject({ code })
    scene.write(`${action}-gate`)
    await task.retry()
    expect(await task.result()).toMatchObject({ total: 5 })
    expect(scene.lines(`${action}-log`)).toHaveLength(readings)
  })

  test.each([
    [{ inputs: 'text' }, "the inputs of the job 'job' must be an array"],
    [{ inputs: 'undefined' }, 'input 1 of the job is undefined'],
    [{ inputs: [], options: { concurrency: 0 } }, 'concurrency is 0; it must be'],
    [{ inputs: [], options: { jobId: 'a' } }, "'jobId'"],
  ])('bad arguments are named: %j', async (input, message) => {
    expect((await errorOf(await add('misuse', input, { attempts: 1 }))).message).toContain(message)
  })
})

test('map - the next leader wakes the parent, and removes the job', async () => {
  const node = { tasks, slots: 1, threads: 1 }
  await using scene = await TaskCluster.start(node, node)
  const [log, gate] = [scene.path('log'), scene.path('gate')]
  const task = await scene.cluster.queue('maps').add('sum', { task: 'gated', count: 4, gate, log })
  const jobId = await jobOf(task)
  await scene.nodes[0]!.close()
  scene.write('gate')
  expect(await task.result()).toMatchObject({ total: 14 })
  expect(scene.lines('log')).toEqual(['inputs'])
  await removal(scene, jobId)
})
