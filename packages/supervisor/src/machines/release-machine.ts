// Takes an agent through the restarts of its program. The rollout machine replaces the replicas. This machine decides which
// release they run, waits for the commit of the whole fleet, and rolls back without that commit.

import { assert, type Machine } from '@conclave/core'
import { BootTrial } from './boot-trial.ts'
import type { Comparison } from './failure-rule.ts'
import { describeRelease, type CommittedRelease, type Fallback, type RolloutInfo } from './status.ts'
import { haveSameRecipe, type Release } from './release.ts'
import { findUnmovedLink, MixedReleases, type FleetReleases } from './mixed-releases.ts'
import { ReleaseJudge } from './release-judge.ts'
import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'
import { firstFailure, type Rollout, type RolloutEffect } from './rollout-machine.ts'
import type { Tallies } from './tallies.ts'

export interface RestartOrder {
  readonly id: string
  readonly trialMs: number
  /** If this is set, a clear rise of failures fails the restart. The host waits this long only if it decides alone. */
  readonly bakeMs?: number | undefined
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
export interface BakeReport extends Comparison {
  readonly id: string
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
  | { readonly type: 'counted'; readonly release: Release | undefined; readonly tallies: Tallies }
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

interface Restart extends RestartOrder {
  /** `watching`: all replicas are replaced, but the lead has moved within the last trial period, or the release bakes. `converging`: after the commit. */
  phase: 'resolving' | 'replacing' | 'watching' | 'passed' | 'rollingBack' | 'converging'
  /** Set if the agent catches up with a restart that it has missed. Only a folder of this name will do. */
  readonly folder?: string | undefined
  release?: Release
  successors: readonly ReplicaView[]
  readonly warnings: string[]
  failure?: string | undefined
  watchUntilMs?: number
}

/** How often an agent that has missed a restart looks whether its link names the committed folder. */
export const CATCH_UP_INTERVAL_MS = 5_000
const CATCH_UP_TRIAL_MS = 2_000
const BOOT_ROLLBACK: RestartOrder = { id: 'boot', trialMs: 0, awaitsCommit: false, isCanary: false }

const OWN_FOLDER =
  'give each release its own folder, for example with git worktree, and move a link such as current'

/** Each step ends at its first effects. The supervisor sends `changed` until a step has none. */
export class ReleaseMachine implements Machine<ReleaseEvent, ReleaseEffect> {
  bake: BakeReport | undefined
  /** The last committed release. With `rollback`, healing and scaling start it. */
  good: Release | undefined
  /** Set until the next commit. */
  fallback: Fallback | undefined
  readonly #table: TableView
  readonly #mixed = new MixedReleases()
  readonly #judge = new ReleaseJudge()
  #wakeAtMs: number | undefined
  #bootTrial: BootTrial | undefined
  /** Why the agent has given up the release on disk since its start. */
  #bootProblem: string | undefined
  #queue: readonly RestartOrder[] = []
  #current: Restart | undefined
  /** The release of the latest restart, whatever its outcome. */
  #attempted: Release | undefined
  #fleet: FleetReleases = { last: undefined, others: [], comparesFolders: false, isRestarting: false }
  /** The latest full restart that needs no catching up. */
  #settledId: string | undefined
  #catchUpAtMs = 0
  #nowMs = 0
  /** Why this host does not run the release of the last full restart. */
  #whyBehind: string | undefined
  #failedRollback: string | undefined
  /** The IDs of the replicas that lead, and the time of their last change. */
  #leaders = { ids: '', sinceMs: -Infinity }

  constructor(table: TableView) {
    this.#table = table
  }

  get wakeAtMs(): number | undefined {
    const earliestMs = Math.min(this.#wakeAtMs ?? Infinity, this.#judge.wakeAtMs ?? Infinity)
    return earliestMs === Infinity ? undefined : earliestMs
  }

  get #isPinned(): boolean {
    return this.#table.settings.rollback
  }

  /** The release for the healer's next launch. `undefined`: the files on disk. */
  get pinned(): Release | undefined {
    return this.#isPinned ? this.good : undefined
  }

  /** The release for the agent's next start. It differs from `good` until a release that no restart has accepted is up. */
  get proven(): Release | undefined {
    return this.#bootTrial?.hasStarted === false ? this.#bootTrial.fallback : this.good
  }

  /** Whether this host may run a newer release than the last full restart has deployed. */
  get isAhead(): boolean {
    return this.#bootTrial !== undefined || this.good?.info.isCanary === true
  }

  get committed(): CommittedRelease | undefined {
    return this.good && { release: this.good.info, settledId: this.#settledId }
  }

  /** Names the files on disk, which a replica has just been started from. */
  identify(onDisk: Release): Release {
    return [this.#attempted, this.good].find(release => release?.path === onDisk.path) ?? onDisk
  }

  /** The restart that runs here. */
  get progress(): RolloutInfo | undefined {
    const restart = this.#current
    if (restart === undefined || (restart.folder !== undefined && restart.phase === 'resolving'))
      return undefined
    const { id, phase, release } = restart
    const { wanted } = this.#table
    const target = phase === 'rollingBack' ? this.good : release
    return {
      restartId: id,
      phase: phase === 'rollingBack' || phase === 'passed' ? phase : 'replacing',
      replaced: wanted.filter(replica => replica.isUp && target !== undefined && replica.release === target)
        .length,
      total: wanted.length,
    }
  }

  /** Call this after each change, and periodically. */
  judge(nowMs: number): { readonly failedRollback: string | undefined; readonly mixed: string | undefined } {
    const { wanted } = this.#table
    if (wanted.every(({ isUp, release }) => isUp && release === this.good)) this.#failedRollback = undefined
    const own = wanted.flatMap(({ isUp, release }) => (isUp && release !== undefined ? release.info : []))
    const isRestarting = this.#fleet.isRestarting || this.progress !== undefined
    const mixed = this.#mixed.judge(own, { ...this.#fleet, isRestarting }, nowMs)
    return {
      failedRollback: this.#failedRollback,
      mixed:
        this.#bootProblem ??
        findUnmovedLink(own, { ...this.#fleet, isRestarting }) ??
        (mixed && `${mixed}; ${this.#whyBehind ?? 'restart the program to give all replicas one release'}`),
    }
  }

  step(event: ReleaseEvent & { readonly nowMs: number }): readonly ReleaseEffect[] {
    this.#wakeAtMs = undefined
    const leaders = [...this.#table.running.values()].filter(
      ({ state, reports }) => state !== 'exited' && reports.leads.length > 0,
    )
    const ids = leaders.map(({ id }) => id).join()
    if (ids !== this.#leaders.ids) this.#leaders = { ids, sinceMs: event.nowMs }
    this.#nowMs = event.nowMs
    const handled = this.#handle(event, event.nowMs)
    const effects = handled.length > 0 ? handled : this.#advance(event.nowMs)
    this.#judge.setRestarting(this.#fleet.isRestarting || this.progress !== undefined, event.nowMs)
    return effects
  }

  #handle(event: ReleaseEvent, nowMs: number): readonly ReleaseEffect[] {
    switch (event.type) {
      case 'started':
        this.good = event.release
        this.#settledId = event.settledId
        this.#bootTrial = event.fallback && new BootTrial(event.release, event.fallback)
        if (event.problem !== undefined) this.#bootProblem = this.#noteFallback(event.problem)
        if (event.skipped !== undefined) this.#noteFallback(event.skipped.reason, event.skipped.isExpected)
        return []
      case 'counted':
        this.#judge.count(event.release, event.tallies, nowMs)
        return []
      case 'metered':
        this.#reportBake()
        return []
      case 'restart':
        this.#queue = [...this.#queue, event]
        return []
      case 'resolved':
        return this.#onResolved(this.#current!, event, nowMs)
      case 'outcome':
        return this.#onOutcome(event.id, event.isCommitted)
      case 'fleetReleases':
        this.#fleet = event
        return []
      case 'failed':
        return this.#current!.phase === 'replacing' ? this.#fail(this.#current!, event.failure) : []
      case 'finished':
        return this.#onFinished(this.#current!, event)
      case 'changed':
        return []
    }
  }

  #advance(nowMs: number): readonly ReleaseEffect[] {
    const restart = this.#current
    const rise = this.#judge.findRise(nowMs, restart?.phase === 'watching' && nowMs >= restart.watchUntilMs!)
    const effects = rise === undefined ? this.#watchBoot(nowMs) : this.#onRise(rise)
    if (effects.length > 0) return effects
    if (restart === undefined) return this.#begin(nowMs)
    if (restart.phase !== 'watching' && restart.phase !== 'passed') return []
    const failure = restart.failure === undefined ? firstFailure(restart.successors) : undefined
    if (failure !== undefined) return this.#stop(restart, failure)
    if (restart.phase === 'passed') return []
    if (nowMs < restart.watchUntilMs!) {
      this.#wakeAtMs = restart.watchUntilMs
      return []
    }
    restart.phase = 'passed'
    if (restart.bakeMs !== undefined) restart.warnings.push(...this.#blindSpots(restart))
    return [this.#answer(restart), ...(restart.awaitsCommit ? [] : this.#commit(restart))]
  }

  #onRise(rise: string): readonly ReleaseEffect[] {
    const restart = this.#current
    if (restart === undefined || restart.phase === 'resolving' || restart.phase === 'converging')
      return [{ type: 'warn', warning: rise }]
    if (restart.bakeMs !== undefined) return this.#stop(restart, `the restart has stopped, because ${rise}`)
    restart.warnings.push(rise)
    // An earlier answer would tell the caller that this host has passed.
    return restart.phase === 'passed' ? [this.#answer(restart)] : []
  }

  /** After its answer, only the caller can tell whether a failure came before the commit. */
  #stop(restart: Restart, failure: string): readonly ReleaseEffect[] {
    const answer = this.#fail(restart, failure)
    if (restart.phase === 'replacing') return [...answer, { type: 'cancel' }]
    return restart.phase === 'watching' ? [...answer, ...this.#reject(restart)] : answer
  }

  /** Names what a bake cannot see on this host. */
  #blindSpots({ successors }: Restart): readonly string[] {
    const isOld = successors.some(({ reports }) => reports.nodeIds.length > 0 && !reports.countsAttempts)
    return [
      ...(this.#table.settings.hasStablePort
        ? []
        : ['only crashes and tasks are judged, because the program has no stable port']),
      ...(isOld ? ['tasks are not judged, because the new release uses a Conclave older than 0.9.0'] : []),
    ]
  }

  #reportBake(): void {
    const { id, bakeMs, release } = this.#current ?? {}
    if (bakeMs !== undefined && release !== undefined) this.bake = { id: id!, ...this.#judge.comparison }
  }

  /** Rolls the release of a `BootTrial` back, unless a restart is about to decide. */
  #watchBoot(nowMs: number): readonly ReleaseEffect[] {
    const trial = this.#bootTrial
    if (trial === undefined) return []
    const { release, hasStarted } = trial
    const crash = trial.observe(this.#table.running.values(), nowMs)
    if (trial.hasStarted && !hasStarted) return [{ type: 'remember', good: release }]
    const isRejected = !this.#fleet.isRestarting && this.#isRejectedElsewhere(trial)
    if (this.#current !== undefined || (crash === undefined && !isRejected)) return []
    const failure =
      crash === undefined ? 'another host has rejected it' : `${release.info.folder} has failed: ${crash}`
    // The cause of a crash may pass, such as an outage of the database.
    const remember = this.#endBootTrial(trial, crash !== undefined)
    const description = this.#noteFallback(failure)
    if (crash !== undefined) this.#bootProblem = description
    this.#current = { ...BOOT_ROLLBACK, phase: 'rollingBack', release, failure, successors: [], warnings: [] }
    return [remember, { type: 'rollingBack', to: trial.fallback, failure }, this.#convergeOn(trial.fallback)]
  }

  #isRejectedElsewhere({ release: { info } }: BootTrial): boolean {
    const { rejected = [], last } = this.#fleet
    return rejected.includes(info.folder) && last?.folder !== info.folder
  }

  #endBootTrial({ release, fallback }: BootTrial, mayRetry: boolean = false): ReleaseEffect {
    this.#bootTrial = undefined
    this.good = fallback
    this.#settledId = fallback.info.restartId
    return { type: 'remember', good: fallback, rejected: release, mayRetry }
  }

  /** Returns the description. */
  #noteFallback(reason: string, isExpected: boolean = false): string {
    const description = `the agent runs the last good release, ${this.good!.info.folder}, until the next restart, because ${reason}`
    this.fallback = { description, isExpected }
    return description
  }

  #begin(nowMs: number): readonly ReleaseEffect[] {
    if (this.good === undefined) return []
    const [next = this.#catchUp(nowMs), ...rest] = this.#queue
    if (next === undefined) return []
    this.#queue = rest
    this.#current = { ...next, phase: 'resolving', successors: [], warnings: [] }
    return [{ type: 'resolve' }]
  }

  /** Returns a restart if the fleet has committed one without this host. */
  #catchUp(nowMs: number): (RestartOrder & Pick<Restart, 'folder'>) | undefined {
    const { last, isRestarting } = this.#fleet
    if (last === undefined || last.id === this.#settledId || isRestarting) return undefined
    if (!this.#isPinned || last.folder === undefined) {
      this.#whyBehind = 'this host took no part in the last restart, so deploy to it and restart the program'
      return undefined
    }
    if (nowMs >= this.#catchUpAtMs)
      return {
        id: last.id,
        folder: last.folder,
        trialMs: CATCH_UP_TRIAL_MS,
        awaitsCommit: false,
        isCanary: false,
      }
    this.#wakeAtMs = this.#catchUpAtMs
    return undefined
  }

  #onResolved(
    restart: Restart,
    { release: onDisk, warnings }: Extract<ReleaseEvent, { type: 'resolved' }>,
    nowMs: number,
  ): readonly ReleaseEffect[] {
    const { id, folder, isCanary, trialMs } = restart
    if (folder !== undefined && (typeof onDisk === 'string' || onDisk.info.folder !== folder)) {
      const obstacle =
        typeof onDisk === 'string' ? onDisk : `its folder is ${onDisk.info.folder}, not ${folder}`
      this.#whyBehind = `this host took no part in the last restart, and cannot catch up: ${obstacle}`
      this.#catchUpAtMs = nowMs + CATCH_UP_INTERVAL_MS
      this.#current = undefined
      return []
    }
    restart.warnings.push(...warnings)
    if (typeof onDisk === 'string')
      return [...this.#fail(restart, `the restart has not begun: ${onDisk}`), ...this.#settle(restart)]
    if (restart.failure !== undefined) return this.#settle(restart)
    // One attempt is enough, so that a release that fails here causes no loop.
    if (folder !== undefined) this.#settledId = id
    const release = { ...onDisk, info: { ...onDisk.info, restartId: id, ...(isCanary && { isCanary }) } }
    Object.assign(restart, { phase: 'replacing', release })
    this.#attempted = release
    this.#judge.begin(release, nowMs)
    this.#reportBake()
    const rollout: Rollout = { kind: 'restart', trialMs, takesTurns: folder !== undefined }
    if (!this.#isPinned) return [{ type: 'rollOut', rollout }]
    return [
      { type: 'remember', good: this.proven!, rejected: release },
      { type: 'rollOut', rollout: { ...rollout, release } },
    ]
  }

  #onOutcome(id: string, isCommitted: boolean): readonly ReleaseEffect[] {
    const failure = 'the restart has failed on another host, or its caller has stopped it'
    if (this.#queue.some(order => order.id === id)) {
      this.#queue = this.#queue.filter(order => order.id !== id)
      return [{ type: 'settled', id, failure, warnings: [] }]
    }
    const restart = this.#current
    if (restart?.id !== id) return []
    switch (restart.phase) {
      case 'resolving':
        return this.#fail(restart, failure)
      case 'replacing':
        return this.#stop(restart, failure)
      case 'watching':
      case 'passed':
        if (isCommitted) return this.#commit(restart)
        return [...this.#fail(restart, failure), ...this.#reject(restart)]
      case 'rollingBack':
      case 'converging':
        return []
    }
  }

  #onFinished(
    restart: Restart,
    { failure, successors, warnings }: Extract<ReleaseEvent, { type: 'finished' }>,
  ): readonly ReleaseEffect[] {
    if (restart.phase === 'rollingBack' && failure !== undefined) {
      const [bad, good] = [restart.release!, this.good!].map(({ info }) => describeRelease(info))
      this.#failedRollback = `the release ${bad} was rejected, and the rollback to ${good} has failed too: ${failure}`
    }
    if (restart.phase !== 'replacing') return this.#settle(restart)
    restart.warnings.push(...warnings)
    if (restart.failure !== undefined) return this.#reject(restart)
    const bakeMs = restart.awaitsCommit || successors.length === 0 ? 0 : (restart.bakeMs ?? 0)
    // Without a leader trial, or after a crash, the new code may only just have begun to lead.
    Object.assign(restart, {
      phase: 'watching',
      successors,
      watchUntilMs: Math.max(this.#leaders.sinceMs + restart.trialMs, this.#nowMs + bakeMs),
    })
    return []
  }

  #fail(restart: Restart, failure: string): readonly ReleaseEffect[] {
    if (restart.failure !== undefined) return []
    restart.failure = failure
    return [this.#answer(restart)]
  }

  #commit(restart: Restart): readonly ReleaseEffect[] {
    const good = restart.release!
    this.good = good
    // A canary is the operator's choice, so no catching up may replace it.
    this.#settledId = restart.isCanary ? this.#fleet.last?.id : restart.id
    this.#whyBehind = this.#bootTrial = this.#bootProblem = this.fallback = undefined
    restart.failure = undefined
    this.#reportBake()
    this.#judge.commit(this.#nowMs)
    if (!this.#isPinned) return this.#settle(restart)
    // Healing and scaling have started the old release until now.
    restart.phase = 'converging'
    return [{ type: 'remember', good }, this.#convergeOn(good)]
  }

  #reject(restart: Restart): readonly ReleaseEffect[] {
    this.#judge.reject()
    if (!this.#isPinned) return this.#settle(restart)
    const trial = this.#bootTrial
    const remember =
      trial !== undefined && this.#isRejectedElsewhere(trial) ? [this.#endBootTrial(trial)] : []
    const [good, release] = [this.good!, restart.release!]
    if (restart.folder !== undefined) this.#whyBehind = `this host has failed to catch up: ${restart.failure}`
    const isInPlace = good.path === release.path
    const hasSameRecipe = haveSameRecipe(good, release)
    if (isInPlace)
      restart.warnings.push(
        hasSameRecipe
          ? `the code was changed in place, so it cannot be rolled back, and only variables could be; ${OWN_FOLDER}`
          : 'only the variables could be rolled back, because both releases have the same folder',
      )
    const answer = isInPlace ? [this.#answer(restart)] : []
    if (isInPlace && hasSameRecipe) return [...answer, ...this.#settle(restart)]
    restart.phase = 'rollingBack'
    return [
      ...remember,
      ...answer,
      { type: 'rollingBack', to: good, failure: restart.failure! },
      this.#convergeOn(good),
    ]
  }

  #convergeOn(release: Release): ReleaseEffect {
    return { type: 'rollOut', rollout: { kind: 'converge', release, trialMs: 0, takesTurns: true } }
  }

  #answer({ id, failure, warnings }: Restart): ReleaseEffect {
    return { type: 'answer', id, ...(failure !== undefined && { failure }), warnings: [...warnings] }
  }

  #settle({ id, failure, warnings }: Restart): readonly ReleaseEffect[] {
    this.#current = undefined
    return [{ type: 'settled', id, failure, warnings }]
  }

  validate(): void {
    const restart = this.#current
    if (restart === undefined) return
    assert(restart.phase === 'resolving' || restart.release !== undefined, 'a restart has a release')
    assert(restart.phase !== 'passed' || restart.awaitsCommit, 'only a commit is waited for')
    assert(this.#isPinned || restart.phase !== 'rollingBack', 'only a pinned release is rolled back to')
  }

  /** Leaves out the releases, whose variables may be secret. */
  inspect(): unknown {
    return {
      good: this.good?.info,
      progress: this.progress,
      queued: this.#queue.length,
      settledId: this.#settledId,
    }
  }
}
