import { expect, test } from 'vitest'
import { Catalogue } from '../../src/queues/ledger/catalogue.ts'
import { NONE } from '../../src/queues/ledger/columns.ts'
import type { QueueSettings } from '../../src/queues/model/queue-settings.ts'
import { Turns } from '../../src/queues/ready/turns.ts'
import { between, choose, forEachSeed } from '../support/seeds.ts'

/** Two kinds of one queue. */
function open(settings: Partial<QueueSettings>) {
  const catalogue = new Catalogue()
  catalogue.queue('q').configure(settings)
  const turns = new Turns(() => 0)
  turns.grow(5_000)
  const lanes = ['a', 'b'].map((task, number) =>
    turns.openLane(catalogue.addKind(number, { queue: 'q', task, attempts: 1 })),
  )
  return { turns, lanes, lane: lanes[0]! }
}

test('turns - a key with many tasks delays no other key', () => {
  const { turns, lane } = open({})
  const keys = [...new Array<string>(100).fill('large'), 'small', 'tiny', 'small']
  for (const [row, key] of keys.entries()) turns.push(lane, key, row)
  const order = Array.from({ length: 6 }, () => {
    const row = turns.next(lane, 1)
    turns.start(lane, keys[row], row, 1)
    return row
  })
  expect(order).toEqual([0, 100, 101, 1, 102, 2])
})

test('turns - a new leader waits for one period of an inherited rate limit', () => {
  const { turns, lane } = open({ rateLimit: { max: 5, durationMs: 1_000 } })
  turns.inheritedAtMs = 100
  expect([turns.roomOf(lane, 1_099), turns.nextAtMs, turns.roomOf(lane, 1_100)]).toEqual([0, 1_100, 5])
})

test('turns - keep nothing of the keys whose tasks were cancelled during a pause', () => {
  const { turns, lane } = open({ isPaused: true })
  for (let row = 0; row < 5_000; row++) {
    turns.push(lane, `key ${row}`, row)
    turns.remove(lane, `key ${row}`, row)
  }
  expect(lane.lines).toEqual([])
  expect(lane.gate.groups.size).toBe(0)
})

test('turns - start a task exactly when a plain count of all limits allows it, and then forget its key', () => {
  forEachSeed(random => {
    const maybe = <T>(value: T): T | undefined => (random() < 0.5 ? value : undefined)
    const limits = {
      concurrency: maybe(between(random, 1, 4)),
      keyConcurrency: maybe(between(random, 1, 2)),
      rateLimit: maybe({ max: between(random, 1, 6), durationMs: 50 }),
      keyRateLimit: maybe({ max: between(random, 1, 2), durationMs: 30 }),
    }
    const { turns, lanes, lane: first } = open(limits)
    const tasks: { lane: typeof first; key?: string | undefined; state: string; atMs: number }[] = []
    let nowMs = 1_000
    const hasRoom = (some: typeof tasks, concurrency = Infinity, rate = { max: Infinity, durationMs: 0 }) =>
      some.filter(({ state }) => state === 'running').length < concurrency &&
      some.filter(({ atMs }) => atMs + rate.durationMs > nowMs).length < rate.max
    const mayStart = ({ key, state }: (typeof tasks)[number]): boolean =>
      state === 'ready' &&
      hasRoom(tasks, limits.concurrency, limits.rateLimit) &&
      (key === undefined ||
        hasRoom(
          tasks.filter(other => other.key === key),
          limits.keyConcurrency,
          limits.keyRateLimit,
        ))
    for (let step = 0; step < 60 || tasks.some(({ state }) => state !== 'over'); step++) {
      const row = tasks.findIndex(({ state }) => state !== 'over' && random() < 0.3)
      const task = tasks[row]
      if (step < 60 && random() < 0.6) {
        const [lane, key] = [choose(random, lanes), choose(random, ['x', 'y', undefined])]
        turns.push(lane, key, tasks.push({ lane, key, state: 'ready', atMs: -Infinity }) - 1)
      } else if (task !== undefined) {
        if (task.state === 'running') turns.stop(task.lane, task.key)
        else turns.remove(task.lane, task.key, row)
        task.state = 'over'
      }
      turns.advance((nowMs += between(random, 0, 10)))
      // Like the dispatcher, this visits only the lanes that have changed.
      for (const lane of turns.changed) {
        for (let next; turns.roomOf(lane, nowMs) > 0 && (next = turns.next(lane, nowMs)) !== NONE;) {
          expect(mayStart(tasks[next]!)).toBe(true)
          turns.start(lane, tasks[next]!.key, next, nowMs)
          Object.assign(tasks[next]!, { state: 'running', atMs: nowMs })
        }
      }
      turns.changed.clear()
      if (tasks.some(mayStart)) expect.unreachable('a task waits for nothing')
    }
    turns.advance(nowMs + 100)
    expect(first.gate.groups.size).toBe(0)
  })
})
