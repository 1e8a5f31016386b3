import { deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import { hedgeWrites } from '../../../src/storage/values/hedged-writes.ts'

/** A write that stalls at once, and ends when the test says so. */
function stalling() {
  const end = deferred<string | undefined>()
  const state = { end, isAbandoned: false }
  const write = ({ onStall }) => {
    onStall(() => (state.isAbandoned = true))
    return end.promise
  }
  return Object.assign(state, { write })
}

test('hedged writes - start no more writes than needed', async () => {
  const started: unknown[] = []
  const writes = ['a', undefined, 'b', 'c'].map(result => async () => (started.push(result), result))
  expect([await hedgeWrites(2, writes), started]).toEqual([
    ['a', 'b'],
    ['a', undefined, 'b'],
  ])
})

test('hedged writes - pass a write that stalls, and abandon it', async () => {
  const slow = stalling()
  expect(await hedgeWrites(2, [slow.write, async () => 'a', async () => 'b'])).toEqual(['a', 'b'])
  expect(slow.isAbandoned).toBe(true)
})

test('hedged writes - wait for a slow write that no other write can replace', async () => {
  const slow = stalling()
  const last = async () => {
    expect(slow.isAbandoned).toBe(false)
    setImmediate(() => slow.end.resolve('slow'))
    return undefined
  }
  expect(await hedgeWrites(2, [slow.write, async () => 'a', last])).toEqual(['a', 'slow'])
})

test('hedged writes - an error ends all writes', async () => {
  const slow = stalling()
  await expect(hedgeWrites(2, [slow.write, () => Promise.reject(new Error('no input'))])).rejects.toThrow(
    'no input',
  )
  expect(slow.isAbandoned).toBe(true)
})
