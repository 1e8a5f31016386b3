import { eventually } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { MODES, TaskCluster } from '../support/task-cluster.ts'

const TASKS = new URL('../support/queue-tasks.js', import.meta.url)
const NAMES = Array.from({ length: 12 }, (_, index) => String(index))

describe.for(MODES)('tasks that a worker holds in advance, with $mode', ({ threads }) => {
  let scene: TaskCluster
  beforeAll(async () => void (scene = await TaskCluster.start({ tasks: TASKS, slots: 1, threads })))
  afterAll(() => scene[Symbol.asyncDispose]())

  /** The first task runs until the file `name.gate` exists. The worker has further tasks. */
  async function fill(name: string) {
    const queue = scene.cluster.queue(name)
    const [trace, gate] = [scene.path(name), scene.path(`${name}.gate`)]
    // After short tasks, a thread gets several at once.
    const warm = { trace: scene.path('warm'), name: 'warm' }
    await queue.addMany(Array.from({ length: 60 }, () => ({ task: 'traced', input: warm })))
    await queue.drained()
    const tasks = await queue.addMany(
      NAMES.map(each => ({ task: 'traced', input: { trace, gate, name: each } })),
    )
    await eventually(() => scene.lines(name).length > 0)
    expect(await queue.stats()).toMatchObject({ running: 1, waiting: 11 })
    return {
      queue,
      tasks,
      starts: () => scene.lines(name).flatMap(line => /^start (.*)/.exec(line)?.[1] ?? []),
    }
  }

  test('can be changed, unlike the task that has begun', async () => {
    const { queue, tasks, starts } = await fill('changed')
    expect([await tasks[5]!.change({ priority: 1 }), await tasks[0]!.change({ priority: 1 })]).toEqual([
      true,
      false,
    ])
    scene.write('changed.gate')
    await queue.drained()
    expect(starts()).toEqual(['0', '5', ...NAMES.slice(1).filter(name => name !== '5')])
  })

  test('do not begin after a pause, and keep their places and attempts', async () => {
    const { queue, tasks, starts } = await fill('paused')
    await queue.pause()
    scene.write('paused.gate')
    await tasks[0]!.result()
    expect(await queue.stats()).toMatchObject({ running: 0, waiting: 11 })
    expect(starts()).toEqual(['0'])
    await queue.resume()
    await queue.drained()
    expect(starts()).toEqual(NAMES)
    expect(await tasks[1]!.info()).toMatchObject({ attempts: 1 })
  })

  test('return to the leader when the concurrency falls', async () => {
    const { queue } = await fill('lowered')
    await queue.configure({ concurrency: 1 })
    expect(await queue.stats()).toMatchObject({ running: 1, waiting: 11 })
    scene.write('lowered.gate')
    await queue.drained()
  })

  test('do not begin after their cancellation', async () => {
    const { queue, tasks, starts } = await fill('cancelled')
    expect(await tasks[1]!.cancel()).toBe(true)
    scene.write('cancelled.gate')
    await queue.drained()
    expect(starts().sort()).toEqual(NAMES.filter(name => name !== '1').sort())
  })
})
