// @module-tag linux

import { chmodSync, existsSync, lstatSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readTokenFile } from '@conclave/core'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { changeTokens } from '../src/commands/tokens/change-tokens.ts'

const ADA = { name: 'ada', scope: 'read', sha256: 'ab'.repeat(32) } as const

test('tokens - a new file is private, and an old one keeps its mode and its link', async () => {
  await using folder = temporaryFolder()
  const [file, link] = [join(folder.path, 'file'), join(folder.path, 'link')]
  changeTokens(file, () => [ADA])
  expect(statSync(file).mode & 0o777).toBe(0o600)
  chmodSync(file, 0o640)
  symlinkSync(file, link)
  changeTokens(link, tokens => tokens.slice(1))
  expect([readTokenFile(file), statSync(file).mode & 0o777, lstatSync(link).isSymbolicLink()]).toEqual([
    [],
    0o640,
    true,
  ])
})

test('tokens - a wrong entry, a broken file and a concurrent command change nothing', async () => {
  await using folder = temporaryFolder()
  const file = join(folder.path, 'file')
  expect(() => changeTokens(file, () => [{ ...ADA, name: 'a b' }])).toThrow('needs a name')
  expect(existsSync(file)).toBe(false)
  changeTokens(file, () => {
    expect(() => changeTokens(file, () => [])).toThrow('another command is changing')
    return [ADA]
  })
  expect(readTokenFile(file)).toEqual([ADA])
  writeFileSync(file, '{')
  expect(() => changeTokens(file, () => [])).toThrow('is not JSON')
  expect(readFileSync(file, 'utf8')).toBe('{')
})
