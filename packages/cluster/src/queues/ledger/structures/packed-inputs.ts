import { deflateRawSync, inflateRawSync } from 'node:zlib'

/** Keys visit pages in random order, so a block must be cheap to inflate for a single input. */
const BLOCK_BYTES = 16 * 1024
/** Each call of zlib keeps its last chunk until a major collection. */
const CHUNK_BYTES = 4 * 1024
const MAX_CACHED_BYTES = 8 * 1024 * 1024
/** Compression must beat this ratio. Random base64 reaches 0.75, at more than all other costs of its task. */
const MAX_RATIO = 0.7
/** Begins a deflate stream of one uncompressed block. The length follows twice (RFC 1951, 3.2.4). */
const LAST_STORED = 1
const STORED_HEADER_BYTES = 5
const MAX_STORED_BYTES = 0xffff

/** The number of rows in a block, and its compressed size. */
export type BlockShape = readonly [rows: number, bytes: number]

interface Block {
  readonly firstRow: number
  readonly data: Buffer
}

/** The blocks that were inflated last. */
export class BlockCache {
  readonly #inflated = new Map<Block, Buffer>()
  #bytes = 0

  inflate(block: Block): Buffer {
    let data = this.#inflated.get(block)
    if (data !== undefined) return data
    data = inflateRawSync(block.data, { chunkSize: CHUNK_BYTES })
    this.#bytes += data.buffer.byteLength
    for (const [oldest, { buffer }] of this.#inflated) {
      if (this.#bytes <= MAX_CACHED_BYTES) break
      this.#bytes -= buffer.byteLength
      this.#inflated.delete(oldest)
    }
    this.#inflated.set(block, data)
    return data
  }

  forget(block: Block): void {
    this.#bytes -= this.#inflated.get(block)?.buffer.byteLength ?? 0
    this.#inflated.delete(block)
  }
}

/**
 * The inputs of a page. The inputs of a queue resemble each other, so compression saves most of the memory of
 * the leader and of the servers, and most of what a takeover must read.
 */
export class PackedInputs {
  readonly #blocks: Block[] = []
  /** Where each input begins in the inflated blocks, and where a further input would begin. */
  readonly #offsets: Uint32Array

  /** `sizes` are those of the inputs. `body` has the blocks, and is kept. */
  constructor(sizes: readonly number[], shapes: readonly BlockShape[], body: Buffer) {
    this.#offsets = new Uint32Array(sizes.length + 1)
    for (let row = 0; row < sizes.length; row++) this.#offsets[row + 1] = this.#offsets[row]! + sizes[row]!
    let [firstRow, at] = [0, 0]
    for (const [rows, bytes] of shapes) {
      this.#blocks.push({ firstRow, data: body.subarray(at, (at += bytes)) })
      firstRow += rows
    }
    if (firstRow !== sizes.length || at !== body.length)
      throw new TypeError('the blocks do not match the rows')
  }

  /** The size of all inputs. */
  get bytes(): number {
    return this.#offsets.at(-1)!
  }

  bytesAt(row: number): number {
    return this.#offsets[row + 1]! - this.#offsets[row]!
  }

  at(row: number, cache: BlockCache): string {
    const block = this.#blocks.findLast(({ firstRow }) => firstRow <= row)!
    const start = this.#offsets[row]! - this.#offsets[block.firstRow]!
    const end = start + this.bytesAt(row)
    if (block.data[0] === LAST_STORED)
      return block.data.toString('utf8', STORED_HEADER_BYTES + start, STORED_HEADER_BYTES + end)
    const data = cache.inflate(block)
    // Most blocks are read once, in order. Evict early, because only a major GC frees an old buffer.
    if (end === data.length) cache.forget(block)
    return data.toString('utf8', start, end)
  }
}

/** Packs the inputs into blocks. With level 1 it compresses them, unless the first block hardly shrinks. */
export function packInputs(
  inputs: readonly string[],
  sizes: readonly number[],
  level: 0 | 1,
): { shapes: BlockShape[]; body: Buffer } {
  const shapes: BlockShape[] = []
  const blocks: Buffer[] = []
  let isCompressing = level === 1
  for (let start = 0, end = 0; start < inputs.length; start = end) {
    let bytes = 0
    while (end < inputs.length && bytes < BLOCK_BYTES) bytes += sizes[end++]!
    const text = inputs.slice(start, end).join('')
    const block = isCompressing
      ? deflateRawSync(text, { level, chunkSize: CHUNK_BYTES })
      : stored(text, bytes)
    if (start === 0 && block.length > MAX_RATIO * bytes) isCompressing = false
    shapes.push([end - start, block.length])
    blocks.push(block)
  }
  return { shapes, body: ownCopyOf(...blocks) }
}

/** Returns a deflate stream without compression. zlib would take several times as long for it. */
function stored(text: string, bytes: number): Buffer {
  if (bytes > MAX_STORED_BYTES) return deflateRawSync(text, { level: 0, chunkSize: CHUNK_BYTES })
  const block = Buffer.allocUnsafe(STORED_HEADER_BYTES + bytes)
  block[0] = LAST_STORED
  block.writeUInt16LE(bytes, 1)
  block.writeUInt16LE(MAX_STORED_BYTES - bytes, 3)
  block.write(text, STORED_HEADER_BYTES)
  return block
}

/** Copies the parts into unpooled memory. A pooled buffer would keep its whole pool alive. */
export function ownCopyOf(...parts: readonly Buffer[]): Buffer {
  const copy = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) at += part.copy(copy, at)
  return copy
}
