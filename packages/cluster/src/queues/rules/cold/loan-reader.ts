import type { Found } from '../../../storage/store/term-objects.ts'
import { CHANGED } from '../../../base/znodes/damage.ts'
import type { ColdState } from '../../state/queue-state.ts'
import { removeTask } from '../tasks/dead-letters.ts'
import { endTask } from '../tasks/endings.ts'
import type { KindEntry } from '../../ledger/catalogue/catalogue.ts'
import type { Loan } from '../../ledger/tasks/loans.ts'
import { ShelfObject } from '../../ledger/shelves/shelf-object.ts'
import { LOOK_AGAIN_MS, lostError, unlessDamaged } from '../../shelf/lost-objects.ts'

/** Reads the objects that lend inputs to the tasks of an earlier leader. Until then, these tasks can end, but cannot start. */
export class LoanReader {
  readonly #state: ColdState
  /** When to read each loan. `Infinity` while its read is in flight. */
  readonly #unread = new Map<Loan, number>()
  readonly #problems = new Map<Loan, string>()
  /** The loans whose reads keep failing. They do not count in `reads`, so other reads can begin. */
  readonly #unreadable = new Set<Loan>()
  readonly #kinds = new Map<Loan, KindEntry>()
  readonly #waiting: (() => void)[] = []
  reads = 0

  constructor(state: ColdState) {
    this.#state = state
    const { loans, kinds } = state.tasks
    for (const loan of loans.values()) {
      if (!loan.isUnread) continue
      this.#unread.set(loan, 0)
      this.#kinds.set(loan, kinds[loans.rowsOf(loan)[0]!]!)
    }
    this.#holdKinds()
  }

  /** Whether the first read of any loan is still outstanding. */
  get isPending(): boolean {
    return this.#unread.size > 0 && this.#pending.length > 0
  }

  get #pending(): Loan[] {
    return [...this.#unread.keys()].filter(loan => !this.#problems.has(loan) && !this.#unreadable.has(loan))
  }

  get wakeAtMs(): number {
    let atMs = Infinity
    if (this.reads === 0) for (const own of this.#unread.values()) atMs = Math.min(atMs, own)
    return atMs
  }

  /** Returns what is wrong with the object of a loan. */
  problemOf(loan: Loan): string | undefined {
    return this.#problems.get(loan)
  }

  /** Calls `done` as soon as no object is pending. */
  whenRead(done: () => void): void {
    if (this.isPending) this.#waiting.push(done)
    else done()
  }

  /** Begins the reads that are due, up to this many in flight. */
  advance(maxReads: number): void {
    for (const [loan, atMs] of this.#unread) {
      if (!loan.isUnread) this.#forget(loan)
      else if (this.reads < maxReads && atMs <= this.#state.ports.now()) this.#read(loan)
    }
  }

  /** Fails the tasks of the objects that are lost, and reads the other objects again. The next fold frees all loans that it can. */
  repair(isLost: (object: string) => boolean): void {
    for (const loan of this.#state.tasks.loans.values()) {
      loan.atMs = -Infinity
      if (loan.isUnread && isLost(loan.object)) this.#giveUp(loan)
      else if ((this.#unread.get(loan) ?? Infinity) < Infinity) this.#unread.set(loan, 0)
    }
  }

  #read(loan: Loan): void {
    this.reads++
    this.#unread.set(loan, Infinity)
    const done = (found: Found): void => {
      const { tasks, ready, ports } = this.#state
      if (!this.#unreadable.delete(loan)) this.reads--
      if (!loan.isUnread) return
      if ('problem' in found) return this.#lose(loan, found.problem)
      const content = unlessDamaged(() => new ShelfObject(loan.object, found.data))
      const rows = tasks.loans.rowsOf(loan)
      if (!rows.every(row => content?.ids[tasks.loans.positionOf(row)] === tasks.ids[row]))
        return this.#lose(loan, CHANGED)
      loan.content = content
      ready.reconsiderBehind(rows, ports.now())
      this.#forget(loan)
    }
    const onUnreadable = (): void => {
      this.reads--
      this.#unreadable.add(loan)
      this.#holdKinds()
    }
    this.#state.effects.push({ type: 'readObject', name: loan.object, done, onUnreadable })
  }

  #lose(loan: Loan, problem: string): void {
    const { ports, effects } = this.#state
    this.#unread.set(loan, ports.now() + LOOK_AGAIN_MS)
    if (!this.#problems.has(loan)) effects.push({ type: 'loanLost', loan, problem })
    this.#problems.set(loan, problem)
    this.#holdKinds()
  }

  #giveUp(loan: Loan): void {
    const state = this.#state
    const { tasks, log } = state
    for (const row of tasks.loans.rowsOf(loan)) {
      log.beginGroup()
      if (tasks.details[row]?.state === 'dead') removeTask(state, row)
      else endTask(state, row, ['failed', lostError(tasks.ids[row]!)])
    }
  }

  #forget(loan: Loan): void {
    this.#unread.delete(loan)
    this.#problems.delete(loan)
    this.#holdKinds()
  }

  /** Later tasks must not overtake those whose inputs are on their way. */
  #holdKinds(): void {
    this.#state.ready.awaitInputs(new Set(this.#pending.map(loan => this.#kinds.get(loan)!)))
    if (!this.isPending) for (const done of this.#waiting.splice(0)) done()
  }
}
