import { ProtocolError } from './protocol-error.ts'

/** The letters `HTTP`, read as a length. */
const HTTP_ANSWER = 0x4854_5450

/**
 * ZooKeeper's default for `jute.maxbuffer`: the size of the largest frame, without the four bytes of its
 * length.
 */
export const DEFAULT_MAX_FRAME_BYTES = 0xfffff

const HEADER_BYTES = 4

/**
 * Splits a byte stream into frames: four bytes of length, then that many bytes. The stream may arrive in any
 * pieces. Negative and too large lengths are refused before any allocation.
 */
export class FrameDecoder {
  readonly #allocate: (bytes: number) => Buffer
  #maxFrameBytes: number
  #pending: Buffer | undefined
  /** Number of bytes of `#pending` that are filled. */
  #filled = 0

  /** `allocate` returns a buffer of exactly this size, for a frame that arrives in pieces. */
  constructor(
    maxFrameBytes: number = DEFAULT_MAX_FRAME_BYTES,
    allocate: (bytes: number) => Buffer = bytes => Buffer.allocUnsafe(bytes),
  ) {
    this.#allocate = allocate
    this.#maxFrameBytes = maxFrameBytes
  }

  /** Changes the limit for the following frames, for example after the peer has authenticated. */
  set maxFrameBytes(bytes: number) {
    this.#maxFrameBytes = bytes
  }

  /** Number of bytes of an incomplete frame. */
  get pendingBytes(): number {
    return this.#pending === undefined ? 0 : this.#filled
  }

  /**
   * Adds bytes, and calls back for each complete frame. The frame consists of `buffer[start]` to `buffer[end
   * - 1]`, which stay valid. If the callback returns `false`, `push` stops and returns the remaining bytes,
   * which the caller can push later. Throws `ProtocolError`. After that, the stream cannot be continued.
   */
  push(
    chunk: Buffer,
    onFrame: (buffer: Buffer, start: number, end: number) => boolean | void,
  ): Buffer | undefined {
    let offset = 0
    if (this.#pending !== undefined) {
      offset = this.#complete(chunk)
      const pending = this.#pending
      if (this.#filled < pending.length) return undefined
      this.#pending = undefined
      if (onFrame(pending, HEADER_BYTES, pending.length) === false) return restOf(chunk, offset)
    }
    const end = chunk.length
    while (end - offset >= HEADER_BYTES) {
      const frameEnd = offset + HEADER_BYTES + this.#checked(frameLength(chunk, offset))
      if (frameEnd > end) break
      if (onFrame(chunk, offset + HEADER_BYTES, frameEnd) === false) return restOf(chunk, frameEnd)
      offset = frameEnd
    }
    if (offset < end) this.#keep(chunk, offset)
    return undefined
  }

  /** Fills `#pending` from the chunk, and returns the number of bytes used. */
  #complete(chunk: Buffer): number {
    let used = this.#fill(chunk, 0)
    const pending = this.#pending!
    if (pending.length === HEADER_BYTES && this.#filled === HEADER_BYTES) {
      const whole = this.#allocate(HEADER_BYTES + this.#checked(frameLength(pending, 0)))
      pending.copy(whole)
      this.#pending = whole
      used += this.#fill(chunk, used)
    }
    return used
  }

  #fill(chunk: Buffer, offset: number): number {
    const pending = this.#pending!
    const used = Math.min(pending.length - this.#filled, chunk.length - offset)
    chunk.copy(pending, this.#filled, offset, offset + used)
    this.#filled += used
    return used
  }

  /** Stores the beginning of an incomplete frame. */
  #keep(chunk: Buffer, offset: number): void {
    const available = chunk.length - offset
    const size = available < HEADER_BYTES ? HEADER_BYTES : HEADER_BYTES + frameLength(chunk, offset)
    this.#pending = this.#allocate(size)
    this.#filled = 0
    this.#fill(chunk, offset)
  }

  #checked(length: number): number {
    if (length < 0 || length > this.#maxFrameBytes) {
      if (length === HTTP_ANSWER)
        throw new ProtocolError(
          'this address answers in HTTP; for a hub, use its URL, which begins with conclave://',
        )
      throw new ProtocolError(
        `frame of ${length} bytes, the limit (jute.maxbuffer) is ${this.#maxFrameBytes}`,
      )
    }
    return length
  }
}

function restOf(chunk: Buffer, offset: number): Buffer | undefined {
  return offset < chunk.length ? chunk.subarray(offset) : undefined
}

function frameLength(buffer: Buffer, offset: number): number {
  return buffer.readInt32BE(offset)
}
