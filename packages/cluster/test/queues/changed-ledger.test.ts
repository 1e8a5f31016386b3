import { expect, test } from 'vitest'
import { Salvage } from '../../src/queues/leader/records/losses.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import type { LogRecord } from '../../src/queues/ledger/records.ts'

const FIRST: LogRecord[] = [
  ['kind', 0, { queue: 'q', task: 'work', attempts: 3 }],
  ['add', 1, 0],
]

function salvaged(...records: LogRecord[]): Ledger {
  const ledger = new Ledger()
  const salvage = new Salvage(ledger, 100)
  for (const record of [...FIRST, ...records]) salvage.apply(record, 'null')
  return ledger
}

test('salvage - counts the ticket of a change whose task is lost', () => {
  const { tasks } = salvaged(['change', 2, { dueAtMs: 5 }], ['add', 3, 0])
  expect(tasks.tickets[tasks.rowOf(3)]).toBe(3)
})

test('salvage - keeps a removed queue if the end of its task is lost', () => {
  expect([...salvaged(['removeQueue', 'q']).catalogue.queues.keys()]).toEqual(['q'])
  expect(salvaged(['end', 1, 'cancelled'], ['removeQueue', 'q']).catalogue.queues.size).toBe(0)
})
