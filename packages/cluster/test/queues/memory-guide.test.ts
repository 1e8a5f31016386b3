import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { DEFAULT_BUDGET_BYTES } from '../../src/jobs/budget.ts'
import { CAPACITY, FOLD_SHARE, OUTCOME_SHARE, RESERVE, WASTE_SHARE } from '../../src/queues/model/limits.ts'
import { MAX_INBOX_BYTES } from '../../src/queues/client/inbox-room.ts'
import { MAX_SERVER_COPY_BYTES } from '../../src/storage/values/server-copies.ts'

const guide = readFileSync(new URL('../../../../docs/guides/capacity.md', import.meta.url), 'utf8')

test.for([
  // An eighth is for small queues, and an eighth for the flows that go on without room.
  ['the tasks of all queues', (RESERVE + 2 / 8) * CAPACITY.bytes],
  // Adds wait at twice the share that folds aim for.
  ['ended tasks', 2 * WASTE_SHARE * CAPACITY.bytes],
  // One fold is written while the next gathers, and the servers hold its tasks twice meanwhile.
  ['the log', 4 * FOLD_SHARE * CAPACITY.bytes],
  ['outcomes', OUTCOME_SHARE * CAPACITY.bytes],
  // Commands may exceed the limit by an eighth.
  ['the inbox', 1.125 * MAX_INBOX_BYTES],
  ['copies of large values', MAX_SERVER_COPY_BYTES],
  // The last job may exceed the budget, and results come on top.
  ['[jobs]', 4 * DEFAULT_BUDGET_BYTES],
] as const)('guide to memory - the figure for %s follows from the limits', ([what, bytes]) => {
  const row = guide.split('\n').find(line => line.startsWith(`| ${what}`))!
  expect(row.split('|')[2]!.trim()).toBe((bytes / 2 ** 20).toLocaleString('en'))
})
