import { assert, type Machine } from '@conclave/core'
import { inOrder, placeOf, type EntryRule } from './contenders.ts'

/** Why a lease or the wait for it has ended. */
export type EndReason =
  /** The caller has released it. */
  | 'released'
  /** No server has answered for nearly the session timeout, or the event loop was blocked for longer than allowed. */
  | 'unproven'
  /** The session has expired, or somebody has closed it. */
  | 'sessionLost'
  /** Somebody else has deleted the contender's znode. */
  | 'deleted'
  /** The client was closed. */
  | 'closed'
  /** The server has refused a request for good, for example because of missing permissions. */
  | 'failed'

/** The result of an effect. */
export type Reply =
  /** The contender's znode exists. `children` is the list after its creation. */
  | {
      readonly type: 'entered'
      readonly name: string
      readonly token: bigint
      readonly children: readonly string[]
    }
  /** The queue had no sequence numbers left, and the contender has no znode. It can enter again. */
  | { readonly type: 'renumbered' }
  | { readonly type: 'listed'; readonly children: readonly string[] }
  /** Another contender is ahead, and this contender does not want to wait. */
  | { readonly type: 'occupied' }
  | { readonly type: 'officeTaken'; readonly fencingToken: bigint }
  | { readonly type: 'verified'; readonly mine: boolean }

/**
 * What happened. A reply carries the `attempt` of its effect. The machine ignores replies to older attempts, because a
 * reconnect may have made them wrong. The session cannot expire before `deadlineMs`.
 */
export type ContenderEvent =
  | { readonly type: 'start'; readonly connected: boolean }
  /** Instead of `start`: a znode of this session already has the right. */
  | {
      readonly type: 'adopted'
      readonly name: string
      readonly token: bigint
      readonly deadlineMs: number
    }
  | { readonly type: 'connected' }
  | { readonly type: 'lost' }
  | { readonly type: 'closed' }
  | (Reply & { readonly attempt: number; readonly deadlineMs: number })
  /** The znode or list that the contender watches has changed. */
  | { readonly type: 'changed' }
  /** The contender's own znode has changed. */
  | { readonly type: 'ownChanged' }
  /** A request failed. `uncertain`: read the state again. `gone`: a znode does not exist. `fatal`: give up. */
  | { readonly type: 'failed'; readonly attempt: number; readonly kind: 'uncertain' | 'gone' | 'fatal' }
  | { readonly type: 'wake'; readonly deadlineMs: number }
  | { readonly type: 'release' }

/** What the shell must do. An event with the same `attempt` reports the result. */
export type ContenderEffect =
  | { readonly type: 'enter'; readonly attempt: number }
  /** Replaces the znodes `own` and `kept` by the znode `name`. If that fails, neither `own` nor `name` remains. */
  | {
      readonly type: 'move'
      readonly attempt: number
      readonly own: string
      readonly kept: string
      readonly name: string
    }
  | { readonly type: 'list'; readonly attempt: number }
  /** Reports `changed` when the znode is gone. */
  | { readonly type: 'waitFor'; readonly attempt: number; readonly name: string }
  | { readonly type: 'takeOffice'; readonly attempt: number; readonly name: string }
  /** Checks that the znode still exists and belongs to this session. Sets a watch on it. */
  | { readonly type: 'verify'; readonly attempt: number; readonly name: string }
  /** Deletes the contender's own znode, and retries until it is gone. */
  | { readonly type: 'withdraw'; readonly name: string }
  | {
      readonly type: 'granted'
      readonly name: string
      readonly fencingToken: bigint
    }
  /** The wait or the lease is over. */
  | { readonly type: 'ended'; readonly reason: EndReason }

/**
 * A lease is verified when it has lasted this long. Most locks are held for less time, and verifying each of them would slow
 * down a busy lock by a third.
 */
const VERIFY_AFTER_MS = 50

/**
 * A new lease must have this many margins left before the session's deadline. With less, it could end before the next proof of
 * the session.
 */
const MIN_LEASE_MARGINS = 3

/** The contender's own znode, and the fencing token of its creation. */
interface Own {
  readonly name: string
  readonly token: bigint
}

type Phase =
  /** There is no session. */
  | { readonly name: 'offline' }
  /** `hasChanged`: the queue has changed since, so the list that comes with the reply can be old. */
  | { readonly name: 'entering'; readonly hasChanged: boolean }
  | { readonly name: 'listing' | 'waiting' | 'takingOffice' | 'holding'; readonly own: Own }
  /** It is the contender's turn, but the session lacks a recent proof. */
  | { readonly name: 'proving'; readonly own: Own; readonly listAtMs: number }
  /** `leaving`: the reply to `enter` is missing, and its znode must be deleted. */
  | { readonly name: 'leaving' | 'ended' }

export interface ContenderMachineOptions {
  readonly rule: EntryRule
  /**
   * Whether the contender must write to its own znode before it holds the right. Needed if the order of the grants can
   * differ from the order of creation. Otherwise the creation of the znode gives the fencing token.
   */
  readonly takesOffice: boolean
  /** How long before the end of the session a lease ends, in milliseconds. The holder must stop within this time. */
  readonly marginMs: number
}

/** Decides for one contender, from its place in the queue to the end of its lease. */
export class ContenderMachine implements Machine<ContenderEvent, ContenderEffect> {
  readonly #options: ContenderMachineOptions
  #phase: Phase = { name: 'offline' }
  #attempt = 0
  #nowMs = 0
  #deadlineMs = 0
  /** When a new lease must be verified. `Infinity` after that. */
  #verifyAtMs = Infinity
  #hasLackedProof = false
  #effects: ContenderEffect[] = []

  constructor(options: ContenderMachineOptions) {
    this.#options = options
  }

  /** The time to verify the lease, or its end, as far as that is known. */
  get wakeAtMs(): number | undefined {
    if (this.#phase.name === 'proving') return this.#phase.listAtMs
    return this.#phase.name === 'holding' ? Math.min(this.#verifyAtMs, this.#endsAtMs) : undefined
  }

  get #endsAtMs(): number {
    return this.#deadlineMs - this.#options.marginMs
  }

  get #isProven(): boolean {
    return this.#deadlineMs - this.#nowMs > this.#options.marginMs * MIN_LEASE_MARGINS
  }

  step(event: ContenderEvent & { readonly nowMs: number }): readonly ContenderEffect[] {
    if ('attempt' in event && event.attempt !== this.#attempt) return []
    this.#nowMs = event.nowMs
    if ('deadlineMs' in event) this.#deadlineMs = event.deadlineMs
    this.#effects = []
    if (this.#phase.name === 'leaving') this.#handleLeaving(event)
    else if (this.#phase.name !== 'ended') this.#handle(event)
    return this.#effects
  }

  #handle(event: ContenderEvent): void {
    const phase = this.#phase
    switch (event.type) {
      case 'start':
        if (event.connected) this.#enter()
        return
      case 'adopted':
        return this.#hold(event, event.token)
      case 'connected':
        return this.#onConnected()
      case 'lost':
        if (phase.name === 'holding') return this.#end('sessionLost')
        // The znode disappears with its session. The next session needs a new one.
        this.#attempt++
        this.#phase = { name: 'offline' }
        return
      case 'closed':
        return this.#end('closed')
      case 'entered':
        return this.#onEntered(event, event.children)
      case 'renumbered':
        return this.#enter()
      case 'listed':
        if (phase.name === 'listing') this.#decide(phase.own, event.children)
        return
      case 'occupied':
        if (phase.name === 'waiting') this.#release('released')
        if (phase.name === 'entering') this.#end('released')
        return
      case 'changed':
        // A change alone does not grant the right, because an earlier contender may still exist.
        if (phase.name === 'waiting') this.#list(phase.own)
        if (phase.name === 'entering') this.#phase = { name: 'entering', hasChanged: true }
        return
      case 'officeTaken':
        if (phase.name === 'takingOffice') this.#hold(phase.own, event.fencingToken)
        return
      case 'ownChanged':
        if (phase.name === 'holding') this.#verify(phase.own)
        return
      case 'verified':
        if (phase.name === 'holding' && !event.mine) this.#end('deleted')
        return
      case 'failed':
        return this.#onFailed(event.kind)
      case 'wake':
        if (phase.name === 'proving' && (this.#isProven || this.#nowMs >= phase.listAtMs))
          this.#list(phase.own)
        if (phase.name !== 'holding') return
        if (this.#nowMs >= this.#endsAtMs) return this.#release('unproven')
        if (this.#nowMs >= this.#verifyAtMs) this.#verify(phase.own)
        return
      case 'release':
        return this.#release('released')
    }
  }

  /** Deletes the znode that a late reply reports. */
  #handleLeaving(event: ContenderEvent): void {
    if (event.type === 'entered') this.#effects.push({ type: 'withdraw', name: event.name })
    if ('attempt' in event || event.type === 'closed') this.#phase = { name: 'ended' }
  }

  /** After a disconnect, everything known before may be wrong. */
  #onConnected(): void {
    const phase = this.#phase
    switch (phase.name) {
      case 'offline':
        return this.#enter()
      case 'listing':
      case 'waiting':
      case 'proving':
        return this.#list(phase.own)
      case 'holding':
        return this.#verify(phase.own)
      // The request in flight fails with the old connection, and `failed` continues from there.
      case 'entering':
      case 'takingOffice':
      case 'leaving':
      case 'ended':
        return
    }
  }

  #onFailed(kind: 'uncertain' | 'gone' | 'fatal'): void {
    const phase = this.#phase
    if (phase.name === 'holding') {
      if (kind === 'uncertain') return this.#verify(phase.own)
      return this.#release(kind === 'gone' ? 'deleted' : 'failed')
    }
    if (kind === 'fatal') return this.#release('failed')
    // Without the parent there is nothing to list.
    if (!('own' in phase) || (phase.name === 'listing' && kind === 'gone')) return this.#enter()
    // The other znode is gone, or the contender could not take office. The list shows the present state.
    return this.#list(phase.own)
  }

  #enter(): void {
    this.#phase = { name: 'entering', hasChanged: false }
    this.#effects.push({ type: 'enter', attempt: ++this.#attempt })
  }

  #move(own: Own, place: { readonly kept: string; readonly name: string }): void {
    this.#phase = { name: 'entering', hasChanged: false }
    this.#effects.push({ type: 'move', attempt: ++this.#attempt, own: own.name, ...place })
  }

  #onEntered(own: Own, children: readonly string[]): void {
    const hasChanged = this.#phase.name === 'entering' && this.#phase.hasChanged
    // The list may be older than the znode if the creation needed a second request.
    if (placeOf(children, own.name) !== undefined && !hasChanged) this.#decide(own, children)
    else this.#list(own)
  }

  #list(own: Own): void {
    this.#phase = { name: 'listing', own }
    this.#effects.push({ type: 'list', attempt: ++this.#attempt })
  }

  #decide(own: Own, children: readonly string[]): void {
    const place = placeOf(children, own.name)
    // Somebody else has deleted the znode, so others may have entered.
    if (place === undefined) return this.#enter()
    const entry = this.#options.rule(inOrder(children), place)
    this.#phase = { name: 'waiting', own }
    switch (entry) {
      case 'enter':
        return this.#takeOffice(own)
      case 'rejoin':
        this.#effects.push({ type: 'withdraw', name: own.name })
        return this.#enter()
      case 'wait':
        return
      default:
        if ('kept' in entry) return this.#move(own, entry)
        this.#effects.push({ type: 'waitFor', attempt: ++this.#attempt, name: entry.behind })
    }
  }

  #takeOffice(own: Own): void {
    if (!this.#isProven) return this.#awaitProof(own)
    if (!this.#options.takesOffice) return this.#hold(own, own.token)
    this.#phase = { name: 'takingOffice', own }
    this.#effects.push({ type: 'takeOffice', attempt: ++this.#attempt, name: own.name })
  }

  #hold(own: Own, fencingToken: bigint): void {
    if (!this.#isProven) return this.#awaitProof(own)
    this.#phase = { name: 'holding', own }
    this.#effects.push({ type: 'granted', name: own.name, fencingToken })
    this.#verifyAtMs = this.#nowMs + VERIFY_AFTER_MS
  }

  /**
   * On a standalone server, the process was frozen after the reply, and the next reply is a proof. So ask again at once, but only
   * the first time: an ensemble takes longer, and a `wake` reports its proof.
   */
  #awaitProof(own: Own): void {
    const isFirst = !this.#hasLackedProof
    this.#hasLackedProof = true
    if (isFirst) return this.#list(own)
    this.#phase = { name: 'proving', own, listAtMs: this.#nowMs + this.#options.marginMs }
  }

  #verify(own: Own): void {
    this.#verifyAtMs = Infinity
    this.#effects.push({ type: 'verify', attempt: ++this.#attempt, name: own.name })
  }

  #release(reason: EndReason): void {
    const phase = this.#phase
    if ('own' in phase) this.#effects.push({ type: 'withdraw', name: phase.own.name })
    this.#end(reason)
    if (phase.name === 'entering') this.#phase = { name: 'leaving' }
  }

  #end(reason: EndReason): void {
    this.#phase = { name: 'ended' }
    this.#effects.push({ type: 'ended', reason })
  }

  validate(): void {
    const phase = this.#phase
    assert(!('own' in phase) || phase.own.name !== '', `${phase.name} without a znode of its own`)
  }

  inspect(): { readonly phase: string; readonly own: string | undefined; readonly attempt: number } {
    const phase = this.#phase
    return { phase: phase.name, own: 'own' in phase ? phase.own.name : undefined, attempt: this.#attempt }
  }
}
