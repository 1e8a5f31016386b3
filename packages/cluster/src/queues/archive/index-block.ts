// An index tells which bundles of a volume have an id, or the hash of a key. It is a sorted table, cut into
// blocks. A row stands for a run of consecutive numbers in one bundle, so tasks that end in the order of
// their adds need almost no rows.

import { encodeBody, splitHeader } from '../model/stored-lines.ts'

/** Little-endian: the first number (float64), the run's length (uint16), the bundle's position (uint32). */
const ROW_BYTES = 14
/** Runs may overlap, so a search begins this far before its number. */
const MAX_RUN = 256

export class IndexBlock {
  length: number
  readonly #bytes: Buffer
  readonly #view: DataView

  private constructor(bytes: Buffer, length: number) {
    this.length = length
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  static empty(maxRows: number): IndexBlock {
    return new IndexBlock(Buffer.allocUnsafe(maxRows * ROW_BYTES), 0)
  }

  /** Returns the rows for the numbers of one bundle, which has the position 0. */
  static of(sorted: Float64Array): IndexBlock {
    const block = IndexBlock.empty(sorted.length)
    for (let at = 0; at < sorted.length;) {
      const first = sorted[at++]!
      let last = first
      while (at < sorted.length && sorted[at]! <= last + 1 && sorted[at]! < first + MAX_RUN)
        last = sorted[at++]!
      block.push(first, last, 0)
    }
    return block
  }

  /** Throws `CorruptQueueError` and `NewerFormatError`. */
  static decode(data: Buffer, path: string): IndexBlock {
    const { header, body } = splitHeader<{ readonly rows: number }>(data, path)
    return new IndexBlock(body, header.rows)
  }

  encode(): Buffer {
    return encodeBody({ rows: this.length }, this.#bytes.subarray(0, this.length * ROW_BYTES))
  }

  firstAt(row: number): number {
    return this.#view.getFloat64(row * ROW_BYTES, true)
  }

  lastAt(row: number): number {
    return this.firstAt(row) + this.#view.getUint16(row * ROW_BYTES + 8, true) - 1
  }

  bundleAt(row: number): number {
    return this.#view.getUint32(row * ROW_BYTES + 10, true)
  }

  push(first: number, last: number, bundle: number): void {
    const at = this.length++ * ROW_BYTES
    this.#view.setFloat64(at, first, true)
    this.#view.setUint16(at + 8, last - first + 1, true)
    this.#view.setUint32(at + 10, bundle, true)
  }

  /** Returns the positions of the bundles that have this number. */
  bundlesWith(number: number): number[] {
    let [row, high] = [0, this.length]
    while (row < high) {
      const middle = (row + high) >> 1
      if (this.firstAt(middle) <= number - MAX_RUN) row = middle + 1
      else high = middle
    }
    const bundles: number[] = []
    for (; row < this.length && this.firstAt(row) <= number; row++)
      if (this.lastAt(row) >= number) bundles.push(this.bundleAt(row))
    return bundles
  }

  /** Returns the first number above this one, by the position of each bundle that has any. */
  firstsAbove(number: number): Map<number, number> {
    const firsts = new Map<number, number>()
    for (let row = 0; row < this.length; row++)
      if (this.lastAt(row) > number && !firsts.has(this.bundleAt(row)))
        firsts.set(this.bundleAt(row), Math.max(number + 1, this.firstAt(row)))
    return firsts
  }
}
