import { expect, test } from 'vitest'
import { GROW_AFTER_MS } from '../../src/dispatch/slot-demand.ts'
import { RECENT_WORK_MS } from '../../src/queues/admin/inspection.ts'
import { MAX_COUNTED_KEYS } from '../../src/queues/admin/usable-slots.ts'
import type { QueueChanges } from '../../src/queues/model/queue-settings.ts'
import type { TaskPlacing } from '../../src/base/tasks/step-request.ts'
import { bareMachine, failure, KIND } from '../support/queues/bare-machine.ts'
import { ShelfMachine } from '../support/queues/shelf-machine.ts'
import { between, choose, forEachSeed } from '../support/seeds.ts'

const slotsOf = ({ machine }: Pick<ShelfMachine, 'machine'>): number =>
  machine.inspection.stats('q', () => undefined)[0]!.usableSlots!

/** The oracle: a worker with endless slots takes all that it can get. */
function startAll(scene: ShelfMachine) {
  const runs: NonNullable<ReturnType<ShelfMachine['start']>>[] = []
  for (let run; (run = scene.start()) !== undefined;) runs.push(run)
  return runs
}

test(
  'usable slots - equal the tasks that a worker with endless slots gets, in random histories',
  { tags: ['ci'] },
  () => {
    forEachSeed(random => {
      const scene = new ShelfMachine()
      const hasStore = random() < 0.5
      scene.setStore({ isOpen: hasStore })
      const some = (most: number) => (random() < 0.6 ? null : between(random, 1, most))
      const rate = (max: number | null) => max && { max, durationMs: choose(random, [5_000, 600_000]) }
      const keyOf = (count: number): string => `k${between(random, 1, count)}`
      const placings: (() => TaskPlacing | undefined)[] = [
        () => undefined,
        () => ({ key: keyOf(5) }),
        () => ({ orderKey: keyOf(3) }),
        () => ({ orderKey: keyOf(200) }),
        () => ({ key: keyOf(2), orderKey: keyOf(20) }),
        () => (random() < 0.5 ? undefined : { orderKey: keyOf(9) }),
        () => ({ delayMs: choose(random, [3_000, 3_600_000]) }),
      ]
      const running: ReturnType<typeof startAll> = []
      for (let round = 0; round < 5; round++) {
        const changes: QueueChanges = {
          isPaused: random() < 0.1,
          concurrency: some(300),
          rateLimit: rate(some(300)),
          // The store tells too little about keys for an exact count.
          ...(!hasStore && { keyConcurrency: some(4), keyRateLimit: rate(some(4)) }),
        }
        if (random() < 0.5) scene.configure(changes)
        const kind = { ...KIND, task: choose(random, ['a', 'b']) }
        scene.add(between(random, 1, hasStore ? 400 : 40), choose(random, placings), kind)
        scene.pass(choose(random, [0, 1_000, 6_000]))
        if (random() < 0.3) continue
        const figure = slotsOf(scene)
        running.push(...startAll(scene))
        expect([figure, slotsOf(scene)]).toEqual([running.length, running.length])
        const share = choose(random, [0.5, 1])
        for (const run of running.splice(0))
          if (random() < share) run.end(random() < 0.1 ? 'failed' : 'succeeded')
          else running.push(run)
        if (running.length === 0) scene.takeOver()
      }
    }, 20)
  },
)

test.for<[string, QueueChanges, (at: number) => TaskPlacing | undefined, number]>([
  ['plain tasks', {}, () => undefined, 1_000],
  ['one order key', {}, () => ({ orderKey: 'k' }), 1],
  ['300 order keys', {}, at => ({ orderKey: `k${at % 300}` }), 300],
  ['a concurrency', { concurrency: 700 }, () => undefined, 700],
  ['a limit for each of three keys', { keyConcurrency: 90 }, at => ({ key: `k${at % 3}` }), 270],
  ['a limit for order keys', { keyConcurrency: 1 }, at => ({ orderKey: `k${at % 300}` }), 300],
  ['a pause', { isPaused: true }, () => undefined, 0],
  ['a later time', {}, () => ({ delayMs: 3_600_000 }), 0],
])(
  'usable slots - a backlog in the store with %s needs no worker and no read',
  { tags: ['ci'] },
  ([, changes, placing, slots]) => {
    const scene = new ShelfMachine()
    scene.configure(changes)
    scene.add(1_000, placing)
    scene.takeOver()
    const { reads } = scene.counts
    expect(scene.ledger.shelves.size).toBeGreaterThan(50)
    expect([slotsOf(scene), scene.counts.reads]).toEqual([slots, reads])
    expect(startAll(scene)).toHaveLength(slots)
  },
)

test('usable slots - a RetryLaterError takes out its key, or the whole queue', () => {
  const scene = bareMachine()
  scene.add(['a', 'a', 'a', 'b', 'b'].map(key => [0, { key }]))
  const later = (scope: string) => failure('busy', { code: 'RETRY_LATER', fields: { delayMs: 9_000, scope } })
  scene.start()!(later('key'))
  expect(slotsOf(scene)).toBe(2)
  scene.start()!(later('queue'))
  expect(slotsOf(scene)).toBe(0)
})

test('usable slots - each key beyond the counted ones stands for one slot', () => {
  const scene = bareMachine()
  const addKeys = (from: number, count: number) =>
    scene.add(Array.from({ length: 3 * count }, (_, at) => [0, { key: `k${from + (at % count)}` }]))
  scene.configure({ keyConcurrency: 2 })
  addKeys(0, MAX_COUNTED_KEYS)
  expect(slotsOf(scene)).toBe(2 * MAX_COUNTED_KEYS)
  addKeys(MAX_COUNTED_KEYS, 1)
  expect(slotsOf(scene)).toBe(2 * MAX_COUNTED_KEYS + 1)
})

test(
  'usable slots - the order keys in the store beyond the counted ones are estimated',
  { tags: ['ci'] },
  () => {
    const scene = new ShelfMachine()
    const count = MAX_COUNTED_KEYS + 1_000
    scene.add(count, at => ({ orderKey: `k${at}` }))
    expect(Math.abs(slotsOf(scene) - count)).toBeLessThan(count / 100)
  },
)

test('demand - ignores a brief burst, and remembers recent work', () => {
  const { machine, clock, add, start } = bareMachine()
  const after = (ms: number): number | undefined => {
    clock.nowMs += ms
    return machine.inspection.stats('q', () => undefined)[0]!.demand
  }
  const tasks = add([0, 0, 0])
  expect([after(GROW_AFTER_MS - 1), after(1)]).toEqual([1, 3])
  for (const _ of tasks) start()!()
  expect([after(RECENT_WORK_MS - 1), after(1)]).toEqual([1, 0])
})
