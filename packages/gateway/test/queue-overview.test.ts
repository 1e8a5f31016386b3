import type { QueueStats } from '@conclave/cluster'
import { expect, test } from 'vitest'
import type { TrendPeriod } from '../src/contract/queue-trend.ts'
import { reduceEvent } from '../src/http/figure-views.ts'
import { overviewOf } from '../src/queues/queue-overview.ts'

function queue(name: string, more: Partial<QueueStats> = {}): QueueStats {
  return {
    name,
    waiting: 0,
    delayed: 0,
    running: 0,
    parked: 0,
    dead: 0,
    oldestWaitingMs: 0,
    settings: {},
    tasks: [],
    ...more,
  } as QueueStats
}

const lastMinuteOf = (name: string) =>
  ({ succeeded: 0, retried: 0, failed: name === 'failing' ? 1 : 0 }) as TrendPeriod

test('overview - urgent queues come first, and equally urgent queues by name', () => {
  const queues = [
    queue('stalled', { waits: [{ reason: 'noWorker', message: '' }] }),
    queue('failing'),
    queue('late', { waiting: 1, oldestWaitingMs: 60_000 }),
    queue('paused', { waits: [{ reason: 'paused', message: '' }] }),
    queue('dead', { dead: 1 }),
    queue('busy', { running: 1 }),
    queue('very busy', { waiting: 900, oldestWaitingMs: 59_999 }),
    queue('idle'),
  ]
  expect(overviewOf(queues.toReversed(), lastMinuteOf, 0).listed).toMatchObject(
    queues.map(({ name }) => ({ name })),
  )
})

test.each([
  [20, 1],
  [21, 2],
  [5_000, 4_981],
])('overview - of %i queues it lists the 20 largest, and counts all', (length, least) => {
  const queues = Array.from({ length }, (_, n) => queue(`q${n}`, { waiting: n + 1, running: 1 }))
  const { listed, count, running } = overviewOf(queues, lastMinuteOf, 0)
  expect([listed.length, count, running]).toEqual([20, length, length])
  expect(Math.min(...listed.map(({ waiting }) => waiting))).toBe(least)
})

test('overview - it names each reason once, and the scope figures sees no key', () => {
  const wait = { reason: 'keyRateLimit', message: 'too fast' } as const
  const waits = ['secret 1', 'secret 2'].map(key => ({ ...wait, key }))
  const queues = overviewOf([queue('mails', { waiting: 3, waits })], lastMinuteOf, 0)
  const reduced = reduceEvent('figures', { queues })
  expect(reduced).toMatchObject({
    queues: { count: 1, listed: [{ name: 'mails', waiting: 3, waits: [wait] }] },
  })
  expect(JSON.stringify(reduced)).not.toContain('secret')
  expect(reduceEvent('figures', { atMs: 1 })).toEqual({ atMs: 1 })
})
