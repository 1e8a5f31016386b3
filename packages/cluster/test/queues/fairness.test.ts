import { describe, expect, test } from 'vitest'
import { MAX_VARIANTS } from '../../src/queues/model/limits.ts'
import type { QueueChanges } from '../../src/queues/model/queue-settings.ts'
import { LeaderRig, type NewTask } from '../support/leader-rig.ts'
import { between, choose, forEachSeed } from '../support/seeds.ts'

const many = (count: number, task: (at: number) => NewTask): NewTask[] =>
  Array.from({ length: count }, (_, at) => task(at))

function limited(limits: QueueChanges, slots = 100): LeaderRig {
  const rig = new LeaderRig()
  rig.configure(limits)
  rig.link('w', { slots })
  return rig
}

/** Ends all tasks, and lets the periods of rate limits pass. */
function runAll(rig: LeaderRig, count: number): number[] {
  for (let periods = 0; rig.drain().length < count && periods < count; periods++) rig.tick(1_000)
  return rig.drain()
}

describe.each<[string, QueueChanges]>([
  ['a concurrency of 1', { concurrency: 1 }],
  ['a concurrency of 5', { concurrency: 5 }],
  ['a rate limit', { rateLimit: { max: 5, durationMs: 1_000 } }],
  ['limits per key', { concurrency: 3, keyConcurrency: 2 }],
])('turns under %s', (_title, limits) => {
  test.each<[string, NewTask, NewTask]>([
    ['another name and key', { task: 'a', key: 'x' }, { task: 'b', key: 'y' }],
    ['another name and order key', { task: 'a', orderKey: 'x' }, { task: 'b', orderKey: 'y' }],
    ['other options and another key', { key: 'x' }, { key: 'y', timeoutMs: 5, attempts: 1 }],
    ['another name and the same key', { task: 'a', key: 'x' }, { task: 'b', key: 'x' }],
    ['another name and no key', { task: 'a' }, { task: 'b' }],
  ])('a task with %s does not wait for 200 others', { tags: ['ci'] }, (_what, first, other) => {
    const namesTakeTurns = (first.key ?? first.orderKey) === (other.key ?? other.orderKey)
    const rig = limited({ ...limits, namesTakeTurns })
    rig.add(many(200, () => first))
    const before = rig.started.length
    rig.add([other])
    expect(runAll(rig, 201).indexOf(200)).toBeLessThanOrEqual(before + 1)
  })

  test('a key with three names gets as many turns as a key with one', () => {
    const rig = limited(limits)
    rig.add([...many(90, at => ({ task: 'abc'[at % 3]!, key: 'x' })), ...many(90, () => ({ key: 'y' }))])
    const ofY = runAll(rig, 180)
      .slice(0, 60)
      .filter(number => number >= 90)
    expect(Math.abs(ofY.length - 30)).toBeLessThanOrEqual(1)
  })

  test('a name that no node knows holds nothing up', () => {
    const rig = limited(limits)
    rig.add([{ task: 'unknown', key: 'x', priority: 1 }, ...many(10, () => ({ key: 'x' }))])
    expect(runAll(rig, 10)).toHaveLength(10)
  })
})

test.each<QueueChanges>([{ keyConcurrency: 1 }, { keyRateLimit: { max: 1, durationMs: 1_000 } }])(
  'turns under %j - the names of a key can take turns, after its priorities',
  limits => {
    const rig = limited({ ...limits, namesTakeTurns: true })
    const tasks = ['a', 'a', 'a', 'b', 'b', 'c'].map(task => ({ task, key: 'x' }))
    rig.add([...tasks, { task: 'c', key: 'x', priority: 1 }])
    expect(runAll(rig, 7)).toEqual([6, 0, 3, 5, 1, 4, 2])
  },
)

test(
  'priorities - any number of them start in order, the oldest first, also under the next leader',
  { tags: ['ci'] },
  () => {
    forEachSeed(random => {
      const rig = new LeaderRig()
      const attempts = choose(random, [1, 3])
      const tasks = many(60, () => ({ priority: between(random, -25, 25), attempts }))
      if (random() < 0.5) rig.configure({ concurrency: between(random, 1, 3) })
      rig.add(tasks)
      if (random() < 0.5) rig.takeOver()
      rig.link('w', { slots: between(random, 1, 4) })
      const expected = [...tasks.keys()].sort((a, b) => tasks[b]!.priority! - tasks[a]!.priority!)
      expect(rig.drain()).toEqual(expected)
      expect(rig.started.map(({ assignment }) => assignment.priority)).toEqual(
        expected.map(number => tasks[number]!.priority),
      )
    })
  },
)

test('priorities - an urgent task gets the next slot', () => {
  const rig = new LeaderRig()
  rig.add(many(50, at => ({ priority: at + 1 })))
  rig.link('w')
  rig.add([{ priority: 1_000 }])
  expect(rig.drain().slice(0, 3)).toEqual([49, 50, 48])
})

test('priorities - keys take turns within each', () => {
  const rig = new LeaderRig()
  rig.add(many(MAX_VARIANTS, at => ({ priority: -1 - at })))
  rig.add(['x', 'x', 'x', 'y', 'y'].map((key, at) => ({ key, priority: at === 2 ? 9 : 5 })))
  rig.link('w')
  expect(rig.drain().slice(0, 5)).toEqual([2, 3, 0, 4, 1].map(at => MAX_VARIANTS + at))
})

test.each<[string, (at: number) => NewTask]>([
  ['priority', at => ({ priority: 1_700_000_000_000 + at })],
  ['timeoutMs', at => ({ timeoutMs: 1 + at })],
  ['attempts', at => ({ attempts: 2 + at })],
  ['backoff', at => ({ backoff: { delayMs: 1 + at } })],
])(
  'own options - 12,000 tasks with another %s each leave room for other queues',
  { tags: ['ci'] },
  (_name, task) => {
    const rig = new LeaderRig()
    rig.add(many(12_000, task))
    rig.add([{ queue: 'other' }])
    expect(rig.ledger.tasks.count).toBe(12_001)
    expect(rig.driver.machine.inspect().backlogs).toHaveLength(MAX_VARIANTS + 2)
  },
)

test('own options - short tasks with different priorities share their messages', () => {
  const rig = new LeaderRig()
  rig.link('w')
  rig.add(many(200, at => ({ priority: at })))
  rig.drain(0.01)
  rig.add(many(1_000, at => ({ priority: 1_000 + at })))
  expect(rig.running).toHaveLength(1_000)
  expect(new Set(rig.running.map(({ assignment }) => assignment)).size).toBeLessThan(5)
})

test('own options - hold for each task, also under the next leader', () => {
  const rig = new LeaderRig()
  rig.add(many(MAX_VARIANTS, at => ({ timeoutMs: 1 + at, delayMs: 1e9 })))
  const hasMixedKind = () => [...rig.ledger.catalogue.kinds.values()].some(({ kind }) => kind.isMixed)
  expect(hasMixedKind()).toBe(false)
  rig.add([
    { timeoutMs: 70, attempts: 2, backoff: { delayMs: 500 } },
    { timeoutMs: 80, attempts: 1 },
  ])
  rig.takeOver()
  expect(hasMixedKind()).toBe(true)
  rig.link('w', { slots: 2 })
  expect(rig.running.map(({ assignment }) => assignment.timeoutMs)).toEqual([70, 80])
  rig.end('failed')
  rig.end('failed')
  rig.tick(499)
  expect([rig.running, rig.failed]).toEqual([[], 1])
  rig.tick(1)
  rig.end('failed')
  expect(rig.failed).toBe(2)
})
