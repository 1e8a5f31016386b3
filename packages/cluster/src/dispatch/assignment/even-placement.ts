import type { Placement, Supply, Taker } from '../backlog.ts'

/**
 * How long a suspect waits for a suitable worker. It also limits how long a suspect has a node to itself,
 * because the suspect may never end. That period doubles whenever the suspect is lost together with other
 * tasks.
 */
const TRIAL_MS = 10_000
/** Each further loss of a suspect divides the number of suspects that may share its worker by this factor. */
const NARROWING = 8

/**
 * The limits of `#handfulOf`: a handful fills at most this fraction of a worker's idle slots, and its tasks
 * take at most `HANDFUL_MS` in one thread.
 */
const HANDFULS_PER_WORKER = 16
const HANDFUL_MS = 25

/** About the time of a round trip to a worker. */
export const MIN_QUEUE_SHARE_MS = 1

/** How many of the ready tasks one worker gets in a row. */
export function shareOf(ready: number, workers: number, minShareMs: number, averageRunMs: number): number {
  return Math.max(
    1,
    Math.ceil(ready / Math.max(1, workers)),
    Math.floor(minShareMs / Math.max(averageRunMs, 0.001)),
  )
}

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
    const able = this.placeSuspects(supply, takers, nowMs)
    let ready = supply.readyCount(nowMs)
    const share = shareOf(ready, able.length, this.#minShareMs, supply.averageRunMs)
    for (const taker of able) {
      const wanted = Math.max(share, this.#handfulOf(supply, taker))
      for (let room = Math.min(wanted, ready, taker.room); room > 0; room--, ready--) {
        const index = supply.next()
        if (index === undefined || !taker.take(index)) return
      }
    }
  }

  /**
   * How many brief tasks one worker gets in a row. With many idle slots it begins them at once, so waking a
   * second worker would gain nothing.
   */
  #handfulOf({ averageRunMs }: Supply, { idleSlots }: Taker): number {
    return this.#minShareMs === 0
      ? 0
      : Math.floor(Math.min(idleSlots / HANDFULS_PER_WORKER, HANDFUL_MS / averageRunMs))
  }

  placeSuspects(supply: Supply, takers: readonly Taker[], nowMs: number): Taker[] {
    const able = takers.filter(({ room }) => room > 0)
    if (supply.suspect === undefined) {
      this.#crowdedSinceMs = undefined
      return able
    }
    let isDraining = false
    return able.flatMap(taker => {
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
          // Give the worker with the least load no other tasks. It then has room for the suspect soon, even
          // if much other work waits.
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
