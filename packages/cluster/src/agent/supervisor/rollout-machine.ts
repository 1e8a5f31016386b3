// Replaces running replicas: all of them in a restart, and single ones in a repair. Only one replacement runs at a time. If two
// replaced the same replica, the slower would stop the successor without an overlap.

import { assert, type Machine } from '@conclave/core'
import { Repairs, type Repair } from './repairs.ts'
import { failureOf, Replacement, type ReplacementEffect } from './replacement.ts'
import type { ReplicaMachine } from './replica-machine.ts'
import type { ReplicaTable } from './replica-table.ts'

export type RolloutEvent =
  | { readonly type: 'restart'; readonly id: string; readonly trialMs: number }
  /** Stops a restart. The remaining replicas keep running. */
  | { readonly type: 'cancel'; readonly id: string }
  /** The resident memory of replicas, by id. */
  | { readonly type: 'measured'; readonly memory: ReadonlyMap<number, number> }
  | { readonly type: 'probed'; readonly replica: ReplicaMachine; readonly listens: boolean }
  /** The table may have changed, or `wakeAtMs` has come. */
  | { readonly type: 'changed' }

export type RolloutEffect =
  | ReplacementEffect
  | { readonly type: 'repairing'; readonly repair: Repair }
  /** The successor of a repair has failed, so the replica stays. */
  | { readonly type: 'spared'; readonly repair: Repair; readonly failure: string }
  | { readonly type: 'finished'; readonly id: string; readonly failure: string | undefined }

interface Restart {
  readonly id: string
  readonly trialMs: number
  /** The places to replace. Set when the restart begins. */
  remaining?: Set<number>
  /** A version may also fail after its trial, so the restart keeps watching these replicas. */
  readonly successors: ReplicaMachine[]
  failure?: string | undefined
}

/** Each step ends at its first effects, because they change the table. The supervisor sends `changed` until a step has none. */
export class RolloutMachine implements Machine<RolloutEvent, RolloutEffect> {
  wakeAtMs: number | undefined
  readonly #table: ReplicaTable
  readonly #repairs: Repairs
  readonly #announced = new WeakSet<ReplicaMachine>()
  /** The first restart runs, and the others wait for their turn. */
  #restarts: Restart[] = []
  #current: { readonly replacement: Replacement; readonly repair?: Repair } | undefined

  constructor(table: ReplicaTable) {
    this.#table = table
    this.#repairs = new Repairs(table)
  }

  step(event: RolloutEvent & { readonly nowMs: number }): readonly RolloutEffect[] {
    const { nowMs } = event
    let effects = this.#handle(event)
    while (effects?.length === 0) effects = this.#advance(nowMs)
    this.wakeAtMs =
      this.#current === undefined ? this.#repairs.wakeAtMs(nowMs) : this.#current.replacement.wakeAtMs
    return effects ?? []
  }

  #handle(event: RolloutEvent): readonly RolloutEffect[] | undefined {
    const current = this.#current
    switch (event.type) {
      case 'restart':
        this.#restarts.push({ id: event.id, trialMs: event.trialMs, successors: [] })
        // The restart replaces that replica too, and the successor of a repair may hang for as long as an outage lasts.
        return current?.repair === undefined ? [] : this.#abandon(current.replacement)
      case 'cancel':
        return this.#cancel(event.id)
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

  #abandon(replacement: Replacement): readonly RolloutEffect[] {
    this.#current = { replacement }
    return replacement.abort()
  }

  #cancel(id: string): readonly RolloutEffect[] {
    const restart = this.#restarts.find(each => each.id === id)
    if (restart === undefined) return []
    restart.failure ??= 'the restart was cancelled'
    if (restart.remaining === undefined) return this.#finish(restart)
    return this.#current?.replacement.abort() ?? []
  }

  /** Returns `undefined` if nothing can be done now. */
  #advance(nowMs: number): readonly RolloutEffect[] | undefined {
    const repair = this.#repairs.next(nowMs)
    if (repair !== undefined && !this.#announced.has(repair.replica)) {
      this.#announced.add(repair.replica)
      return [{ type: 'repairing', repair }]
    }
    if (repair?.needsOverlap === false) return [this.#stop(repair)]
    const [restart] = this.#restarts
    if (this.#current !== undefined) return this.#continue(this.#current, nowMs)
    if (restart !== undefined) return this.#replaceNext(restart)
    if (repair === undefined) return undefined
    const { replica, cause, problem } = repair
    this.#current = {
      replacement: new Replacement(this.#table, replica, { cause, problem, trialMs: 0 }),
      repair,
    }
    return []
  }

  #continue(
    { replacement, repair }: { readonly replacement: Replacement; readonly repair?: Repair },
    nowMs: number,
  ): readonly RolloutEffect[] | undefined {
    const restart = this.#restarts.find(({ remaining }) => remaining !== undefined)
    if (restart !== undefined && restart.failure === undefined && this.#hasFailed(restart, replacement))
      return replacement.abort()
    if (!replacement.isDone) return replacement.advance(nowMs)
    this.#current = undefined
    if (replacement.next?.isInstalled) restart?.successors.push(replacement.next)
    if (repair === undefined || !repair.replica.isUp) return []
    const { next, failure } = replacement
    if (next === undefined && this.#repairs.mayStopFirst(repair)) return [this.#stop(repair)]
    this.#repairs.pause(nowMs)
    return failure === undefined ? [] : [{ type: 'spared', repair, failure }]
  }

  #hasFailed(restart: Restart, current?: Replacement): boolean {
    const describe = ({ place }: ReplicaMachine, failure: string | undefined): string | undefined =>
      failure && `the restart has stopped, because the new copy ${place} has failed: ${failure}`
    for (const replica of restart.successors) restart.failure ??= describe(replica, failureOf(replica))
    if (current?.next !== undefined) restart.failure ??= describe(current.next, current.failure)
    return restart.failure !== undefined
  }

  #replaceNext(restart: Restart): readonly RolloutEffect[] {
    const { wanted } = this.#table
    const remaining = (restart.remaining ??= new Set(wanted.map(({ place }) => place)))
    // Leadership can move during the restart, so each step chooses again.
    const [old] = wanted.filter(({ place }) => remaining.has(place)).sort((a, b) => rankOf(a) - rankOf(b))
    if (this.#hasFailed(restart) || old === undefined) return this.#finish(restart)
    remaining.delete(old.place)
    const plan = { cause: 'restart', trialMs: restart.trialMs } as const
    this.#current = { replacement: new Replacement(this.#table, old, plan) }
    return []
  }

  #finish(restart: Restart): readonly RolloutEffect[] {
    this.#restarts = this.#restarts.filter(each => each !== restart)
    return [{ type: 'finished', id: restart.id, failure: restart.failure }]
  }

  #stop({ replica, problem }: Repair): RolloutEffect {
    this.#repairs.onStopped(replica)
    return { type: 'stop', replica, problem }
  }

  validate(): void {
    const beside = [...this.#table.running.values()].filter(({ isInstalled }) => !isInstalled)
    assert(beside.length <= 1, 'at most one replica runs beside its predecessor')
    assert(
      beside.every(replica => replica === this.#current?.replacement.next),
      'a replica without a place belongs to the present replacement',
    )
    assert(
      this.#restarts.slice(1).every(({ remaining }) => remaining === undefined),
      'restarts take turns',
    )
  }

  inspect(): unknown {
    return {
      restarts: this.#restarts.map(({ id, remaining = [] }) => ({ id, remaining: [...remaining] })),
      repair: this.#current?.repair?.cause,
    }
  }
}

/**
 * Broken replicas come first, so that a second try with a bad version costs no further replica. Leaders come last, so that they
 * hand over only once. A handover in the user's election delays requests, so it outranks the lead of the cluster.
 */
function rankOf({ state, isUp, reports: { leads, member } }: ReplicaMachine): number {
  if (!isUp) return 0
  const office = leads.length > 0 ? 2 : Number(member?.role === 'leader')
  return (state === 'ready' ? 4 : 1) + office
}
