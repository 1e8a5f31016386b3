import { nodeRandom } from '@conclave/core'

const MAX_ASCII = 0x7f

/**
 * One number for each value of a byte. They are random in each process, so that no attacker can find many
 * paths with the same hash, which would make look-ups slow.
 */
const SECRET = new Int32Array(new Uint8Array(nodeRandom.bytes(256 * 4)).buffer)

/** The hash of an empty path. */
export const EMPTY_HASH = 0

/** Continues a hash with one more byte. */
export function hashWith(hash: number, byte: number): number {
  return Math.imul(hash ^ SECRET[byte]!, 0x0100_0193)
}

function hashOf(path: string): number {
  let hash = EMPTY_HASH
  for (let i = 0; i < path.length; i++) {
    const code = path.charCodeAt(i)
    if (code > MAX_ASCII) return Buffer.from(path).reduce(hashWith, EMPTY_HASH)
    hash = hashWith(hash, code)
  }
  return hash
}

/** Compares paths that are identified by their numbers. */
export interface NumberedPaths {
  hasPath(number: number, path: string): boolean
  haveSamePath(number: number, other: number): boolean
}

/** A hash table from paths to numbers. It is built once and then stays the same. */
export class PathTable {
  readonly #paths: NumberedPaths
  /**
   * Pairs of a hash and a number plus 1. The second is 0 in a free slot. At least half of the slots are free.
   */
  readonly #slots: Int32Array
  readonly #mask: number

  constructor(paths: NumberedPaths, count: number) {
    let length = 2
    while (length < count * 2) length *= 2
    this.#paths = paths
    this.#mask = length - 1
    this.#slots = new Int32Array(length * 2)
  }

  /**
   * Adds a number with the hash of its path in UTF-8. Returns `false` if the path is already in the table.
   */
  add(number: number, hash: number): boolean {
    let at = this.#slotOf(hash)
    for (; this.#slots[at + 1] !== 0; at = this.#slotAfter(at))
      if (this.#slots[at] === hash && this.#paths.haveSamePath(number, this.#slots[at + 1]! - 1)) return false
    this.#slots[at] = hash
    this.#slots[at + 1] = number + 1
    return true
  }

  /** Returns the number of a path, or -1. */
  find(path: string): number {
    const hash = hashOf(path)
    for (let at = this.#slotOf(hash); this.#slots[at + 1] !== 0; at = this.#slotAfter(at)) {
      const number = this.#slots[at + 1]! - 1
      if (this.#slots[at] === hash && this.#paths.hasPath(number, path)) return number
    }
    return -1
  }

  /** Mixes the higher bits of the hash into the lower ones, which select the slot. */
  #slotOf(hash: number): number {
    return ((hash ^ (hash >>> 15)) & this.#mask) << 1
  }

  #slotAfter(at: number): number {
    return (((at >>> 1) + 1) & this.#mask) << 1
  }
}
