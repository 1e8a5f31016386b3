import type { NodeReport } from '../../base/members/node-report.ts'
import { excessOf } from '../ledger/structures/compaction.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { FOLD_SHARE, WASTE_SHARE, type Capacity } from '../model/limits.ts'
import type { CommitLog } from './commit-log.ts'
import type { Sizes } from './room.ts'

/** Workers get no tasks while more than this waits to be written. They could be faster than the servers. */
const MAX_UNWRITTEN_BYTES = 8 * 1024 * 1024
/** Adds wait while the log is longer than this, because a takeover must replay all of it. */
const MAX_LOG_COMMITS = 20_000

/** Measures how full the ledger is, and how far the servers lag behind it. All back-pressure begins here. */
export class Load implements Sizes {
  readonly ledger: Ledger
  readonly capacity: Capacity
  /** Set until a new leader has read the inbox. */
  isReadingInbox = false
  /** Why no tasks can move to the store, for the message of a full queue. */
  storeObstacle: string | undefined
  /** The dead space in the pages that the next folds must free. See `excessOf`. */
  excessBytes: number
  readonly #log: CommitLog

  constructor(ledger: Ledger, log: CommitLog, capacity: Capacity) {
    this.ledger = ledger
    this.capacity = capacity
    this.excessBytes = excessOf(ledger.pages, capacity)
    this.#log = log
  }

  get isCongested(): boolean {
    return this.#log.unwrittenBytes > MAX_UNWRITTEN_BYTES || this.isFoldFull
  }

  /** Whether the next fold has all the work that one fold should do. */
  get isFoldFull(): boolean {
    return this.#log.bytes + this.ledger.tasks.unpagedBytes > FOLD_SHARE * this.capacity.bytes
  }

  /** Whether workers get no tasks at all. */
  get isOnHold(): boolean {
    return this.isReadingInbox || this.isCongested
  }

  get isFoldBehind(): boolean {
    const isSparse = this.excessBytes > WASTE_SHARE * this.capacity.bytes
    return this.isFoldFull || this.#log.commits > MAX_LOG_COMMITS || isSparse
  }

  get backlog(): NonNullable<NodeReport['backlog']> {
    const { fill, capacity, ledger } = this
    const limit = fill > ledger.tasks.bytes / capacity.bytes ? 'tasks' : 'bytes'
    return { fill, limit, maxBytes: capacity.bytes, maxTasks: capacity.tasks }
  }

  /** How full all queues together are. At 1, the leader refuses adds. */
  get fill(): number {
    return Math.max(
      this.ledger.tasks.bytes / this.capacity.bytes,
      this.ledger.tasks.count / this.capacity.tasks,
    )
  }
}
