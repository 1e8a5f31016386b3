// Replaces running replicas: all of them in a rollout, and single ones in a repair. Only one replacement runs at a time. If two
// replaced the same replica, the slower would stop the successor without an overlap.

import { assert, type Machine } from '@conclave/core'
import type { Release } from './release.ts'
import { Repairs, type Repair } from './repairs.ts'
import { failureOf, Replacement, type ReplacementEffect } from './replacement.ts'
import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'

export interface Rollout {
  /** `restart` replaces every replica, with a leader trial. `converge` brings each place up with the release. */
  readonly kind: 'restart' | 'converge'
  /** Default: the files on disk. */
  readonly release?: Release | undefined
  readonly trialMs: number
  /** No caller orders the hosts, so this host asks for its turn before it stops a replica without an overlap. */
  readonly takesTurns: boolean
}

export type RolloutEvent =
  /** The previous rollout must have finished. */
  | { readonly type: 'rollOut'; readonly rollout: Rollout }
  /** Stops the rollout. The remaining replicas keep running. */
  | { readonly type: 'cancel' }
  /** The resident memory of replicas, by id. */
  | { readonly type: 'measured'; readonly memory: ReadonlyMap<number, number> }
  | { readonly type: 'probed'; readonly replica: ReplicaView; readonly listens: boolean }
  /** The table may have changed, or `wakeAtMs` has come. */
  | { readonly type: 'changed' }

export type RolloutEffect =
  | ReplacementEffect
  | { readonly type: 'repairing'; readonly repair: Repair }
  /** The successor of a repair has failed, so the replica stays. */
  | { readonly type: 'spared'; readonly repair: Repair; readonly failure: string }
  /** Comes at once. `finished` follows when the failed successor has ended. */
  | { readonly type: 'failed'; readonly failure: string }
  | {
      readonly type: 'finished'
      readonly failure: string | undefined
      readonly successors: readonly ReplicaView[]
      readonly warnings: readonly string[]
    }

interface RunningRollout extends Rollout {
  /** The places that it has dealt with, and those of a restart that were added after its beginning. */
  readonly isDone: (place: number) => boolean
  readonly visited: Set<number>
  /** A version may also fail after its trial, so the rollout keeps watching these replicas. */
  readonly successors: ReplicaView[]
  readonly warnings: string[]
  failure?: string | undefined
}

interface Current {
  readonly replacement: Replacement
  /** The replacement belongs to neither once a rollout has displaced its repair. */
  readonly repair?: Repair
  readonly rollout?: RunningRollout
}

/** Each step ends at its first effects, because they change the table. The supervisor sends `changed` until a step has none. */
export class RolloutMachine implements Machine<RolloutEvent, RolloutEffect> {
  wakeAtMs: number | undefined
  readonly #table: TableView
  readonly #repairs: Repairs
  readonly #announced = new WeakSet<ReplicaView>()
  #rollout: RunningRollout | undefined
  #current: Current | undefined

  constructor(table: TableView) {
    this.#table = table
    this.#repairs = new Repairs(table)
  }

  /** The release that the healer must start in this place, if the rollout has stopped its replica. */
  releaseFor(place: number): Release | undefined {
    const current = this.#current
    return current?.replacement.awaitsLaunchAt(place) ? current.rollout?.release : undefined
  }

  step(event: RolloutEvent & { readonly nowMs: number }): readonly RolloutEffect[] {
    const { nowMs } = event
    let effects: readonly RolloutEffect[] | undefined = this.#handle(event)
    while (effects?.length === 0) effects = this.#advance(nowMs)
    this.wakeAtMs =
      this.#current === undefined ? this.#repairs.wakeAtMs(nowMs) : this.#current.replacement.wakeAtMs
    return effects ?? []
  }

  #handle(event: RolloutEvent): readonly RolloutEffect[] {
    const current = this.#current
    switch (event.type) {
      case 'rollOut':
        assert(this.#rollout === undefined, 'rollouts take turns')
        this.#rollout = this.#begin(event.rollout)
        this.#repairs.cancelRetries()
        if (current === undefined) return []
        // The successor of a repair runs the old release, and may hang for as long as an outage lasts.
        this.#current = { replacement: current.replacement }
        return current.replacement.abort()
      case 'cancel':
        if (this.#rollout !== undefined) this.#rollout.failure ??= 'the rollout was cancelled'
        return current?.rollout === undefined ? [] : current.replacement.abort()
      case 'measured':
        this.#repairs.onMeasured(event.memory)
        return []
      case 'probed':
        current?.replacement.onProbed(event.replica, event.listens)
        return []
      case 'changed':
        return []
    }
  }

  #begin(rollout: Rollout): RunningRollout {
    const table = this.#table
    const places = new Set(table.wanted.map(({ place }) => place))
    const visited = new Set<number>()
    const isDone = (place: number): boolean => {
      if (visited.has(place)) return true
      if (rollout.kind === 'restart') return !places.has(place)
      // A replica that is still starting proves nothing, and another must not stop beside it.
      const { release, isUp, ending } = table.wantedAt(place)!
      return (isUp || ending?.isFinished === true) && release === rollout.release
    }
    return { ...rollout, isDone, visited, successors: [], warnings: [] }
  }

  /** Returns `undefined` if nothing can be done now. */
  #advance(nowMs: number): readonly RolloutEffect[] | undefined {
    const repair = this.#repairs.next(nowMs)
    if (repair !== undefined && !this.#announced.has(repair.replica)) {
      this.#announced.add(repair.replica)
      return [{ type: 'repairing', repair }]
    }
    if (repair?.needsOverlap === false) return [this.#stop(repair)]
    const rollout = this.#rollout
    if (rollout !== undefined && rollout.failure === undefined) {
      rollout.failure = this.#findFailure(rollout)
      if (rollout.failure !== undefined)
        return [...(this.#current?.replacement.abort() ?? []), { type: 'failed', failure: rollout.failure }]
    }
    if (this.#current !== undefined) return this.#continue(this.#current, nowMs)
    if (rollout !== undefined) return this.#replaceNext(rollout, nowMs)
    if (repair === undefined) return undefined
    const { replica, cause } = repair
    // A rejected replica has not failed.
    const problem = cause === 'retry' ? undefined : repair.problem
    this.#current = {
      replacement: new Replacement(this.#table, replica, { cause, problem, trialMs: 0 }),
      repair,
    }
    return []
  }

  #findFailure(rollout: RunningRollout): string | undefined {
    const { next, failure } = this.#current?.rollout === rollout ? this.#current.replacement : {}
    // A crash of the good release is the healer's business, and must not stop a rollback.
    const earlier = rollout.kind === 'restart' ? firstFailure(rollout.successors) : undefined
    return earlier ?? (failure && describeFailure(rollout.kind, next!, failure))
  }

  #continue({ replacement, repair, rollout }: Current, nowMs: number): readonly RolloutEffect[] | undefined {
    if (!replacement.isDone) return replacement.advance(nowMs)
    this.#current = undefined
    const { next, failure, warning } = replacement
    if (rollout !== undefined) {
      if (next?.isInstalled) rollout.successors.push(next)
      if (warning !== undefined) rollout.warnings.push(warning)
    }
    if (repair === undefined || !repair.replica.isUp) return []
    if (next === undefined && this.#repairs.mayStopFirst(repair)) return [this.#stop(repair)]
    if (repair.cause === 'retry') this.#repairs.retryLater(nowMs)
    else this.#repairs.pause(nowMs)
    return failure === undefined ? [] : [{ type: 'spared', repair, failure }]
  }

  #replaceNext(rollout: RunningRollout, nowMs: number): readonly RolloutEffect[] | undefined {
    // Leadership can move during the rollout, so each step chooses again.
    const [old] = this.#table.wanted
      .filter(({ place }) => !rollout.isDone(place))
      .sort((a, b) => rankOf(a) - rankOf(b))
    if (rollout.failure !== undefined || old === undefined) {
      const { failure, successors, warnings } = rollout
      const isRollback = rollout.kind === 'converge' && this.#table.trust.rollbackTo !== undefined
      if (isRollback && failure === undefined && this.#table.hasRetiring) return undefined
      if (isRollback && failure !== undefined) this.#repairs.retryLater(nowMs)
      this.#rollout = undefined
      return [{ type: 'finished', failure, successors, warnings }]
    }
    rollout.visited.add(old.place)
    const { kind: cause, release, trialMs, takesTurns } = rollout
    this.#current = {
      replacement: new Replacement(this.#table, old, { cause, release, trialMs, takesTurns }),
      rollout,
    }
    return []
  }

  #stop({ replica, problem }: Repair): RolloutEffect {
    this.#repairs.onStopped(replica)
    return { type: 'stop', replica, problem }
  }

  validate(): void {
    const beside = [...this.#table.running.values()].filter(({ isInstalled }) => !isInstalled)
    assert(beside.length <= 1, 'at most one replica runs beside its predecessor')
    assert(
      beside.length === 0 || this.#current !== undefined,
      'a replica without a place belongs to a replacement',
    )
  }

  inspect(): unknown {
    return {
      rollout: this.#rollout?.kind,
      visited: [...(this.#rollout?.visited ?? [])],
      repair: this.#current?.repair?.cause,
    }
  }
}

/** Describes the first of these successors of a restart that has failed after its trial. */
export function firstFailure(successors: readonly ReplicaView[]): string | undefined {
  const failed = successors.find(replica => failureOf(replica) !== undefined)
  return failed && describeFailure('restart', failed, failureOf(failed)!)
}

function describeFailure(kind: Rollout['kind'], { place }: ReplicaView, failure: string): string {
  return kind === 'restart'
    ? `the restart has stopped, because the new replica ${place} has failed: ${failure}`
    : `replica ${place} has failed: ${failure}`
}

/**
 * Broken replicas come first, so that a second try with a bad version costs no further replica. Leaders come last, so that they
 * hand over only once. A handover in the user's election delays requests, so it outranks the lead of the cluster.
 */
function rankOf({ state, isUp, reports: { leads, member, shardFailure } }: ReplicaView): number {
  if (!isUp) return 0
  const office = leads.length > 0 ? 2 : Number(member?.role === 'leader')
  return (state === 'ready' && shardFailure === undefined ? 4 : 1) + office
}
