import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { LAZY_RESULTS_MS } from '../../src/link/messages.ts'
import { LazyResults } from '../../src/run/lazy-results.ts'
import { ThreadMemory } from '../../src/run/thread-memory.ts'

function start() {
  const clock = new VirtualClock()
  const memory = new ThreadMemory()
  /** For each look, whether the thread could still have relied on a later one. */
  const looks: boolean[] = []
  const thread = { memory, look: () => void looks.push(memory.isLookPromised(100)) }
  return { clock, memory, looks, lazy: new LazyResults(clock, new Map([[1, thread]])) }
}

test('lazy results - share one look, which does not cover earlier attempts', async () => {
  const { clock, memory, looks, lazy } = start()
  lazy.allowFrom(7)
  await clock.advance(LAZY_RESULTS_MS - 1)
  lazy.allowFrom(9)
  expect([6, 7, 9].map(id => memory.isLookPromised(id))).toEqual([false, true, true])
  expect(looks).toEqual([])
  await clock.advance(1)
  expect([looks, clock.timers]).toEqual([[false], 0])
})

test('lazy results - an attempt that was hurried stays so after further lazy ones', () => {
  const { memory, looks, lazy } = start()
  lazy.allowFrom(7)
  lazy.collect()
  lazy.allowFrom(8)
  expect([looks, memory.isLookPromised(7), memory.isLookPromised(8)]).toEqual([[false], false, true])
})

test('lazy results - ids may pass 32 bits', () => {
  const { memory, lazy } = start()
  lazy.allowFrom(2 ** 31 - 1)
  expect([-2, 1].map(step => memory.isLookPromised(2 ** 31 + step))).toEqual([false, true])
})
