import { expect, test } from 'vitest'
import { parseChange } from '../../../src/commands/config/parse-change.ts'

test.each([
  ['200', 200],
  ['-0.5', -0.5],
  ['true', true],
  ['null', null],
  ['"200"', '200'],
  ['[1, 2]', [1, 2]],
  ['{"b":1}', { b: 1 }],
])('config set - %s is JSON', (text, value) =>
  expect(parseChange(`a.b=${text}`)).toEqual({ names: ['a', 'b'], value }),
)

test.each([
  '12e3456',
  '1234e56',
  '1234567890123456789',
  '007',
  '1.2.3',
  '[::1]:80',
  '{{name}}',
  '/search?q=1',
  '',
])('config set - %j stays as it was typed', text =>
  expect(parseChange(`a=${text}`)).toEqual({ names: ['a'], value: text }),
)

test('config set - tells of a number that will be spelled differently', () => {
  expect(parseChange('v=1.10')).toMatchObject({
    value: 1.1,
    notice: `v is the number 1.1. To store the text, write 'v="1.10"'.`,
  })
})

test.each([
  ['a={"b":1,}', 'the value of a is not JSON'],
  ['a=[1,2,]', 'the value of a is not JSON'],
  ['a={"id":1234567890123456789}', 'the value of a has a number'],
  ['{"url":"/search?q=1",', 'is a whole value among other words'],
  ['a..b=1', 'is no field'],
  ['a =1', 'is no field'],
])('config set - refuses %s', (word, message) => expect(() => parseChange(word)).toThrow(message))
