import type { Clock, Logger, MemoryGauge, MemoryUse } from '@conclave/core'
import { FULL_HEAP } from './limits.ts'
import type { Fullness, MemoryShares } from './rationing.ts'

/** After this much growth, the memory is checked before the next regular check. */
const ZNODES_PER_LOOK = 10_000
const BYTES_PER_LOOK = 8 << 20

/**
 * Once a limit is reached, the use must decrease to this share of it. Otherwise the server would alternate
 * between accepting and refusing writes.
 */
const FREE_SHARE = 0.85
/** While less of the memory is alive, a large resident size consists of freed memory, which new data reuse. */
const LITTLE_ALIVE = 1 / 8
/** `full` begins at this multiple of the share for live data. */
const RESERVE = 1.15

/** About what a znode needs besides its data. */
const ZNODE_BYTES = 256
/** About how fast a full collection marks the heap. */
const COLLECTED_BYTES_PER_MS = 1 << 20
/** The pause between two forced collections, as a multiple of their duration. */
const PAUSES = { shrunk: 4, roomy: 20, short: 200 }
const SHRUNK_SHARE = 0.9
/** Above this fill, a shrinking tree causes a collection, so that a warning of the fill ends with its cause. */
const HIGH_FILL = 0.75

/** The size of the tree. */
export interface Growing {
  readonly size: number
  readonly dataBytes: number
}

export interface MemoryWatchParts {
  readonly gauge: Pick<MemoryGauge, 'read' | 'collect'>
  readonly clock: Pick<Clock, 'nowMs'>
  readonly logger: Logger
  /** See `Rationing.onMemoryFill`. */
  readonly onFill?: ((fill: number) => void) | undefined
}

type Limit = 'heap' | 'alive' | 'resident'

/**
 * Checks whether the process has nearly used up its memory. The server then refuses writes that need more, as
 * it does on a full disk. Otherwise clients could fill the memory until the process dies, and it would die
 * again after each restart.
 *
 * It counts what is alive, because the allocator keeps freed memory. Only a garbage collection shows that
 * figure, so the watch forces collections near a limit, for a small part of the time.
 */
export class MemoryWatch {
  readonly #tree: Growing
  readonly #shares: MemoryShares
  readonly #parts: MemoryWatchParts
  #reached: readonly Limit[] = []
  #fullness: Fullness = 'roomy'
  /** The figures of the last full collection. */
  #collected = { atMs: -Infinity, aliveBytes: Infinity, treeBytes: 0 }
  #fill = 0
  #nextSize = 0
  #nextDataBytes = 0

  constructor(tree: Growing, shares: MemoryShares, parts: MemoryWatchParts) {
    this.#tree = tree
    this.#shares = shares
    this.#parts = parts
  }

  /** Checks again if the tree has grown much. */
  get fullness(): Fullness {
    const { size, dataBytes } = this.#tree
    if (size >= this.#nextSize || dataBytes >= this.#nextDataBytes) this.check()
    return this.#fullness
  }

  /** Call this after each full garbage collection. */
  onCollected(): void {
    this.#noteCollection()
    this.check()
  }

  check(): void {
    const { gauge, logger } = this.#parts
    this.#nextSize = this.#tree.size + ZNODES_PER_LOOK
    this.#nextDataBytes = this.#tree.dataBytes + BYTES_PER_LOOK
    let use = gauge.read()
    const isStale = this.#fill > HIGH_FILL && this.#hasShrunk
    if ((isStale || this.#limitsReached(use, use.allocatedBytes).length > 0) && this.#mayCollect(use)) {
      gauge.collect()
      use = this.#noteCollection()
    }
    const grownBytes = Math.max(0, treeBytesOf(this.#tree) - this.#collected.treeBytes)
    const aliveBytes = Math.min(use.allocatedBytes, this.#collected.aliveBytes + grownBytes)
    const wasRoomy = this.#fullness === 'roomy'
    this.#reached = this.#limitsReached(use, aliveBytes)
    const isRoomy = this.#reached.length === 0
    const { alive, resident } = this.#loadsOf(use, aliveBytes)
    // The heap counts only at its limit, because garbage fills it between two collections.
    this.#fill = Math.max(alive, resident, isRoomy ? 0 : 1)
    this.#parts.onFill?.(this.#fill)
    const hasReserve = aliveBytes <= RESERVE * this.#shares.alive * use.availableBytes
    this.#fullness = isRoomy ? 'roomy' : hasReserve ? 'nearly' : 'full'
    if (isRoomy === wasRoomy) return
    if (isRoomy) logger.log('info', 'memory is available for writes again', { aliveBytes, ...use })
    else
      logger.log('error', 'memory is nearly full: writes that need more are refused', { aliveBytes, ...use })
  }

  #loadsOf(use: MemoryUse, aliveBytes: number): Record<Limit, number> {
    const aliveShare = aliveBytes / use.availableBytes
    return {
      heap: use.heapBytes / use.heapLimitBytes / FULL_HEAP,
      alive: aliveShare / this.#shares.alive,
      // Objects on the heap cannot reuse the memory of freed buffers.
      resident: Math.min(
        use.residentBytes / use.availableBytes / this.#shares.resident,
        aliveShare / LITTLE_ALIVE,
      ),
    }
  }

  #limitsReached(use: MemoryUse, aliveBytes: number): Limit[] {
    const loads = this.#loadsOf(use, aliveBytes)
    return (['heap', 'alive', 'resident'] as const).filter(
      limit => loads[limit] > (this.#reached.includes(limit) ? FREE_SHARE : 1),
    )
  }

  get #hasShrunk(): boolean {
    return treeBytesOf(this.#tree) < SHRUNK_SHARE * this.#collected.treeBytes
  }

  #mayCollect({ heapBytes }: MemoryUse): boolean {
    const { atMs } = this.#collected
    const pause = PAUSES[this.#hasShrunk ? 'shrunk' : this.#fullness === 'roomy' ? 'roomy' : 'short']
    return this.#parts.clock.nowMs() - atMs >= (pause * heapBytes) / COLLECTED_BYTES_PER_MS
  }

  #noteCollection(): MemoryUse {
    const { gauge, clock } = this.#parts
    const use = gauge.read()
    this.#collected = {
      atMs: clock.nowMs(),
      aliveBytes: use.allocatedBytes,
      treeBytes: treeBytesOf(this.#tree),
    }
    return use
  }
}

/** About the size of a tree, in the memory and in a snapshot. */
export function treeBytesOf({ size, dataBytes }: Growing): number {
  return dataBytes + size * ZNODE_BYTES
}
