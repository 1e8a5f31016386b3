// Takes an agent through the restarts of its program. The rollout machine replaces the replicas. This machine decides which
// release they run, waits for the commit of the whole fleet, and rolls back without that commit.

import { assert, type Machine } from '@conclave/core'
import { describeRelease, type CommittedRelease, type RolloutInfo } from './status.ts'
import { haveSameRecipe, type Release } from './release.ts'
import { MixedReleases, type FleetReleases } from './mixed-releases.ts'
import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'
import { firstFailure, type Rollout, type RolloutEffect } from './rollout-machine.ts'

export interface RestartOrder {
  readonly id: string
  readonly trialMs: number
  /** The caller will commit the restart for all hosts. Otherwise this agent decides alone. */
  readonly awaitsCommit: boolean
  /** The restart covers only some hosts. */
  readonly isCanary: boolean
}

export type ReleaseEvent =
  /** The first release. `settledId` is the fleet's last full restart, if this release is known to belong to it. */
  | { readonly type: 'started'; readonly release: Release; readonly settledId: string | undefined }
  | ({ readonly type: 'restart' } & RestartOrder)
  /** Answers `resolve` with the release on disk, or with the reason why it cannot be read. */
  | { readonly type: 'resolved'; readonly release: Release | string; readonly warnings: readonly string[] }
  /** The caller has ended the restart, or has gone. */
  | { readonly type: 'outcome'; readonly id: string; readonly isCommitted: boolean }
  | ({ readonly type: 'fleetReleases' } & FleetReleases)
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
  /** The restart is over here, including its rollback. */
  | {
      readonly type: 'settled'
      readonly id: string
      readonly failure: string | undefined
      readonly warnings: readonly string[]
    }
  /** For the next start of the agent. A release counts as rejected until its commit. */
  | { readonly type: 'remember'; readonly good: Release; readonly rejected?: Release }

interface Restart extends RestartOrder {
  /** `watching`: all replicas are replaced, but the lead has moved within the last trial period. `converging`: after the commit. */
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

const OWN_FOLDER =
  'give each release its own folder, for example with git worktree, and move a link such as current'

/** Each step ends at its first effects. The supervisor sends `changed` until a step has none. */
export class ReleaseMachine implements Machine<ReleaseEvent, ReleaseEffect> {
  wakeAtMs: number | undefined
  /** The last committed release. With `rollback`, healing and scaling start it. */
  good: Release | undefined
  readonly #table: TableView
  readonly #mixed = new MixedReleases()
  #queue: readonly RestartOrder[] = []
  #current: Restart | undefined
  /** The release of the latest restart, whatever its outcome. */
  #attempted: Release | undefined
  #fleet: FleetReleases = { last: undefined, others: [], comparesFolders: false, isRestarting: false }
  /** The latest full restart that needs no catching up. */
  #settledId: string | undefined
  #catchUpAtMs = 0
  /** Why this host does not run the release of the last full restart. */
  #whyBehind: string | undefined
  #failedRollback: string | undefined
  /** The IDs of the replicas that lead, and the time of their last change. */
  #leaders = { ids: '', sinceMs: -Infinity }

  constructor(table: TableView) {
    this.#table = table
  }

  get #isPinned(): boolean {
    return this.#table.settings.rollback
  }

  /** The release for the healer's next launch. `undefined`: the files on disk. */
  get pinned(): Release | undefined {
    return this.#isPinned ? this.good : undefined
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
        mixed && `${mixed}; ${this.#whyBehind ?? 'restart the program to give all replicas one release'}`,
    }
  }

  step(event: ReleaseEvent & { readonly nowMs: number }): readonly ReleaseEffect[] {
    this.wakeAtMs = undefined
    const leaders = [...this.#table.running.values()].filter(
      ({ state, reports }) => state !== 'exited' && reports.leads.length > 0,
    )
    const ids = leaders.map(({ id }) => id).join()
    if (ids !== this.#leaders.ids) this.#leaders = { ids, sinceMs: event.nowMs }
    const effects = this.#handle(event, event.nowMs)
    return effects.length > 0 ? effects : this.#advance(event.nowMs)
  }

  #handle(event: ReleaseEvent, nowMs: number): readonly ReleaseEffect[] {
    switch (event.type) {
      case 'started':
        this.good = event.release
        this.#settledId = event.settledId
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
    if (restart === undefined) return this.#begin(nowMs)
    if (restart.phase !== 'watching' && restart.phase !== 'passed') return []
    const failure = restart.failure === undefined ? firstFailure(restart.successors) : undefined
    // After its answer, only the caller can tell whether the failure came before the commit.
    if (failure !== undefined)
      return [...this.#fail(restart, failure), ...(restart.phase === 'passed' ? [] : this.#reject(restart))]
    if (restart.phase === 'passed') return []
    if (nowMs < restart.watchUntilMs!) {
      this.wakeAtMs = restart.watchUntilMs
      return []
    }
    restart.phase = 'passed'
    return [this.#answer(restart), ...(restart.awaitsCommit ? [] : this.#commit(restart))]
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
    this.wakeAtMs = this.#catchUpAtMs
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
    const rollout: Rollout = { kind: 'restart', trialMs, takesTurns: folder !== undefined }
    if (!this.#isPinned) return [{ type: 'rollOut', rollout }]
    return [
      { type: 'remember', good: this.good!, rejected: release },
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
        return [...this.#fail(restart, failure), { type: 'cancel' }]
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
    // Without a leader trial, or after a crash, the new code may only just have begun to lead.
    Object.assign(restart, {
      phase: 'watching',
      successors,
      watchUntilMs: this.#leaders.sinceMs + restart.trialMs,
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
    this.#whyBehind = undefined
    restart.failure = undefined
    if (!this.#isPinned) return this.#settle(restart)
    // Healing and scaling have started the old release until now.
    restart.phase = 'converging'
    return [{ type: 'remember', good }, this.#convergeOn(good)]
  }

  #reject(restart: Restart): readonly ReleaseEffect[] {
    if (!this.#isPinned) return this.#settle(restart)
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
    return [...answer, { type: 'rollingBack', to: good, failure: restart.failure! }, this.#convergeOn(good)]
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
