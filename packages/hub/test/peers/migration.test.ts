import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { planMemory } from '../../src/peers/memory-plan.ts'
import { undoFailedMigration } from '../../src/peers/migration.ts'
import { PeerFolder } from '../../src/peers/peer-folder.ts'
import { describeExcess } from '../../src/peers/single-data.ts'

const MIB = 2 ** 20
const LIMITS = planMemory(2_048 * MIB)

test.each([
  ['before the adoption', {}, 'single'],
  ['before the server starts', { adopts: true }, 'single'],
  ['before a follower connects', { adopts: true, accepted: '3' }, 'single'],
  ['after a follower has connected', { adopts: true, accepted: '4' }, 'shared'],
  ['with an unreadable epoch', { adopts: true, accepted: '' }, 'shared'],
  ['after a quorum', { adopts: true, hasQuorum: true }, 'shared'],
])('migration - a crash %s', async (_, { adopts, accepted, hasQuorum }, data) => {
  await using temporary = temporaryFolder()
  const { path } = temporary
  mkdirSync(join(path, 'version-2'))
  writeFileSync(join(path, 'version-2/log.300000001'), 'writes')
  const folder = new PeerFolder(path)
  await folder.create('a of a,b,c')
  if (adopts) await folder.adopt(3)
  if (accepted !== undefined) writeFileSync(join(folder.path, 'data/version-2/acceptedEpoch'), accepted)
  if (hasQuorum) await folder.finishFounding()
  await undoFailedMigration(path)
  expect([folder.data, readdirSync(path)]).toEqual([data, [data === 'single' ? 'version-2' : 'hub-server']])
})

test.each([
  ['taskBytes', 128 * MIB, '129 MiB of tasks (limit: 128 MiB)'],
  ['tasks', 500_000, '500001 tasks (limit: 500000)'],
  ['outcomeBytes', 16 * MIB, '17 MiB of retained outcomes (limit: 16 MiB)'],
] as const)('migration - %s fit up to their limit', (of, allowed, text) => {
  const excess = (needed: number) => describeExcess(0, [{ of, needed, allowed, stored: needed }], LIMITS)
  expect(excess(allowed)).toBeUndefined()
  expect(excess(allowed + 1)).toContain(`${text}: pass --store`)
})

test('migration - the stored tasks must fit beside the other znodes', () => {
  const demands = [{ of: 'taskBytes', needed: 110 * MIB, stored: 100 * MIB, allowed: 128 * MIB }] as const
  expect(describeExcess(156 * MIB, demands, LIMITS)).toBeUndefined()
  expect(describeExcess(156 * MIB + 1, demands, LIMITS)).toContain('257 MiB of znodes in total')
  expect(describeExcess(256 * MIB + 1, [], LIMITS)).toContain('this memory allows 256')
})
