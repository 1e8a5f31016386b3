import { onNextTurn, sleep } from '@conclave/core'
import { countInStates } from '../../admin/search/row-source.ts'
import type { QueueEntry } from '../../ledger/catalogue/catalogue.ts'
import type { RemovedOutcomes, Selected, Target } from '../../model/control.ts'
import { StoreUnavailableError } from '../../model/errors.ts'
import type { Search } from '../../model/questions.ts'
import { REMOVALS_PER_STEP, type Remover, type RemoverParts } from './remover.ts'

/** After a round, the trimmer rests for this long, and for this multiple of the time that the round took. */
const REST_MS = 250
const REST_FACTOR = 4
const MAX_REST_MS = 10_000

/** Enforces `maxOutcomes` and `maxDeadLetters`. It searches, so neither a task nor a takeover pays for an index. */
export class Trimmer {
  readonly #parts: RemoverParts
  readonly #remover: Remover
  readonly #due = new Set<string>()
  /** The limits and the totals of each queue at its last round. */
  readonly #marks = new WeakMap<QueueEntry, string>()
  #isRunning = false

  constructor(parts: RemoverParts, remover: Remover) {
    this.#parts = parts
    this.#remover = remover
  }

  /** These queues have changed. */
  consider(names: Iterable<string>): void {
    const { ledger, signal, onFailure } = this.#parts
    for (const name of names) {
      const settings = ledger.catalogue.queues.get(name)?.settings
      if ((settings?.maxOutcomes ?? settings?.maxDeadLetters) !== undefined) this.#due.add(name)
    }
    if (this.#due.size > 0 && !this.#isRunning)
      this.#run().catch((error: unknown) => signal.aborted || onFailure(error))
  }

  async #run(): Promise<void> {
    const { clock, signal } = this.#parts
    this.#isRunning = true
    while (this.#due.size > 0) {
      const startMs = clock.nowMs()
      for (const name of [...this.#due]) {
        this.#due.delete(name)
        if (!(await this.#trim(name))) this.#due.add(name)
      }
      await sleep(clock, Math.min(MAX_REST_MS, REST_MS + REST_FACTOR * (clock.nowMs() - startMs)), signal)
    }
    this.#isRunning = false
  }

  /** Resolves to `false` if the queue needs another round. */
  async #trim(name: string): Promise<boolean> {
    const queue = this.#parts.ledger.catalogue.queues.get(name)
    if (queue === undefined) return true
    const { maxOutcomes, maxDeadLetters } = queue.settings
    const ended = [...queue.totals.values()].reduce(
      (sum, each) => sum + each.succeeded + each.failed + each.cancelled,
      0,
    )
    const mark = [maxOutcomes, maxDeadLetters, ended].join()
    if (this.#marks.get(queue) === mark) return true
    const { settings } = queue
    // Somebody may raise a limit during the search.
    const mayGoOn = (): boolean => queue.settings === settings && !this.#remover.isBusy
    try {
      if (!mayGoOn()) return false
      if (maxDeadLetters !== undefined && !(await this.#trimDeadLetters(name, maxDeadLetters, mayGoOn)))
        return false
      if (maxOutcomes !== undefined && !(await this.#trimOutcomes(name, maxOutcomes, mayGoOn))) return false
    } catch (error) {
      if (error instanceof StoreUnavailableError) return false
      throw error
    }
    this.#marks.set(queue, mark)
    return true
  }

  async #trimOutcomes(queue: string, max: number, mayGoOn: () => boolean): Promise<boolean> {
    const { machine, searches } = this.#parts
    for (let from: RemovedOutcomes['next'] = {}, room = max; from !== undefined;) {
      const search: Search = { queue, filter: {}, ...from, limit: REMOVALS_PER_STEP }
      const { items, next } = await searches.selectOutcomes(search)
      if (!mayGoOn()) return false
      await this.#remover.erase(
        items.slice(room).map(({ id }) => id),
        id => machine.removals.expire(id, 'remembered'),
      )
      room = Math.max(0, room - items.length)
      from = next
    }
    return true
  }

  async #trimDeadLetters(queue: string, max: number, mayGoOn: () => boolean): Promise<boolean> {
    const { machine, searches, cold } = this.#parts
    const selection = { action: 'discard', queue, filter: { state: 'dead' } } as const
    if (countInStates(machine.searchState, selection) <= max) return true
    const targets: Target[] = []
    for (let after: number | undefined = 0; after !== undefined;) {
      const search = { ...selection, after }
      const selected: Selected = await searches.select(search, task => machine.targetOf('discard', task))
      targets.push(...selected.targets)
      after = selected.next
    }
    // A task gets a new ticket when it dies.
    const ids = targets
      .sort((a, b) => b[1] - a[1])
      .slice(max)
      .map(([id]) => id)
    while (ids.length > 0 && mayGoOn()) {
      await cold.withRows(ids.splice(-REMOVALS_PER_STEP), { states: ['dead'] }, id =>
        machine.removals.expire(id, 'dead'),
      )
      await new Promise<void>(onNextTurn)
    }
    return ids.length === 0
  }
}
