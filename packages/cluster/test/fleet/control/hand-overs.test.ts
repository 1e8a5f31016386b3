import { deferred, orAborted, type Deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { HandOvers } from '../../../src/fleet/control/hand-overs.ts'

test('drain - a host hands over once, and again if it has worked in between', async () => {
  const begun: { readonly end: Deferred<void>; readonly signal: AbortSignal }[] = []
  let finished = 0
  const handOvers = new HandOvers(
    (_, signal) => {
      begun.push({ end: deferred(), signal })
      return orAborted(begun.at(-1)!.end.promise, signal)
    },
    () => finished++,
  )
  expect([handOvers.update(['a']), handOvers.update(['a'])]).toEqual([['a'], ['a']])
  handOvers.update([])
  expect(handOvers.update(['a'])).toEqual(['a'])
  expect(begun.map(({ signal }) => signal.aborted)).toEqual([true, false])
  begun[1]!.end.resolve()
  await eventually(() => finished > 0)
  expect([handOvers.update(['a']), begun.length, finished]).toEqual([[], 2, 1])
})
