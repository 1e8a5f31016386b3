const MIB = 1024 * 1024

/** When tasks move to the store. All sizes are those of rows. */
export interface ShelfLimits {
  /** Shelving begins when the tasks in the ledger exceed this. */
  readonly ledgerBytes: number
  /** The size of a front: the next tasks of a kind, which stay in the ledger. */
  readonly frontBytes: number
  readonly shelfBytes: number
  /** A task that is due or expires sooner stays in the ledger. */
  readonly soonMs: number
}

export const SHELF_LIMITS: ShelfLimits = {
  ledgerBytes: 32 * MIB,
  frontBytes: 4 * MIB,
  shelfBytes: MIB,
  soonMs: 60_000,
}

export const MAX_SHELF_TASKS = 8_192

/** For this long, the object of a shelf may keep the bytes of a task that has left it. */
export const REWRITE_MS = 3_600_000
