import type { FleetReleases } from './mixed-releases.ts'
import type { RestartOrder } from './release-events.ts'
import type { Release } from './release.ts'

/** How often an agent that has missed a restart looks whether its link names the committed folder. */
export const CATCH_UP_INTERVAL_MS = 5_000
const TRIAL_MS = 2_000

/** Decides whether a host repeats a restart that the fleet has committed without it. */
export class CatchUp {
  /** The latest full restart that needs no catching up. */
  settledId: string | undefined
  /** Why this host does not run the release of the last full restart. */
  whyBehind: string | undefined
  #dueAtMs = 0

  /** Returns the restart with the only folder that will do, or the time at which it is due. */
  next(
    { last, isRestarting }: FleetReleases,
    isPinned: boolean,
    nowMs: number,
  ): { readonly order?: RestartOrder & { readonly folder: string }; readonly wakeAtMs?: number } {
    if (last === undefined || last.id === this.settledId || isRestarting) return {}
    const { id, folder } = last
    if (!isPinned || folder === undefined) {
      this.whyBehind = 'this host took no part in the last restart, so deploy to it and restart the program'
      return {}
    }
    if (nowMs < this.#dueAtMs) return { wakeAtMs: this.#dueAtMs }
    return { order: { id, folder, trialMs: TRIAL_MS, awaitsCommit: false, isCanary: false } }
  }

  /** Returns whether the disk has the committed folder. Otherwise the next look is due later. */
  accepts(onDisk: Release | string, folder: string, nowMs: number): boolean {
    if (typeof onDisk !== 'string' && onDisk.info.folder === folder) return true
    const obstacle =
      typeof onDisk === 'string' ? onDisk : `its folder is ${onDisk.info.folder}, not ${folder}`
    this.whyBehind = `this host took no part in the last restart, and cannot catch up: ${obstacle}`
    this.#dueAtMs = nowMs + CATCH_UP_INTERVAL_MS
    return false
  }
}
