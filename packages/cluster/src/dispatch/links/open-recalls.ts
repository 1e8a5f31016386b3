import { deferred, type Clock, type Deferred } from '@conclave/core'
import { nodeIdOf } from '../../base/link/messages.ts'

/** A frozen worker must not hold up a pause or a cancellation for longer than this. */
const PATIENCE_MS = 2_000

interface OpenRecall {
  readonly sentAtMs: number
  /** A recall without tasks is a ping: it only makes the worker report and answer. */
  readonly hasTasks: boolean
  readonly answer: Deferred<void>
}

/** The strict recalls that workers have not confirmed yet. Each worker confirms them in order. */
export class OpenRecalls {
  readonly #clock: Clock
  readonly #open = new Map<string, OpenRecall[]>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(workerId: string, hasTasks: boolean): void {
    if (!this.#open.has(workerId)) this.#open.set(workerId, [])
    this.#open.get(workerId)!.push({ sentAtMs: this.#clock.nowMs(), hasTasks, answer: deferred() })
  }

  /** Returns whether the recall had tasks. */
  confirm(workerId: string): boolean {
    const recall = this.#open.get(workerId)?.shift()
    recall?.answer.resolve()
    return recall?.hasTasks === true
  }

  isOpen(workerId: string): boolean {
    return (this.#open.get(workerId)?.length ?? 0) > 0
  }

  /** Resolves when the worker has confirmed its recalls so far, or never will. */
  async answerOf(workerId: string): Promise<void> {
    await this.#open.get(workerId)?.at(-1)?.answer.promise
  }

  /** For how long the worker has owed an answer. */
  silentMs(workerId: string): number {
    const [oldest] = this.#open.get(workerId) ?? []
    return oldest === undefined ? 0 : this.#clock.nowMs() - oldest.sentAtMs
  }

  /** No answer will come from this worker, or from the pools of this node. */
  drop(workerId: string): void {
    for (const [id, recalls] of this.#open) {
      if (id !== workerId && nodeIdOf(id) !== workerId) continue
      for (const { answer } of recalls) answer.resolve()
      this.#open.delete(id)
    }
  }

  close(): void {
    for (const workerId of this.#open.keys()) this.drop(workerId)
  }

  /** Resolves when each worker has confirmed the recalls so far, or has been silent for this long. */
  async confirmed(patienceMs: number = PATIENCE_MS): Promise<void> {
    const answers = [...this.#open].flatMap(([workerId, recalls]) =>
      this.silentMs(workerId) < patienceMs ? (recalls.at(-1)?.answer.promise ?? []) : [],
    )
    const waited = deferred<void>()
    const timer = this.#clock.setTimer(patienceMs, () => waited.resolve())
    await Promise.race([Promise.all(answers), waited.promise])
    timer.cancel()
  }
}
