import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { needsNoSnapshot, removeEmptyFiles } from '../../src/ensemble/data-files.ts'
import { runScript } from '../../src/ensemble/production-files.ts'

function write(data: string, files: Record<string, string>): string {
  const version = join(data, 'version-2')
  mkdirSync(version)
  for (const [name, text] of Object.entries(files)) writeFileSync(join(version, name), text)
  return version
}

test.each([
  ['a founder', true, ['snapshot.0', 'log.100000001']],
  ['a founder whose first election has failed', true, ['snapshot.0', 'log.200000001']],
  ['a founder that 0.5.0 has started again', true, ['log.100000001', 'log.200000001']],
  ['a server that has copied the data', false, ['snapshot.100000000', 'log.100000001']],
  ['a server that has purged its first log', false, ['log.100004000']],
  ['the data of a single hub', false, ['log.5000', 'log.100000001']],
  ['an empty server', false, []],
])('data files - the logs of %s have all data: %s', (_who, expected, files) => {
  expect(needsNoSnapshot(files)).toBe(expected)
})

test('data files - only files without content are removed, and snapshot.0 stays as evidence', async () => {
  await using data = temporaryFolder()
  const zeros = '\0'.repeat(100_000)
  const kept = { 'log.1': `ZKLG${zeros}`, 'log.2': `${zeros}damaged`, 'snapshot.0': '' }
  const version = write(data.path, { ...kept, 'log.3': zeros, 'log.4': '', 'snapshot.2': '' })
  removeEmptyFiles(data.path)
  expect(readdirSync(version).sort()).toEqual(Object.keys(kept))
})

test.skipIf(process.platform !== 'linux').each([
  ['a whole snapshot', { 'snapshot.0': 'ZKSN/', 'log.1': 'ZKLG' }, 'plain'],
  ['an empty snapshot', { 'snapshot.0': '', 'log.1': 'ZKLG' }, 'replay'],
  ['a snapshot of zeros', { 'snapshot.0': '\0\0', 'log.1': 'ZKLG' }, 'replay'],
  ['a torn later snapshot', { 'snapshot.5': '', 'log.6': 'ZKLG' }, 'plain'],
  ['an empty snapshot without a log', { 'snapshot.0': '' }, 'anew'],
])('run-server.sh - starts a server with %s', async (_what, files, expected) => {
  await using data = temporaryFolder()
  write(data.path, files)
  const own = { myid: '1', 'zoo.cfg': 'dataDir=.\nserver.1=127.0.0.1:1:2\n', 'run.sh': runScript() }
  for (const [name, text] of Object.entries(own)) writeFileSync(join(data.path, name), text)
  const args = ['run.sh', 'sh', '-c', 'echo "$JAVA_TOOL_OPTIONS"', 'zoo.cfg']
  const options = execFileSync('bash', args, { cwd: data.path, encoding: 'utf8' })
  const start = options.includes('snapshot.trust.empty=true') ? 'replay' : 'plain'
  expect(existsSync(join(data.path, 'initialize')) ? 'anew' : start).toBe(expected)
})
