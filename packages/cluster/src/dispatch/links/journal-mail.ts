import { batchesOf } from '../../base/link/link.ts'
import type { LeaderMessage } from '../../base/link/messages.ts'

/** Durable journal entries, addressed to the running attempt that they belong to. */
interface Letter {
  readonly workerId: string
  readonly backlogId: string
  readonly index: number
  readonly entries: string
}

type Send = (workerId: string, message: LeaderMessage, lines: readonly string[]) => void

/** Gathers what one commit confirms into one message per worker and backlog. */
export class JournalMail {
  readonly #send: Send
  readonly #bundles = new Map<string, Letter[]>()

  constructor(send: Send) {
    this.#send = send
  }

  add(letter: Letter): void {
    if (this.#bundles.size === 0) queueMicrotask(() => this.flush())
    const key = `${letter.workerId}\n${letter.backlogId}`
    const bundle = this.#bundles.get(key)
    if (bundle === undefined) this.#bundles.set(key, [letter])
    else bundle.push(letter)
  }

  /** Sends the letters now, so that they share a write with the next message. */
  flush(): void {
    for (const bundle of this.#bundles.values()) {
      const { workerId, backlogId } = bundle[0]!
      for (const batch of batchesOf(bundle, ({ entries }) => entries.length))
        this.#send(
          workerId,
          { type: 'journal', jobId: backlogId, items: batch.map(({ index }) => index) },
          batch.map(({ entries }) => entries),
        )
    }
    this.#bundles.clear()
  }
}
