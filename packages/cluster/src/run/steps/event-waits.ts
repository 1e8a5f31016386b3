import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { CallState } from './call-state.ts'

/**
 * The calls of `waitFor` in one attempt. The leader cannot see races, so it may give an event to a wait that has lost one. The
 * attempt holds that event back, and asks the leader to pass it on.
 */
export class EventWaits {
  readonly #entries: ReadonlyMap<string, JournalEntry>
  /** The waits whose end the task has not got, by event, in the order of their calls. */
  readonly #open = new Map<string, Set<CallState>>()
  /** The waits that have lost a race, and whose end would be due. */
  readonly held = new Set<CallState>()

  constructor(entries: ReadonlyMap<string, JournalEntry>) {
    this.#entries = entries
  }

  add(wait: CallState): void {
    this.#siblingsOf(wait).add(wait)
  }

  onDelivered(wait: CallState): void {
    this.#siblingsOf(wait).delete(wait)
  }

  /** Returns the waits whose events this wait may take. */
  losersFor(wait: CallState): string[] {
    return [...this.#siblingsOf(wait)]
      .filter(each => each.lostTo !== undefined && this.#mayHaveEvent(each))
      .map(({ call }) => call.name)
  }

  /** Whether the task has gone on beside an earlier wait. That wait may have lost a race inside of another function. */
  isAhead(wait: CallState): boolean {
    return [...this.#siblingsOf(wait)].some(({ awaitedAt = Infinity }) => awaitedAt < wait.begunAt)
  }

  /** Returns the open waits that have not asked yet for an event that a loser holds. */
  takers(): Set<CallState> {
    const takers = new Set<CallState>()
    for (const loser of this.held) {
      if (!this.#mayHaveEvent(loser)) continue
      for (const wait of this.#siblingsOf(loser)) {
        const isWaiting = wait.lostTo === undefined && this.#entries.get(wait.call.name)?.end === undefined
        if (isWaiting && wait.losers?.includes(loser.call.name) !== true) takers.add(wait)
      }
    }
    return takers
  }

  #mayHaveEvent({ call }: CallState): boolean {
    const entry = this.#entries.get(call.name)
    return entry?.isPassedOn !== true && entry?.end?.status !== 'failed'
  }

  #siblingsOf({ call }: CallState): Set<CallState> {
    const event = call.kind === 'event' ? call.event : ''
    let waits = this.#open.get(event)
    if (waits === undefined) this.#open.set(event, (waits = new Set()))
    return waits
  }
}
