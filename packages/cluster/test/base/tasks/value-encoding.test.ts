import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { encodeResult, parseResult } from '../../../src/base/znodes/segment.ts'
import { toPlainData } from '../../../src/base/tasks/rich-values.ts'
import { decodeValue, encodeValue } from '../../../src/base/tasks/value-encoding.ts'

const travel = (value, encoding) => decodeValue(encodeValue(value, 'result', encoding))

class Point {
  x = 1
  length() {
    return this.x
  }
}
class Secret {
  #text = 'hidden'
  reveal() {
    return this.#text
  }
}
class Price {
  #cents = 5
  currency = 'EUR'
  get cents() {
    return this.#cents
  }
}

const cyclic = { list: [] }
cyclic.list.push(cyclic)
const shared = { a: 1 }
const nested = depth => (depth === 0 ? [] : { in: nested(depth - 1) })

const PLAIN = {
  scalars: [null, true, 0, -0, 1e21, 5e-324, '', 'two\nlines', '\ud800', 'rich:1', ' {}'],
  'lists that look like tags': [['Map', ['Array', 1, 2]], ['undefined'], []],
  'a field named __proto__': JSON.parse('{"__proto__":[1],"constructor":2}'),
  'the same object twice': [shared, shared, -0],
  'deep nesting': nested(200),
}

/** The value, and the field that the error in JSON names. */
const RICH = {
  map: [{ seen: new Map([[{ key: 1n }, new Set([[NaN]])]]) }, 'result.seen'],
  set: [[new Set()], 'result[0]'],
  NaN: [{ 'the mean': NaN }, 'result["the mean"]'],
  infinities: [{ rows: [{ max: 1 }, { max: -Infinity }] }, 'result.rows[1].max'],
  'big integer': [-(2n ** 80n), 'result'],
  'undefined in a list': [[1, undefined], 'result[1]'],
  'a part of some bytes': [{ bytes: new Uint8Array([1, 2, 3, 4]).subarray(1, 3) }, 'result.bytes'],
  floats: [new Float64Array([0.5, NaN]), 'result'],
  'array buffer': [new Uint8Array([1, 2]).buffer, 'result'],
  'invalid date': [{ at: new Date(NaN) }, 'result.at'],
}

const NEVER = {
  function: [{ save() {} }, 'result.save'],
  symbol: [[Symbol('s')], 'result[0]'],
  promise: [{ user: Promise.resolve(1) }, 'result.user'],
  error: [{ reason: new Error('no') }, 'result.reason'],
  'regular expression': [/a/, 'result'],
  'search parameters': [new URLSearchParams('a=1'), 'result'],
  iterator: [new Map().keys(), 'result'],
  'weak map': [new WeakMap(), 'result'],
  'private state': [[new Secret()], 'result[0]'],
  getter: [{ price: new Price() }, 'result.price.cents'],
  'inherited field': [Object.assign(Object.create({ limit: 1 }), { own: 1 }), 'result.limit'],
  'named field of an array': [Object.assign([1], { total: 9 }), 'result.total'],
  cycle: [cyclic, 'result.list[0]'],
  'what toJSON returns': [{ odd: { toJSON: () => ({ run() {} }) } }, 'result.odd.run'],
}

describe.each(['json', 'rich'])('%s', encoding => {
  test.each(Object.entries(PLAIN))('%s - arrives intact, in one line', (_name, value) => {
    expect(travel(value, encoding)).toEqual(value)
    expect(encodeValue(value, 'result', encoding)).toMatch(/^[^ \n][^\n]*$/)
  })

  test.each(Object.entries(NEVER))('%s - the error names the field', (_name, [value, field]) => {
    expect(() => travel(value, encoding)).toThrow(expect.objectContaining({ code: 'VALUE_ENCODING', field }))
  })

  test('instances, objects of other realms and toJSON - arrive as their data', () => {
    const keyed = { toJSON: key => key }
    const value = [
      new Point(),
      Object.create(null),
      runInNewContext('({ a: [{}] })'),
      new URL('a:b'),
      { keyed },
    ]
    expect(travel(value, encoding)).toStrictEqual([{ x: 1 }, {}, { a: [{}] }, 'a:b', { keyed: 'keyed' }])
  })

  test('result in a segment - is read with its place', () => {
    const json = encodeValue(['",rich:'], 'result', encoding)
    const line = encodeResult({ index: 3, end: 'succeeded', attempt: 2, workerId: 'w",rich:', json })
    expect(parseResult(line, '/p')).toMatchObject({
      index: 3,
      attempt: 2,
      workerId: 'w",rich:',
      value: ['",rich:'],
    })
  })
})

test.each(Object.entries(RICH))('%s - travels only as a rich value', (_name, [value, field]) => {
  expect(travel(value, 'rich')).toStrictEqual(value)
  const message = expect.stringContaining("encoding: 'rich'")
  expect(() => travel(value, 'json')).toThrow(expect.objectContaining({ field, message }))
})

test('dates, buffers and undefined - keep the form of JSON, unless the encoding is rich', () => {
  const value = { at: new Date(0), bytes: Buffer.from('a'), absent: undefined }
  expect(encodeValue(value, 'result')).toBe(JSON.stringify(value))
  expect(travel(undefined, 'json')).toBeNull()
  expect(travel(value, 'rich')).toStrictEqual(value)
  expect(travel(undefined, 'rich')).toBeUndefined()
})

test('rich text - a reader that knows only JSON fails', () => {
  expect(() => JSON.parse(encodeValue(1, 'input', 'rich'))).toThrow(SyntaxError)
})

test('toPlainData - keeps the content of rich values', () => {
  const value = { map: new Map([['a', new Set([1n])]]), bytes: Buffer.from('hi'), list: [NaN, new Date(0)] }
  expect(toPlainData(value)).toEqual({
    map: [['a', ['1']]],
    bytes: 'aGk=',
    list: ['NaN', '1970-01-01T00:00:00.000Z'],
  })
})

test('rich objects - a getter and toJSON run once, and an arguments object is refused', () => {
  let count = 0
  const counter = Object.defineProperty({}, 'id', { get: () => ++count, enumerable: true })
  const form = Object.defineProperty({ a: 1 }, 'toJSON', { value: () => 'twice' })
  expect(travel([counter, { toJSON: () => form }], 'rich')).toEqual([{ id: 1 }, { a: 1 }])
  const list = (function () {
    return arguments
  })()
  expect(() => travel(list, 'rich')).toThrow('cannot travel')
})
