import type { Shelf } from '../../ledger/shelf.ts'
import type { QueueState } from '../../state/queue-state.ts'
import { hasState, keyTestOf, type Candidate, type Query, type ShelfSieve } from './shelf-filter.ts'
import type { Subject } from './task-matching.ts'
import { subjectOf, type ShelvedView } from './task-views.ts'

/** A survey reads the shelves whose digests do not suffice, if they have at most this size together. Otherwise it estimates. */
export const MAX_SURVEYED_BYTES = 32 * 1024 * 1024

/** What a survey wants to know of the tasks. */
export type Topic = 'count' | 'keys' | 'failures'

/** Some tasks with one key or one pattern of errors. Times are by the servers' clock. See `DigestGroup`. */
export interface Cohort {
  readonly name: string
  readonly task: string
  readonly state: Subject['state']
  readonly count: number
  readonly firstPlace: number
  readonly firstAtMs: number
  readonly lastAtMs: number
  readonly lastPlace: number
  /** The last task, or its shelf. */
  readonly last: Subject | Shelf
}

export interface SurveyVisitor {
  readonly onTask: (subject: Subject) => void
  /** For the topic `count`, a cohort has all matching tasks of a shelf. */
  readonly onCohort: (cohort: Cohort) => void
}

/** The part of a count or a survey that concerns shelves. Their digests answer it, as far as they can. */
export class ShelfSurvey {
  /** Whether the digests leave out some small groups. */
  isEstimate = false
  readonly #state: QueueState
  readonly #sieve: ShelfSieve
  readonly #query: Query
  readonly #topic: Topic
  readonly #contents = new Map<Shelf, readonly ShelvedView[]>()
  #candidates: readonly Candidate[] = []
  #vague = new Set<Shelf>()

  constructor(state: QueueState, sieve: ShelfSieve, query: Query, topic: Topic) {
    this.#state = state
    this.#sieve = sieve
    this.#query = query
    this.#topic = topic
  }

  /**
   * Looks at the present shelves, and returns those that must be read before `visit`. With `isLasting`, no later survey needs
   * these reads.
   */
  plan(): { readonly unread: readonly Shelf[]; readonly isLasting: boolean } {
    this.#candidates = this.#sieve.candidates()
    const unknown = this.#candidates.filter(({ digest }) => digest === undefined)
    if (unknown.length > 0) return { unread: unknown.map(({ shelf }) => shelf), isLasting: true }
    const vague = this.#candidates.filter(each => this.#isVague(each)).map(({ shelf }) => shelf)
    this.#vague = new Set(vague)
    this.isEstimate = vague.reduce((sum, { summary }) => sum + summary.bytes, 0) > MAX_SURVEYED_BYTES
    return {
      unread: this.isEstimate ? [] : vague.filter(shelf => !this.#contents.has(shelf)),
      isLasting: false,
    }
  }

  learn(shelf: Shelf, tasks: readonly ShelvedView[]): void {
    const matching = this.#sieve.sift(shelf, tasks)
    if (this.#vague.has(shelf)) this.#contents.set(shelf, matching)
  }

  /** Visits the shelves of the last plan. It yields after each shelf that it has read. */
  *visit({ onTask, onCohort }: SurveyVisitor): Generator<readonly Shelf[], void> {
    const leadMs = this.#state.ready.leadMs()
    for (const { shelf, state = 'delayed', digest } of this.#candidates) {
      const contents = this.#contents.get(shelf)
      if (contents !== undefined) {
        for (const task of contents) onTask(subjectOf(this.#state, task))
        yield []
      } else if (hasState(this.#query, state)) {
        const { count, firstPlace, lastPlace } = digest!
        const whole = ['', count, firstPlace, 0, 0, lastPlace] as const
        for (const group of this.#topic === 'count' ? [whole] : (digest![this.#topic]?.largest ?? []))
          onCohort({
            name: group[0],
            task: shelf.kind.kind.task,
            state,
            count: group[1],
            firstPlace: group[2],
            firstAtMs: group[3] - leadMs,
            lastAtMs: group[4] - leadMs,
            lastPlace: group[5],
            last: shelf,
          })
      }
    }
  }

  /** Estimates the tasks of a key that `visit` has left out. */
  unnamedOf(key: string): { waiting: number; delayed: number; oldestAddedAtMs: number } {
    const { ledger, ready } = this.#state
    const sums = { waiting: 0, delayed: 0, oldestAddedAtMs: Infinity }
    const tests = new Map<Shelf['kind'], (shelf: Shelf) => boolean>()
    for (const { shelf, state, digest } of this.#candidates) {
      const { largest = [], otherSize } = digest!.keys ?? {}
      if (otherSize === undefined || this.#contents.has(shelf)) continue
      if (!tests.has(shelf.kind)) tests.set(shelf.kind, keyTestOf(ledger.shelves, shelf.kind, key))
      if (!tests.get(shelf.kind)!(shelf) || largest.some(([name]) => name === key)) continue
      sums[state === 'waiting' ? state : 'delayed'] += otherSize
      sums.oldestAddedAtMs = Math.min(sums.oldestAddedAtMs, shelf.summary.firstAddedAtMs - ready.leadMs())
    }
    return { ...sums, waiting: Math.round(sums.waiting), delayed: Math.round(sums.delayed) }
  }

  #isVague({ state, digest }: Candidate): boolean {
    const topic = this.#topic
    const groups = topic === 'count' ? undefined : digest![topic]
    if (topic !== 'count' && groups === undefined) return false
    const needsState = topic === 'keys' || this.#query.filter.state !== undefined
    return groups?.otherSize !== undefined || (needsState && state === undefined)
  }
}
