/** Smaller buffers cost less than their bookkeeping. */
const MIN_BYTES = 16 * 1024
const MAX_BYTES = 512 * 1024
const MAX_FREE_PER_SIZE = 2

/** Lends buffers for one message. V8 collects the whole heap after every few dozen megabytes of new buffers. @internal */
export class BufferPool {
  /** By their size, which is a power of two. */
  readonly #free = new Map<number, ArrayBufferLike[]>()
  readonly #lent = new WeakSet<Buffer>()

  /** The buffer contains old data. Calling `free` is optional. */
  take(bytes: number): Buffer {
    if (bytes < MIN_BYTES || bytes > MAX_BYTES) return Buffer.allocUnsafe(bytes)
    const size = 1 << (32 - Math.clz32(bytes - 1))
    const buffer = Buffer.from(this.#free.get(size)?.pop() ?? Buffer.allocUnsafeSlow(size).buffer, 0, bytes)
    this.#lent.add(buffer)
    return buffer
  }

  /** Nobody may use the buffer afterwards. Ignores a buffer that `take` has not lent. */
  free(buffer: Buffer): void {
    if (buffer.length < MIN_BYTES || !this.#lent.delete(buffer)) return
    const block = buffer.buffer
    const blocks = this.#free.get(block.byteLength) ?? []
    if (blocks.length < MAX_FREE_PER_SIZE) this.#free.set(block.byteLength, [...blocks, block])
  }
}
