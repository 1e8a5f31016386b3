import { promisify } from 'node:util'
import { inflateRaw } from 'node:zlib'
import type { Clock } from '@conclave/core'
import { MAX_OUTBOX_BYTES, type Frame } from './frames.ts'

/** A sender's state is dropped after this silence. Its leaving is too early, because its last frames may still be unread. */
const FORGET_AFTER_MS = 600_000

interface Sender {
  number: number
  heardAtMs: number
  pieces: string[]
}

/** Turns the frames of the other servers back into packets. */
export class Inbox {
  readonly #clock: Clock
  readonly #onLoss: () => void
  readonly #senders = new Map<string, Sender>()

  constructor(clock: Clock, onLoss: () => void) {
    this.#clock = clock
    this.#onLoss = onLoss
  }

  /** Resolves with the packets that this frame completes. */
  async read(frame: Frame): Promise<readonly string[]> {
    const sender = this.#senders.get(frame.from) ?? this.#addSender(frame.from)
    if (frame.number <= sender.number) return []
    if (frame.number > sender.number + 1) sender.pieces = []
    sender.number = frame.number
    sender.heardAtMs = this.#clock.nowMs()
    if (frame.followsLoss === true) this.#onLoss()
    if ('packets' in frame) return frame.packets
    const { text, index, count } = frame.piece
    // The packet's first pieces are older than the subscription, or lie in a gap that the topic has reported.
    if (index !== sender.pieces.length) return []
    if (sender.pieces.push(text) < count) return []
    const deflated = Buffer.from(sender.pieces.splice(0).join(''), 'base64')
    return [(await promisify(inflateRaw)(deflated, { maxOutputLength: MAX_OUTBOX_BYTES })).toString()]
  }

  #addSender(id: string): Sender {
    const nowMs = this.#clock.nowMs()
    for (const [other, { heardAtMs }] of this.#senders)
      if (nowMs - heardAtMs > FORGET_AFTER_MS) this.#senders.delete(other)
    const sender = { number: 0, heardAtMs: nowMs, pieces: [] }
    this.#senders.set(id, sender)
    return sender
  }
}
