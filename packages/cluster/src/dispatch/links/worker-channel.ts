import { deferred, type Clock, type Deferred } from '@conclave/core'
import type { LeaderLink } from '../../base/link/leader-link.ts'
import { batchesOf } from '../../base/link/link.ts'
import type { LeaderMessage } from '../../base/link/messages.ts'
import { Fifo } from '../fifo.ts'

/**
 * The messages to one worker or pool over one link. They keep their order, although some must wait for a commit or for
 * their inputs. Whatever is unsent or unanswered ends with the channel, so nothing reaches a later link.
 */
export class WorkerChannel {
  isOpen = true
  readonly #link: LeaderLink
  readonly #clock: Clock
  readonly #pool: string | undefined
  /** An entry lacks `send` while it waits for its data. */
  readonly #outbox = new Fifo<{ send?: () => void }>()
  /** The unanswered strict recalls. A recall without tasks is a ping. The worker answers them in order. */
  readonly #recalls: { sentAtMs: number; hasTasks: boolean; answer: Deferred<void> }[] = []
  /** Unsent journal entries by backlog, so that one commit causes one message. */
  readonly #journals = new Map<string, { index: number; entries: string }[]>()

  constructor(workerId: string, link: LeaderLink, clock: Clock) {
    this.#pool = /\/(.*)/s.exec(workerId)?.[1]
    this.#link = link
    this.#clock = clock
  }

  /** Resolves when the worker has answered its recalls so far, or never will. Absent if it owes no answer. */
  get answer(): Promise<void> | undefined {
    return this.#recalls.at(-1)?.answer.promise
  }

  /** For how long the worker has owed an answer. */
  get silentMs(): number {
    return this.#recalls.length === 0 ? 0 : this.#clock.nowMs() - this.#recalls[0]!.sentAtMs
  }

  send(message: LeaderMessage, lines: readonly string[] = []): void {
    if (this.#outbox.length === 0) this.write(message, lines)
    else this.#outbox.push({ send: () => this.write(message, lines) })
  }

  /** Holds later messages back until `data` settles. If it resolves, `use` can `write` messages ahead of them. */
  waitFor<T>(data: T | Promise<T>, use: (data: T) => void = () => {}): void {
    const entry: { send?: () => void } = {}
    const settle = (send: () => void): void => {
      entry.send = send
      while (this.isOpen && this.#outbox.first?.send !== undefined) this.#outbox.shift()!.send!()
    }
    this.#outbox.push(entry)
    if (!(data instanceof Promise)) return settle(() => use(data))
    data.then(
      value => settle(() => use(value)),
      () => settle(() => {}),
    )
  }

  /** Bypasses the outbox. Nothing waits for a release, and journal entries share a write with the next message. */
  write(message: LeaderMessage, lines: readonly string[]): void {
    if (!this.isOpen) return
    const addressed = this.#pool === undefined ? message : { pool: this.#pool, ...message }
    if (message.type === 'release') this.#link.sendLazily(addressed)
    else if (message.type === 'journal') this.#link.sendSoon(addressed, lines)
    else this.#link.send(addressed, lines)
  }

  recallStrictly(jobIds: readonly string[] = []): void {
    this.#recalls.push({ sentAtMs: this.#clock.nowMs(), hasTasks: jobIds.length > 0, answer: deferred() })
    this.send({ type: 'recall', jobIds, isStrict: true })
  }

  /** Returns whether the answered recall had tasks. */
  onRecalled(): boolean {
    const recall = this.#recalls.shift()
    recall?.answer.resolve()
    return recall?.hasTasks === true
  }

  /** Sends durable entries of its journal to a running attempt. */
  tellAttempt(backlogId: string, index: number, entries: string): void {
    if (this.#journals.size === 0) queueMicrotask(() => this.flushJournals())
    if (!this.#journals.has(backlogId)) this.#journals.set(backlogId, [])
    this.#journals.get(backlogId)!.push({ index, entries })
  }

  flushJournals(): void {
    for (const [jobId, news] of this.#journals)
      for (const batch of batchesOf(news, ({ entries }) => entries.length)) {
        const lines = batch.map(({ entries }) => entries)
        this.send({ type: 'journal', jobId, items: batch.map(({ index }) => index) }, lines)
      }
    this.#journals.clear()
  }

  close(): void {
    this.isOpen = false
    for (const { answer } of this.#recalls.splice(0)) answer.resolve()
  }
}
