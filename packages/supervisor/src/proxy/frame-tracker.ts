// Finds the boundaries of WebSocket frames (RFC 6455, section 5.2). It reads only their headers, and validates nothing.

const OPCODE_CLOSE = 0x8
const MASK_BYTES = 4
/** The 7-bit lengths that announce an extended length, and its size. */
const EXTENDED_LENGTH_BYTES: Readonly<Record<number, number>> = { 126: 2, 127: 8 }

/** Follows one direction of a WebSocket, in any split of its bytes. */
export class FrameTracker {
  #state: 'boundary' | 'length' | 'extendedLength' | 'payload' = 'boundary'
  /** The bytes that the extended length, or the mask and the payload, still lack. */
  #remaining = 0
  #payloadBytes = 0
  #maskBytes = 0
  #hasSeenClose = false

  get isAtBoundary(): boolean {
    return this.#state === 'boundary'
  }

  get hasSeenClose(): boolean {
    return this.#hasSeenClose
  }

  /** Consumes all of `bytes`. */
  skip(bytes: Uint8Array): void {
    for (let offset = 0; offset < bytes.length;) offset = this.#step(bytes, offset)
  }

  /** Consumes `bytes` up to the next boundary, and returns how many it has consumed. */
  skipToBoundary(bytes: Uint8Array): number {
    let offset = 0
    while (offset < bytes.length && !this.isAtBoundary) offset = this.#step(bytes, offset)
    return offset
  }

  /** Returns the next offset. */
  #step(bytes: Uint8Array, offset: number): number {
    const byte = bytes[offset]!
    switch (this.#state) {
      case 'boundary':
        this.#hasSeenClose ||= (byte & 0x0f) === OPCODE_CLOSE
        this.#state = 'length'
        return offset + 1
      case 'length': {
        const length = byte & 0x7f
        this.#maskBytes = byte & 0x80 ? MASK_BYTES : 0
        this.#remaining = EXTENDED_LENGTH_BYTES[length] ?? 0
        this.#payloadBytes = this.#remaining === 0 ? length : 0
        if (this.#remaining === 0) this.#expect(this.#maskBytes + length)
        else this.#state = 'extendedLength'
        return offset + 1
      }
      case 'extendedLength':
        this.#payloadBytes = this.#payloadBytes * 256 + byte
        if (--this.#remaining === 0) this.#expect(this.#maskBytes + this.#payloadBytes)
        return offset + 1
      case 'payload': {
        const count = Math.min(this.#remaining, bytes.length - offset)
        this.#expect(this.#remaining - count)
        return offset + count
      }
    }
  }

  #expect(bytes: number): void {
    this.#remaining = bytes
    this.#state = bytes === 0 ? 'boundary' : 'payload'
  }
}
