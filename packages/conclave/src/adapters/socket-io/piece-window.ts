import type { ZooKeeper } from '@conclave/client'
import { deferred } from '@conclave/core'
import { PIECES_PER_RECEIPT } from './frames.ts'

/** About 700 KiB, so that five servers can send large packets at once within the topic's retention. */
const WINDOW_PIECES = 3 * PIECES_PER_RECEIPT
/** A server that confirms nothing for this long holds up nobody until its next receipt. */
const MAX_STALL_MS = 5_000

/** Paces the pieces of large packets to the slowest server. Otherwise the topic would drop pieces before that server reads them. */
export class PieceWindow {
  readonly #zk: ZooKeeper
  readonly #members: () => readonly string[]
  /** The last serial that each server has confirmed. It is `Infinity` for a stalled server. */
  #confirmed = new Map<string, number>()
  #serial = 0
  #changed = deferred<'changed' | 'stalled'>()

  constructor(zk: ZooKeeper, members: () => readonly string[]) {
    this.#zk = zk
    this.#members = members
  }

  /** Resolves with the serial of the next piece, when that piece may be sent. */
  async next(): Promise<number> {
    this.#confirmed = new Map(this.#members().map(id => [id, this.#confirmed.get(id) ?? this.#serial]))
    while (this.#laggards().length > 0) {
      const { promise, resolve } = (this.#changed = deferred())
      const timer = this.#zk.platform.clock.setTimer(MAX_STALL_MS, () => resolve('stalled'), { unref: true })
      if ((await promise) === 'stalled') for (const id of this.#laggards()) this.#confirmed.set(id, Infinity)
      timer.cancel()
    }
    return ++this.#serial
  }

  /** A server that has left confirms `Infinity`. */
  confirm(id: string, serial: number): void {
    if (!this.#confirmed.has(id)) return
    this.#confirmed.set(id, serial)
    this.#changed.resolve('changed')
  }

  #laggards(): string[] {
    return [...this.#confirmed].flatMap(([id, serial]) => (this.#serial - serial >= WINDOW_PIECES ? id : []))
  }
}
