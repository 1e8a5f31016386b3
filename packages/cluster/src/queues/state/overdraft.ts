import type { TaskId } from '../../base/tasks/task-id.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import type { ReadyTasks } from '../ready/ready-tasks.ts'
import { liveChildrenOf } from './live-children.ts'
import type { Sizes } from './room.ts'

/** How many flows may hold the overdraft. A single holder could sleep for days, and block the queue. */
const MAX_HOLDERS = 8
/** The share of the cluster's capacity that the debtors of one queue may have. */
const DEBT_SHARE = 1 / 32
/** Enough for the largest flow with the largest child. */
const MIN_DEBT_BYTES = 2 * 1024 * 1024

export interface OverdraftState {
  readonly ledger: Ledger
  readonly tasks: TaskTable
  readonly ready: ReadyTasks
  readonly load: Sizes
}

/**
 * Lets a few flows of a full queue go on until they end. Otherwise each flow could wait for the room that only the end of
 * another flow frees. A holder lends its right to one child at a time, because many children would exhaust the overdraft.
 */
export class Overdraft {
  readonly #state: OverdraftState
  readonly #holders = new Set<TaskId>()
  /** The tasks that have grown without room. A dead letter stays a debtor, so failing flows cannot fill the servers. */
  readonly #debtors = new Set<TaskId>()

  constructor(state: OverdraftState) {
    this.#state = state
  }

  /** Whether another flow may become a holder. With holders, their debt must be below `maxDebtBytes`. */
  hasVacancy(maxDebtBytes: number): boolean {
    for (const id of this.#holders) if (this.#state.ledger.findLive(id) === NONE) this.#holders.delete(id)
    const { size } = this.#holders
    return size === 0 || (size < MAX_HOLDERS && this.#debtBytes() < maxDebtBytes)
  }

  admit(row: Row): void {
    this.#holders.add(this.#state.ledger.tasks.ids[row]!)
  }

  charge(row: Row): void {
    this.#debtors.add(this.#state.ledger.tasks.ids[row]!)
  }

  /** Returns the tasks that may grow: each holder, the task that it waits for, and so on. The last task waits for no task. */
  chains(): Row[][] {
    const { capacity } = this.#state.load
    if (this.#debtBytes() >= Math.max(DEBT_SHARE * capacity.bytes, MIN_DEBT_BYTES)) return []
    return [...this.#holders].map(id => this.#chainOf(id)).filter(chain => chain.length > 0)
  }

  /** The queue has room again. */
  clear(): void {
    this.#holders.clear()
    this.#debtors.clear()
  }

  #chainOf(holder: TaskId): Row[] {
    const { ledger, ready } = this.#state
    const chain = new Set<Row>()
    for (let row = ledger.findLive(holder); row !== NONE && !chain.has(row);) {
      chain.add(row)
      ready.passShelves(row)
      const first = ready.order.blockerOf(row)
      row = first !== row ? first : (liveChildrenOf(this.#state, row)[0] ?? NONE)
    }
    return [...chain]
  }

  #debtBytes(): number {
    const { ledger } = this.#state
    let bytes = 0
    for (const id of this.#debtors) {
      const row = ledger.find(id)
      if (row === NONE) this.#debtors.delete(id)
      else bytes += ledger.tasks.sizeOf(row)
    }
    return bytes
  }
}
