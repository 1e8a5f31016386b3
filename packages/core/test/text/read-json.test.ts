import { isJsonText, parseJsonText, readJsonLines, TEXT_LIMITS } from '@conclave/core'
import fc from 'fast-check'
import { expect, test } from 'vitest'

const SEEDED = { seed: 30, numRuns: 300 }

function isParsable(text: string) {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

test('JSON text - reads whatever JSON.stringify writes', { tags: ['ci'] }, () =>
  fc.assert(
    fc.property(fc.jsonValue({ stringUnit: 'binary' }), fc.nat(2), (value, space) => {
      const text = JSON.stringify(value, undefined, space)
      expect(parseJsonText(text, 'a.json')).toEqual(JSON.parse(text))
    }),
    SEEDED,
  ),
)

test('JSON text - agrees with JSON.parse about the syntax of damaged texts', { tags: ['ci'] }, () =>
  fc.assert(
    fc.property(
      fc.json(),
      fc.nat(),
      fc.nat(2),
      fc.constantFrom('', ...'{}[],:"\\-0.e \t\n'.split('')),
      (json, n, drop, add) => {
        const at = n % json.length
        const text = json.slice(0, at) + add + json.slice(at + drop)
        expect(isJsonText(text)).toBe(isParsable(text))
      },
    ),
    { ...SEEDED, numRuns: 3_000 },
  ),
)

test('JSON text - a whole number keeps its digits, or is refused', () =>
  fc.assert(
    fc.property(fc.bigInt(-(10n ** 20n), 10n ** 20n), number => {
      let outcome
      try {
        outcome = JSON.stringify(parseJsonText(String(number), 'a.json'))
      } catch (error) {
        outcome = (error as Error).message
      }
      expect([
        String(number),
        'a.json has a number at column 1 that JavaScript would change: put it in double quotes',
      ]).toContain(outcome)
    }),
    SEEDED,
  ))

test('JSON text - takes the doubles that C and NumPy print with surplus digits', () =>
  fc.assert(
    fc.property(
      fc.double({ min: -1e15, max: 1e15, noNaN: true }),
      fc.constantFrom(16, 18),
      (value, digits) => {
        expect(parseJsonText(value.toExponential(digits), 'a.json')).toBe(value + 0)
      },
    ),
    SEEDED,
  ))

test.each([
  '1234567890123456789',
  '1234567890123456768',
  '9007199254740993.0',
  '12e3456',
  '1e-400',
  '3.14159265358979323846',
  '12345678901234567.89',
])('JSON text - refuses the number %s', number =>
  expect(() => parseJsonText(`{"id": ${number}}`, 'a.json')).toThrow('has a number at column 8'),
)

test.each([
  ['{\r\n  "secret": 1,\r\n}', 'line 3 of a.json is not JSON: at column 1, a comma stands before the }'],
  ["{'secret': 1}", 'a.json is not JSON: at column 2, a name needs double quotes'],
  ['{\n// secret\n}', 'line 2 of a.json is not JSON: at column 1, JSON has no comments'],
  ['"C:\\secret"', 'a.json is not JSON: at column 4, a backslash in a string must be doubled'],
  ['secret', 'a.json is not JSON: at column 1, a string needs double quotes'],
  ['[NaN]', 'a.json is not JSON: at column 2, JSON has no NaN and no Infinity'],
  ['[1 2]', 'a.json is not JSON: at column 4, a comma or ] is missing'],
  ['', 'a.json is not JSON: at column 1, it ends too early'],
])('JSON text - names the place and the cause in %j, and quotes nothing', (text, message) => {
  expect(() => parseJsonText(text, 'a.json')).toThrow(expect.objectContaining({ code: 'USAGE', message }))
})

test('JSON text - takes nesting up to the limit', () => {
  const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth)
  expect(JSON.stringify(parseJsonText(nested(TEXT_LIMITS.maxDepth), 'a.json'))).toBe(nested(1_000))
  expect(() => parseJsonText(nested(1_001), 'a.json')).toThrow(
    'a.json is nested deeper than the limit of 1,000 levels',
  )
})

test('JSON text - takes a string with millions of escapes', { tags: ['ci'] }, () => {
  expect(parseJsonText(`"${'a\\n'.repeat(2_000_000)}"`, 'a.json')).toHaveLength(4_000_000)
})

test('JSON lines - yields the values before a faulty line, and counts blank lines', async () => {
  const lines = readJsonLines(['\r\n1\r\n\r\nalpha\r\n'], 'the input', { advice: 'try this' })
  expect((await lines.next()).value).toEqual({ number: 2, value: 1 })
  await expect(lines.next()).rejects.toThrow(/^line 4 of the input is not JSON: .* \(try this\)$/)
})
