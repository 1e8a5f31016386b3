import { IncompleteError, ProtocolError } from './protocol-error.ts'
import type { StringCache } from './string-cache.ts'

/**
 * Reads Jute's primitive types from one frame. Every length is checked against the remaining bytes first. So
 * hostile input causes a `ProtocolError`, but never an allocation larger than the frame.
 */
export class JuteReader {
  #buffer: Buffer
  #view: DataView
  #offset: number
  #end: number
  readonly #strings: StringCache | undefined

  /** `strings` is the cache for `frequentString`. */
  constructor(buffer: Buffer, start: number = 0, end: number = buffer.length, strings?: StringCache) {
    this.#buffer = buffer
    this.#strings = strings
    this.#view = new DataView(buffer.buffer, buffer.byteOffset, buffer.length)
    this.#offset = start
    this.#end = end
  }

  /** Starts again with other bytes. So a connection needs only one reader. */
  reset(buffer: Buffer, start: number = 0, end: number = buffer.length): void {
    if (buffer !== this.#buffer) {
      this.#buffer = buffer
      this.#view = new DataView(buffer.buffer, buffer.byteOffset, buffer.length)
    }
    this.#offset = start
    this.#end = end
  }

  /** Returns another reader at the same position. */
  fork(): JuteReader {
    return new JuteReader(this.#buffer, this.#offset, this.#end, this.#strings)
  }

  /** The whole buffer. */
  get buffer(): Buffer {
    return this.#buffer
  }

  /** Number of bytes that were not read yet. */
  get remaining(): number {
    return this.#end - this.#offset
  }

  /** The offset of the next read in the buffer. */
  get offset(): number {
    return this.#offset
  }

  #take(bytes: number): number {
    const at = this.#offset
    if (bytes > this.#end - at) {
      throw new IncompleteError(
        `record ends early: ${bytes} bytes needed at offset ${at}, ${this.#end - at} left`,
      )
    }
    this.#offset = at + bytes
    return at
  }

  /** Reads a number from 0 to 255. */
  byte(): number {
    return this.#buffer[this.#take(1)]!
  }

  /** Reads one byte. Every value but 0 means true. */
  bool(): boolean {
    return this.byte() !== 0
  }

  /** Reads a signed number of 4 bytes. */
  int32(): number {
    return this.#view.getInt32(this.#take(4))
  }

  /** Reads a signed number of 8 bytes. */
  int64(): bigint {
    const at = this.#take(8)
    // Most session ids in a record are 0. Avoid an allocation for them.
    if (this.#view.getInt32(at) === 0 && this.#view.getInt32(at + 4) === 0) return 0n
    return this.#view.getBigInt64(at)
  }

  /** Reads a 64-bit value as a number, which is exact up to 2^53. */
  safeInt64(): number {
    const at = this.#take(8)
    return this.#view.getInt32(at) * 0x1_0000_0000 + this.#view.getUint32(at + 4)
  }

  /**
   * Reads a length. It is -1 (null), or the remaining bytes must suffice for it with at least `bytesEach` per
   * item.
   */
  #length(bytesEach: number): number {
    const length = this.int32()
    if (length < -1) throw new ProtocolError(`impossible length ${length}`)
    if (length * bytesEach > this.remaining)
      throw new IncompleteError(`impossible length ${length} with ${this.remaining} bytes left`)
    return length
  }

  /** Reads Jute's `ustring`. Throws `ProtocolError` if it is null. */
  string(): string {
    const value = this.nullableString()
    if (value === null) throw new ProtocolError('a string is missing')
    return value
  }

  /**
   * Like `string`, for strings that probably occurred before. Such strings come from the cache, if the reader has one.
   */
  frequentString(): string {
    if (this.#strings === undefined) return this.string()
    const length = this.#length(1)
    if (length === -1) throw new ProtocolError('a string is missing')
    const at = this.#take(length)
    return this.#strings.get(this.#buffer, at, at + length)
  }

  /** Reads Jute's `ustring`. The length -1 means `null`. */
  nullableString(): string | null {
    const length = this.#length(1)
    if (length === -1) return null
    const at = this.#take(length)
    return this.#buffer.toString('utf8', at, at + length)
  }

  /** Returns a view of the frame. It keeps the frame's memory alive. */
  bytes(): Buffer | null {
    const length = this.#length(1)
    if (length === -1) return null
    const at = this.#take(length)
    return this.#buffer.subarray(at, at + length)
  }

  /** Skips bytes or a string. Returns the length, or -1 for `null`. */
  passBytes(): number {
    const length = this.#length(1)
    if (length > 0) this.#take(length)
    return length
  }

  /** Skips a number of bytes. */
  pass(bytes: number): void {
    this.#take(bytes)
  }

  /** Like `bytes`, but returns a copy. */
  bytesCopy(): Buffer | null {
    const length = this.#length(1)
    if (length === -1) return null
    const at = this.#take(length)
    const copy = Buffer.allocUnsafe(length)
    this.#buffer.copy(copy, 0, at, at + length)
    return copy
  }

  /**
   * Reads a vector. `bytesEach` is the minimum size of an item, so that a false count is refused before any
   * allocation.
   */
  vector<T>(bytesEach: number, read: () => T): T[] {
    return this.nullableVector(bytesEach, read) ?? []
  }

  /** Like `vector`, but the count -1 means `null`. */
  nullableVector<T>(bytesEach: number, read: () => T): T[] | null {
    const count = this.#length(bytesEach)
    if (count === -1) return null
    const items: T[] = []
    for (let i = 0; i < count; i++) items.push(read())
    return items
  }

  /** If exactly these bytes follow, skips them and returns `true`. */
  skip(expected: Uint8Array): boolean {
    const { length } = expected
    if (length > this.remaining) return false
    const at = this.#offset
    for (let i = 0; i < length; i++) if (this.#buffer[at + i] !== expected[i]) return false
    this.#offset = at + length
    return true
  }

  /** Throws if bytes remain, because then the record was longer than expected. */
  finish(): void {
    if (this.remaining !== 0) throw new ProtocolError(`${this.remaining} bytes after the end of the record`)
  }
}
