import { onNextTurn } from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { LAZY_RESULTS_MS } from '../../src/base/link/messages.ts'
import { LazyResults } from '../../src/run/lazy-results.ts'
import { HostChannel } from '../../src/run/host-channel.ts'
import { AttemptHost } from '../../src/run/thread/attempt-host.ts'
import { ThreadResources } from '../../src/run/thread/resources.ts'
import { ThreadMemory } from '../../src/run/thread-memory.ts'

const nextTurn = () => new Promise<void>(onNextTurn)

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
  expect([looks, memory.isLookPromised(9)]).toEqual([[true], true])
  await clock.advance(LAZY_RESULTS_MS)
  expect([looks, clock.timers]).toEqual([[true, false], 0])
})

test('lazy results - a lone attempt needs one look', async () => {
  const { clock, looks, lazy } = start()
  lazy.allowFrom(7)
  await clock.advance(LAZY_RESULTS_MS)
  expect([looks, clock.timers]).toEqual([[false], 0])
})

test('lazy results - the attempts behind a hurried attempt still wait, and get their look', async () => {
  const { clock, memory, looks, lazy } = start()
  lazy.allowFrom(7)
  lazy.collect(9)
  lazy.collect(8)
  expect([8, 9, 10].map(id => memory.isLookPromised(id))).toEqual([false, false, true])
  await clock.advance(LAZY_RESULTS_MS)
  expect([looks, clock.timers]).toEqual([[true, false], 0])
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

test.each([
  ['assigned', []],
  ['call', ['outcomes']],
])('lazy results - an attempt of the lane %s sends %o', async (lane, expected) => {
  const { memory, lazy } = start()
  const sent: string[] = []
  const host = new AttemptHost({
    ...{ workerId: 'w', isShared: true, memory: memory.shared, resources: new ThreadResources() },
    tasks: { find: () => () => 1, nameOf: () => undefined },
    send: ({ type }) => type.startsWith('open') || sent.push(type),
  })
  host.perform({ type: 'permit', untilMs: Infinity, staleId: 0 })
  lazy.allowFrom(7)
  const channel = new HostChannel(memory, command => host.perform(command))
  channel.give([{ id: 8, spec: { lane, ownerId: 'o', task: 'one' }, index: 0, number: 1, input: 'null' }])
  await nextTurn()
  await nextTurn()
  expect([sent, channel.news(false).outcomes]).toMatchObject([expected, [{ id: 8, end: 'succeeded' }]])
})
