/** The lines of the journal about queues. A serial number stands for one call of `add`, and rises with the calls. */
export type QueueEntry =
  | {
      readonly type: 'add'
      readonly serial: number
      /** Absent for a flow. */
      readonly key?: string | undefined
      readonly outcome: 'added' | 'not-applied' | 'unknown'
    }
  | { readonly type: 'began'; readonly serial: number; readonly taskId: string }
  | { readonly type: 'ended'; readonly serial: number }
  /** Every run of a flow must see the same value under this name. */
  | { readonly type: 'saw'; readonly serial: number; readonly name: string; readonly value: string }
  /** What `result()` has given. The right value is the serial number. */
  | { readonly type: 'outcome'; readonly serial: number; readonly value: unknown }
  /** What the leader has counted in the queue of the tasks with keys, after its last task. */
  | { readonly type: 'totals'; readonly added: number; readonly succeeded: number }

/** What became of one call of `add`. */
export interface Life {
  add?: Extract<QueueEntry, { type: 'add' }>
  readonly taskIds: Set<string>
  /** The lines of the journal at which an attempt has first begun, and first succeeded. */
  beganAt: number
  endedAt: number
  readonly seen: Map<string, Set<string>>
  outcome?: { readonly value: unknown }
}

/** What the entries of a journal say about queues. All processes append to one file, so its order is the order in time. */
export class QueueHistory {
  readonly lives = new Map<number, Life>()
  totals: Extract<QueueEntry, { type: 'totals' }> | undefined
  #lines = 0

  add(entry: QueueEntry): void {
    if (entry.type === 'totals') return void (this.totals = entry)
    const line = this.#lines++
    const life: Life = this.lives.get(entry.serial) ?? {
      taskIds: new Set(),
      beganAt: Infinity,
      endedAt: Infinity,
      seen: new Map(),
    }
    this.lives.set(entry.serial, life)
    if (entry.type === 'add') life.add = entry
    else if (entry.type === 'outcome') life.outcome = entry
    else if (entry.type === 'ended') life.endedAt = Math.min(life.endedAt, line)
    else if (entry.type === 'saw')
      life.seen.set(entry.name, new Set(life.seen.get(entry.name)).add(entry.value))
    else {
      life.taskIds.add(entry.taskId)
      life.beganAt = Math.min(life.beganAt, line)
    }
  }
}
