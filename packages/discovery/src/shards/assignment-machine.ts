// The rule that assigns shards. A rolling restart should move each shard once, so a new member stays empty until its predecessor
// leaves, or has named it as its successor. The rule compares no versions, so it also fits rollbacks and Kubernetes.
// A shard that fails to load visits each ready member once, and stays with the last.
// Each step computes the final shares. While a shard's owner can keep serving it, the shard moves only within its next owner's quota.

import { assert, type Machine } from '@conclave/core'
import type { Assignment } from '@conclave/recipes'
import { LoadHistory } from './load-history.ts'
import type { MemberStatus } from './shard-records.ts'

/** A member is settled after it has been ready for this time. A rolling restart may overlap two replicas for almost as long. */
export const SETTLE_MS = 15_000

/** Members often start together, so rebalancing waits this long. Orphaned shards never wait. */
export const REBALANCE_DELAY_MS = 500

/** Orphaned shards go to the members in the first of these states that any member has. */
const TAKERS = ['ready', 'trial', 'unready', 'draining'] as const

type Shares = ReadonlyMap<string, number[]>

type Members = ReadonlyMap<string, MemberStatus>

/** Sent after each change, and at `wakeAtMs`. */
export interface AssignmentEvent {
  readonly owners: Assignment
  /** By name, oldest first. */
  readonly members: Members
}

export interface AssignmentEffect {
  readonly type: 'write'
  readonly owners: Assignment
}

export class AssignmentMachine implements Machine<AssignmentEvent, AssignmentEffect> {
  wakeAtMs: number | undefined
  readonly #count: number
  readonly #history = new LoadHistory()
  /** For each member, since when this writer has seen it as ready, or as not ready. */
  #since = new Map<string, { readonly isReady: boolean; readonly atMs: number }>()
  #rebalanceAtMs: number | undefined
  /** The shards of each member that may own any. */
  #shares = new Map<string, number[]>()

  constructor(count: number) {
    this.#count = count
  }

  step({
    owners,
    members,
    nowMs,
  }: AssignmentEvent & { readonly nowMs: number }): readonly AssignmentEffect[] {
    this.#noteStates(members, nowMs)
    this.#history.update(owners, members, nowMs)
    const present = new Map([...members].filter(([name]) => heirOf(name, members) === name))
    const takers = TAKERS.map(state => namesIn(state, present)).find(names => names.length > 0) ?? []
    const evictions = new Map(
      [...present].map(([name, status]) => [name, this.#evictionMs(name, status, present)]),
    )
    const keepers = [...present.keys()].filter(name => evictions.get(name)! > nowMs)
    this.#shares = new Map(keepers.map(name => [name, []]))
    const orphans: number[] = []
    for (let shard = 0; shard < this.#count; shard++)
      (this.#shares.get(heirOf(owners[shard] ?? '', members)) ?? orphans).push(shard)
    const trusted = takers.filter(name => !this.#history.isOnProbation(name))
    if (takers.length > 0)
      for (const shard of orphans) emptiest(this.#shares, trusted.length > 0 ? trusted : takers).push(shard)
    this.#moveFailing(owners, present)
    this.#rebalance(present, nowMs)
    const next = new Array<string>(this.#count)
    for (const [name, shards] of this.#shares) for (const shard of shards) next[shard] = name
    const held = takers.length > 0 ? this.#findHeld(owners, next, members) : []
    for (const shard of held) next[shard] = owners[shard]!
    const isRebalancing = (this.#rebalanceAtMs ?? Infinity) <= nowMs
    if (isRebalancing && held.length === 0) this.#rebalanceAtMs = undefined
    const wakeAtMs = Math.min(
      isRebalancing ? Infinity : (this.#rebalanceAtMs ?? Infinity),
      this.#history.wakeAtMs,
      ...keepers.map(name => evictions.get(name)!),
    )
    this.wakeAtMs = wakeAtMs === Infinity ? undefined : wakeAtMs
    if (takers.length === 0) return []
    const isSame = owners.length === next.length && next.every((name, shard) => name === owners[shard])
    return isSame ? [] : [{ type: 'write', owners: next }]
  }

  #noteStates(members: Members, nowMs: number): void {
    const entries = [...members].map(([name, { state }]) => {
      const [isReady, known] = [state === 'ready', this.#since.get(name)]
      return [name, known?.isReady === isReady ? known : { isReady, atMs: nowMs }] as const
    })
    this.#since = new Map(entries)
  }

  /** Returns when the member loses its shards. In a shared outage, every member fails a check within one interval, so nothing moves. */
  #evictionMs(name: string, { state, intervalMs = Infinity }: MemberStatus, members: Members): number {
    if (state === 'leaving') return -Infinity
    if (state === 'draining') return [...members.values()].some(isStaying) ? -Infinity : Infinity
    if (state !== 'unready') return Infinity
    const sinceMs = (member: string): number => this.#since.get(member)!.atMs
    return Math.max(sinceMs(name), Math.min(...namesIn('ready', members).map(sinceMs))) + intervalMs
  }

  /** A member on trial keeps its failing shards, because they return to its predecessor if the trial fails. */
  #moveFailing(owners: Assignment, members: Members): void {
    const ready = namesIn('ready', members)
    for (const shard of this.#history.failing) {
      const owner = owners[shard]!
      const share = this.#shares.get(owner) ?? []
      const untried = ready.filter(name => !this.#history.hasFailed(name, shard))
      if (untried.length === 0 || !share.includes(shard) || members.get(owner)!.state === 'trial') continue
      share.splice(share.indexOf(shard), 1)
      emptiest(this.#shares, untried).push(shard)
    }
  }

  /** Broken shards neither move nor count, so the tour of a corrupt shard moves no other shard. */
  #rebalance(members: Members, nowMs: number): void {
    const { broken } = this.#history
    const ready = namesIn('ready', members).filter(name => !this.#history.isOnProbation(name))
    const settled = ready.filter(name => members.get(name)!.isSettled)
    const fed = settled.length > 0 ? settled : ready
    const working: Shares = new Map(
      [...this.#shares].map(([name, shards]) => [name, shards.filter(shard => !broken.has(shard))]),
    )
    const isUneven = (): boolean =>
      fed.length > 0 && fullest(working).length - emptiest(working, fed).length > 1
    this.#rebalanceAtMs = isUneven() ? (this.#rebalanceAtMs ?? nowMs + REBALANCE_DELAY_MS) : undefined
    if (nowMs < (this.#rebalanceAtMs ?? Infinity)) return
    while (isUneven()) emptiest(working, fed).push(fullest(working).pop()!)
    for (const [name, shards] of this.#shares)
      this.#shares.set(name, [...working.get(name)!, ...shards.filter(shard => broken.has(shard))])
  }

  /** Returns the shards that stay with their owners for now, because their next owners are still loading others. */
  #findHeld(owners: Assignment, next: Assignment, members: Members): number[] {
    const canWait = (shard: number): boolean => {
      const name = owners[shard] ?? ''
      const owner = members.get(name)
      if (name === next[shard] || owner?.quota === undefined || this.#history.failing.has(shard)) return false
      return this.#shares.has(name) || owner.state === 'ready' || owner.isBusy === true
    }
    return [...this.#shares].flatMap(([name, shards]) => {
      const { quota = Infinity, isBusy } = members.get(name)!
      const waiting = shards.filter(canWait)
      const room = Math.max(0, quota - (shards.length - waiting.length))
      if (isBusy !== true || quota === Infinity) return waiting.slice(room)
      // A busy member first gets time to recover, unless the owner is unready too.
      return waiting.filter((shard, index) => index >= room || members.get(owners[shard]!)!.state === 'ready')
    })
  }

  validate(): void {
    const shards = [...this.#shares.values()].flat()
    assert(new Set(shards).size === shards.length, 'a shard has one owner')
    assert(
      this.#shares.size === 0 || shards.length === this.#count,
      'each shard has an owner while a member can own it',
    )
  }

  inspect(): unknown {
    return Object.fromEntries([...this.#shares].map(([name, shards]) => [name, shards.length]))
  }
}

/** The newest member wins a tie, because a restart replaces it last. */
function emptiest(shares: Shares, names: readonly string[]): number[] {
  return names.map(name => shares.get(name)!).reduce((a, b) => (b.length <= a.length ? b : a))
}

/** The oldest member wins a tie. */
function fullest(shares: Shares): number[] {
  return [...shares.values()].reduce((a, b) => (b.length > a.length ? b : a))
}

function namesIn(state: MemberStatus['state'], members: Members): string[] {
  return [...members].flatMap(([name, status]) => (status.state === state ? name : []))
}

function isStaying({ state }: MemberStatus): boolean {
  return state !== 'draining' && state !== 'leaving'
}

/** Returns the member's successor if that can take over, and otherwise the member. So a failed successor gives the shards back. */
function heirOf(name: string, members: Members): string {
  const { state, successor = '' } = members.get(name) ?? {}
  const heir = members.get(successor)
  if (heir === undefined || heir.successor !== undefined || !isStaying(heir)) return name
  return heir.state === 'unready' && heir.isBusy !== true && state === 'ready' ? name : successor
}
