// Returns the queues to format version 1, so that a node of 0.3.0 can lead. Version 1 can describe most
// states, so one fold is usually enough. Tasks of mixed kinds first move to plain kinds. For the states in
// `CAUSES`, the leader must wait.

import { formatTaskId } from '../../base/tasks/task-id.ts'
import { FIRST_ROW, NONE, type Row } from '../ledger/structures/columns.ts'
import { MAX_KINDS, MAX_RECORD_BYTES } from '../model/limits.ts'
import { applyChanges } from '../admin/changing.ts'
import { forgetUnusedKinds, internKind } from '../rules/tasks/kinds.ts'
import type { QueueState } from '../state/queue-state.ts'

/** The pause between two scans of all tasks, while an old node is present or away. */
const PAUSE_MS = { present: 500, away: 30_000 }
/** How many tasks one scan moves, so that the leader stays responsive. */
const MAX_MOVES = 50_000
const MAX_NAMED_TASKS = 3

const CAUSES = {
  running: 'run with options that 0.3.0 would not find; wait until their attempts end',
  crowded: `exceed the ${MAX_KINDS} combinations of queue, name and options of 0.3.0; wait for them, or cancel them`,
  retrying: 'have a step between its own attempts; wait for them, or cancel or discard them',
  rewound: 'have restarted, or were retried from a step; wait for them, or cancel or discard them',
  large: 'take more than 1 MB each with their journals; wait for them, or cancel or discard them',
}
type Cause = keyof typeof CAUSES

export class WayBack {
  readonly #state: QueueState
  /** Whether the log may have a commit in parts, which needs version 2 whatever its records are. */
  #mayHaveParts: boolean
  #lookAtMs = 0
  #obstacles: readonly string[] = []

  constructor(state: QueueState) {
    this.#state = state
    this.#mayHaveParts = state.log.bytes > MAX_RECORD_BYTES
  }

  /** When `prepareFold` must be called. */
  get dueAtMs(): number {
    return this.#state.format.prefersFormat1 && this.#needsFold ? this.#lookAtMs : Infinity
  }

  /** What keeps a leader of 0.3.0 from reading the queues. `undefined` while this leader still works on that. */
  get obstacles(): readonly string[] | undefined {
    const { oldNodes, isReturning } = this.#state.format
    if (oldNodes.reason === undefined || isReturning) return undefined
    if (!this.#needsFold) return this.#splitPages()
    return this.#obstacles.length > 0 ? this.#obstacles : undefined
  }

  lookSoon(): void {
    this.#lookAtMs = 0
    this.#obstacles = []
  }

  onCommitted(bytes: number): void {
    // The header of the commit counts, too.
    this.#mayHaveParts ||= bytes > MAX_RECORD_BYTES - 1_000
  }

  /** Returns whether the ledger has version 1 again. A fold must then follow at once. */
  prepareFold(): boolean {
    const state = this.#state
    const [{ ledger }, { oldNodes }] = [state, state.format]
    this.#lookAtMs = state.ports.now() + (oldNodes.reason === undefined ? PAUSE_MS.away : PAUSE_MS.present)
    this.#obstacles = this.#look()
    const mixed = [...ledger.catalogue.kinds.values()].filter(({ kind }) => kind.isMixed)
    if (this.#obstacles.length > 0 || mixed.some(({ tasks }) => tasks > 0)) return false
    for (const kind of mixed) {
      ledger.catalogue.forgetKind(kind)
      state.kinds.close(kind)
    }
    ledger.format = undefined
    this.#mayHaveParts = false
    return (state.format.isReturning = true)
  }

  get #needsFold(): boolean {
    const { storedFormat, pages } = this.#state.ledger
    if (this.#mayHaveParts || storedFormat !== undefined) return true
    return pages.some(({ storedBytes, liveRows }) => storedBytes > MAX_RECORD_BYTES && liveRows === 0)
  }

  /** Moves tasks out of mixed kinds, and returns the obstacles. */
  #look(): string[] {
    const state = this.#state
    const { tasks, ledger } = state
    if (ledger.shelves.size + tasks.loans.size + ledger.archive.volumes.length > 0)
      return ["tasks or outcomes are in the store; run 'conclave store off'"]
    if (ledger.needsFormat3)
      return [
        'a queue has a failureTask, or tasks that can expire; reset that setting, or wait for the tasks',
      ]
    const found: Record<Cause, Row[]> = { running: [], crowded: [], retrying: [], rewound: [], large: [] }
    const mixed: Row[] = []
    for (let row = FIRST_ROW; row < tasks.kinds.length; row++) {
      const details = tasks.details[row]
      if (details === undefined) continue
      if (details.epoch !== undefined) found.rewound.push(row)
      else if (details.journal?.entries.some(({ kind, end }) => kind === 'step' && end === undefined))
        found.retrying.push(row)
      if (tasks.kinds[row]!.kind.isMixed && state.format.oldNodes.reason !== undefined) mixed.push(row)
    }
    if (ledger.catalogue.kinds.size >= MAX_KINDS) forgetUnusedKinds(state)
    let moves = 0
    for (const row of mixed.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))) {
      if (moves === MAX_MOVES || state.load.isCongested) break
      // A running task cannot change its kind, because the worker reports its result under that kind.
      if (state.running.mayRun(row)) found.running.push(row)
      else if (this.#unmix(row)) moves++
      else found.crowded.push(row)
    }
    return Object.entries(found).flatMap(([cause, rows]) => this.#describe(cause as Cause, rows))
  }

  /** Returns `false` if there is no room for the task's own kind. */
  #unmix(row: Row): boolean {
    const state = this.#state
    const { queue, task, needs } = state.tasks.kinds[row]!.kind
    const { attempts, priority, timeoutMs, backoff } = state.tasks.optionsOf(row)
    state.log.beginGroup()
    const kind = internKind(state, { queue, task, needs, attempts, priority, timeoutMs, backoff })
    if (typeof kind === 'string') return false
    applyChanges(state, row, {}, { kind })
    return true
  }

  /** Reports the pages that exceed one znode. Version 1 cannot store them. */
  #splitPages(): string[] {
    const { pages, outcomePages } = this.#state.ledger
    const split = pages.filter(({ storedBytes }) => storedBytes > MAX_RECORD_BYTES)
    const rows = split.flatMap(page => [...(page.rows as Iterable<Row>)].filter(row => row !== NONE))
    const outcomes = outcomePages.some(({ bytes }) => bytes > MAX_RECORD_BYTES)
    return [
      ...this.#describe('large', rows),
      ...(outcomes ? ['an outcome takes more than 1 MB with its journal; wait until it expires'] : []),
    ]
  }

  #describe(cause: Cause, rows: readonly Row[]): string[] {
    const ids = rows.slice(0, MAX_NAMED_TASKS).map(row => formatTaskId(this.#state.tasks.ids[row]!))
    const more = rows.length > ids.length ? ` and ${rows.length - ids.length} more` : ''
    return rows.length === 0 ? [] : [`some tasks (${ids.join(', ')}${more}) ${CAUSES[cause]}`]
  }
}
