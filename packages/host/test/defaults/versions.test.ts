import { UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { checkedDefaultsVersion, includesDefaultsOf } from '../../src/defaults/versions.ts'

test('defaults - a known version is accepted, and so is none', () => {
  expect(checkedDefaultsVersion('0.10')).toBe('0.10')
  expect(checkedDefaultsVersion(undefined)).toBeUndefined()
  expect(includesDefaultsOf('0.10', '0.10')).toBe(true)
  expect(includesDefaultsOf(undefined, '0.10')).toBe(false)
})

test.each([
  ['0.9', "'0.9'"],
  ['0.10.0', "'0.10.0'"],
  ['', "''"],
  [true, 'true'],
  [null, 'null'],
  [{ retries: 1 }, '{ retries: 1 }'],
])('defaults - the unknown version %j gets one sentence with the known versions', (value, shown) => {
  expect(() => checkedDefaultsVersion(value, '--defaults')).toThrow(
    new UsageError(`--defaults is ${shown}, but this release of Conclave has only the defaults of '0.10'`),
  )
})

test('defaults - a version without quotes is explained', () => {
  expect(() => checkedDefaultsVersion(JSON.parse('0.10'))).toThrow(
    new UsageError('defaults is the number 0.1; write the version in quotes, as "0.10"'),
  )
})
