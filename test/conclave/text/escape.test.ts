import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { consoleLogger, forOneLine, forShell, forTerminal, printableJson } from '@conclave/core'
import { auditLine } from '@conclave/server'
import { temporaryFolder } from '@conclave/testing'
import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { AWKWARD_NAMES, TERMINAL_CONTROL } from '../../support/awkward-names.ts'

const random = [
  ...fc.sample(fc.string({ unit: 'binary-ascii' }), { seed: 30, numRuns: 300 }),
  ...fc.sample(fc.string({ unit: 'binary' }), { seed: 30, numRuns: 100 }),
]
const texts = [...AWKWARD_NAMES, ...random]

test('escaping - no text controls a terminal, and harmless text stays as it is', () => {
  for (const text of texts) {
    expect(forTerminal(text)).not.toMatch(TERMINAL_CONTROL)
    expect(forTerminal(text) === text).toBe(!TERMINAL_CONTROL.test(text))
    expect(forOneLine(text)).not.toMatch(/[\t\n]/)
  }
  expect(forOneLine('\u001b[2J\n\u202e')).toBe(String.raw`\x1b[2J\x0a\u202e`)
})

test('escaping - printable JSON keeps its value', () => {
  const json = printableJson(JSON.stringify(texts, undefined, 2))
  expect(json).not.toMatch(TERMINAL_CONTROL)
  expect(JSON.parse(json)).toEqual(texts)
})

test('escaping - each entry of a log is one printable line with its text', () => {
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  for (const text of texts) consoleLogger().log('info', text, { name: text })
  const log = write.mock.calls.map(([line]) => String(line)).join('')
  expect(log).not.toMatch(TERMINAL_CONTROL)
  expect(
    log
      .trimEnd()
      .split('\n')
      .map(line => JSON.parse(line) as unknown),
  ).toMatchObject(texts.map(text => ({ message: text, name: text })))
})

test('escaping - each entry of the audit log is one printable line with its fields', () => {
  for (const user of texts) {
    const line = auditLine({ user, operation: 'create', result: 'success' })
    expect(line).not.toMatch(TERMINAL_CONTROL)
    expect(line.split(/[\t\n]/)).toHaveLength(3)
  }
})

test.each(['sh', 'bash'])(
  'escaping - %s reads each quoted text as one word, and runs nothing',
  async shell => {
    await using folder = temporaryFolder()
    const words = texts.filter(text => !text.includes('\0'))
    const script = `printf '%s\\0' ${words.map(forShell).join(' ')}`
    const printed = execFileSync(shell, ['-c', script], { cwd: folder.path, encoding: 'utf8' })
    expect(printed.split('\0').slice(0, -1)).toEqual(words)
    expect(readdirSync(folder.path)).toEqual([])
  },
)
