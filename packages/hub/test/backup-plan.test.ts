import { expect, test } from 'vitest'
import { backupNameOf, planBackup } from '../src/backups/backup-plan.ts'

const HOUR = 3_600_000
const at = (hour, id = 'own') => backupNameOf(id, hour * HOUR)
const plan = (names, kept) => planBackup(names, 'own', { everyMs: HOUR, kept }, 10 * HOUR)

test('backups - room is made first, but the newest backup stays until the next is whole', () => {
  const unfinished = `${at(4)}.1234abcd.unfinished`
  const names = [at(3), at(1), at(2), unfinished]
  expect(plan(names, 4)).toEqual({ dueAtMs: 4 * HOUR, before: [unfinished], after: [] })
  expect(plan(names, 3).before).toEqual([unfinished, at(1)])
  expect(plan(names, 1)).toMatchObject({ before: [unfinished, at(1), at(2)], after: [at(3)] })
})

test('backups - files of other hubs, of people and of the future neither count nor go', () => {
  expect(plan([at(1, 'lost'), at(2, 'lost'), `${at(3)}.kept`, 'shop.backup', at(11)], 1)).toEqual({
    dueAtMs: -Infinity,
    before: [],
    after: [],
  })
})
