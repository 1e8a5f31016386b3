import { deferred, type Deferred } from '@conclave/core'
import { stopwatch } from './thread-permit.ts'

/** Half of the time for which a leader waits for a worker's link, before it gives the worker's tasks to others. */
export const CONTACT_MS = 500

interface Ping {
  readonly ageMs: () => number
  readonly followsLateAnswer: boolean
  readonly answer: Deferred<void>
}

/**
 * Tells a thread whether its flows may begin steps. A leader gives the tasks of a silent worker to others long before the worker's
 * session ends. So a step needs a leader's answer to a recent ping. The aborts of such tasks arrive before that answer.
 */
export class LeaderContact {
  /** Counts the links to leaders. */
  link = 0
  /** The node had the attempts up to this id before its present link. Other attempts may have extended their journals. */
  inheritedId = 0
  readonly #wakeNode: () => void
  readonly #sent: Ping[] = []
  #unsent: Deferred<void> | undefined
  #ageMs = (): number => Infinity
  #wasLate = false

  /** `wakeNode` must lead to `takePing`. */
  constructor(wakeNode: () => void) {
    this.#wakeNode = wakeNode
  }

  /** Returns `true`, or a promise after which the caller must check again. */
  check(): true | Promise<void> {
    const ageMs = this.#ageMs()
    if (ageMs < CONTACT_MS / 2) return true
    // A busy thread pings early, so that its steps never wait.
    const answer = this.#sent.at(-1)?.answer.promise ?? this.ping()
    return ageMs < CONTACT_MS || answer
  }

  /** Resolves when the leader has answered everything that the thread has sent so far. */
  ping(): Promise<void> {
    this.#wakeNode()
    return (this.#unsent ??= deferred<void>()).promise
  }

  /** Returns whether the next message to the node carries a ping. */
  takePing(): boolean {
    if (this.#unsent === undefined) return false
    this.#sent.push({ ageMs: stopwatch(), followsLateAnswer: this.#wasLate, answer: this.#unsent })
    this.#unsent = undefined
    return true
  }

  onPong(inheritedId: number): void {
    const { ageMs, followsLateAnswer, answer } = this.#sent.shift()!
    const isLate = ageMs() >= CONTACT_MS
    // Two late answers in a row show an overload, and not a pause. Steps must go on under an overload.
    this.#ageMs = isLate && followsLateAnswer ? stopwatch() : ageMs
    this.#wasLate = isLate && !followsLateAnswer
    this.inheritedId = inheritedId
    answer.resolve()
  }

  onRelinked(): void {
    this.link++
    this.#ageMs = () => Infinity
  }
}
