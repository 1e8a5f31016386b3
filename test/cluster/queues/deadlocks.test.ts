import { cpSync, readFileSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { all, TaskCluster } from '../support/task-cluster.ts'

const tasks = new URL('../support/waiting-tasks.js', import.meta.url)
const failureOf = (result: Promise<unknown>) =>
  result.then(
    () => expect.unreachable(),
    ({ error }) => error,
  )

describe.concurrent('deadlocks', () => {
  test('waits that nest beyond the limit fail once, and the node goes on', async () => {
    await using scene = await TaskCluster.start({ tasks, slots: 1, threads: 1 })
    const { connect } = scene
    expect(await scene.run('tree', [{ connect, depth: 17, width: 1 }])).toMatchObject([{ value: 1 }])
    const message = expect.stringMatching(
      /^deadlock: the task 'tree' waits for job \S+, whose running tasks all wait too/,
    )
    expect(await scene.run('tree', [{ connect, depth: 18, width: 1 }], { attempts: 3 })).toMatchObject([
      { attempt: 1, error: { code: 'TASK_DEADLOCK', message } },
    ])
    const reason = expect.stringContaining('18 waiting tasks hold all slots')
    expect(scene.logs).toContainEqual(expect.objectContaining({ message: 'a task is in a deadlock', reason }))
    expect(await scene.run('square', [3])).toMatchObject([{ value: 9 }])
  })

  test('a task that needs the limits or the order key of its waiter ends the wait with their names', async () => {
    await using scene = await TaskCluster.start({ tasks, slots: 8, threads: 1 })
    const { connect, cluster } = scene
    await cluster.queue('one').configure({ concurrency: 1 })
    await cluster.queue('keyed').configure({ keyConcurrency: 1 })
    const add = async (queue: string, options = {}, task = 'awaits') =>
      (
        await cluster.queue(queue).add(task, { connect, queue, task: 'square', input: 2, options }, options)
      ).result()
    const errors = await Promise.all(
      [
        add('one'),
        add('keyed', { key: 'k' }),
        add('ordered', { orderKey: 'k' }),
        add('own', {}, 'drains'),
      ].map(failureOf),
    )
    expect(errors.map(({ message }) => message)).toEqual([
      expect.stringContaining("waiting tasks use up the concurrency of the queue 'one'"),
      expect.stringContaining("waiting tasks use up the keyConcurrency of the queue 'keyed'"),
      expect.stringContaining("waits for a task 'awaits' of the queue 'ordered', which waits too"),
      expect.stringContaining("waits for a task 'drains' of the queue 'own', which waits too"),
    ])
  })

  test('a long wait for a delayed job, or with a timeout, is no deadlock', async () => {
    await using scene = await TaskCluster.start({ tasks, slots: 1, threads: 1 })
    const { connect, cluster } = scene
    expect(
      await scene.run('tree', [{ connect, depth: 1, width: 2, options: { delayMs: 6_000 } }]),
    ).toMatchObject([{ value: 2 }])
    await cluster.queue('one').configure({ concurrency: 1 })
    const task = await cluster
      .queue('one')
      .add(
        'awaits',
        { connect, queue: 'one', task: 'square', input: 2, wait: { timeoutMs: 6_000 } },
        { attempts: 1 },
      )
    expect(await failureOf(task.result())).toMatchObject({ name: 'TimeoutError' })
  })

  test('nodes lend their slots to each other if the awaited tasks need labels', async () => {
    const node = { tasks, slots: 1, threads: 1 }
    await using scene = await TaskCluster.start(node, { ...node, labels: ['a'] }, { ...node, labels: ['b'] })
    const run = (own: string, other: string) =>
      scene.run(
        'tree',
        [{ connect: scene.connect, depth: 1, width: 3, options: { needs: [other], delayMs: 1_000 } }],
        { needs: [own] },
      )
    expect(await Promise.all([run('a', 'b'), run('b', 'a')])).toMatchObject([[{ value: 3 }], [{ value: 3 }]])
  })

  test('the next leader learns who waits', async () => {
    const node = { tasks, slots: 1, threads: 1 }
    await using scene = await TaskCluster.start(node, { ...node, labels: ['w'] })
    const { connect, cluster } = scene
    await cluster.queue('paused').pause()
    const job = await cluster.submit('awaits', [{ connect, queue: 'paused', task: 'square', input: 5 }], {
      needs: ['w'],
    })
    await eventually(async () => expect(await cluster.queue('paused').stats()).toMatchObject({ waiting: 1 }))
    await scene.nodes[0]!.close()
    await cluster.queue('paused').resume()
    expect(await all(job.results())).toMatchObject([{ value: 25, attempt: 1 }])
  })

  test('a task module with its own copy of the package lends its slot too', async () => {
    await using scene = await TaskCluster.start()
    for (const name of ['core', 'protocol', 'client', 'recipes', 'discovery', 'supervisor', 'cluster'])
      for (const part of ['package.json', 'dist'])
        cpSync(
          new URL(`../../../packages/${name}/${part}`, import.meta.url),
          scene.path(`node_modules/@conclave/${name}/${part}`),
          { recursive: true },
        )
    await scene.join({ tasks: scene.write('tasks.mjs', readFileSync(tasks, 'utf8')) })
    expect(await scene.run('tree', [{ connect: scene.connect, depth: 2, width: 2 }])).toMatchObject([
      { value: 4 },
    ])
  })
})
