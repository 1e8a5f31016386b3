// @module-tag ci

import { seededRandom } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { seeds } from '../../../../test/support/seeds.ts'
import { LOAN_MS } from '../../src/queues/ledger/fold.ts'
import { MAX_VARIANTS } from '../../src/queues/model/limits.ts'
import type { TaskPlacing } from '../../src/base/tasks/step-request.ts'
import type { TaskId } from '../../src/base/tasks/task-id.ts'
import { KIND } from '../support/queues/bare-machine.ts'
import { ShelfMachine, SMALL_SHELVES } from '../support/queues/shelf-machine.ts'
import { between, choose } from '../support/seeds.ts'

const HOUR_MS = 3_600_000
const BOUND = 1.5 * SMALL_SHELVES.ledgerBytes

describe('shelves - a backlog', () => {
  test('stays in the ledger up to the limit, and leaves it beyond', () => {
    const world = new ShelfMachine()
    world.add(200)
    expect([world.ledgerBytes, world.objects.size]).toEqual([SMALL_SHELVES.ledgerBytes, 0])
    world.add(1)
    expect([world.ledgerBytes, world.objects.size]).toEqual([SMALL_SHELVES.frontBytes + 200, 16])
  })

  test('runs in order, and each task leaves and returns once', () => {
    const world = new ShelfMachine()
    const ids = world.add(3_000)
    expect(world.ledgerBytes).toBeLessThan(BOUND)
    const first = world.drain(1_000)
    const later = world.add(500)
    expect([...first, ...world.drain()]).toEqual([...ids, ...later])
    expect(world.counts.returned).toBeLessThan(3_500)
    world.pass(2 * LOAN_MS)
    expect([world.objects.size, world.ledger.tasks.count]).toEqual([0, 0])
  })

  test('is taken over without a read', () => {
    const world = new ShelfMachine()
    const ids = world.add(3_000)
    world.takeOver()
    expect(world.counts.reads).toBe(0)
    expect(world.drain()).toEqual(ids)
  })

  test('stays where it is without a store', () => {
    const world = new ShelfMachine()
    world.setStore({ isOpen: false })
    world.add(1_000)
    expect([world.counts.writes, world.ledger.usesStore]).toEqual([0, false])
  })

  test('returns when the store closes', () => {
    const world = new ShelfMachine()
    const ids = world.add(1_000)
    world.machine.foldSoon()
    world.flush()
    world.takeOver()
    expect(world.ledger.usesStore).toBe(true)
    world.setStore({ isClosing: true })
    world.pass(2 * LOAN_MS)
    expect([world.objects.size, world.ledger.usesStore]).toEqual([0, false])
    expect(world.drain()).toEqual(ids)
  })

  test('counts towards a maxBytes that somebody has set', () => {
    const world = new ShelfMachine()
    world.configure({ maxBytes: 200_000 })
    world.add(2_000)
    expect(world.drain().length).toBeGreaterThan(800)
    expect(world.ledger.catalogue.queue('q').totals.get('work')!.added).toBeLessThanOrEqual(1_000)
  })

  test('keeps a task that changes during the write', () => {
    const world = new ShelfMachine()
    world.isPrompt = false
    const ids = world.add(210)
    expect(world.machine.cancel(ids.at(-1)!, 'ann')).toBe(true)
    world.isPrompt = true
    expect(world.drain()).toEqual(ids.slice(0, -1))
  })

  test('gives priorities of a mixed kind their order', () => {
    const world = new ShelfMachine()
    for (let priority = 1; priority <= MAX_VARIANTS; priority++)
      world.add(1, undefined, { ...KIND, priority })
    world.drain()
    const byPriority = [100, 102, 101, 103].map(priority => world.add(400, undefined, { ...KIND, priority }))
    expect(world.ledgerBytes).toBeLessThan(BOUND)
    expect(world.drain()).toEqual([3, 1, 2, 0].flatMap(at => byPriority[at]!))
  })
})

describe('shelves - while a new leader indexes the order keys', () => {
  const KEYS = 300
  const step = (world: ShelfMachine) => (world.machine.advance(() => new Map()), world.flush())
  const withBacklog = () => {
    const world = new ShelfMachine()
    return { world, old: world.add(3_000, at => ({ orderKey: `customer ${at % KEYS}` })) }
  }

  test('tasks before the shelves and tasks without an order key go on, and the others keep their order', () => {
    const { world, old } = withBacklog()
    world.load()
    step(world)
    const plain = world.add(3, undefined, { ...KIND, task: 'other' })
    const [late] = world.add(1, () => ({ orderKey: `customer ${KEYS - 1}` }))
    const [fresh] = world.add(1, () => ({ orderKey: 'new' }))
    const early = world.drain()
    expect(world.machine.wakeAtMs).toBe(0)
    expect(early).toEqual(expect.arrayContaining([...plain, ...old.slice(0, 20)]))
    expect(early).not.toContain(fresh)

    world.pass(0)
    expect(world.machine.wakeAtMs).toBeGreaterThan(world.nowMs)
    const ids = [...early, ...world.drain()]
    expect(ids.toSorted((a, b) => a - b)).toEqual([...old, ...plain, late, fresh])
    for (let key = 0; key < KEYS; key++) {
      const own = [...old.filter((_, at) => at % KEYS === key), ...(key === KEYS - 1 ? [late] : [])]
      expect(ids.filter(id => own.includes(id))).toEqual(own)
    }
  })

  test('a shelf can return', () => {
    const { world, old } = withBacklog()
    world.load()
    step(world)
    const shelf = world.ledger.shelves.withId(old[1_500]!)!
    world.machine.shelving.bring(shelf, () => {})
    world.flush()
    expect(world.machine.cancel(old[1_500]!, 'ann')).toBe(true)
    world.pass(0)
    world.machine.validate()
    expect(world.drain().toSorted((a, b) => a - b)).toEqual(old.toSpliced(1_500, 1))
  })

  test('a cancelled task keeps its key, because a worker of the earlier leader may run it', () => {
    const { world } = withBacklog()
    const [running, next] = world.add(2, () => ({ orderKey: 'new' }))
    expect([world.start()!.id, world.start()!.id]).toContain(running)
    world.load()
    expect(world.machine.cancel(running!, 'ann')).toBe(true)
    world.pass(0)
    expect(world.drain()).not.toContain(next)
    world.pass(60_000)
    expect(world.drain()).toEqual([next])
  })
})

describe('shelves - keys', () => {
  test('a new key, or order key, waits for no shelf', () => {
    const world = new ShelfMachine()
    world.add(2_000, () => ({ key: 'large' }))
    world.add(2_000, () => ({ orderKey: 'long' }))
    const ids = [...world.add(1, () => ({ key: 'small' })), ...world.add(1, () => ({ orderKey: 'new' }))]
    world.isPrompt = false
    expect(world.drain(5)).toEqual(expect.arrayContaining(ids))
  })

  test.for([false, true])(
    'a new order key waits for no round of the old ones (takeover: %s)',
    isInherited => {
      const world = new ShelfMachine()
      world.add(3_000, at => ({ orderKey: `customer ${at % 1_000}` }))
      if (isInherited) world.takeOver()
      world.drain(500)
      const [id] = world.add(1, () => ({ orderKey: 'new' }))
      expect(world.drain(2)).toContain(id)
    },
  )

  test('new order keys keep their order, and leave half of the turns to the old ones', () => {
    const world = new ShelfMachine()
    const old = world.add(150, at => ({ orderKey: `old ${at}` }))
    world.add(2_000, () => ({ orderKey: 'long' }))
    const added = world.add(10, at => ({ orderKey: `new ${at}` }))
    const ids = world.drain(20)
    expect(ids.filter(id => added.includes(id))).toEqual(added)
    expect(ids.filter(id => !added.includes(id))).toEqual(old.slice(0, 10))
  })

  test('keys take turns, although one was added after the other', () => {
    const world = new ShelfMachine()
    const byKey = ['a', 'b', 'c'].map(key => world.add(1_000, () => ({ key })))
    expect(world.drain()).toEqual(byKey[0]!.flatMap((_, at) => byKey.map(ids => ids[at])))
    expect(world.counts.returned).toBeLessThan(4_000)
  })

  test('a key whose only task is on the first shelf runs', () => {
    const world = new ShelfMachine()
    world.isPrompt = false
    const ids = world.add(140, at => ({ key: `key ${at}` }))
    world.answer()
    world.isPrompt = true
    expect(world.drain().sort((a, b) => a - b)).toEqual(ids)
  })

  test.for([
    ['the same key', { key: 'a', orderKey: 'first' }],
    ['an order key of the same name', { orderKey: 'a' }],
  ] as const)('a key goes on after a task with %s has held its line', ([, placing]) => {
    const world = new ShelfMachine()
    world.configure({ keyConcurrency: 5 })
    const ids = world.add(150, at => ({ key: `other ${at}` }))
    ids.push(...world.add(1, () => ({ key: 'a' })), ...world.add(1, () => placing))
    ids.push(...world.add(200, at => ({ key: at < 100 ? 'a' : `later ${at}` })))
    expect(world.drain().sort((a, b) => a - b)).toEqual(ids)
  })

  test('a key at its limit keeps its tasks in the store', () => {
    const world = new ShelfMachine()
    world.configure({ keyConcurrency: 1 })
    world.add(2_000, () => ({ key: 'slow' }))
    world.start()
    const others = world.add(2_000, () => ({ key: 'quick' }))
    expect(world.drain()).toEqual(others)
    expect(world.counts.returned).toBeLessThan(2_100)
  })

  test.for([
    ['one after the other', (at: number) => Math.floor(at / 10)],
    ['in turns', (at: number) => at % 400],
    ['at random', (at: number) => (at * at * 31 + at * 7) % 397],
    ['all different', (at: number) => at],
  ] as const)('order keys that come %s keep their order, and rarely return twice', ([, keyOf]) => {
    const world = new ShelfMachine()
    const ids = world.add(4_000, at => ({ orderKey: `key ${keyOf(at)}` }))
    expect(world.ledgerBytes).toBeLessThan(BOUND)
    world.takeOver()
    const order = world.drain()
    const byKey = (list: readonly TaskId[]) =>
      list.toSorted((a, b) => keyOf(a - ids[0]!) - keyOf(b - ids[0]!))
    expect(byKey(order)).toEqual(byKey(ids))
    expect(world.counts.returned).toBeLessThan(4_400)
  })

  test('new order keys do not starve the old ones', () => {
    const world = new ShelfMachine()
    const old = new Set(world.add(500, at => ({ orderKey: `old ${at}` })))
    for (let round = 0; round < 400; round++) {
      world.add(10, at => ({ orderKey: `new ${round} ${at}` }))
      for (const id of world.drain(10)) old.delete(id)
    }
    expect([...old]).toEqual([])
  })
})

describe('shelves - time', () => {
  test('delayed tasks return at their time', () => {
    const world = new ShelfMachine()
    const ids = world.add(1_000, at => ({ delayMs: (1 + (at % 4)) * HOUR_MS }))
    expect(world.ledgerBytes).toBeLessThan(BOUND)
    world.pass(HOUR_MS - 1)
    expect(world.drain()).toEqual([])
    for (let hour = 0; hour < 4; hour++) {
      world.pass(hour === 0 ? 1 : HOUR_MS)
      expect(world.drain().sort((a, b) => a - b)).toEqual(ids.filter((_, at) => at % 4 === hour))
    }
    world.pass(2 * LOAN_MS)
    expect(world.objects.size).toBe(0)
  })

  test('the tasks behind a delayed task stay in the store', () => {
    const world = new ShelfMachine()
    const ids = world.add(3_000, at => ({ orderKey: `key ${at % 300}`, delayMs: at < 300 ? HOUR_MS : 0 }))
    world.takeOver()
    expect([world.drain(), world.counts.reads]).toEqual([[], 0])
    world.pass(HOUR_MS)
    expect(world.drain().sort((a, b) => a - b)).toEqual(ids)
  })

  test('dead letters leave the ledger, and expire', () => {
    const world = new ShelfMachine()
    world.configure({ deadLetterMs: HOUR_MS })
    world.add(1_000, undefined, { ...KIND, attempts: 1 })
    for (let run; (run = world.start()) !== undefined;) run.end('failed')
    expect(world.ledgerBytes).toBeLessThan(BOUND)
    world.pass(HOUR_MS)
    world.pass(2 * LOAN_MS)
    expect([world.objects.size, world.ledger.tasks.count]).toEqual([0, 0])
  })
})

describe('shelves - trouble', () => {
  test('recent tasks go on while the store is down, except within an order key', () => {
    const world = new ShelfMachine()
    const old = [...world.add(500), ...world.add(500, () => ({ orderKey: 'a' }))]
    world.isPrompt = false
    const [plain, ordered] = [...world.add(1), ...world.add(1, () => ({ orderKey: 'a' }))]
    const before = world.drain()
    expect(before).not.toContain(plain)
    world.setStore({ isDown: true })
    const during = world.drain()
    expect([during.includes(plain!), during.includes(ordered!)]).toEqual([true, false])
    world.isPrompt = true
    world.setStore({})
    expect([...before, ...during, ...world.drain()].sort((a, b) => a - b)).toEqual([...old, plain, ordered])
  })

  test.for(['missing', 'damaged'])('a %s object harms only its own tasks, and may come back', how => {
    const world = new ShelfMachine()
    const ids = world.add(1_000)
    const [name, data] = [...world.objects][20]!
    const own = [...[...world.ledger.shelves.values()].find(({ summary }) => summary.object === name)!.ids()]
    if (how === 'missing') world.objects.delete(name)
    else world.objects.set(name, Buffer.from(data).fill(65, 500, 508))
    expect(world.drain()).toEqual(ids.filter(id => !own.includes(id)))
    expect(world.lost).toEqual([name])
    world.objects.set(name, data)
    world.pass(60_000)
    expect(world.drain()).toEqual(own)
  })

  test('an order key waits for a missing object, until it is dropped', () => {
    const world = new ShelfMachine()
    const ids = world.add(1_000, () => ({ orderKey: 'a' }))
    const shelf = [...world.ledger.shelves.values()][20]!
    const own = [...shelf.ids()]
    world.objects.delete(shelf.summary.object)
    expect(world.drain()).toEqual(ids.filter(id => id < own[0]!))
    world.machine.shelving.drop(shelf)
    world.flush()
    expect(world.drain()).toEqual(ids.filter(id => id > own.at(-1)!))
  })
})

test.for(seeds(3, [5, 6, 7, 8, 9, 10]))(
  'shelves - every task ends, and order keys keep their order, seed %i',
  seed => {
    const source = seededRandom(seed)
    const random = (): number => source.float()
    const world = new ShelfMachine()
    world.isPrompt = false
    world.configure({ deadLetterMs: 0, keyConcurrency: choose(random, [null, 1, 3]) })
    const keys = choose(random, [1, 3, 30, 500])
    const kinds = [KIND, { ...KIND, task: 'other' }, { ...KIND, priority: 1 }].map(kind => ({
      ...kind,
      attempts: 1_000,
    }))
    const placings = (): (TaskPlacing | undefined)[] => {
      const [key, delayMs] = [`key ${between(random, 1, keys)}`, choose(random, [100, 70_000, HOUR_MS])]
      return [
        undefined,
        { key },
        { orderKey: key },
        { orderKey: key, key: 'k' },
        { delayMs },
        { orderKey: key, delayMs },
      ]
    }
    const live = new Map<TaskId, string | undefined>()
    let runs: NonNullable<ReturnType<ShelfMachine['start']>>[] = []
    const start = (): boolean => {
      const run = world.start(between(random, 0, 2))
      if (run === undefined) return false
      const key = live.get(run.id)
      expect(
        key === undefined ? live.has(run.id) : [...live].find(([, own]) => own === key)![0] === run.id,
      ).toBe(true)
      return runs.push(run) > 0
    }
    const end = (how: 'succeeded' | 'failed'): void => {
      const [run] = runs.splice(between(random, 0, runs.length - 1), 1)
      run?.end(how)
      if (run !== undefined && how === 'succeeded') live.delete(run.id)
    }
    for (let step = 0; step < 600; step++) {
      const choice = random()
      if (choice < 0.08) {
        const [shape, count] = [between(random, 0, 7), between(random, 1, 80)]
        const own = Array.from({ length: count }, () =>
          shape < 6 ? placings()[shape] : choose(random, placings()),
        )
        const ids = world.add(count, at => own[at], choose(random, kinds))
        for (const [at, id] of ids.entries()) live.set(id, own[at]?.orderKey)
      } else if (choice < 0.3) for (let count = 0; count < 5; count++) start()
      else if (choice < 0.55)
        for (let count = 0; count < 5; count++) end(random() < 0.1 ? 'failed' : 'succeeded')
      else if (choice < 0.9) {
        if (world.requests.length > 0) world.answer(between(random, 0, world.requests.length - 1))
      } else if (choice < 0.96) world.pass(choose(random, [100, 40_000]))
      else if (choice < 0.99) world.setStore({ isDown: random() < 0.3 })
      else {
        runs = []
        world.takeOver()
      }
      if (step % 10 === 0) world.machine.validate()
    }
    expect(world.counts.writes).toBeGreaterThan(0)
    world.isPrompt = true
    world.setStore({})
    for (let hours = 0; hours < 5; hours++) {
      while (start() || runs.length > 0) end('succeeded')
      world.pass(HOUR_MS)
    }
    expect([[...live], world.ledger.tasks.count]).toEqual([[], 0])
  },
)
