// The rule of `preferReachable`. A member whose port is blocked shows itself as unready while another member is better off, so the
// `AssignmentMachine` of any release moves its shards. The backoff delays its return, because that keeps the shards reachable.

import { MOVE_MEMORY_MS, pauseAfter } from '../reach/reach-map.ts'

export interface BlockedMemberEvent {
  readonly nowMs: number
  readonly isBlocked: boolean
  /** Whether a ready member is better off. */
  readonly hasSuccessor: boolean
  readonly ownsShards: boolean
}

export class BlockedMemberMachine {
  /** Whether the member shows itself as unready. */
  isWithdrawn = false
  /** Set while a member that is reachable again waits for its return. */
  wakeAtMs: number | undefined
  #movesAtMs: number[] = []

  step({ nowMs, isBlocked, hasSuccessor, ownsShards }: BlockedMemberEvent): void {
    this.#movesAtMs = this.#movesAtMs.filter(atMs => nowMs - atMs < MOVE_MEMORY_MS)
    if (isBlocked) {
      this.wakeAtMs = undefined
      if (this.isWithdrawn || !hasSuccessor) return
      this.isWithdrawn = true
      if (ownsShards) this.#movesAtMs.push(nowMs)
    } else if (this.isWithdrawn) {
      this.wakeAtMs ??= nowMs + pauseAfter(Math.max(0, this.#movesAtMs.length - 1))
      if (nowMs < this.wakeAtMs) return
      this.isWithdrawn = false
      this.wakeAtMs = undefined
    }
  }
}
