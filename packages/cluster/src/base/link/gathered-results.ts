import type { Clock, Timer } from '@conclave/core'
import type { ResultItem, WorkerMessage } from './messages.ts'

type Results = Extract<WorkerMessage, { readonly type: 'results' }>
type Send = (message: WorkerMessage, lines: readonly string[]) => void

/** Joins the results of brief tasks into one message, because a message costs more than such a task. It keeps the order of all messages. */
export class GatheredResults {
  readonly #clock: Clock
  readonly #send: Send
  #held: { readonly first: Results; readonly items: ResultItem[]; readonly lines: string[] } | undefined
  #timer: Timer | undefined

  constructor(clock: Clock, send: Send) {
    this.#clock = clock
    this.#send = send
  }

  /** With `mayWait`, results wait for the next message, or for the end of this millisecond. */
  send(message: WorkerMessage, lines: readonly string[], mayWait: boolean): void {
    if (this.#held !== undefined && !continues(this.#held.first, message)) this.flush()
    if (message.type !== 'results' || (this.#held === undefined && !mayWait))
      return this.#send(message, lines)
    const held = (this.#held ??= { first: message, items: [], lines: [] })
    for (const item of message.items) held.items.push(item)
    for (const line of lines) held.lines.push(line)
    if (mayWait) this.#timer ??= this.#clock.setTimer(0, () => this.flush())
    else this.flush()
  }

  flush(): void {
    if (this.#held === undefined) return
    const { first, items, lines } = this.#held
    this.#timer?.cancel()
    this.#held = this.#timer = undefined
    this.#send({ ...first, items }, lines)
  }
}

/**
 * Whether `next` may join the message `first`. Only successes join, because the leader handles a message in
 * reverse if it has a returned task.
 */
function continues(first: Results, next: WorkerMessage): boolean {
  if (next.type !== 'results' || next.hasMore !== undefined || next.pool !== first.pool) return false
  const isSameBacklog = next.jobId === first.jobId && next.submittedAtMs === first.submittedAtMs
  return isSameBacklog && next.items.every(([, , end]) => end === 'succeeded')
}
