import type { AttemptEnd } from '../base/tasks/outcome.ts'
import type { Pulse, ThreadOutcome } from './run-events.ts'

/** The positions of the counters. All of them wrap at 32 bits. */
const NEXT_TICKET = 0
const TURN = 1
const WRITTEN = 2
const READ = 3
const UNPRINTED = 4
const LAZY_FROM = 5
const HOLDER_AT = 24
const RING_AT = 32
/** A power of two. It holds the outcomes of several chunks of small tasks. */
const RING_BYTES = 256 * 1024
/** An outcome begins with the length of its JSON (4 bytes), its end (4), its id (8) and its run time (8). */
const HEAD_BYTES = 24
/** In place of a length: the next outcome is at the start of the ring. */
const WRAP = -1
const ENDS: readonly AttemptEnd[] = ['succeeded', 'failed', 'unrecoverable', 'parked', 'returned']
/** A thread that prints faster than the node can write waits at this limit. */
const MAX_UNPRINTED = 1024 * 1024

/**
 * The memory that a task thread shares with its node. The node can use it while a task blocks the thread, and after the
 * thread has died. So no outcome waits behind a long task, and none is lost with its thread.
 *
 * Each attempt that the thread gets has a ticket, and the tickets count up. The thread may begin only the next ticket.
 */
export class ThreadMemory {
  readonly shared: SharedArrayBuffer
  readonly #cells: Int32Array
  readonly #holder: Float64Array
  readonly #ring: Buffer
  readonly #heads: DataView

  constructor(shared: SharedArrayBuffer = new SharedArrayBuffer(RING_AT + RING_BYTES)) {
    this.shared = shared
    this.#cells = new Int32Array(shared, 0, LAZY_FROM + 1)
    this.#holder = new Float64Array(shared, HOLDER_AT, 1)
    this.#ring = Buffer.from(shared, RING_AT)
    this.#heads = new DataView(shared, RING_AT)
  }

  /** For the thread: returns whether the attempt with this ticket may begin. */
  begin(ticket: number): boolean {
    return Atomics.compareExchange(this.#cells, NEXT_TICKET, ticket, ticket + 1) === (ticket | 0)
  }

  get nextTicket(): number {
    return Atomics.load(this.#cells, NEXT_TICKET)
  }

  /** For the node: voids all tickets below this one. Returns the first ticket that the thread has not begun. */
  skipTo(ticket: number): number {
    return Atomics.exchange(this.#cells, NEXT_TICKET, ticket)
  }

  /** For the thread: begins a new turn. */
  beat(holder: number): void {
    this.#holder[0] = holder
    Atomics.add(this.#cells, TURN, 1)
  }

  /** The two fields belong together only if the turn lasts, and only then do they matter. */
  get pulse(): Pulse {
    return { turn: Atomics.load(this.#cells, TURN), holder: this.#holder[0]! }
  }

  /** For the thread: returns `false` if the outcome does not fit. */
  write({ id, end, runMs, json }: ThreadOutcome): boolean {
    const written = Atomics.load(this.#cells, WRITTEN)
    // UTF-8 needs at most three bytes for each unit of UTF-16.
    const mostBytes = aligned(HEAD_BYTES + 3 * json.length)
    const offset = written & (RING_BYTES - 1)
    const skipped = offset + mostBytes > RING_BYTES ? RING_BYTES - offset : 0
    if (this.#unreadBytes + skipped + mostBytes > RING_BYTES) return false
    if (skipped > 0) this.#heads.setInt32(offset, WRAP)
    const at = skipped > 0 ? 0 : offset
    const bytes = this.#ring.write(json, at + HEAD_BYTES)
    this.#heads.setInt32(at, bytes)
    this.#heads.setInt32(at + 4, ENDS.indexOf(end))
    this.#heads.setFloat64(at + 8, id)
    this.#heads.setFloat64(at + 16, runMs)
    Atomics.store(this.#cells, WRITTEN, written + skipped + aligned(HEAD_BYTES + bytes))
    return true
  }

  /** For the node: promises to `read` soon, so the attempts from this id on need not announce their outcomes. */
  promiseLook(fromId: number | undefined): void {
    Atomics.store(this.#cells, LAZY_FROM, fromId ?? 0)
  }

  /** For the thread, after `write`. */
  isLookPromised(id: number): boolean {
    const fromId = Atomics.load(this.#cells, LAZY_FROM)
    return fromId !== 0 && ((id - fromId) | 0) >= 0
  }

  /** Whether the node should read soon. */
  get isFilling(): boolean {
    return this.#unreadBytes > RING_BYTES / 4
  }

  /** For the node: removes and returns all outcomes. */
  read(): ThreadOutcome[] {
    const outcomes: ThreadOutcome[] = []
    const written = Atomics.load(this.#cells, WRITTEN)
    for (let read = Atomics.load(this.#cells, READ); read !== written;) {
      const at = read & (RING_BYTES - 1)
      const bytes = this.#heads.getInt32(at)
      read = (read + (bytes === WRAP ? RING_BYTES - at : aligned(HEAD_BYTES + bytes))) | 0
      if (bytes === WRAP) continue
      outcomes.push({
        id: this.#heads.getFloat64(at + 8),
        end: ENDS[this.#heads.getInt32(at + 4)]!,
        runMs: this.#heads.getFloat64(at + 16),
        json: this.#ring.toString('utf8', at + HEAD_BYTES, at + HEAD_BYTES + bytes),
      })
    }
    Atomics.store(this.#cells, READ, written)
    return outcomes
  }

  get #unreadBytes(): number {
    return (Atomics.load(this.#cells, WRITTEN) - Atomics.load(this.#cells, READ)) | 0
  }

  /** For the thread: blocks until the node can take more output, and then reserves room for it. */
  reserveOutput(size: number): void {
    for (;;) {
      const unprinted = Atomics.load(this.#cells, UNPRINTED)
      if (unprinted < MAX_UNPRINTED) break
      Atomics.wait(this.#cells, UNPRINTED, unprinted)
    }
    Atomics.add(this.#cells, UNPRINTED, size)
  }

  /** For the node: the output has been written. */
  freeOutput(size: number): void {
    Atomics.sub(this.#cells, UNPRINTED, size)
    Atomics.notify(this.#cells, UNPRINTED)
  }
}

function aligned(bytes: number): number {
  return Math.ceil(bytes / 8) * 8
}
