import { expect, test } from 'vitest'
import { MAX_VALUE_BYTES } from '../../../src/base/znodes/segment.ts'
import { reviveError } from '../../../src/base/tasks/step-errors.ts'
import { describeThrown, failureOf, summaryOf, type TaskError } from '../../../src/base/tasks/task-error.ts'
import { UnrecoverableError } from '../../../src/base/tasks/unrecoverable-error.ts'

/** The error as its reader gets it. */
const recorded = (thrown: unknown): TaskError => JSON.parse(failureOf(describeThrown(thrown)).json)

const errorWith = (fields: object): Error => Object.assign(new Error('no'), fields)

function revokedProxy(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

test('task error - keeps causes, codes and fields, and hides credentials', () => {
  const cause = errorWith({ code: 'ECONNREFUSED', port: 5432n })
  const error = recorded(
    errorWith({ cause, status: 503, headers: { authorization: 'Bearer x', accept: '*' } }),
  )
  expect(error.fields).toEqual({ status: 503, headers: { authorization: '[hidden]', accept: '*' } })
  expect(error.cause!.fields).toEqual({ port: '5432n' })
  expect(summaryOf(error)).toBe('Error: no, caused by Error: no (ECONNREFUSED)')
})

test.each([
  ['text', 'text'],
  [42, '42'],
  [7n, '7'],
  [null, 'null'],
  [undefined, 'undefined'],
  [Symbol('s'), 'Symbol(s)'],
  [{ status: 404 }, '{"status":404}'],
  [Object.assign(Object.create(null), { a: 1 }), '{"a":1}'],
  [new Date(0), '1970-01-01T00:00:00.000Z'],
])('task error - describes a thrown value that is no error (%#)', (thrown, message) => {
  expect(recorded(thrown)).toMatchObject({ name: 'Error', message })
})

test('task error - ends at cycles', () => {
  const loop: Record<string, unknown> = { id: 1 }
  loop['next'] = loop
  const error = errorWith({ loop })
  Object.assign(error, { cause: new AggregateError([error], 'all', { cause: error }), self: error })
  expect(recorded(error)).toMatchObject({
    cause: { message: 'all', errors: [] },
    fields: { loop: { id: 1, next: { id: 1 } }, self: '[omitted]' },
  })
})

test('task error - keeps the parts of an AggregateError, also those that are no errors', async () => {
  const reasons = [new RangeError('a'), 'b', { status: 500 }, undefined]
  const { errors } = recorded(
    await Promise.any(reasons.map(each => Promise.reject(each))).catch(each => each),
  )
  expect(errors!.map(summaryOf)).toEqual([
    'RangeError: a',
    'Error: b',
    'Error: {"status":500}',
    'Error: undefined',
  ])
})

test('task error - a part that cannot be read does not cost the rest', () => {
  const throwing = {
    enumerable: true,
    get: () => {
      throw new Error('getter')
    },
  }
  const list = Object.defineProperty([1, 2], 0, throwing)
  const error = errorWith({ list, proxy: revokedProxy(), cause: revokedProxy(), status: 500 })
  Object.defineProperties(error, { stack: throwing, body: throwing })
  const { message, fields, cause } = recorded(error)
  expect({ message, fields }).toEqual({
    message: 'no',
    fields: { list: [null, 2], proxy: '[omitted]', status: 500 },
  })
  expect(cause!.message).toContain('cannot be read')
  expect(recorded(revokedProxy()).message).toContain('cannot be read')
})

/** Each of these characters takes six bytes as JSON. */
const HUGE = '\u0001'.repeat(1_000_000)
const many = <T>(make: (i: number) => T): T[] => Array.from({ length: 60 }, (_, i) => make(i))
const nested = (levels: number, wrap: (inner: unknown) => unknown): unknown =>
  Array.from({ length: levels }).reduce(wrap, HUGE)
const beforeNumbers = (first: unknown): unknown[] => [first, ...many(() => -Number.MAX_VALUE)]

test.each<[string, () => unknown]>([
  ['texts', () => errorWith({ name: HUGE, message: HUGE, stack: HUGE, code: HUGE, body: HUGE })],
  ['keys', () => Object.fromEntries(many(i => [`${i}${HUGE}`, HUGE]))],
  ['bytes', () => errorWith({ body: Buffer.alloc(10_000_000) })],
  ['parts', () => nested(10, inner => new AggregateError(many(() => errorWith({ cause: inner, HUGE }))))],
  ['causes', () => nested(1_000, cause => errorWith({ cause }))],
  ['lists', () => errorWith({ rows: nested(10, inner => many(() => inner)) })],
  [
    'errors in lists',
    () =>
      nested(1_000, inner => errorWith({ stack: '', a: beforeNumbers(beforeNumbers(beforeNumbers(inner))) })),
  ],
])('task error - fits into a segment despite huge %s', (_, make) => {
  const { json } = failureOf(describeThrown(make()))
  expect(json).not.toContain('cannot be read')
  expect(Buffer.byteLength(json)).toBeLessThan(MAX_VALUE_BYTES)
})

class Declined extends UnrecoverableError {
  constructor() {
    super('no')
    Object.assign(this, { name: 'Declined', code: 'CARD' })
  }
}
const foreign = { UnrecoverableError: class extends Error {} }
class ForeignDeclined extends foreign.UnrecoverableError {
  override name = 'Declined'
}

test.each([
  ['a subclass with its own name and code', new Declined()],
  ["a subclass of another library's class", new ForeignDeclined('no')],
  [
    'a subclass of a minified copy',
    Object.assign(new Error('no'), { name: 'Declined', code: 'UNRECOVERABLE' }),
  ],
])('unrecoverable error - %s ends the task, also when it comes from a journal', (_what, thrown) => {
  const revived = reviveError(recorded(thrown))
  expect(revived).toBeInstanceOf(UnrecoverableError)
  expect(revived.name).toBe('Declined')
  for (const error of [thrown, revived]) expect(failureOf(describeThrown(error)).end).toBe('unrecoverable')
})

test('unrecoverable error - as the cause of another error, leaves the task its attempts', () => {
  expect(failureOf(describeThrown(new Error('', { cause: new Declined() }))).end).toBe('failed')
})
