import { expect, test } from 'vitest'
import { messageWithCause } from '../src/fetch-failure.ts'

test('message with cause - names the reason of a network error once', () => {
  const cause = new AggregateError([new Error('refused')])
  const errors = [cause, new TypeError('fetch failed', { cause }), new Error('no table')]
  expect(errors.map(messageWithCause)).toEqual(['refused', 'fetch failed: refused', 'no table'])
})
