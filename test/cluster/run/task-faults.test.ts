import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { isStillRunning } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { all, MODES, TaskCluster } from '../support/task-cluster.ts'

const TIMED_OUT = { status: 'failed', error: { name: 'TaskTimeoutError' } }

describe.concurrent.each(MODES)('faulty tasks on one node, with $mode', ({ threads }) => {
  test(
    "a library's promise is awaited, and a failure keeps its causes, codes and fields",
    { tags: ['ci'] },
    async () => {
      await using scene = await TaskCluster.start({ threads })
      const closed = createServer().listen(0, '127.0.0.1')
      await once(closed, 'listening')
      const { port } = closed.address() as AddressInfo
      await once(closed.close(), 'close')
      expect(await scene.run('lazy', [0])).toMatchObject([{ value: 7 }])
      expect(await scene.run('download', [port])).toMatchObject([
        { error: { message: 'fetch failed', cause: { code: 'ECONNREFUSED', fields: { port } } } },
      ])
      expect(scene.logs).toContainEqual(
        expect.objectContaining({
          message: 'an attempt has failed',
          task: 'download',
          reason: expect.stringContaining('(ECONNREFUSED)'),
        }),
      )
      await expect(scene.cluster.call('throwsObject')).rejects.toMatchObject({
        error: { code: 'LIMIT', fields: { status: 429, headers: { authorization: '[hidden]' } } },
      })
    },
  )

  test('a timeout ends the attempt and all its programs, and frees the slot', async () => {
    const tasks = ['convert', 'convertInShell', 'render', 'renderInBackground']
    await using scene = await TaskCluster.start({ threads })
    for (const task of tasks) {
      expect(await scene.run(task, [scene.path(task)], { timeoutMs: 1_000 })).toMatchObject([TIMED_OUT])
      const pids = scene.lines(task).map(Number)
      expect(pids).toHaveLength(1)
      await eventually(() => !isStillRunning({ pid: pids[0]! }), {
        what: `the end of the program of ${task}`,
      })
    }
    expect(await scene.run('echo', [1])).toMatchObject([{ value: 1 }])
  })

  test('a timeout frees the slot of a task that waits in the kernel', async () => {
    await using scene = await TaskCluster.start({ threads })
    execFileSync('mkfifo', [scene.path('pipe')])
    expect(await scene.run('readsPipe', [scene.path('pipe')], { timeoutMs: 200 })).toMatchObject([TIMED_OUT])
    expect(await scene.run('echo', [1])).toMatchObject([{ value: 1 }])
    await scene.nodes[0]!.close()
    closeSync(openSync(scene.path('pipe'), 'r+'))
  })

  test.for([
    ['exit', 'process.exit(3)'],
    ['throw', 'in a callback'],
    ['reject', 'nobody waits'],
    ['loop', 'longer than'],
    ['heap', '32 MB of maxTaskHeapMb'],
  ] as const)('%s - only the culprit fails, and its output survives', async ([how, reason]) => {
    await using scene = await TaskCluster.start({ threads, slots: 4, maxTaskHeapMb: 32 })
    const files = { trace: scene.path('trace'), gate: scene.path('gate') }
    const neighbours = await scene.cluster.submit('gated', [files, files, files], { attempts: 1 })
    await eventually(() => scene.lines('trace').length === 3)
    const job = await scene.cluster.submit('lastWords', [how], {
      attempts: 1,
      timeoutMs: how === 'loop' ? 1_000 : undefined,
    })
    expect(await all(job.outcomes())).toMatchObject([{ error: { message: expect.stringContaining(reason) } }])
    expect((await all(job.events())).slice(-2)).toMatchObject([
      { type: 'log', text: 'first' },
      { type: 'stdout', text: 'last' },
    ])
    scene.write('gate')
    expect(await all(neighbours.results())).toMatchObject([{ attempt: 1 }, { attempt: 1 }, { attempt: 1 }])
  })

  test.for([
    ['reject', 'an unhandled rejection after the end of its task'],
    ['throw', 'an uncaught error after the end of its task'],
    ['exit', undefined],
  ] as const)('late %s of a finished task - fails no other task', async ([how, message]) => {
    await using scene = await TaskCluster.start({ threads })
    const files = { begun: scene.path('begun'), over: scene.path('over') }
    expect(await scene.run('careless', [{ how, ...files }])).toMatchObject([{ status: 'succeeded' }])
    expect(await scene.run('careful', [files])).toMatchObject([{ value: 'done' }])
    if (message !== undefined)
      expect(scene.logs).toContainEqual(expect.objectContaining({ message, task: 'careless' }))
  })

  test('retry - runs the failed tasks again with higher tokens, and later jobs follow', async () => {
    await using scene = await TaskCluster.start({ threads })
    const job = await scene.cluster.submit('failsWithToken', [scene.path('trace')], { attempts: 2 })
    await all(job.outcomes())
    await job.retry()
    expect(await all(job.outcomes())).toMatchObject([{ status: 'failed', attempt: 2 }])
    const runs = scene.lines('trace').map(line => line.split(' ').map(Number))
    expect(runs.map(([attempt]) => attempt)).toEqual([1, 2, 1, 2])
    for (const [i, [, token, term]] of runs.entries()) {
      expect(token).toBeGreaterThan(runs[i - 1]?.[1] ?? 0)
      expect(term).toBe(runs[0]![1])
    }
    expect(await scene.run('echo', [1])).toMatchObject([{ value: 1 }])
  })

  test('a job that no node knows - says so while it waits', async () => {
    await using scene = await TaskCluster.start({ threads })
    const { id } = await scene.cluster.submit('ehco', [1])
    const line = await eventually(() => scene.logs.find(({ message }) => message === 'tasks wait for a node'))
    expect(line).toMatchObject({
      jobId: id,
      reason: expect.stringMatching(/no node has the task 'ehco'.*#echo/),
    })
  })
})

describe.concurrent('several nodes', () => {
  test('attempts and backoff - survive a deployment that replaces every node', async () => {
    await using scene = await TaskCluster.start({}, {})
    const options = { attempts: 2, backoff: { delayMs: 3_600_000 } }
    const job = await scene.cluster.submit('failsWithToken', [scene.path('trace')], options)
    await eventually(() => scene.logs.some(({ message }) => message === 'an attempt has failed'))
    await eventually(() => scene.cluster.zk.exists(`/conclave/default/jobs/${job.id}/attempts-0`))
    for (const old of scene.nodes.splice(0)) {
      await scene.join()
      await old.close()
    }
    // Older jobs come first, so the failed task would run before this one.
    expect(await scene.run('echo', [1])).toMatchObject([{ value: 1 }])
    expect(scene.lines('trace')).toHaveLength(1)
    expect(await job.record()).toMatchObject({ state: 'submitted' })
  })

  test('one long task among many short ones - delays neither those before it nor those behind it', async () => {
    await using scene = await TaskCluster.start({}, {}, {})
    const inputs = Array.from({ length: 3_000 }, (_, index) => (index === 2_979 ? scene.path('gate') : null))
    const job = await scene.cluster.submit('blocksOrEnds', inputs)
    const order: number[] = []
    for await (const { index, attempt } of job.results()) {
      expect(attempt).toBe(1)
      if (order.push(index) === 2_999) scene.write('gate')
    }
    expect(order.at(-1)).toBe(2_979)
  })
})

describe.concurrent('shared threads', () => {
  test('100 tasks run at a time in one thread, and each keeps its own log', async () => {
    await using scene = await TaskCluster.start({ slots: 100, threads: 1 })
    const files = { trace: scene.path('trace'), gate: scene.path('gate') }
    const job = await scene.cluster.submit<string>('gated', Array(150).fill(files))
    await eventually(() => scene.lines('trace').length >= 100)
    expect(await scene.cluster.call('echo', 'not behind them')).toBe('not behind them')
    expect(scene.lines('trace')).toHaveLength(100)
    scene.write('gate')
    expect(new Set((await all(job.results())).map(({ value }) => value.threadId)).size).toBe(1)
    const events = await all(job.events())
    expect(events).toHaveLength(150)
    for (const event of events)
      expect(event).toMatchObject({ text: `log of ${(event as { index: number }).index}` })
  })

  test('large results of tasks that run at the same time - are not mixed up', async () => {
    await using scene = await TaskCluster.start({ slots: 6, threads: 1 })
    const inputs = 'abcdef'.split('').map((text, i) => [text, i % 2 === 0 ? 1_000_000 : 100_000] as const)
    const outcomes = await scene.run('large', inputs)
    expect(
      outcomes.map((each, i) => 'value' in each && each.value === inputs[i]![0].repeat(inputs[i]![1])),
    ).toEqual(inputs.map(() => true))
  })

  test('more threads than slots - are refused', async () => {
    await using scene = await TaskCluster.start()
    await expect(scene.join({ slots: 2, threads: 3 })).rejects.toThrow(
      'threads is 3; it must be a whole number from 1 to the 2 slots',
    )
  })
})
