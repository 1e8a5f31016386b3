import { expect, test } from 'vitest'
import { COPY_MS, HeldObjects } from '../../src/objects/held-objects.ts'

const DAY_MS = 86_400_000
const holdOfDay = (day: number) => ({ atMs: day * DAY_MS, untilMs: (day + 7) * DAY_MS })

test('held objects - stay until the end of the hold under which they became unused, and no longer', () => {
  const held = new HeldObjects()
  expect(held.screen(['before'], undefined, 0).due).toEqual(['before'])
  expect(held.screen(['a'], holdOfDay(0), 1)).toEqual({ due: [], hasNews: true, nextDueAtMs: 7 * DAY_MS })
  expect(held.screen(['b'], holdOfDay(1), DAY_MS).due).toEqual([])
  expect(held.screen(['a', 'b'], holdOfDay(6), 7 * DAY_MS - 1)).toMatchObject({ due: [], hasNews: false })
  expect(held.screen(['a', 'b'], holdOfDay(7), 7 * DAY_MS)).toMatchObject({
    due: ['a'],
    nextDueAtMs: 8 * DAY_MS,
  })
  // The operator has ended the hold.
  expect(held.screen(['b'], undefined, 7 * DAY_MS).due).toEqual(['b'])
  expect([...held.names]).toEqual([])
})

test('held objects - do not include those that were written more than an hour after the hold', () => {
  const [held, hold] = [new HeldObjects(), holdOfDay(0)]
  expect([COPY_MS - 1, COPY_MS].map(nowMs => held.needsListing(hold, nowMs))).toEqual([false, true])
  held.cover(hold, ['old'])
  expect(held.needsListing(hold, COPY_MS)).toBe(false)
  expect(held.screen(['old', 'new'], hold, COPY_MS).due).toEqual(['new'])
  expect(held.screen(['newer'], holdOfDay(1), DAY_MS).due).toEqual([])
})

test('held objects - keep their deadlines across takeovers, unless a restored snapshot has used them again', () => {
  const first = new HeldObjects()
  first.screen(['unused', 'restored'], holdOfDay(0), 0)
  const second = new HeldObjects()
  second.markUsed(['restored'])
  second.inherit(first.encode())
  expect(second.screen(['unused', 'restored'], holdOfDay(6), 7 * DAY_MS).due).toEqual(['unused'])
})

test('held objects - stay longer if the list of their deadlines is damaged', () => {
  const held = new HeldObjects()
  held.inherit(Buffer.from('[["a",'))
  expect(held.screen(['a'], holdOfDay(6), 7 * DAY_MS).nextDueAtMs).toBe(13 * DAY_MS)
})
