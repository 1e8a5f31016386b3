import { types } from 'node:util'
import { OverflowError, ProtocolError } from './protocol-error.ts'

const INITIAL_BYTES = 512
/** Below this length, JavaScript is faster than a native call. */
const MIN_FILL_BYTES = 256
/** Keeps all limits 32-bit integers, which V8 compares fastest. */
const NO_LIMIT = 0x7fff_ffff

/**
 * Appends Jute's primitive types, big-endian, to a growing buffer. `reset` keeps the memory, so a connection
 * needs only one writer.
 */
export class JuteWriter {
  #buffer: Buffer
  #view: DataView
  #length = 0
  #maxLength = NO_LIMIT
  /** The size of the buffer, or `#maxLength` if that is smaller. */
  #room: number

  constructor(initialBytes: number = INITIAL_BYTES) {
    this.#buffer = Buffer.allocUnsafeSlow(initialBytes)
    this.#view = new DataView(this.#buffer.buffer)
    this.#room = initialBytes
  }

  /**
   * A write that would exceed this length throws `OverflowError`. Earlier writes stay, so the caller can
   * `truncate` them. Default: `Infinity`.
   */
  set maxLength(length: number) {
    this.#maxLength = length < NO_LIMIT ? length : NO_LIMIT
    this.#room = Math.min(this.#buffer.length, this.#maxLength)
  }

  /** Number of bytes written since `reset`. */
  get length(): number {
    return this.#length
  }

  /** Discards everything. Views become invalid, but copies stay. */
  reset(): void {
    this.#length = 0
  }

  /** Discards everything after the first `length` bytes. */
  truncate(length: number): void {
    this.#length = Math.min(this.#length, length)
  }

  /** Discards the first `bytes`, and moves the rest to the front. */
  discard(bytes: number): void {
    this.#buffer.copyWithin(0, bytes, this.#length)
    this.#length -= bytes
  }

  /** Returns a view of the written bytes. It is valid until the next write or `reset`. */
  view(): Buffer {
    return this.#buffer.subarray(0, this.#length)
  }

  /** The whole buffer. It is valid until the next write. */
  get buffer(): Buffer {
    return this.#buffer
  }

  /** Returns a copy of the written bytes. */
  copy(): Buffer {
    return Buffer.from(this.view())
  }

  /**
   * Returns the written bytes without a copy, and continues with a new buffer of `nextBytes`. Use this if the
   * receiver keeps the bytes, like the queue of a socket.
   */
  detach(nextBytes: number = INITIAL_BYTES): Buffer {
    const taken = this.view()
    this.#buffer = Buffer.allocUnsafeSlow(nextBytes)
    this.#view = new DataView(this.#buffer.buffer)
    this.#room = Math.min(nextBytes, this.#maxLength)
    this.#length = 0
    return taken
  }

  #reserve(bytes: number): number {
    const at = this.#length
    const needed = at + bytes
    if (needed > this.#room) this.#grow(needed)
    this.#length = needed
    return at
  }

  #grow(needed: number): void {
    if (needed > this.#maxLength) {
      throw new OverflowError(`${needed} bytes to write, and the limit is ${this.#maxLength}`)
    }
    const bigger = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2))
    this.#buffer.copy(bigger, 0, 0, this.#length)
    this.#buffer = bigger
    this.#view = new DataView(bigger.buffer)
    this.#room = Math.min(bigger.length, this.#maxLength)
  }

  /** Writes the lowest 8 bits. */
  byte(value: number): void {
    const at = this.#reserve(1)
    this.#buffer[at] = value
  }

  /** Writes one byte, 1 or 0. */
  bool(value: boolean): void {
    this.byte(value ? 1 : 0)
  }

  /** Writes a signed number of 4 bytes. */
  int32(value: number): void {
    const at = this.#reserve(4)
    this.#view.setInt32(at, value)
  }

  /** Writes a signed number of 8 bytes. */
  int64(value: bigint): void {
    const at = this.#reserve(8)
    // Most values are 0. For them, avoid a native call.
    if (value === 0n) {
      this.#view.setInt32(at, 0)
      this.#view.setInt32(at + 4, 0)
    } else this.#view.setBigInt64(at, value)
  }

  /** Writes a 64-bit value that is a safe integer, such as a time in milliseconds. */
  safeInt64(value: number): void {
    const at = this.#reserve(8)
    const high = Math.floor(value / 0x1_0000_0000)
    this.#view.setInt32(at, high)
    this.#view.setUint32(at + 4, value - high * 0x1_0000_0000)
  }

  /** Writes Jute's `ustring`: the length in bytes, then UTF-8. `null` is the length -1. */
  string(value: string | null): void {
    if (value === null) return this.int32(-1)
    const length = value.length
    // Fast path for short ASCII, which needs no native call. Other strings start again below.
    if (length <= 64) {
      const at = this.#reserve(4 + length)
      const buffer = this.#buffer
      let i = 0
      for (; i < length; i++) {
        const code = value.charCodeAt(i)
        if (code > 0x7f) break
        buffer[at + 4 + i] = code
      }
      if (i === length) {
        this.#view.setInt32(at, length)
        return
      }
      this.#length = at
    }
    const bytes = Buffer.byteLength(value)
    const at = this.#reserve(4 + bytes)
    this.#view.setInt32(at, bytes)
    this.#buffer.write(value, at + 4, bytes, 'utf8')
  }

  /** Writes Jute's `buffer`. `null` is the length -1, and an empty buffer is the length 0. */
  bytes(value: Uint8Array | null): void {
    if (value === null) return this.int32(-1)
    // Callers in JavaScript may pass any value, and an invalid length would corrupt the buffer.
    if (!types.isUint8Array(value)) throw new TypeError('data must be bytes, a string or null')
    const at = this.#reserve(4 + value.length)
    this.#view.setInt32(at, value.length)
    this.#buffer.set(value, at + 4)
  }

  /**
   * Like `bytes`, for shared memory. `set` copies from there byte by byte unless both sides have the same
   * alignment. `fill` takes a third of the time.
   */
  sharedBytes(value: Buffer | null): void {
    if (value === null) return this.int32(-1)
    const { length } = value
    const at = this.#reserve(4 + length)
    this.#view.setInt32(at, length)
    if (length < MIN_FILL_BYTES) this.#buffer.set(value, at + 4)
    else this.#buffer.fill(value, at + 4, at + 4 + length)
  }

  /** Writes bytes without a length. */
  raw(value: Uint8Array): void {
    const at = this.#reserve(value.length)
    this.#buffer.set(value, at)
  }

  /** Writes Jute's `vector`: a count, then the items. `null` is the count -1. */
  vector<T>(items: readonly T[] | null, write: (item: T) => void): void {
    if (items === null) return this.int32(-1)
    this.int32(items.length)
    for (const item of items) write(item)
  }

  /** Overwrites four bytes, for example a length that is known only at the end. */
  patchInt32(at: number, value: number): void {
    if (at + 4 > this.#length)
      throw new ProtocolError(`cannot patch at ${at}, only ${this.#length} bytes written`)
    this.#view.setInt32(at, value)
  }
}
