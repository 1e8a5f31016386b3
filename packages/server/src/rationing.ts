/** `nearly`: new work is refused. `full`: the reserve for the present work is used up, too. @internal */
export type Fullness = 'roomy' | 'nearly' | 'full'

/** The shares of the machine's memory above which it is nearly full. @internal */
export interface MemoryShares {
  /** For the live objects and buffers. */
  readonly alive: number
  /** For the whole process. */
  readonly resident: number
}

/** A change of a znode. Deletes always pass. @internal */
export interface RationedWrite {
  readonly path: string
  /** The size of its data. */
  readonly bytes: number
  /** Whether the tree needs more memory after it. */
  readonly isGrowing: boolean
  readonly isInProcess: boolean
}

/** Decides which writes pass while something is short. @internal */
export interface Rationing {
  readonly memoryShares: MemoryShares
  /** Returns the reason for a refusal. */
  refusalOf(write: RationedWrite, memory: Fullness): string | undefined
  /** Gets the used share of the nearest memory limit after each check. It is at least 1 while writes are refused. */
  readonly onMemoryFill?: (fill: number) => void
  /** While this returns the free space of the disk, the server keeps only one snapshot, whatever `snapRetainCount` says. */
  freeBytesIfShort?(): number | undefined
}

export const DEFAULT_RATIONING: Rationing = {
  memoryShares: { alive: 0.75, resident: 0.85 },
  refusalOf: ({ isGrowing }, memory) =>
    memory !== 'roomy' && isGrowing ? 'memory is nearly full' : undefined,
}
