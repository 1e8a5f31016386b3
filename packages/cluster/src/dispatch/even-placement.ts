import type { Placement, Supply, Taker } from './backlog.ts'

/**
 * A suspect waits up to this long for its place. A suspect that must run alone has its node for this long, because
 * it may never end. That period doubles whenever the suspect is lost together with other tasks.
 */
const TRIAL_MS = 10_000
/** Each further loss divides the number of suspects that share a worker by this. */
const NARROWING = 8

/** Shares the ready tasks of one backlog evenly. No worker gets more than fits into its window. */
export class EvenPlacement implements Placement {
  readonly isMovable = true
  readonly #minShareMs: number
  /** When the suspects began to wait for a place. */
  #crowdedSinceMs: number | undefined

  /** A worker gets at least this much work at once, if there is that much. Messages for smaller shares cost more than they gain. */
  constructor(minShareMs = 0) {
    this.#minShareMs = minShareMs
  }

  place(supply: Supply, takers: readonly Taker[], nowMs: number): void {
    let able = takers.filter(({ room }) => room > 0)
    if (supply.suspect === undefined) this.#crowdedSinceMs = undefined
    else able = this.#placeSuspects(supply, able, nowMs)
    let ready = supply.readyCount(nowMs)
    const share = Math.max(
      1,
      Math.ceil(ready / Math.max(1, able.length)),
      Math.floor(this.#minShareMs / Math.max(supply.averageRunMs, 0.001)),
    )
    for (const taker of able) {
      for (let room = Math.min(share, ready, taker.room); room > 0; room--, ready--) {
        const index = supply.next()
        if (index === undefined || !taker.take(index)) return
      }
    }
  }

  /** Returns the workers that can take other tasks, with the room that they have left. */
  #placeSuspects(supply: Supply, takers: readonly Taker[], nowMs: number): Taker[] {
    let isDraining = false
    return takers.flatMap(taker => {
      let taken = 0
      for (let suspect; !isDraining && (suspect = supply.suspect) && supply.readyCount(nowMs) > 0; taken++) {
        const isLate = nowMs - (this.#crowdedSinceMs ??= nowMs) >= TRIAL_MS
        const share = taker.slots / NARROWING ** suspect.doubts
        const mustBeAlone = share <= 1
        const hasPlace = mustBeAlone
          ? taker.isIdle && taken === 0
          : taker.suspects + taken < share / NARROWING
        if (!hasPlace && !isLate && !mustBeAlone) break
        if (taken >= taker.idleSlots || (!hasPlace && !isLate)) {
          // The worker with the least load gets no other tasks, so it makes room even if there is much other work.
          isDraining = true
          taker.reserve(0)
          return []
        }
        taker.take(suspect.index, true)
        if (hasPlace) this.#crowdedSinceMs = undefined
        if (!mustBeAlone) continue
        taker.reserve(hasPlace ? TRIAL_MS * 2 ** suspect.doubts : 0)
        return []
      }
      return { ...taker, room: taker.room - taken }
    })
  }
}
