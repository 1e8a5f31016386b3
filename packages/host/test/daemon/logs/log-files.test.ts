// @module-tag ci

import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { formatDate, formatLines, pathsOf } from '../../../src/daemon/logs/log-settings.ts'
import { hasRoom, LogWriter, MAX_WAITING_BYTES, RESERVE_BYTES } from '../../../src/daemon/logs/log-writer.ts'
import {
  deleteOldLogs,
  listSavedLogs,
  MAX_LOG_AGE_MS,
  readSavedLog,
  registerSavedLogs,
  savedFilesOf,
} from '../../../src/daemon/logs/saved-logs.ts'

const DATE = new Date(2030, 0, 6, 15, 4, 5, 67)
const LINES = { name: 'web', place: 1, isError: true, text: 'a\n\nb\n' }

function scene() {
  const folder = temporaryFolder()
  onTestFinished(async () => (vi.unstubAllEnvs(), await folder.remove()))
  const warnings: string[] = []
  const writer = new LogWriter(sentence => warnings.push(sentence))
  const path = (name: string): string => join(folder.path, name)
  const write = (name: string, text: string, more = {}): Promise<void> => {
    writer.append({ path: path(name), ...more }, text)
    return writer.flush()
  }
  return { path, warnings, writer, write, read: (name: string) => readFileSync(path(name), 'latin1') }
}

test.each([
  ['YYYY-MM-DDTHH:mm:ss.SSS', '2030-01-06T15:04:05.067'],
  ['YY M D H m s', '30 1 6 15 4 5'],
  ['dddd ddd dd d, MMMM MMM [at] h hh a A', 'Sunday Sun Su 0, January Jan at 3 03 pm PM'],
  ['Z ZZ', expect.stringMatching(/^([+-]\d\d):(\d\d) \1\2$/)],
])('log files - the date format %s', (format, text) => {
  expect(formatDate(format, DATE)).toEqual(text)
})

test('log files - each line gets its timestamp, and each replica its file', () => {
  expect(formatLines({}, LINES, DATE)).toBe('a\n\nb\n')
  expect(formatLines({ dateFormat: '$& HH' }, LINES, DATE)).toBe('$& 15: a\n$& 15: \n$& 15: b\n')
  expect(
    JSON.parse(formatLines({ isJson: true, dateFormat: 'HH' }, { ...LINES, text: 'a\n' }, DATE)),
  ).toEqual({
    message: 'a\n',
    timestamp: '15',
    type: 'err',
    process_id: 1,
    app_name: 'web',
  })
  const files = { outFile: 'o.log', errorFile: 'e-7.log', combinedFile: 'all.txt' }
  expect(pathsOf({ ...files, numbersFiles: true }, LINES)).toEqual(['e-1.log', 'all.txt'])
  expect(pathsOf({ errorFile: 'a.log', combinedFile: 'a.log' }, LINES)).toEqual(['a.log'])
})

test('log files - follow a rename and a truncation', async () => {
  const { path, write, read } = scene()
  await write('logs/a.log', 'one\n')
  renameSync(path('logs/a.log'), path('logs/a.log.1'))
  await write('logs/a.log', 'two\n')
  expect([read('logs/a.log.1'), read('logs/a.log')]).toEqual(['one\n', 'two\n'])
  truncateSync(path('logs/a.log'))
  await write('logs/a.log', 'three\n')
  expect(read('logs/a.log')).toBe('three\n')
})

test('log files - a batch survives if logrotate compresses its file between the opening and the write', async () => {
  const { path, writer, read } = scene()
  writer.append({ path: path('a.log') }, 'one\n')
  // Another thread opens the file, while this thread is busy.
  while (!existsSync(path('a.log')));
  renameSync(path('a.log'), path('a.log.1'))
  const archive = read('a.log.1')
  rmSync(path('a.log.1'))
  await writer.flush()
  expect([archive, read('a.log')]).toEqual(['', 'one\n'])
})

test('log files - a bounded file rotates just above its size', async () => {
  const { write, read } = scene()
  for (const text of ['123\n', '567\n', '\n']) await write('a.log', text, { maxBytes: 8 })
  expect([read('a.log.old'), read('a.log')]).toEqual(['123\n567\n', '\n'])
})

test('log files - an unwritable path warns once, and the file later says what it lacks', async () => {
  const { path, write, read, warnings } = scene()
  const appFolder = path('current')
  for (const text of ['one\n', 'two\n']) await write('current/logs/a.log', text, { appFolder })
  expect([warnings, existsSync(appFolder)]).toEqual([[expect.stringContaining('a.log (ENOENT)')], false])
  mkdirSync(appFolder)
  await write('current/logs/a.log', 'three\n', { appFolder })
  expect(read('current/logs/a.log')).toBe('conclave | dropped 8 bytes that could not be written\nthree\n')
})

test('log files - a slow disk loses only the lines above the limit', async () => {
  const { path, writer, warnings } = scene()
  const target = { path: path('a.log') }
  writer.append(target, 'in flight\n')
  writer.append(target, 'x'.repeat(MAX_WAITING_BYTES))
  expect(warnings).toEqual([])
  writer.append(target, '\n')
  await writer.flush()
  expect(warnings).toEqual([expect.stringContaining('loses lines')])
})

test.each([
  [100 * RESERVE_BYTES, RESERVE_BYTES],
  [2_000, 100],
])('log files - a disk of %i bytes keeps %i free', (totalBytes, reserve) => {
  expect([10, 11].map(bytes => hasRoom({ totalBytes, freeBytes: reserve + 10 }, bytes))).toEqual([
    true,
    false,
  ])
})

test('saved logs - show the latest crash before the last lines, and expire', () => {
  const { path } = scene()
  vi.stubEnv('XDG_DATA_HOME', path('data'))
  const log = path('data/conclave/.agents/shop.log')
  const entry = {
    id: '1',
    host: hostname(),
    process: { pid: 1 },
    folders: [],
    firstFolders: [],
    servers: '',
    cluster: '',
  }
  registerSavedLogs({ ...entry, format: 1, programs: ['web'], control: 'secret' }, log)
  const { output, crashes } = savedFilesOf(log, 'web')
  writeFileSync(crashes.path, 'old\nconclave | first\nno database\nconclave | second\n')
  writeFileSync(`${output.path}.old`, 't: a\nt: conclave | second\n')
  writeFileSync(output.path, `t: ${'b'.repeat(5_000)}\nt: c\n`)
  const [saved] = listSavedLogs()
  expect(saved!.control).toBe('')
  expect(readSavedLog(saved!, 3)).toMatch(/^no database\nt: conclave \| second\nt: b{5000}\nt: c\n$/)
  expect(readSavedLog(saved!, 0)).toBe('')
  const { mtimeMs } = statSync(output.path)
  deleteOldLogs(Math.floor(mtimeMs) + MAX_LOG_AGE_MS)
  expect(listSavedLogs()).toHaveLength(1)
  deleteOldLogs(Math.ceil(mtimeMs) + MAX_LOG_AGE_MS + 1)
  expect([listSavedLogs(), existsSync(output.path)]).toEqual([[], false])
})
