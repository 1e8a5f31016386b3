import { promisify } from 'node:util'
import { deflateRaw } from 'node:zlib'
import { outsideRequests } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { MAX_OUTBOX_BYTES, type Content, type Frame } from './frames.ts'
import type { PieceWindow } from './piece-window.ts'

/** A topic's message has 64 KiB at most, and the frame's other fields need some of them. */
const MAX_CONTENT_BYTES = 60_000

interface OutboxOptions {
  readonly id: string
  readonly window: PieceWindow
  /** Resolves when the frame is stored, or when it never will be. */
  readonly publish: (frame: Frame) => Promise<void>
  readonly onOverflow: () => void
}

/** Sends one server's packets in order, with one frame in flight. Small packets share a frame, and a large packet is split. */
export class Outbox {
  /** Set while packets are pending. */
  flushed: Promise<void> | undefined
  readonly #options: OutboxOptions
  #queue: { readonly text: string; readonly bytes: number }[] = []
  #bytes = 0
  #number = 0
  #hasLost = false

  constructor(options: OutboxOptions) {
    this.#options = options
  }

  /** Throws `UsageError` for a packet that exceeds the whole outbox. */
  add(text: string): void {
    // The frame contains the text as a string, with a comma.
    const bytes = Buffer.byteLength(JSON.stringify(text)) + 1
    if (bytes > MAX_OUTBOX_BYTES)
      throw new UsageError(`the packet has ${bytes} bytes, and the limit is ${MAX_OUTBOX_BYTES}`)
    // Drop all pending packets, because the receivers' clients must reload their state after any loss.
    if (this.#bytes + bytes > MAX_OUTBOX_BYTES) {
      this.#queue = []
      this.#bytes = 0
      this.#hasLost = true
      this.#options.onOverflow()
    }
    this.#queue.push({ text, bytes })
    this.#bytes += bytes
    this.flushed ??= outsideRequests(() => this.#flush())
  }

  async #flush(): Promise<void> {
    // Let the packets of one call stack share a frame.
    await Promise.resolve()
    while (this.#queue.length > 0) {
      const followsLoss = this.#hasLost || undefined
      this.#hasLost = false
      const { packets, bytes } = this.#take()
      if (bytes > MAX_CONTENT_BYTES) await this.#sendPieces(packets[0]!, followsLoss)
      else await this.#send({ packets }, followsLoss)
    }
    this.flushed = undefined
  }

  /** Takes the packets that fit a frame, or one large packet. */
  #take(): { readonly packets: string[]; readonly bytes: number } {
    let [count, bytes] = [0, 0]
    for (const packet of this.#queue) {
      if (count > 0 && bytes + packet.bytes > MAX_CONTENT_BYTES) break
      bytes += packet.bytes
      count++
    }
    this.#bytes -= bytes
    return { packets: this.#queue.splice(0, count).map(({ text }) => text), bytes }
  }

  async #sendPieces(packet: string, followsLoss: true | undefined): Promise<void> {
    const whole = (await promisify(deflateRaw)(packet, { level: 1 })).toString('base64')
    const count = Math.ceil(whole.length / MAX_CONTENT_BYTES)
    for (let index = 0; index < count; index++) {
      const text = whole.slice(index * MAX_CONTENT_BYTES, (index + 1) * MAX_CONTENT_BYTES)
      const piece = { text, index, count, serial: await this.#options.window.next() }
      await this.#send({ piece }, index === 0 ? followsLoss : undefined)
    }
  }

  #send(content: Content, followsLoss: true | undefined): Promise<void> {
    return this.#options.publish({ from: this.#options.id, number: ++this.#number, followsLoss, ...content })
  }
}
