// @module-tag ci

import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { FEED_LENGTH } from '../../src/queues/model/change-feed.ts'
import { RowSource, SLICE_ROWS } from '../../src/queues/admin/search/row-source.ts'
import { MAX_CANDIDATES } from '../../src/queues/admin/search/aggregate.ts'
import { errorPatternOf } from '../../src/queues/model/error-pattern.ts'
import type { QueueEvent } from '../../src/queues/model/insights.ts'
import type { FrameItem } from '../../src/queues/model/messages.ts'
import type { Search } from '../../src/queues/model/questions.ts'
import type { Filter } from '../../src/queues/model/task-filter.ts'
import { queuesOf } from '../../src/queues/client/queues.ts'
import { formatTaskId, type TaskId } from '../../src/base/tasks/task-id.ts'
import { bareMachine, failure, KIND } from '../support/queues/bare-machine.ts'
import { startScene } from '../support/queues/scene.ts'

const KINDS = [
  { ...KIND, attempts: 2 },
  { ...KIND, task: 'mod#other', attempts: 1 },
  { ...KIND, queue: 'elsewhere' },
]
const START_MS = bareMachine().clock.nowMs
const maybe = <T>(...values: T[]) => fc.option(fc.constantFrom(...values), { nil: undefined, freq: 2 })

test('search - finds exactly the matching tasks, in order, wherever the folds have left them', async () => {
  const moves = fc.array(
    fc.tuple(fc.constantFrom('add', 'add', 'add', 'fail', 'fail', 'succeed', 'cancel', 'fold'), fc.nat(11)),
    { minLength: 30, maxLength: 120 },
  )
  const filters = fc.record({
    state: maybe<Filter['state']>('waiting', 'delayed', 'dead', 'succeeded', 'cancelled'),
    ...{ task: maybe('work', 'other'), key: maybe('k0', 'k1'), error: maybe('REASON 1', 'error: ') },
    ...{ since: maybe(START_MS + 8), until: maybe(START_MS + 20) },
  })
  const questions = fc.array(fc.tuple(filters, fc.boolean(), fc.integer({ min: 1, max: 5 })), {
    minLength: 8,
  })
  const property = fc.asyncProperty(moves, questions, async (all, asked) => {
    const { add, start, machine, flush, fold, clock, responder, searches, info } = bareMachine()
    const known = new Map<TaskId, ReturnType<typeof info> | undefined>()
    for (const [move, n] of all) {
      clock.nowMs += n % 2
      const placing = { key: `k${n % 4}`, delayMs: n === 5 ? 1e6 : 0 }
      if (move === 'add') known.set(add([[n % 3, placing]], KINDS)[0]!, undefined)
      else if (move === 'cancel') machine.cancel([...known.keys()][n] ?? (0 as TaskId))
      else if (move === 'fold') fold()
      else start(n % 3)?.(move === 'fail' ? failure(`reason ${n % 2}`) : {})
      flush()
      for (const id of known.keys()) if (machine.inspection.inspect(id)) known.set(id, info(id))
    }
    for (const [filter, isNewestFirst, limit] of [...asked, ...asked]) {
      const { state, task, key, error, since = 0, until = Infinity } = filter
      const isEnded = state === 'succeeded' || state === 'cancelled'
      const matching = [...known.values()].filter(each => {
        const { endedAtMs, addedAtMs, history } = each!
        const texts = history.map(entry => ('error' in entry ? `error: ${entry.error!.message}` : ''))
        return (
          each!.queue === 'q' &&
          (state ? each!.state === state : ['waiting', 'delayed', 'dead'].includes(each!.state)) &&
          each!.task.endsWith(task ?? '') &&
          each!.key === (key ?? each!.key) &&
          (error === undefined || texts.some(text => text.includes(error.toLowerCase()))) &&
          (endedAtMs ?? addedAtMs) >= since &&
          (endedAtMs ?? addedAtMs) < until
        )
      })
      if (isNewestFirst) matching.reverse()
      if (isNewestFirst && isEnded) matching.sort((a, b) => b!.endedAtMs! - a!.endedAtMs!)
      const listed: string[] = []
      for (let from: Partial<Search> | undefined = {}; from !== undefined;) {
        const { views, next, nextAtMs } = await searches.list({
          queue: 'q',
          filter,
          isNewestFirst,
          limit,
          ...from,
        })
        expect(views.length).toBe(Math.min(limit, matching.length - listed.length))
        listed.push(...views.map(({ id }) => formatTaskId(id)))
        expect(next === undefined).toBe(listed.length === matching.length)
        from = next === undefined ? undefined : { after: next, afterMs: nextAtMs }
      }
      expect(listed).toEqual(matching.map(each => each!.id))
      expect(await responder.answer({ type: 'count', queue: 'q', filter })).toBe(matching.length)
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 20 })
})

test('search - visits about as many tasks as the page has, and looks for a rare task in slices', async () => {
  const { add, fold, searches, ledger } = bareMachine()
  const many = Array.from({ length: 3 * SLICE_ROWS }, (_, at): FrameItem => [0, { key: `k${at}` }])
  const ids = add(many)
  fold()
  let slices: number[] = []
  const placeOf = ledger.tasks.placeOf.bind(ledger.tasks)
  ledger.tasks.placeOf = row => {
    const at = scan.mock.calls.length - 1
    slices[at] = (slices[at] ?? 0) + 1
    return placeOf(row)
  }
  const scan = vi.spyOn(RowSource.prototype, 'scan')
  const list = async (search: Partial<Search>) => {
    scan.mockClear()
    slices = []
    const { views } = await searches.list({ queue: 'q', filter: {}, limit: 10, ...search })
    return { slices: scan.mock.calls.map((_, at) => slices[at] ?? 0), found: views.map(({ id }) => id) }
  }
  for (const [search, found] of [
    [{}, ids.slice(0, 10)],
    [{ isNewestFirst: true }, ids.slice(-10).reverse()],
    [{ after: 30_000 }, ids.slice(30_000, 30_010)],
  ] as const)
    expect(await list(search)).toEqual({ slices: [expect.toSatisfy(count => count < 600)], found })
  const rare = await list({ filter: { key: `k${ids.length - 1}` } })
  expect(rare.found).toEqual([ids.at(-1)])
  expect(Math.max(...rare.slices)).toBeLessThan(SLICE_ROWS + 600)
  for (const search of [
    { queue: 'other' },
    { filter: { state: 'dead' } },
    { filter: { error: 'x' } },
  ] as const)
    expect(await list(search)).toEqual({ slices: [0], found: [] })
})

test('search - reads only the pages of outcomes that a list needs', async () => {
  const { add, start, fold, clock, searches, archive } = bareMachine()
  for (let page = 0; page < 20; page++) {
    for (const _ of add(Array(10).fill(0))) {
      clock.nowMs++
      start()!()
    }
    fold()
  }
  const read = vi.spyOn(archive, 'read')
  for (const isNewestFirst of [false, true]) {
    await searches.list({ queue: 'q', filter: { state: 'succeeded' }, isNewestFirst, limit: 5 })
    expect(read).toHaveBeenCalledOnce()
    read.mockClear()
  }
})

test.for([
  ['order 17 was refused', 'order # was refused'],
  ['order 500 was refused', 'order # was refused'],
  ['500 after charging', '500 after charging'],
  ['Request failed with status code 409', 'Request failed with status code 409'],
  ['upstream: 503 Service Unavailable', 'upstream: 503 Service Unavailable'],
  ['no user 3f2b8c1e-aaaa-bbbb-cccc-ddddeeeeffff or ch_3Nq8 for ann@example.com', 'no user # or ch_# for #'],
  ['connect ECONNREFUSED 10.0.0.7:5432\n    at somewhere', 'connect ECONNREFUSED #.#.#.#:#'],
])('error pattern - of %j', ([message, pattern]) => {
  expect(errorPatternOf({ name: 'Error', message: message! })).toBe(`Error: ${pattern}`)
})

test('failure groups - have counts and times, and their filter chooses exactly their tasks', async () => {
  const { add, start, clock, responder } = bareMachine()
  const kinds = ['charge', 'old#charge'].map(task => ({ ...KIND, task, attempts: 1 }))
  const ids = add([0, 0, 0, 1], kinds)
  for (const [at, message] of ['no order 1', '409 duplicate', 'no order 22', 'no order 3'].entries()) {
    clock.nowMs = START_MS + at
    start(Number(at === 3))!(failure(message))
  }
  const group = { task: 'charge', errorPattern: 'Error: no order #' }
  expect(
    await responder.answer({ type: 'failureGroups', queue: 'q', filter: { state: 'dead' } }),
  ).toMatchObject([
    { ...group, count: 2, firstAtMs: START_MS, lastAtMs: START_MS + 2, lastId: formatTaskId(ids[2]!) },
    { task: 'charge', errorPattern: 'Error: 409 duplicate', count: 1 },
    { task: 'old#charge', count: 1, lastError: { message: 'no order 3' } },
  ])
  expect(await responder.answer({ type: 'count', queue: 'q', filter: group })).toBe(2)
})

test.for([MAX_CANDIDATES - 2, MAX_CANDIDATES + 1])(
  'backlog - ranks keys exactly beside %i others',
  async count => {
    const { add, responder } = bareMachine()
    const keyed = (key: string, delayMs = 0): FrameItem => [0, { key, delayMs }]
    add([keyed('a'), ...Array.from({ length: count }, (_, at) => keyed(`k${at}`))])
    add([keyed('a'), keyed('a', 1e6), [0, { orderKey: 'b' }], [0, { orderKey: 'b' }], 0])
    expect(await responder.answer({ type: 'backlogByKey', queue: 'q', limit: 2 })).toEqual([
      { key: 'a', waiting: 2, delayed: 1, running: 0, oldestAddedAtMs: START_MS },
      { key: 'b', waiting: 2, delayed: 0, running: 0, oldestAddedAtMs: START_MS },
    ])
  },
)

test('findByKey - finds the tasks of all queues and states, also under the next leader', async () => {
  await using scene = await startScene(2)
  const done = await scene.add({ orderKey: 'order-17' })
  await scene.untilOver(done, await scene.add({ key: 'order-18' }))
  await scene.world.advance(5_000)
  const later = await scene.add({ queue: 'other', key: 'order-17', delayMs: 3_600_000 })
  await scene.replaceLeader()
  expect(await scene.pass(queuesOf(scene.producer.connection).findByKey('order-17'))).toMatchObject([
    { id: later.task.id, queue: 'other', state: 'delayed' },
    { id: done.task.id, queue: 'q', state: 'succeeded' },
  ])
})

test.for([
  [{ order: 'latest' }, 'order is latest; it must be oldest or newest'],
  [{ key: '' }, 'key must be a string of 1 to 1024 characters'],
  [{ error: /x/ }, 'error must be a string of 1 to 1024 characters'],
  [{ since: 1_700_000_000 }, 'since is 1700000000; it must be a Date, or milliseconds since 1970'],
  [
    { state: 'succeeded', order: 'newest', after: '1-1' },
    "after is '1-1'; it must be the field next of a page",
  ],
] as const)('list - refuses %j', async ([options, message]) => {
  await using scene = await startScene(0)
  await expect(scene.queue.list(options as never)).rejects.toThrow(message)
})

test('events - yields the changes of a queue in order, and tells of a takeover', async () => {
  await using scene = await startScene(2)
  const { queue, pass, world } = scene
  const events = queue.events()
  const seen: QueueEvent[] = []
  const reading = (async () => {
    for await (const event of events) seen.push(event)
  })()
  const take = async (count: number) => {
    await world.until(() => seen.length < count && 'an event is missing')
    return seen.splice(0).map(({ type }) => type)
  }
  const add = await scene.add({ failures: 2, attempts: 2 })
  await scene.untilOver(add, await scene.add({ queue: 'other' }))
  expect(seen[0]).toEqual({ type: 'added', id: add.task.id, task: 'work', atMs: expect.any(Number) })
  expect(await take(5)).toEqual(['added', 'started', 'retrying', 'started', 'failed'])
  await world.advance(30_000)
  await pass(queue.pause())
  await pass(add.task.retry())
  await pass(add.task.cancel())
  expect(await take(2)).toEqual(['retried', 'cancelled'])
  await scene.replaceLeader()
  await pass(queue.resume())
  await scene.add()
  expect(await take(4)).toEqual(['missed', 'added', 'started', 'succeeded'])
  await events.return!()
  await reading
})

test.for([FEED_LENGTH, FEED_LENGTH + 1])('events - a reader that is %i changes behind', count => {
  const { add, machine } = bareMachine()
  const from = machine.feeds.open({ queue: 'q' }).read(undefined)
  const ids = add(Array(count).fill(0))
  const { hasMissed, changes } = machine.feeds.open({ queue: 'q' }).read(from)
  expect([hasMissed, changes[0]![1]]).toEqual([count > FEED_LENGTH, ids.at(-FEED_LENGTH)])
})
