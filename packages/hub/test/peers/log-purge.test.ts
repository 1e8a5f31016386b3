import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { logBytesPerSnapshot, purgeLogs } from '../../src/peers/log-purge.ts'

const MIB = 2 ** 20
const LOGS = ['log.1', 'log.9', 'log.f', 'log.11', 'log.21']

test.for([
  { whole: ['0', '10'], torn: [], gone: [] },
  { whole: ['0', '10', '20'], torn: [], gone: ['log.1', 'log.9', 'snapshot.0'] },
  { whole: ['0', '9', '20'], torn: [], gone: ['log.1', 'snapshot.0'] },
  { whole: ['0', '10'], torn: ['20'], gone: [] },
  { whole: ['20'], torn: ['0', '10'], gone: [] },
  { whole: ['a', '20'], torn: ['0', '10'], gone: ['log.1', 'snapshot.0'] },
])('purge - two whole snapshots stay with their logs: %j', async ({ whole, torn, gone }) => {
  await using data = temporaryFolder()
  const version = join(data.path, 'version-2')
  mkdirSync(version)
  for (const name of [...LOGS, 'currentEpoch', 'snapshot.5.copy']) writeFileSync(join(version, name), 'x')
  for (const zxid of whole) writeFileSync(join(version, `snapshot.${zxid}`), 'ZKSN\0\0\0\x01/')
  for (const zxid of torn) writeFileSync(join(version, `snapshot.${zxid}`), 'ZK')
  const before = readdirSync(version)
  await purgeLogs(data.path)
  expect(before.filter(name => !readdirSync(version).includes(name))).toEqual(gone)
})

test('purge - a small disk gets its snapshots sooner', () => {
  const disks = [64, 1_024, 100_000, 0]
  expect(disks.map(mib => logBytesPerSnapshot(mib * MIB) / MIB)).toEqual([4, 32, 512, 512])
})
