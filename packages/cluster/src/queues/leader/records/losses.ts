// Describes the losses from damaged records, and loads the rest of the queues without those records.

import { isRecord, parseJson } from '@conclave/core'
import type { Cost, Loss } from '../../../base/znodes/damage.ts'
import { formatTaskId, type TaskId, type Ticket } from '../../../base/tasks/task-id.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import type { Ledger } from '../../ledger/ledger.ts'
import { isGoneIn } from '../../ledger/structures/page.ts'
import type { LogRecord } from '../../ledger/records.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import { idsOf, type TaskColumns } from '../../ledger/tasks/task-columns.ts'
import type { Details } from '../../ledger/tasks/task-table.ts'
import { kindIdOf } from '../../model/kind-id.ts'
import { LOST } from '../../model/lost.ts'

const MAX_NAMED_IDS = 50
const MAX_NAMED_QUEUES = 10
const TAKE_TICKETS: readonly LogRecord[0][] = ['add', 'shelve', 'retry', 'bury', 'revive', 'park', 'change']

export interface QueueDamage extends Loss {
  /**
   * The queues that must wait for an operator, because going on would undo changes that callers have relied
   * on, such as a pause or a cancellation. A page only takes its tasks away.
   */
  readonly stops: readonly string[] | 'all'
  /** Whether a fold must replace the record before the queues go on. */
  readonly needsFold?: boolean
}

/** Applies the log to a ledger that lacks some records. */
export class Salvage {
  /** The tasks whose adds are intact, but whose kinds are lost. */
  readonly droppedIds: TaskId[] = []
  readonly #ledger: Ledger
  readonly #firstTicket: number
  /** Maps the number of a kind that the log has added twice to its number in the ledger. */
  readonly #sameKinds = new Map<number, number>()
  readonly #returnedIds = new Set<TaskId>()
  readonly #endedIds = new Set<TaskId>()
  #isAtGap = false
  #hasNewTickets = false

  /** No worker has a ticket from `firstTicket` on. */
  constructor(ledger: Ledger, firstTicket: number) {
    this.#ledger = ledger
    this.#firstTicket = firstTicket
  }

  /** Some records are lost here. */
  skip(): void {
    this.#isAtGap = true
  }

  /**
   * Call this before each commit, and after the last one. Tickets follow from the order of the records, so
   * after a gap a worker's result would go to another task. `ticket` closes the gap. Without it, the later
   * tasks get tickets that no worker has.
   */
  resume(ticket: number | undefined): void {
    if (!this.#isAtGap) return
    this.#isAtGap = false
    this.#hasNewTickets ||= ticket === undefined
    const next = this.#hasNewTickets ? this.#firstTicket : ticket!
    this.#ledger.nextTicket = Math.max(this.#ledger.nextTicket, next) as Ticket
  }

  apply(record: LogRecord, text: string): void {
    const ledger = this.#ledger
    const { nextTicket } = ledger
    if (record[0] === 'end') this.#endedIds.add(record[1])
    // A lost record may have removed the kind, or its last task. Two kinds with one id would share a backlog.
    const same = record[0] === 'kind' ? ledger.catalogue.findKind(kindIdOf(record[2])) : undefined
    if (record[0] === 'kind' && same !== undefined) return void this.#sameKinds.set(record[1], same.number)
    try {
      ledger.apply(
        withKind(record, number => this.#sameKinds.get(number) ?? number),
        text,
      )
      if (record[0] === 'shelve') this.#dropOverlapping(ledger.shelves.at(ledger.tasks.rowOf(record[1]))!)
    } catch {
      if (record[0] === 'add') this.droppedIds.push(record[1])
      if (record[0] === 'return') {
        const [ids, isGone] = [idsOf(JSON.parse(text) as TaskColumns), isGoneIn(record[3])]
        this.droppedIds.push(...ids.filter((id, at) => !isGone(at) && ledger.find(id) === NONE))
      }
      if (TAKE_TICKETS.includes(record[0])) ledger.nextTicket = (nextTicket + 1) as Ticket
    }
    if (ledger.nextTicket < nextTicket) ledger.nextTicket = nextTicket
  }

  /** Drops older shelves with the same tasks. They returned in a lost commit, and must not return twice. */
  #dropOverlapping(shelf: Shelf): void {
    const ledger = this.#ledger
    const ids = new Set(shelf.ids())
    const near = new Set<Shelf>()
    shelf.visitRanges(fingerprint => {
      for (const row of ledger.shelves.indexes.ranges.all(fingerprint)) near.add(ledger.shelves.at(row)!)
    })
    for (const older of near) {
      if (older === shelf || ![...older.ids()].some(id => ids.has(id))) continue
      for (const id of older.ids()) this.#returnedIds.add(id)
      ledger.apply(['unshelve', ledger.tasks.ids[older.row]!], '')
    }
    for (const id of ids) this.#returnedIds.delete(id)
  }

  /** The tasks of the dropped shelves that no later record mentions. */
  get unshelvedIds(): TaskId[] {
    return [...this.#returnedIds].filter(id => !this.#endedIds.has(id))
  }

  /** No flow may stay parked for something that is lost. */
  wakeFlows(): void {
    const ledger = this.#ledger
    const { tasks } = ledger
    for (let row = 0 as Row; row < tasks.details.length; row++) {
      const journal = tasks.details[row]?.journal
      if (journal === undefined || ledger.findLive(tasks.ids[row]!) !== row) continue
      if ((journal.seen ?? 0) > journal.ends) tasks.change(row, () => (journal.seen = undefined))
      for (const { name, childId, end } of journal.entries) {
        if (childId === undefined || end !== undefined || ledger.find(childId) !== NONE) continue
        const message = `task ${formatTaskId(childId)} was lost with a damaged record`
        const error = { name: 'TaskNotFoundError', message, code: 'TASK_NOT_FOUND' }
        ledger.apply(['settle', tasks.ids[row]!, name, 'failed'], JSON.stringify(error))
      }
    }
  }
}

function withKind(record: LogRecord, renumber: (kind: number) => number): LogRecord {
  if (record[0] === 'add' || record[0] === 'duplicate' || record[0] === 'shelve' || record[0] === 'return')
    return (record as readonly unknown[]).with(2, renumber(record[2])) as unknown as LogRecord
  if (record[0] === 'begun') return ['begun', renumber(record[1]), record[2]]
  if (record[0] !== 'change' || record[2].kind === undefined) return record
  return ['change', record[1], { ...record[2], kind: renumber(record[2].kind) }]
}

/** Makes the next fold replace these pages. Tasks are rewritten from memory, but outcomes are lost. */
export function releasePages(ledger: Ledger, numbers: ReadonlySet<number>): void {
  for (const { rows } of ledger.pages.filter(({ number }) => numbers.has(number)))
    for (const row of rows as Iterable<Row>) if (row !== NONE) ledger.tasks.unpage(row)
  ledger.outcomePages = ledger.outcomePages.map(page =>
    numbers.has(page.number) ? { ...page, expiresAtMs: 0 } : page,
  )
}

/** Names the tasks of a damaged page, if its first line is still JSON. That line may be wrong, too. */
export function describePage(
  ledger: Ledger,
  goneRows: string,
  data: Buffer | null | undefined,
): Cost | undefined {
  const header = parseJson(data?.subarray(0, data.indexOf('\n')) ?? null)
  const { ids: steps, kinds, details } = isRecord(header) ? header : {}
  if (!Array.isArray(steps) || !steps.every(Number.isSafeInteger) || !Array.isArray(kinds)) return undefined
  const isGone = isGoneIn(goneRows)
  const ids: TaskId[] = []
  const queues = new Set<string>()
  let [id, shelved] = [0, 0]
  for (const [at, step] of (steps as number[]).entries()) {
    id += step
    if (isGone(at)) continue
    const shelf = Array.isArray(details) ? (details[at] as Details | null)?.shelf : undefined
    if (shelf === undefined) ids.push(id as TaskId)
    else shelved += Number(shelf.count) || 0
    queues.add(ledger.catalogue.kinds.get(kinds[at] as number)?.queue.name ?? '?')
  }
  const tasks = [
    ids.length > 0 || shelved === 0 ? describeIds(ids) : [],
    shelved > 0 ? `${countOf(shelved)} on shelves` : [],
  ]
  const lost = `${tasks.flat().join(' and ')} in ${someOf([...queues], MAX_NAMED_QUEUES)}`
  return { lost, tasks: ids.length + shelved }
}

export function describeLostCommits(queues: readonly string[]): string {
  if (queues.length === 0) return 'nothing, because it has changed no queue'
  const names = someOf(queues, MAX_NAMED_QUEUES)
  return `${LOST.log.lost}; ${queues.length === 1 ? `the queue ${names} is` : `the queues ${names} are`} paused`
}

export function describeIds(ids: readonly TaskId[]): string {
  return `${countOf(ids.length)} (${someOf(ids.map(formatTaskId), MAX_NAMED_IDS)})`
}

export function countOf(tasks: number): string {
  return tasks === 1 ? '1 task' : `${tasks} tasks`
}

function someOf(names: readonly string[], max: number): string {
  return `${names.slice(0, max).join(', ')}${names.length > max ? ', …' : ''}`
}
