import { expect, test } from 'vitest'
import { describePage, Salvage } from '../../../src/queues/leader/records/losses.ts'
import type { Row } from '../../../src/queues/ledger/structures/columns.ts'
import { Ledger } from '../../../src/queues/ledger/ledger.ts'
import type { LogRecord } from '../../../src/queues/ledger/records.ts'
import { ShelfObject } from '../../../src/queues/ledger/shelves/shelf-object.ts'
import { describeShelved } from '../../../src/queues/ledger/shelves/shelved-tasks.ts'
import { packTasks } from '../../../src/queues/ledger/task-page.ts'
import type { TaskId } from '../../../src/base/tasks/task-id.ts'
import { KIND } from '../../support/queues/bare-machine.ts'

type Commit = (readonly [record: LogRecord, text: string])[]

/** Four tasks go onto a shelf and return. The first one ends, and the next two go onto a second shelf. */
function history() {
  const ledger = new Ledger()
  const ids = [1, 2, 3, 4].map(id => (2 ** 22 + id) as TaskId)
  const commit = (records: Commit): Commit => {
    for (const [record, text] of records) ledger.apply(record, text)
    return records
  }
  const rowsOf = (some: TaskId[]): Row[] => some.map(id => ledger.tasks.rowOf(id))
  const shelve = (id: number, object: string, some: TaskId[]): Commit => {
    const { summary, header } = describeShelved(ledger.tasks, rowsOf(some), { object, state: 'waiting' })
    return commit([[['shelve', id as TaskId, 0, 0, summary], header]])
  }
  const adds = commit([[['kind', 0, KIND], ''], ...ids.map((id): Commit[0] => [['add', id, 0], '1'])])
  const data = ShelfObject.encode(ledger.tasks, rowsOf(ids))
  const first = shelve(100, 'first', ids)
  const returns = commit([
    [['unshelve', 100 as TaskId], ''],
    [['return', 'first', 0, ''], new ShelfObject('first', data).header],
  ])
  const ends = commit([[['end', ids[0]!, 'succeeded'], '1']])
  const second = shelve(101, 'second', ids.slice(1, 3))
  return { ledger, ids, commits: { adds, first, returns, ends, second } }
}

function salvageWithout(lost: string) {
  const { ids, commits } = history()
  const ledger = new Ledger()
  const salvage = new Salvage(ledger, 1_000)
  for (const [name, records] of Object.entries(commits)) {
    if (name === lost) salvage.skip()
    else {
      salvage.resume(undefined)
      for (const [record, text] of records) salvage.apply(record, text)
    }
  }
  const shelves = [...ledger.shelves.values()]
  const placesOf = (id: TaskId): string[] => [
    ...(ledger.tasks.rowOf(id) >= 0 ? ['ledger'] : []),
    ...shelves.filter(shelf => shelf.has(id)).map(({ summary }) => summary.object),
  ]
  return {
    places: ids.map(id => placesOf(id).join()),
    named: salvage.unshelvedIds.map(id => ids.indexOf(id)),
  }
}

test.for([
  { lost: 'first', places: ['', 'second', 'second', 'ledger'], named: [] },
  { lost: 'returns', places: ['', 'second', 'second', ''], named: [3] },
  { lost: 'ends', places: ['ledger', 'second', 'second', 'ledger'], named: [] },
  { lost: 'second', places: ['', 'ledger', 'ledger', 'ledger'], named: [] },
])('shelves - without the commit $lost, each task has one place or is named', ({ lost, ...expected }) => {
  expect(salvageWithout(lost)).toEqual(expected)
})

test('shelves - the report of a damaged page counts their tasks', () => {
  const { ledger, ids } = history()
  const [page] = packTasks(ledger, [ledger.tasks.rowOf(ids[3]!), [...ledger.shelves.values()][0]!.row])
  expect(describePage(ledger, '', page!.data)).toEqual({
    lost: expect.stringMatching(/^1 task \(\S+\) and 2 tasks on shelves in q$/),
    tasks: 3,
  })
})
