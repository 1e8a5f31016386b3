import type { FleetReleases } from './mixed-releases.ts'
import type { Outcomes } from './outcomes.ts'
import type { Findings } from './release-evidence.ts'
import type { Release } from './release.ts'
import type { Rollout, RolloutEffect } from './rollout-machine.ts'

export interface RestartOrder {
  readonly id: string
  readonly trialMs: number
  /** If this is set, a lasting rise of failures fails the restart. The host waits this long only if it decides alone. */
  readonly bakeMs?: number | undefined
  /** Turns the rule for waiting off. */
  readonly allowLongPolls?: boolean | undefined
  /** The caller will commit the restart for all hosts. Otherwise this agent decides alone. */
  readonly awaitsCommit: boolean
  /** The restart covers only some hosts. */
  readonly isCanary: boolean
}

/** The release with which an agent starts. */
export interface FirstRelease {
  readonly release: Release
  /** The last good release, if no restart has accepted `release`. */
  readonly fallback?: Release | undefined
  /** Why the agent cannot start the release on disk. */
  readonly problem?: string | undefined
  /** Why the agent does not try the release on disk. */
  readonly skipped?: { readonly reason: string; readonly isExpected: boolean } | undefined
}

/** The outcomes of the latest restart with `bakeMs`. @internal */
export interface BakeReport extends Findings {
  readonly id: string
  /** The host awaits a verdict, so the caller should wait too. */
  readonly isSuspect?: boolean | undefined
}

export type ReleaseEvent =
  /** The first release. `settledId` is the fleet's last full restart, if this release is known to belong to it. */
  | ({ readonly type: 'started'; readonly settledId: string | undefined } & FirstRelease)
  | ({ readonly type: 'restart' } & RestartOrder)
  /** Answers `resolve` with the release on disk, or with the reason why it cannot be read. */
  | { readonly type: 'resolved'; readonly release: Release | string; readonly warnings: readonly string[] }
  /** The caller has ended the restart, or has gone. */
  | { readonly type: 'outcome'; readonly id: string; readonly isCommitted: boolean }
  | ({ readonly type: 'fleetReleases' } & FleetReleases)
  /** A replica of this release has had these outcomes. */
  | { readonly type: 'counted'; readonly release: Release | undefined; readonly outcomes: Outcomes }
  /** The traffic meter has made a report, which `bake` can join without a further write. */
  | { readonly type: 'metered' }
  | Extract<RolloutEffect, { type: 'failed' | 'finished' }>
  /** The table may have changed, or `wakeAtMs` has come. */
  | { readonly type: 'changed' }

export type ReleaseEffect =
  | { readonly type: 'resolve' }
  | { readonly type: 'rollOut'; readonly rollout: Rollout }
  | { readonly type: 'cancel' }
  /** This host's result. A later failure revises a success until the commit. */
  | {
      readonly type: 'answer'
      readonly id: string
      readonly failure?: string
      readonly warnings: readonly string[]
    }
  | { readonly type: 'rollingBack'; readonly to: Release; readonly failure: string }
  /** A suspicion has begun or ended, and `bake` shows that. */
  | { readonly type: 'suspicion'; readonly isSuspect: boolean }
  /** The failures have risen soon after a commit. */
  | { readonly type: 'warn'; readonly warning: string }
  /** The restart is over here, including its rollback. */
  | {
      readonly type: 'settled'
      readonly id: string
      readonly failure: string | undefined
      readonly warnings: readonly string[]
    }
  /** For the next start of the agent. A release counts as rejected until its commit. With `mayRetry`, that start tries it again. */
  | {
      readonly type: 'remember'
      readonly good: Release
      readonly rejected?: Release
      readonly mayRetry?: boolean
    }
