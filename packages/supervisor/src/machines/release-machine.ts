// Takes an agent through the restarts of its program. The rollout machine replaces the replicas. This machine decides which
// release they run, waits for the commit of the whole fleet, and rolls back without that commit.

import { assert, type Machine } from '@conclave/core'
import { BootTrial } from './boot-trial.ts'
import { CatchUp } from './catch-up.ts'
import { describeRelease, type CommittedRelease, type Fallback, type RolloutInfo } from './status.ts'
import { haveSameRecipe, type Release } from './release.ts'
import { findUnmovedLink, MixedReleases, type FleetReleases } from './mixed-releases.ts'
import type { BakeReport, ReleaseEffect, ReleaseEvent, RestartOrder } from './release-events.ts'
import { ReleaseJudge } from './release-judge.ts'
import type { ReplicaView } from './replica-machine.ts'
import type { TableView, Trust } from './replica-table.ts'
import { firstFailure, type Rollout } from './rollout-machine.ts'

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
  /** The target of the latest rollback, until the next restart. */
  #rollbackTo: Release | undefined
  readonly #table: TableView
  readonly #catchUp = new CatchUp()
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
  #nowMs = 0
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

  /** See `ReplicaTable.trust`. A failure counts at once, although the rollback may have to wait for the caller. */
  get trust(): Trust {
    const { failure, release } = this.#current ?? {}
    const willRollBack = failure !== undefined && release !== undefined && this.#canRollBack(release)
    const { suspect, samplesPerSecond } = this.#judge
    return { suspect, samplesPerSecond, rollbackTo: willRollBack ? this.good : this.#rollbackTo }
  }

  /** The baseline's 99th percentile. */
  get p99Ms(): number | undefined {
    return this.#judge.p99Ms
  }

  get committed(): CommittedRelease | undefined {
    return this.good && { release: this.good.info, settledId: this.#catchUp.settledId }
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
        (mixed &&
          `${mixed}; ${this.#catchUp.whyBehind ?? 'restart the program to give all replicas one release'}`),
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
        this.#catchUp.settledId = event.settledId
        this.#bootTrial = event.fallback && new BootTrial(event.release, event.fallback)
        if (event.problem !== undefined) this.#bootProblem = this.#noteFallback(event.problem)
        if (event.skipped !== undefined) this.#noteFallback(event.skipped.reason, event.skipped.isExpected)
        return []
      case 'counted':
        this.#judge.count(event.release, event.outcomes, nowMs)
        return []
      case 'metered':
        this.#judge.measure(nowMs)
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
    const isSuspect = this.#judge.suspect !== undefined
    if (isSuspect !== (this.bake?.isSuspect === true)) {
      this.bake = { id: this.bake!.id, ...this.#judge.findings, ...(isSuspect && { isSuspect }) }
      return [{ type: 'suspicion', isSuspect }]
    }
    if (restart === undefined) return this.#begin(nowMs)
    if (restart.phase !== 'watching' && restart.phase !== 'passed') return []
    const failure = restart.failure === undefined ? firstFailure(restart.successors) : undefined
    if (failure !== undefined) return this.#stop(restart, failure)
    if (restart.phase === 'passed' || isSuspect) return []
    if (nowMs < restart.watchUntilMs!) {
      this.#wakeAtMs = restart.watchUntilMs
      return []
    }
    restart.phase = 'passed'
    if (restart.bakeMs !== undefined && !this.#table.settings.hasStablePort)
      restart.warnings.push('only crashes and tasks are judged, because the program has no stable port')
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

  #reportBake(): void {
    const { id, bakeMs, release } = this.#current ?? {}
    if (bakeMs === undefined || release === undefined) return
    this.bake = { id: id!, ...this.#judge.findings, ...(this.bake?.isSuspect && { isSuspect: true }) }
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
    return [remember, ...this.#rollBack(trial.fallback, failure)]
  }

  #isRejectedElsewhere({ release: { info } }: BootTrial): boolean {
    const { rejected = [], last } = this.#fleet
    return rejected.includes(info.folder) && last?.folder !== info.folder
  }

  #endBootTrial({ release, fallback }: BootTrial, mayRetry: boolean = false): ReleaseEffect {
    this.#bootTrial = undefined
    this.good = fallback
    this.#catchUp.settledId = fallback.info.restartId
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
    const missed = this.#queue.length > 0 ? {} : this.#catchUp.next(this.#fleet, this.#isPinned, nowMs)
    const [next = missed.order, ...rest] = this.#queue
    this.#wakeAtMs = missed.wakeAtMs
    if (next === undefined) return []
    this.#queue = rest
    this.#current = { ...next, phase: 'resolving', successors: [], warnings: [] }
    return [{ type: 'resolve' }]
  }

  #onResolved(
    restart: Restart,
    { release: onDisk, warnings }: Extract<ReleaseEvent, { type: 'resolved' }>,
    nowMs: number,
  ): readonly ReleaseEffect[] {
    const { id, folder, isCanary, trialMs } = restart
    if (folder !== undefined && !this.#catchUp.accepts(onDisk, folder, nowMs)) {
      this.#current = undefined
      return []
    }
    restart.warnings.push(...warnings)
    if (typeof onDisk === 'string')
      return [...this.#fail(restart, `the restart has not begun: ${onDisk}`), ...this.#settle(restart)]
    if (restart.failure !== undefined) return this.#settle(restart)
    // One attempt is enough, so that a release that fails here causes no loop.
    if (folder !== undefined) this.#catchUp.settledId = id
    const release = { ...onDisk, info: { ...onDisk.info, restartId: id, ...(isCanary && { isCanary }) } }
    Object.assign(restart, { phase: 'replacing', release })
    this.#attempted = release
    this.#rollbackTo = undefined
    this.#judge.begin(release, restart, nowMs)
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
    this.#catchUp.settledId = restart.isCanary ? this.#fleet.last?.id : restart.id
    this.#catchUp.whyBehind = this.#bootTrial = this.#bootProblem = this.fallback = undefined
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
    if (restart.folder !== undefined)
      this.#catchUp.whyBehind = `this host has failed to catch up: ${restart.failure}`
    const isInPlace = good.path === release.path
    if (isInPlace)
      restart.warnings.push(
        haveSameRecipe(good, release)
          ? `the code was changed in place, so it cannot be rolled back, and only variables could be; ${OWN_FOLDER}`
          : 'only the variables could be rolled back, because both releases have the same folder',
      )
    const answer = isInPlace ? [this.#answer(restart)] : []
    if (!this.#canRollBack(release)) return [...answer, ...this.#settle(restart)]
    restart.phase = 'rollingBack'
    return [...remember, ...answer, ...this.#rollBack(good, restart.failure!)]
  }

  #canRollBack(release: Release): boolean {
    return this.#isPinned && !(this.good!.path === release.path && haveSameRecipe(this.good!, release))
  }

  #rollBack(to: Release, failure: string): readonly ReleaseEffect[] {
    this.#rollbackTo = to
    return [{ type: 'rollingBack', to, failure }, this.#convergeOn(to)]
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
      settledId: this.#catchUp.settledId,
    }
  }
}
