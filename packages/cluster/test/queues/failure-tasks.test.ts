import { expect, test } from 'vitest'
import type { FailedTask } from '../../src/queues/model/views.ts'
import { die, startScene, type Context } from '../support/queues/control-scene.ts'

const failureTask = { task: 'report' }
const isReport = (input: unknown): input is FailedTask => typeof input === 'object' && input !== null

/** Dies unless it is a failure task. */
const reporting = (input: unknown) => (isReport(input) ? input.id : die())

test('failure task - gets the ids, the names and the error, also in a full queue without dead letters', async () => {
  await using scene = await startScene(reporting)
  const { queue, does, producer } = scene
  const alerts = producer.queue('alerts', 100)
  await does(alerts.configure({ maxBytes: 1, isPaused: true }))
  await does(alerts.add('work'))
  await expect(does(alerts.add('work'))).rejects.toThrow('is full')
  await does(queue.configure({ failureTask: { task: 'report', queue: 'alerts' }, deadLetterMs: 0 }))
  const task = await does(queue.add('work', 1, { id: 'order-17' }))
  expect(await scene.endOf(task)).toBe('TASK_FAILED')
  const { error } = await does(task.info())
  expect((await does(alerts.list({ task: 'report' }))).tasks.map(({ input }) => input)).toEqual([
    { id: task.id, ownId: 'order-17', queue: 'q', task: 'work', input: 1, error },
  ])
})

test.for([1, 2, 3, 4, 5, 6])(
  'failure task - comes once if the leader dies at moment %i of its writes',
  { tags: ['ci'] },
  async moment => {
    await using scene = await startScene(reporting)
    const { world, queue, does } = scene
    await does(queue.configure({ failureTask, isPaused: true }))
    const task = await does(queue.add('work', 1))
    world.onWrite = leader => {
      if (--moment !== 0) return 'pass'
      world.kill(leader)
      void scene.start()
      return 'cut'
    }
    await does(queue.resume())
    await scene.endOf(task)
    await does(queue.drained())
    expect(moment).toBeLessThanOrEqual(0)
    expect(await does(queue.stats())).toMatchObject({ added: 2, dead: 1, succeeded: 1 })
  },
)

test('failure task - neither it nor its child adds another, also after a retry under a new leader', async () => {
  await using scene = await startScene((input: unknown, { spawn }: Context) =>
    isReport(input) ? spawn('child', 'work', 1) : die(),
  )
  const { queue, does, producer } = scene
  const other = producer.queue('r')
  await does(queue.configure({ failureTask: { task: 'report', queue: 'r' } }))
  await does(other.configure({ failureTask: { task: 'report', queue: 'q' } }))
  await scene.endOf(await does(queue.add('work', 1)))
  await does(other.drained())
  await scene.takeOver()
  await does(other.retryDead())
  await does(other.drained())
  expect(await does(queue.stats())).toMatchObject({ added: 1, dead: 1 })
  expect(await does(other.stats())).toMatchObject({ added: 2, dead: 2, failed: 4 })
})

test('failure task - a child and its parent each get one', async () => {
  await using scene = await startScene((input: unknown, { spawn }: Context) =>
    input === 'parent' ? spawn('child', 'other', 1) : reporting(input),
  )
  const { queue, does } = scene
  await does(queue.configure({ failureTask }))
  const parent = await does(queue.add('work', 'parent'))
  await does(queue.drained())
  expect(scene.begun.filter(isReport)).toMatchObject([
    { task: 'other', parentId: parent.id },
    { id: parent.id },
  ])
})

test('failure task - refuses a setting that names no task or no queue', async () => {
  await using scene = await startScene()
  for (const bad of ['report', {}, { task: '' }, { task: 'a', queue: 'a/b' }, { task: 'a', attempts: 1 }])
    await expect(scene.queue.configure({ failureTask: bad as never })).rejects.toThrow('it must be { task }')
})

test('failure task - gets a copy of an input of up to 16 KiB, in its encoding', async () => {
  await using scene = await startScene(reporting)
  const { queue, does, producer } = scene
  const alerts = producer.queue('alerts')
  await does(alerts.pause())
  await does(queue.configure({ failureTask: { task: 'report', queue: 'alerts' }, deadLetterMs: 0 }))
  const fits = 'x'.repeat(16 * 1024 - 2)
  for (const [input, encoding] of [[fits], [`${fits}x`], [7n, 'rich']] as const)
    await scene.endOf(await does(queue.add('work', input, { encoding })))
  const { tasks } = await does(alerts.list())
  const reports = await does(Promise.all(tasks.map(({ id }) => alerts.task(id).input())))
  expect(reports.map(report => (report as FailedTask).input)).toEqual([fits, undefined, 7n])
})
