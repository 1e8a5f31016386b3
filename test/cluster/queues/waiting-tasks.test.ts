import type { TaskOutcome } from '@conclave/cluster'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { MODES, TaskCluster } from '../support/task-cluster.ts'

const tasks = new URL('../support/waiting-tasks.js', import.meta.url)
const valuesOf = (outcomes: TaskOutcome<unknown>[]) =>
  outcomes.map(each => (each.status === 'succeeded' ? each.value : each))

describe.each(MODES)('tasks that wait on one slot, with $mode', ({ threads }) => {
  let scene: TaskCluster
  beforeAll(async () => void (scene = await TaskCluster.start({ tasks, slots: 1, threads })))
  afterAll(() => scene[Symbol.asyncDispose]())

  test('more tasks than the node can lend slots to each await a job, nested twice', async () => {
    const input = { connect: scene.connect, depth: 2, width: 2, options: { concurrency: 1 } }
    const outcomes = await scene.run('tree', Array(20).fill(input), { priority: 1 })
    expect(valuesOf(outcomes)).toEqual(Array(20).fill(4))
  })

  test('an awaited task overtakes the tasks of its own queue and name, which would wait too', async () => {
    const { connect } = scene
    const inner = (n: number) => ({ connect, queue: 'same', task: 'square', input: n })
    const added = await scene.cluster.queue('same').addMany(
      Array.from({ length: 20 }, (_, n) => ({
        task: 'awaits',
        input: { connect, queue: 'same', task: 'awaits', input: inner(n) },
      })),
    )
    expect(await Promise.all(added.map(task => task.result()))).toEqual(added.map((_, n) => n * n))
  })

  test('a task awaits a durable call, a flow with a child, or an empty queue', async () => {
    const { connect } = scene
    expect(valuesOf(await scene.run('calls', [{ connect, n: 3 }]))).toEqual([9])
    expect(valuesOf(await scene.run('awaits', [{ connect, queue: 'f', task: 'flow', input: 4 }]))).toEqual([
      16,
    ])
    expect(valuesOf(await scene.run('drains', [{ connect, queue: 'd' }]))).toEqual(['drained'])
  })
})
