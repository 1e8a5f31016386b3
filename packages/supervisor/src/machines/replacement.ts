// The replacement of one replica. With an overlap, the successor starts beside the old replica, and takes its place only after
// its trial. Without an overlap, the healer stops the old replica first, and the trial follows in the same place.

import type { ShardsReport } from '@conclave/core'
import { LeaderTrial, type HandOverEffect, type RelieveEffect } from './leader-trial.ts'
import type { Release } from './release.ts'
import { NOT_CONNECTED, owesSession, Stage } from './readiness.ts'
import type { ReplicaView } from './replica-machine.ts'
import type { LaunchOptions, TableView } from './replica-table.ts'
import { ShardTrial } from './shard-trial.ts'

/** The supervisor applies each of these to the table before the replacement continues. */
export type ReplacementEffect =
  | { readonly type: 'probe'; readonly replica: ReplicaView }
  | ({ readonly type: 'launchBeside'; readonly place: number } & LaunchOptions)
  /** The healer stops the replica of this place, and then starts another. */
  | { readonly type: 'relaunch'; readonly place: number }
  /** Asks for the fleet's lock. `ReplicaTable.hasTurn` answers. */
  | { readonly type: 'askTurn' }
  | RelieveEffect
  | HandOverEffect
  | { readonly type: 'promote'; readonly replica: ReplicaView }
  | { readonly type: 'stop'; readonly replica: ReplicaView; readonly problem?: string | undefined }

export interface ReplacementPlan {
  /** `check`, `memory` and `retry` are repairs. They end without a successor if the program allows no overlap. */
  readonly cause: 'restart' | 'converge' | 'check' | 'memory' | 'retry'
  readonly trialMs: number
  /** Default: the release that the healer would start. */
  readonly release?: Release | undefined
  /** See `Rollout.takesTurns`. */
  readonly takesTurns?: boolean | undefined
  /** Why the old replica must go. Its stop then counts as a failure. */
  readonly problem?: string | undefined
}

type Phase =
  | { readonly name: 'new' | 'probing' | 'awaitingTurn' | 'done' }
  | { readonly name: 'launching'; readonly isBeside: boolean }
  | {
      readonly name: 'trial'
      readonly next: ReplicaView
      /** When the successor must be fit. */
      deadlineMs: number | undefined
      wasUp: boolean
      /** Set once the successor has been fit. */
      endsAtMs?: number | undefined
      leaderTrial?: LeaderTrial | undefined
      shardTrial?: ShardTrial | undefined
    }
  | { readonly name: 'retiring'; readonly surplus: ReplicaView }

/** A replica that hangs explains itself better, so its own start timeout must come first. */
const TIMEOUT_FACTOR = 2

export class Replacement {
  /** Set once the successor has been launched. */
  next: ReplicaView | undefined
  /** Set as soon as the successor has failed. It may still be shutting down. */
  failure: string | undefined
  /** Why the successor had no leader trial, or no shard trial. */
  warning: string | undefined
  wakeAtMs: number | undefined
  readonly #table: TableView
  readonly #plan: ReplacementPlan
  readonly #timeoutMs: number
  #old: ReplicaView
  #phase: Phase = { name: 'new' }
  /** The answer to the probe of the old replica. */
  #listens: boolean | undefined
  /** Without an overlap, `#needsReadiness` is decided while the old replica still runs. */
  #neededReadiness = false
  /** Without an overlap, the shards that the old replica served before it stopped. */
  #servedShards: readonly ShardsReport[] = []
  /** An outage that begins during the trial must not excuse a release that never connects. */
  #hadServers = false

  constructor(table: TableView, old: ReplicaView, plan: ReplacementPlan) {
    this.#table = table
    this.#old = old
    this.#plan = plan
    this.#timeoutMs = table.startTimeout.ms
  }

  get isDone(): boolean {
    return this.#phase.name === 'done'
  }

  get #isRepair(): boolean {
    return this.#plan.cause !== 'restart' && this.#plan.cause !== 'converge'
  }

  /** A paused restart takes no further old replica out of service. */
  get #isPaused(): boolean {
    return this.#plan.cause === 'restart' && this.#table.trust.suspect !== undefined
  }

  /** Whether the healer's next launch in this place is the successor. */
  awaitsLaunchAt(place: number): boolean {
    return this.#phase.name === 'launching' && !this.#phase.isBeside && place === this.#old.place
  }

  onProbed(replica: ReplicaView, listens: boolean): void {
    if (replica === this.#old && this.#phase.name === 'probing') this.#listens = listens
  }

  /** Makes at most one transition. Returns `undefined` if it must wait. */
  advance(nowMs: number): readonly ReplacementEffect[] | undefined {
    const phase = this.#phase
    this.wakeAtMs = undefined
    this.#hadServers ||= this.#table.hasServers
    switch (phase.name) {
      case 'new':
        this.#phase = { name: 'probing' }
        return this.#old.isUp ? [{ type: 'probe', replica: this.#old }] : []
      case 'probing':
        return this.#old.isUp && this.#listens === undefined ? undefined : this.#launch(nowMs)
      case 'awaitingTurn':
        return this.#old.isUp && !this.#table.hasTurn ? undefined : this.#launch(nowMs)
      case 'launching':
        return this.#beginTrial(phase.isBeside, nowMs)
      case 'trial':
        return this.#judge(phase, nowMs)
      case 'retiring': {
        // A rollback does not wait for the drain of a rejected replica, because the others would serve meanwhile.
        const mayOverlap = phase.surplus.isInstalled && this.#table.isRejected(phase.surplus)
        return this.#table.running.has(phase.surplus.id) && !mayOverlap ? undefined : this.#finish()
      }
      case 'done':
        return undefined
    }
  }

  /** Stops a successor that has not taken its place. */
  abort(): readonly ReplacementEffect[] {
    const { beside } = this.#table
    if (this.#phase.name === 'retiring') return []
    return beside === undefined ? this.#finish() : this.#retire(beside)
  }

  #launch(nowMs: number): readonly ReplacementEffect[] | undefined {
    const table = this.#table
    const { place, isUp } = this.#old
    const { cause, release, takesTurns } = this.#plan
    const present = table.wantedAt(place)
    // A replica may fail its check because it has stopped listening. Its successor still needs no fixed port.
    const listens = this.#listens === true || (cause === 'check' && this.#old.endpoint !== undefined)
    if (present === undefined) return this.#finish()
    if (cause === 'converge' && present.release === release && present.ending === undefined)
      return this.#try(present, nowMs)
    const overlaps = isUp && (table.settings.overlap ?? listens)
    if (this.#isPaused || (overlaps && !table.hasSparePort && table.hasRetiring)) return undefined
    if (overlaps && table.hasSparePort) {
      this.#phase = { name: 'launching', isBeside: true }
      const atLeast = listens ? Stage.listens : Stage.runs
      return [{ type: 'launchBeside', place, release, atLeast, mayHang: cause === 'check' }]
    }
    if (this.#isRepair) return this.#finish()
    this.#old = present
    if (takesTurns === true && present.isUp && !table.hasTurn) {
      this.#phase = { name: 'awaitingTurn' }
      return [{ type: 'askTurn' }]
    }
    this.#neededReadiness = this.#needsReadiness()
    this.#servedShards = present.reports.shards
    this.#phase = { name: 'launching', isBeside: false }
    return [{ type: 'relaunch', place }]
  }

  #beginTrial(isBeside: boolean, nowMs: number): readonly ReplacementEffect[] | undefined {
    const next = isBeside ? this.#table.beside : this.#table.wantedAt(this.#old.place)
    if (next === this.#old) return undefined
    return next === undefined ? this.#finish() : this.#try(next, nowMs)
  }

  #try(next: ReplicaView, nowMs: number): readonly ReplacementEffect[] {
    this.next = next
    this.#phase = { name: 'trial', next, wasUp: false, deadlineMs: nowMs + TIMEOUT_FACTOR * this.#timeoutMs }
    return []
  }

  #judge(trial: Extract<Phase, { name: 'trial' }>, nowMs: number): readonly ReplacementEffect[] | undefined {
    const { next } = trial
    const present = this.#table.wantedAt(next.place)
    if (present === undefined) return this.abort()
    // A repair serves no purpose once the old replica has recovered or ended.
    if (this.#isRepair && !this.#old.isUp) return this.abort()
    if (this.#plan.cause === 'check' && this.#old.state === 'ready') return this.abort()
    // A job passes by finishing, but the successor of a server must keep running.
    if (next.ending?.isFinished === true)
      return this.#listens === true ? this.#fail('it ended with exit code 0') : this.#finish()
    if (next.ending !== undefined) return this.#fail(failureOf(next, this.#plan.cause) ?? 'it was stopped')
    // A node joins before its own checks pass.
    const failure = trial.endsAtMs === undefined ? undefined : failureOf(next, this.#plan.cause)
    if (failure !== undefined) return this.#fail(failure)
    // A short leadership must not pass unseen, so the leader trial sees every change.
    const handOvers = trial.leaderTrial?.advance(nowMs, this.#obstacleOf(next) === undefined) ?? []
    if (handOvers.length > 0) return handOvers
    if (next.wasUp && !trial.wasUp) Object.assign(trial, { wasUp: true, deadlineMs: undefined })
    const obstacle = this.#obstacleOf(next)
    if (obstacle !== undefined) {
      trial.deadlineMs ??= nowMs + this.#timeoutMs
      this.wakeAtMs = trial.deadlineMs
      return nowMs < trial.deadlineMs ? undefined : this.#fail(obstacle)
    }
    trial.deadlineMs = undefined
    trial.endsAtMs ??= nowMs + this.#plan.trialMs
    if (nowMs < trial.endsAtMs) {
      this.wakeAtMs = trial.endsAtMs
      return undefined
    }
    if (next.isInstalled) return this.#tryShards(trial, present, nowMs)
    if (this.#isPaused && trial.leaderTrial === undefined && trial.shardTrial === undefined) return undefined
    if (
      trial.leaderTrial === undefined &&
      this.#plan.cause === 'restart' &&
      this.#table.settings.leaderTrial !== 'off' &&
      present.reports.leads.length > 0
    ) {
      trial.leaderTrial = new LeaderTrial(
        present,
        next,
        {
          trialMs: this.#plan.trialMs,
          timeoutMs: this.#timeoutMs,
          drains: this.#table.settings.leaderTrial !== 'serve',
        },
        nowMs,
      )
      return []
    }
    this.wakeAtMs = trial.leaderTrial?.wakeAtMs
    if (this.wakeAtMs !== undefined) return undefined
    this.warning = trial.leaderTrial?.warning
    // The old leader stays, because the handover may well work once the servers are back.
    if (this.warning !== undefined && !this.#table.hasServers)
      return this.#fail('no server could be reached for its trial as leader')
    if (this.#isPaused && trial.shardTrial === undefined) return undefined
    return this.#tryShards(trial, present, nowMs)
  }

  /** The last part of a trial. `present` has the place, so without an overlap it is the successor itself. */
  #tryShards(
    trial: Extract<Phase, { name: 'trial' }>,
    present: ReplicaView,
    nowMs: number,
  ): readonly ReplacementEffect[] | undefined {
    const { next } = trial
    const isRestart = this.#plan.cause === 'restart'
    trial.shardTrial ??= new ShardTrial(
      this.#table,
      { old: present, next, isRestart, served: this.#servedShards },
      nowMs,
    )
    const handOvers = trial.shardTrial.advance(nowMs)
    const { wakeAtMs, failure, warning } = trial.shardTrial
    this.wakeAtMs = wakeAtMs
    if (wakeAtMs !== undefined) return handOvers.length > 0 ? handOvers : undefined
    if (failure !== undefined) return this.#fail(failure)
    this.warning ??= warning
    if (next.isInstalled) return this.#finish()
    return [{ type: 'promote', replica: next }, ...this.#retire(present, this.#plan.problem)]
  }

  /** Returns why the successor cannot take over yet. */
  #obstacleOf(next: ReplicaView): string | undefined {
    if (!next.wasUp) return ['it is not up', next.startObstacle].filter(Boolean).join(': ')
    const needsReadiness = next.isInstalled ? this.#neededReadiness : this.#needsReadiness()
    const doubt = next.doubt(needsReadiness ? [] : ['instance'])
    if (doubt !== undefined) return doubt
    const others = [this.#old, ...this.#table.wanted].map(({ reports }) => reports)
    if (this.#plan.cause === 'restart' && this.#hadServers && owesSession(next.reports, others))
      return NOT_CONNECTED
    if (next.reports.instances.some(({ state }) => state === 'waiting'))
      return 'it is not listed in the registry'
    if (this.#plan.cause === 'memory' && next.isWithinMemoryLimit !== true) return 'its memory is unknown'
    return undefined
  }

  /**
   * Whether the successor must pass the check of its registration. Some programs pass that check only while they lead, or hold a
   * lock. A second ready replica proves that this program is not one of them, and `failOpen` promises it.
   */
  #needsReadiness(): boolean {
    const table = this.#table
    const present = table.wantedAt(this.#old.place)
    if (present?.state !== 'ready') return false
    return table.settings.failOpen || table.isReadyElsewhere || table.ready.length > 1
  }

  #fail(failure: string): readonly ReplacementEffect[] {
    this.failure = failure
    return this.abort()
  }

  #retire(surplus: ReplicaView, problem?: string): readonly ReplacementEffect[] {
    this.#phase = { name: 'retiring', surplus }
    return [{ type: 'stop', replica: surplus, problem }]
  }

  #finish(): readonly ReplacementEffect[] {
    this.#phase = { name: 'done' }
    return []
  }
}

/** Returns why a successor that was fit counts as failed. A single failed check is no failure. A corrupt shard must not stop a rollback or a repair. */
export function failureOf(
  replica: ReplicaView,
  cause: ReplacementPlan['cause'] = 'restart',
): string | undefined {
  const { ending, isFailing, problem, reports } = replica
  if (cause === 'restart' && reports.shardFailure !== undefined) return reports.shardFailure
  return reports.leadFailure ?? (ending !== undefined || isFailing ? problem : reports.nodeProblem)
}
