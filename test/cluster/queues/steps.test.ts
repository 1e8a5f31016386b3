// @module-tag ci

import type { QueuedTask } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { MODES, TaskCluster } from '../support/task-cluster.ts'

const tasks = new URL('../support/flow-tasks.js', import.meta.url)

const parked = (task: QueuedTask, name: string) =>
  eventually(async () => {
    const { state, steps } = await task.info()
    return expect([state, steps.at(-1)?.name]).toEqual(['parked', name])
  })

const errorOf = (task: QueuedTask) =>
  task.result().then(
    value => expect.unreachable(`the task has returned ${JSON.stringify(value)}`),
    failure => failure.error,
  )

describe.each(MODES)('steps on one slot, with $mode', ({ threads }) => {
  let scene: TaskCluster
  beforeAll(async () => void (scene = await TaskCluster.start({ tasks, slots: 1, threads })))
  afterAll(() => scene[Symbol.asyncDispose]())
  const add = (task: string, input?: unknown, options = {}) =>
    scene.cluster.queue('flows').add(task, input, options)

  test(
    'a flow runs each step and each child once, and holds no slot while it waits',
    { tags: ['quick'] },
    async () => {
      const task = await add('publish', { trace: scene.path('publish'), photos: ['a', 'b'] })
      await parked(task, 'approved')
      expect(await (await add('echo', 1)).result()).toBe(1)
      await task.send('approved', 'Ada')
      const images = ['small a', 'small b']
      expect(await task.result()).toEqual({ id: 'create', images, approver: 'Ada', line: 'announce' })
      expect(scene.lines('publish')).toEqual(['create', ...images, 'announce'])
    },
  )

  test('a task that ends its thread goes on behind its recorded steps', async () => {
    expect(await (await add('exitsOnce', { trace: scene.path('exits') })).result()).toBe('last')
    expect(scene.lines('exits')).toEqual(['first', 'exit', 'last'])
  })

  test('a step runs again after its own timeout and backoff', async () => {
    const task = await add(
      'timesOutOnce',
      { trace: scene.path('limited'), gate: scene.path('never') },
      { attempts: 1 },
    )
    expect([await task.result(), scene.lines('limited')]).toEqual([2, ['STEP_TIMEOUT']])
  })

  test('a cancelled step frees its slot', async () => {
    const task = await add('gatedStep', { trace: scene.path('cancelled'), gate: scene.path('never') })
    await eventually(() => expect(scene.lines('cancelled')).toContain('gated'))
    await task.cancel()
    expect(await (await add('echo', 2)).result()).toBe(2)
    expect(scene.logs.map(({ message }) => message).join()).not.toContain('did not end')
  })

  test('a child exists when its parent returns without awaiting it', async () => {
    expect(await (await add('forgets', { trace: scene.path('forgets') })).result()).toBe('done')
    await eventually(() => expect(scene.lines('forgets')).toEqual(['small orphan']))
  })
})

describe('steps', () => {
  let scene: TaskCluster
  beforeAll(async () => void (scene = await TaskCluster.start({ tasks, slots: 8, threads: 1 })))
  afterAll(() => scene[Symbol.asyncDispose]())
  const add = (task: string, input?: unknown, options = {}) =>
    scene.cluster.queue('flows').add(task, input, options)

  test('a flow can return the values of sleeps and of steps without a value', async () => {
    expect(await (await add('returnsVoids')).result()).toEqual([null, null, 1])
  })

  test('events that arrive early are kept, in their order', async () => {
    const queue = scene.cluster.queue('early')
    await queue.pause()
    const task = await queue.add('twoEvents')
    for (const vote of ['yes', 'no']) await task.send('vote', vote)
    await queue.resume()
    expect(await task.result()).toEqual(['yes', 'no'])
  })

  test('a wait times out without further attempts, and a retry waits again', async () => {
    const task = await add('waits', { options: { timeoutMs: 1 } })
    expect(await errorOf(task)).toMatchObject({
      code: 'EVENT_TIMEOUT',
      message: "the event 'go' did not arrive within 1 ms",
    })
    expect(await task.info()).toMatchObject({ state: 'dead', attempts: 1 })
    const queue = scene.cluster.queue('flows')
    await queue.pause()
    await task.retry()
    await task.send('go', 7)
    await queue.resume()
    expect(await task.result()).toBe(7)
  })

  test('a race has the same winner in every run', async () => {
    const task = await add('races')
    await parked(task, 'b')
    await task.send('b', 'winner')
    await parked(task, 'end')
    await task.send('a', 'loser')
    await task.send('end')
    expect(await task.result()).toBe('winner')
  })

  test('the loser of a race does not park a task that stores a large result', async () => {
    expect(await (await add('returnsMuch', { size: 300_000 })).result()).toHaveLength(300_000)
  })

  test('an event reaches a task while its step runs', async () => {
    const task = await add('stepOrEvent', { gate: scene.path('race-gate') })
    await eventually(async () => expect((await task.info()).steps).toHaveLength(1))
    await task.send('go', 'event')
    expect(await task.result()).toBe('event')
    scene.write('race-gate')
  })

  test("a child's failure rejects with the whole error", async () => {
    const task = await add('catchesChild', { trace: scene.path('caught'), gate: scene.path('never') })
    expect(await task.result()).toEqual({
      isTypeError: true,
      message: 'the upload failed',
      code: 'E_UPLOAD',
      status: 503,
      cause: 'ECONNREFUSED',
    })
  })

  test('a retry goes on from the failed step, also through nested children', async () => {
    const task = await add('nested', { depth: 2, trace: scene.path('nested'), gate: scene.path('mended') })
    expect(await errorOf(task)).toMatchObject({ code: 'E_UPLOAD', fields: { status: 503 } })
    const lines = ['before 2', 'before 1', 'before 0', 'picky', 'picky']
    expect(scene.lines('nested')).toEqual(lines)
    scene.write('mended')
    await task.retry()
    expect(await task.result()).toBe('mended')
    expect(scene.lines('nested')).toEqual([...lines, 'picky'])
  })

  const childOf = async (task: QueuedTask) => {
    await parked(task, 'child')
    return scene.cluster.task((await task.info()).steps[0]!.childId!)
  }

  test('cancelling a parent cancels its descendants', async () => {
    const parent = await add('waits', { depth: 2 })
    const child = await childOf(parent)
    const grandchild = await childOf(child)
    await parent.cancel()
    for (const task of [parent, child, grandchild])
      await expect(task.result()).rejects.toMatchObject({ code: 'TASK_CANCELLED' })
  })

  test('a cancelled child fails its parent', async () => {
    const parent = await add('waits', { depth: 1 })
    await (await childOf(parent)).cancel()
    expect(await errorOf(parent)).toMatchObject({ code: 'TASK_CANCELLED' })
  })

  test("a child cannot have an ancestor's order key, except in another queue", async () => {
    const echo = { task: 'echo', input: 1, options: { orderKey: 'k' } }
    const cycle = await add('spawns', { task: 'spawns', input: echo }, { orderKey: 'k' })
    expect((await errorOf(cycle)).message).toContain('neither could ever end')
    const elsewhere = { ...echo, options: { orderKey: 'k', queue: 'other' } }
    expect(await (await add('spawns', elsewhere, { orderKey: 'k' })).result()).toBe(1)
  })

  const deploy = (name: string, plan: string) =>
    scene.write(`${name}-plan`, JSON.stringify(plan.split(', ').map(call => call.split(' '))))
  const addPlanned = (name: string) =>
    add('planned', { trace: scene.path(name), plan: scene.path(`${name}-plan`) })

  test('a deployment adds, removes and reorders steps of a waiting task', async () => {
    deploy('deployed', 'step a, step gone, step b, waitFor go')
    const task = await addPlanned('deployed')
    await parked(task, 'go')
    deploy('deployed', 'step new, step b, step a, waitFor go, step last')
    await task.send('go', 1)
    expect(await task.result()).toEqual(['new', 'b', 'a', 1, 'last'])
    expect(scene.lines('deployed')).toEqual(['a', 'gone', 'b', 'new', 'last'])
  })

  test('a mismatch fails at once, and the task goes on with mended code', async () => {
    deploy('changed', 'step a, waitFor go')
    const task = await addPlanned('changed')
    await parked(task, 'go')
    deploy('changed', 'waitFor a')
    await task.send('go', 1)
    expect(await errorOf(task)).toMatchObject({ code: 'JOURNAL_MISMATCH' })
    expect(await task.info()).toMatchObject({ attempts: 1 })
    deploy('changed', 'step a, waitFor go')
    await task.retry()
    expect(await task.result()).toEqual(['a', 1])
  })

  test.each([
    ['fansOut', { count: 1_001 }, 'at most 1000 steps'],
    ['hoards', { count: 700, size: 500 }, 'at most 512 KiB; use map'],
  ])('%s with %j exceeds the journal, and is not tried again', async (name, input, limit) => {
    const task = await add(name, input)
    expect(await errorOf(task)).toMatchObject({
      code: 'JOURNAL_LIMIT',
      message: expect.stringContaining(limit),
    })
    expect(await task.info()).toMatchObject({ attempts: 1 })
  })

  test.each([
    { count: 1_000, size: 1 },
    { count: 20, size: 200_000 },
  ])('a task has $count children with inputs of $size characters', async input => {
    expect(await (await add('fansOut', input)).result()).toEqual(Array(input.count).fill(input.size))
  })

  test('the functions are refused inside a step, and outside of a queue', async () => {
    expect((await errorOf(await add('nests'))).message).toContain("'inner' is inside the step 'outer'")
    const [outcome] = await scene.run('waits', [{}])
    expect(outcome).toMatchObject({
      error: { message: expect.stringContaining('only in a task of a queue') },
    })
  })

  test('the node warns about a parked task that awaits work outside of a step', async () => {
    const task = await add('strays', { gate: scene.path('stray-gate') })
    await parked(task, 'go')
    scene.write('stray-gate')
    const warning = await eventually(() => scene.logs.find(({ task: name }) => name === 'strays'))
    expect(warning).toMatchObject({ taskId: task.id, message: expect.stringContaining('outside of a step') })
    expect(await task.info()).toMatchObject({ state: 'parked', steps: [{ name: 'go' }] })
  })

  test('work outside of a step after a race repeats when the loser ends, and the step behind it runs once', async () => {
    const task = await add('straysAfterRace', { trace: scene.path('loser'), gate: scene.path('loser-gate') })
    await eventually(async () =>
      expect(await task.info()).toMatchObject({
        state: 'parked',
        steps: [{ state: 'pending' }, { state: 'succeeded' }],
      }),
    )
    scene.write('loser-gate')
    await eventually(() => scene.logs.some(({ task: name }) => name === 'straysAfterRace'))
    expect(scene.lines('loser')).toEqual(['outside'])
    await task.send('loser')
    await task.result()
    expect(scene.lines('loser')).toEqual(['outside', 'outside', 'step'])
  })

  test('a task that loses its thread to a neighbour keeps its recorded steps', async () => {
    const task = await add('bystander', {
      trace: scene.path('bystander'),
      gate: scene.path('bystander-gate'),
    })
    await eventually(() => expect(scene.lines('bystander')).toContain('waits'))
    await errorOf(await add('exits', null, { attempts: 1 }))
    scene.write('bystander-gate')
    await task.result()
    expect(scene.lines('bystander')).toEqual(['first', 'waits', 'waits'])
  })
})

test(
  'steps - a new leader goes on with parked tasks, and with a step in flight',
  { tags: ['quick'] },
  async () => {
    await using scene = await TaskCluster.start({ tasks: [] }, { tasks, slots: 4, threads: 1 })
    const queue = scene.cluster.queue('flows')
    const waiting = await queue.add('publish', { trace: scene.path('waiting'), photos: ['a'] })
    const running = await queue.add('gatedStep', { trace: scene.path('running'), gate: scene.path('gate') })
    const racing = await queue.add('stepOrEvent', { gate: scene.path('race-gate') })
    await eventually(() => expect(scene.lines('running')).toContain('gated'))
    await parked(waiting, 'approved')
    await eventually(async () => expect((await racing.info()).steps).toHaveLength(1))
    await scene.nodes[0]!.close()
    scene.write('gate')
    await racing.send('go', 'event')
    await waiting.send('approved')
    expect(await Promise.all([running.result(), racing.result()])).toEqual(['last', 'event'])
    await waiting.result()
    expect(scene.lines('running')).toEqual(['first', 'gated', 'last'])
    expect(scene.lines('waiting')).toEqual(['create', 'small a', 'announce'])
  },
)
