import { expect, test } from 'vitest'
import { Catalogue } from '../../src/queues/ledger/catalogue/catalogue.ts'
import { NONE } from '../../src/queues/ledger/structures/columns.ts'
import type { QueueSettings } from '../../src/queues/model/queue-settings.ts'
import { Turns } from '../../src/queues/ready/turns.ts'
import { between, choose, forEachSeed } from '../support/seeds.ts'

/** Two kinds of one queue. */
function open(settings: Partial<QueueSettings>) {
  const catalogue = new Catalogue()
  catalogue.queue('q').configure(settings)
  const turns = new Turns(() => 0)
  turns.grow(5_000)
  const kindQueues = ['a', 'b'].map((task, number) =>
    turns.openKind(catalogue.addKind(number, { queue: 'q', task, attempts: 1 })),
  )
  return { turns, kindQueues, kindQueue: kindQueues[0]! }
}

test('turns - a key with many tasks delays no other key', () => {
  const { turns, kindQueue } = open({})
  const keys = [...new Array<string>(100).fill('large'), 'small', 'tiny', 'small']
  for (const [row, key] of keys.entries()) {
    turns.positions.set(row, row)
    turns.push(kindQueue, key, row)
  }
  const order = Array.from({ length: 6 }, () => {
    const row = turns.next(kindQueue, 1)
    turns.assign(kindQueue, keys[row], row)
    turns.begin(kindQueue, keys[row], 1)
    return row
  })
  expect(order).toEqual([0, 100, 101, 1, 102, 2])
})

test('turns - a new leader waits for one period of an inherited rate limit', () => {
  const { turns, kindQueue } = open({ rateLimit: { max: 5, durationMs: 1_000 } })
  turns.inheritedAtMs = 100
  expect([turns.roomOf(kindQueue, 1_099), turns.nextAtMs, turns.roomOf(kindQueue, 1_100)]).toEqual([
    0, 1_100, 5,
  ])
})

test('turns - keep nothing of the keys whose tasks were cancelled during a pause', () => {
  const { turns, kindQueue } = open({ isPaused: true })
  for (let row = 0; row < 5_000; row++) {
    turns.push(kindQueue, `key ${row}`, row)
    turns.remove(kindQueue, `key ${row}`, row)
  }
  expect(kindQueue.keyQueues).toEqual([])
  expect(kindQueue.gate.groups.size).toBe(0)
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
    const { turns, kindQueues, kindQueue: first } = open(limits)
    const tasks: { kindQueue: typeof first; key?: string | undefined; state: string; atMs: number }[] = []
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
        const [kindQueue, key] = [choose(random, kindQueues), choose(random, ['x', 'y', undefined])]
        turns.push(kindQueue, key, tasks.push({ kindQueue, key, state: 'ready', atMs: -Infinity }) - 1)
      } else if (task !== undefined) {
        if (task.state === 'running') turns.stop(task.kindQueue, task.key)
        else turns.remove(task.kindQueue, task.key, row)
        task.state = 'over'
      }
      turns.advance((nowMs += between(random, 0, 10)))
      // Like the dispatcher, this visits only the kind queues that have changed.
      for (const kindQueue of turns.changed) {
        for (
          let next;
          turns.roomOf(kindQueue, nowMs) > 0 && (next = turns.next(kindQueue, nowMs)) !== NONE;
        ) {
          expect(mayStart(tasks[next]!)).toBe(true)
          turns.assign(kindQueue, tasks[next]!.key, next)
          turns.begin(kindQueue, tasks[next]!.key, nowMs)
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
