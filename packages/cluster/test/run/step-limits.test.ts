import { expect, test } from 'vitest'
import { newJournal } from '../../src/queues/ledger/tasks/journal.ts'
import { addUnread, hasRoomForUnread } from '../../src/queues/ledger/tasks/unread-events.ts'
import { ReplayMachine } from '../../src/run/steps/replay-machine.ts'
import { jobCall, stepCall } from '../../src/run/steps/step-calls.ts'
import { ENTRY_BYTES, MAX_JOURNAL_BYTES } from '../../src/base/tasks/journal-entry.ts'

test.for([{ attempts: 0 }, { backoff: 5 }, { timeoutMs: -1 }, { encoding: 'xml' }])(
  'step - refuses the option %j',
  options => {
    const [name] = Object.keys(options)
    expect(() => stepCall('a', () => 1, options as object)).toThrow(new RegExp(`^${name} is .*; it must be`))
  },
)

test('step - has three attempts if it has only a backoff', () => {
  const backoff = { delayMs: 1 }
  expect(stepCall('a', () => 1, { backoff, timeoutMs: 1 })).toMatchObject({ attempts: 3, backoff })
  expect(stepCall('a', () => 1, { attempts: 2 })).toMatchObject({ attempts: 2 })
})

test('map - takes the name of a task, and inputs of each kind', () => {
  for (const inputs of [[1], new Set([1]), (async function* () {})(), () => [1]])
    expect(jobCall('a', 'work', inputs)).toMatchObject({ kind: 'job', name: 'a', task: 'work' })
  expect(() => jobCall('a', 1 as never, [1])).toThrow("the job 'a' needs a task")
  for (const inputs of ['abc', null, {}])
    expect(() => jobCall('a', 'work', inputs)).toThrow("the inputs of the job 'a' must be an array")
})

test('journal - counts the values that the leader has not confirmed yet', () => {
  const machine = new ReplayMachine()
  machine.step({ type: 'called', call: { kind: 'step', name: 'a' } })
  machine.step({ type: 'ran', name: 'a', status: 'succeeded', value: '"äb"', runMs: 0 })
  expect(machine.journalBytes).toBe(ENTRY_BYTES + 5)
})

test('unread events - the first of a name gets 64 KiB beyond the journal, and no more', () => {
  const journal = newJournal()
  addUnread(journal, 'flood', 'x'.repeat(MAX_JOURNAL_BYTES))
  const fits = (event: string, bytes: number) => hasRoomForUnread(journal, event, 'x'.repeat(bytes))
  expect([fits('flood', 1), fits('other', 63 * 1024), fits('other', 64 * 1024)]).toEqual([false, true, false])
})
