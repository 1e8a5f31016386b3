import type { Effect, Event } from './dispatch-driver.ts'
import { between } from './seeds.ts'

const CLOSED = { type: 'closed' } as const

export type ToLeader =
  (Event & { type: 'workerLinked' | 'workerLeaving' | 'results' | 'recalled' }) | typeof CLOSED
export type ToWorker =
  (Effect & { type: 'assign' | 'release' | 'drop' | 'recall' | 'dismiss' }) | typeof CLOSED

/** The messages in flight between a leader and a worker, in order. Each side notices the end at its own time. */
export class SimulatedLink {
  toLeader: ToLeader[] = []
  toWorker: ToWorker[] = []
  readonly #random: () => number
  #isClosed = false

  constructor(random: () => number) {
    this.#random = random
  }

  sendToLeader(message: ToLeader): void {
    if (!this.#isClosed) this.toLeader.push(message)
  }

  sendToWorker(message: ToWorker): void {
    if (!this.#isClosed) this.toWorker.push(message)
  }

  close(): void {
    this.sendToLeader(CLOSED)
    this.sendToWorker(CLOSED)
    this.#isClosed = true
  }

  /** Closes the link, and loses the last messages in each direction. */
  break(): void {
    if (this.#isClosed) return
    for (const queue of [this.toLeader, this.toWorker]) queue.length = between(this.#random, 0, queue.length)
    this.close()
  }

  /** Delivers each message in flight twice, except for the handshake, and for recalls and their answers, which are counted. */
  repeat(): void {
    this.toLeader = this.toLeader.flatMap<ToLeader>(each =>
      each.type === 'workerLinked' || each.type === 'recalled' ? [each] : [each, each],
    )
    this.toWorker = this.toWorker.flatMap(each =>
      each.type === 'recall' && each.isStrict ? [each] : [each, each],
    )
  }
}
