// The leader's side of the leases of a hub's workers. The leader makes a fenced write before it answers a
// renewal, and before it moves a task. A deposed leader can therefore do neither. So the next leader may
// count each lease from the moment at which it took office.

import { assert, type Machine } from '@conclave/core'
import { leaseMsOf, type LeaseRequest, type LeaseTerms } from '../../base/link/lease-messages.ts'
import type { Moment } from '../../base/link/moment.ts'
import type { Lapse } from '../ownership/worker-node.ts'
import type { LeaseRecord } from './lease-record.ts'

const CHECK_MS = 250
/** All renewals within this time share one write. */
const WRITE_MS = 100
/** Up to this many workers, a new link gets its own write. Each write visits all workers. */
const MAX_EAGER_HOLDERS = 64
/** After this silence in either direction, the worker gets no new tasks, and users see it as absent. */
export const SILENT_MS = 3_000

/**
 * What a process keeps between its terms. Without it, all leases would start again when a stand-in is
 * elected.
 */
export interface LeaseMemory {
  readonly id: string
  /** When this process last heard each worker. These times are valid only until another leader writes the record. */
  heardAtMs: ReadonlyMap<string, number>
}

export interface LeaseMachineOptions {
  /** The last record that an earlier leader has written. */
  readonly record: LeaseRecord | undefined
  readonly memory: LeaseMemory
  /** Any time after the leader has taken office. */
  readonly officeAtMs: number
  /** The present settings of the hub and of its queues. */
  readonly wanted: () => LeaseTerms
  /** Whether the leader knows without a write that it is in office, because the only server shares its thread. */
  readonly isInOffice: () => boolean
}

export type LeaseEvent =
  /** The worker was in the registry at the start of the term, so it may have a lease of an earlier leader. */
  | { readonly type: 'found'; readonly nodeId: string; readonly incarnation?: string }
  /** All workers of earlier leaders are found. */
  | { readonly type: 'allFound' }
  | { readonly type: 'linked'; readonly nodeId: string; readonly incarnation?: string }
  /** A worker without a link asks for a renewal. Check `mayExtend` first. */
  | { readonly type: 'extended'; readonly nodeId: string; readonly sentAt: Moment }
  | { readonly type: 'asked'; readonly nodeId: string; readonly request: LeaseRequest }
  /** The link for the renewals has ended, so its request needs no answer. */
  | { readonly type: 'unlinked'; readonly nodeId: string }
  /** The worker has left the registry, or obeys no lease any more. */
  | { readonly type: 'left'; readonly nodeId: string }
  /** The hub stops, and the tasks of these workers are durable. `grace` follows. */
  | {
      readonly type: 'stopping'
      readonly graced: readonly string[]
      readonly recordedTerm: string | undefined
    }
  | { readonly type: 'written' }
  | { readonly type: 'woke' }

export type LeaseEffect =
  /** Answer with `written`. Only one write is in flight at a time. */
  | { readonly type: 'write'; readonly record: LeaseRecord }
  | { readonly type: 'answer'; readonly nodeId: string; readonly sentAt: Moment; readonly terms: LeaseTerms }
  /** The grace of these workers is durable. */
  | { readonly type: 'grace'; readonly nodeIds: readonly string[] }
  | { readonly type: 'lapse'; readonly nodeId: string; readonly lapse: Lapse }
  /** The worker has become silent, or has spoken again. */
  | { readonly type: 'silence'; readonly nodeId: string }

interface Holder {
  incarnation?: string | undefined
  heardAtMs: number
  /** The latest request without an answer. */
  sentAt?: Moment | undefined
  /** When the leader sent the first answer that the worker has not acknowledged. */
  answeredAtMs?: number | undefined
  /** The queues whose leases still ran when the worker was last given up. Set only while it is given up. */
  except?: readonly string[] | undefined
  isSilent?: boolean
}

interface Write {
  readonly record: LeaseRecord
  readonly requests: readonly (readonly [nodeId: string, sentAt: Moment])[]
  readonly atMs: number
  readonly announces: readonly string[] | undefined
}

export class LeaseMachine implements Machine<LeaseEvent, LeaseEffect> {
  readonly #options: LeaseMachineOptions
  readonly #holders = new Map<string, Holder>()
  readonly #graced: Set<string>
  /** The workers that are given up, with their silence before this term. Their next answer needs a further write. */
  readonly #lapsed: Map<string, number>
  /** Earlier lease terms, which workers may still hold. No answer has granted them since `sinceMs`. */
  #former: { readonly terms: LeaseTerms; readonly sinceMs: number }[] = []
  #wanted: LeaseTerms
  /** The wanted terms, once this leader has written them. */
  #granted: LeaseTerms | undefined
  #write: (Write & { readonly wanted: LeaseTerms }) | undefined
  #stop: { readonly recordedTerm: string | undefined; announces: readonly string[] | undefined } | undefined
  #isOutdated = false
  #checkAtMs = 0
  #writeAtMs = 0
  #effects: LeaseEffect[] = []

  constructor(options: LeaseMachineOptions) {
    const { record, officeAtMs } = options
    this.#options = options
    this.#wanted = options.wanted()
    this.#graced = new Set(record?.graced)
    this.#lapsed = new Map(record?.lapsed)
    if (record !== undefined) this.#former.push({ terms: record.terms, sinceMs: officeAtMs })
  }

  get wakeAtMs(): number | undefined {
    const checkAtMs = this.#holders.size === 0 ? Infinity : this.#checkAtMs
    const atMs = Math.min(
      checkAtMs,
      this.#isOutdated && this.#write === undefined ? this.#writeAtMs : Infinity,
    )
    return atMs === Infinity ? undefined : atMs
  }

  step(event: LeaseEvent & { readonly nowMs: number }): readonly LeaseEffect[] {
    const { nowMs } = event
    this.#effects = []
    if (nowMs >= this.#checkAtMs) this.#check(nowMs)
    this.#handle(event)
    if (this.#isOutdated && this.#write === undefined && nowMs >= this.#writeAtMs) this.#beginWrite(nowMs)
    return this.#effects
  }

  /** Returns `undefined` for a worker without a lease. */
  heardAtMsOf(nodeId: string): number | undefined {
    return this.#holders.get(nodeId)?.heardAtMs
  }

  isSilent(nodeId: string): boolean {
    return this.#holders.get(nodeId)?.isSilent === true
  }

  /** Only a process that has never lost its tasks may renew without naming them. */
  mayExtend(nodeId: string, incarnation: string): boolean {
    return this.#holders.get(nodeId)?.incarnation === incarnation && !this.#lapsed.has(nodeId)
  }

  hasGrace(nodeId: string): boolean {
    return this.#graced.has(nodeId)
  }

  /** Whether some leader has given the worker up, and none has answered it since. */
  wasGivenUp(nodeId: string): boolean {
    return this.#lapsed.has(nodeId)
  }

  /**
   * The longest leases that a worker may have now. A shortened lease applies only after the longer leases
   * have run out.
   */
  termsAt(nowMs: number): LeaseTerms {
    const queues = new Map(this.#wanted.queues)
    let { leaseMs } = this.#wanted
    for (const { terms, sinceMs } of this.#former) {
      if (nowMs < sinceMs + terms.leaseMs) leaseMs = Math.max(leaseMs, terms.leaseMs)
      for (const [queue, ms] of terms.queues)
        if (nowMs < sinceMs + ms) queues.set(queue, Math.max(ms, queues.get(queue) ?? 0))
    }
    return { leaseMs, queues: [...queues].map(([queue, ms]) => [queue, Math.max(ms, leaseMs)]) }
  }

  /**
   * The lease for a worker that has had none so far. It applies until the worker's first renewal is answered.
   */
  get offeredMs(): number {
    return Math.min(this.#wanted.leaseMs, this.#options.record?.terms.leaseMs ?? Infinity)
  }

  /** Updates the `LeaseMemory`. Call this when the term ends. */
  remember(): void {
    const { memory, record } = this.#options
    const isValid = this.#granted !== undefined || record?.by === memory.id
    memory.heardAtMs = new Map(isValid ? [...this.#holders].map(([id, each]) => [id, each.heardAtMs]) : [])
  }

  inspect(): {
    readonly holders: number
    readonly lapsed: readonly string[]
    readonly graced: readonly string[]
  } {
    return { holders: this.#holders.size, lapsed: [...this.#lapsed.keys()], graced: [...this.#graced] }
  }

  validate(): void {
    for (const [nodeId, { except }] of this.#holders)
      assert(except === undefined || this.#lapsed.has(nodeId), 'a worker is given up only after a write')
  }

  #handle(event: LeaseEvent & { readonly nowMs: number }): void {
    switch (event.type) {
      case 'found':
        return this.#found(event.nodeId, event.incarnation, event.nowMs)
      case 'allFound':
        for (const ids of [this.#graced, this.#lapsed])
          for (const nodeId of ids.keys()) if (!this.#holders.has(nodeId)) ids.delete(nodeId)
        return
      case 'linked':
        if (this.#holders.size <= MAX_EAGER_HOLDERS) this.#writeAtMs = 0
        this.#hear(event.nodeId, event.nowMs).incarnation = event.incarnation
        return
      case 'extended':
        // An extension ends no grace period. It proves nothing about the worker's link, so it ends no silence.
        return this.#asked(
          event.nodeId,
          { sentAt: event.sentAt, hasGrace: true, isUnanswered: true },
          event.nowMs,
        )
      case 'asked':
        return this.#asked(event.nodeId, event.request, event.nowMs)
      case 'unlinked': {
        const holder = this.#holders.get(event.nodeId)
        if (holder !== undefined) holder.sentAt = undefined
        return
      }
      case 'left':
        if (this.isSilent(event.nodeId)) this.#effects.push({ type: 'silence', nodeId: event.nodeId })
        for (const each of [this.#holders, this.#graced, this.#lapsed]) each.delete(event.nodeId)
        return
      case 'stopping':
        for (const nodeId of event.graced) this.#graced.add(nodeId)
        this.#stop = { recordedTerm: event.recordedTerm, announces: event.graced }
        this.#isOutdated = true
        this.#writeAtMs = 0
        return
      case 'written':
        return this.#written(event.nowMs)
      case 'woke':
    }
  }

  #found(nodeId: string, incarnation: string | undefined, nowMs: number): void {
    const { record, memory, officeAtMs } = this.#options
    const silentMs = this.#lapsed.get(nodeId) ?? 0
    const rememberedMs = record?.by === memory.id ? memory.heardAtMs.get(nodeId) : undefined
    const heardAtMs = Math.min(officeAtMs - silentMs, rememberedMs ?? Infinity)
    this.#holders.set(nodeId, { incarnation, heardAtMs })
    if (silentMs > 0) this.#checkAtMs = nowMs
  }

  /** A worker that misses the answers would miss tasks too, so its requests alone do not end its silence. */
  #hear(nodeId: string, nowMs: number, isUnanswered = false): Holder {
    const known = this.#holders.get(nodeId)
    const answeredAtMs = isUnanswered ? known?.answeredAtMs : undefined
    const isSilent = isUnanswered && (this.isSilent(nodeId) || nowMs - (answeredAtMs ?? nowMs) >= SILENT_MS)
    if (isSilent !== this.isSilent(nodeId)) this.#effects.push({ type: 'silence', nodeId })
    const holder = {
      incarnation: known?.incarnation,
      heardAtMs: nowMs,
      sentAt: known?.sentAt,
      answeredAtMs,
      isSilent,
    }
    this.#holders.set(nodeId, holder)
    return holder
  }

  #answer(nodeId: string, sentAt: Moment, nowMs: number): void {
    const holder = this.#holders.get(nodeId)
    if (holder !== undefined) holder.answeredAtMs ??= nowMs
    this.#lapsed.delete(nodeId)
    this.#effects.push({ type: 'answer', nodeId, sentAt, terms: this.#granted! })
  }

  #asked(
    nodeId: string,
    { sentAt, hasGrace, isUnanswered }: Omit<LeaseRequest, 'type' | 'term'>,
    nowMs: number,
  ): void {
    const holder = this.#hear(nodeId, nowMs, isUnanswered)
    // A request without a grace ends the worker's grace, except while the hub stops. The worker may then have
    // sent it before the grace arrived.
    if (!hasGrace && this.#stop === undefined && this.#graced.delete(nodeId)) this.#isOutdated = true
    const needsWrite = this.#granted === undefined || this.#lapsed.has(nodeId) || !this.#options.isInOffice()
    holder.sentAt = needsWrite ? sentAt : undefined
    if (needsWrite) this.#isOutdated = true
    else this.#answer(nodeId, sentAt, nowMs)
  }

  #check(nowMs: number): void {
    this.#checkAtMs = nowMs + CHECK_MS
    const wanted = this.#options.wanted()
    if (JSON.stringify(wanted) !== JSON.stringify(this.#wanted)) {
      this.#former.push({ terms: this.#wanted, sinceMs: nowMs })
      this.#wanted = wanted
      this.#granted &&= shorterOf(this.#granted, wanted)
      this.#isOutdated = true
    }
    this.#former = this.#former.filter(({ terms, sinceMs }) => nowMs < sinceMs + longestOf(terms))
    const terms = this.termsAt(nowMs)
    for (const [nodeId, holder] of this.#holders) {
      const silentMs = nowMs - holder.heardAtMs
      const unacknowledgedMs = nowMs - (holder.answeredAtMs ?? nowMs)
      if (Math.max(silentMs, unacknowledgedMs) < SILENT_MS && silentMs < terms.leaseMs) continue
      if (!holder.isSilent) this.#effects.push({ type: 'silence', nodeId })
      holder.isSilent = true
      if (this.#write === undefined && lapseOf(holder, silentMs, terms) !== undefined) this.#isOutdated = true
    }
  }

  #beginWrite(nowMs: number): void {
    const terms = this.termsAt(nowMs)
    const requests: [string, Moment][] = []
    const lapsed: [string, number][] = []
    for (const [nodeId, holder] of this.#holders) {
      const silentMs = Math.floor(nowMs - holder.heardAtMs)
      if (holder.sentAt !== undefined) requests.push([nodeId, holder.sentAt])
      else if (silentMs >= terms.leaseMs) lapsed.push([nodeId, silentMs])
      holder.sentAt = undefined
    }
    for (const [nodeId] of lapsed) if (!this.#lapsed.has(nodeId)) this.#lapsed.set(nodeId, 0)
    const { recordedTerm, announces } = this.#stop ?? {}
    const record = { by: this.#options.memory.id, terms, lapsed, graced: [...this.#graced], recordedTerm }
    this.#write = { record, requests, atMs: nowMs, announces, wanted: this.#wanted }
    if (this.#stop !== undefined) this.#stop.announces = undefined
    this.#isOutdated = false
    this.#writeAtMs = nowMs + WRITE_MS
    this.#effects.push({ type: 'write', record })
  }

  #written(nowMs: number): void {
    const { record, requests, atMs, announces, wanted } = this.#write!
    this.#granted = shorterOf(wanted, this.#wanted)
    this.#write = undefined
    this.#isOutdated ||= wanted !== this.#wanted
    for (const [nodeId, sentAt] of requests) this.#answer(nodeId, sentAt, nowMs)
    for (const [nodeId, silentMs] of record.lapsed) {
      const holder = this.#holders.get(nodeId)
      if (holder === undefined || holder.heardAtMs >= atMs) continue
      const except = lapseOf(holder, silentMs, this.termsAt(nowMs))
      if (except === undefined) continue
      holder.except = except
      this.#effects.push({ type: 'lapse', nodeId, lapse: { except, hasGrace: this.#graced.has(nodeId) } })
    }
    if (announces !== undefined) this.#effects.push({ type: 'grace', nodeIds: announces })
  }
}

/** Returns the queues whose leases still run, or `undefined` if no further lease has ended. */
function lapseOf({ except }: Holder, silentMs: number, terms: LeaseTerms): readonly string[] | undefined {
  if (silentMs < terms.leaseMs) return undefined
  const running = (except ?? terms.queues.map(([queue]) => queue)).filter(
    queue => silentMs < leaseMsOf(terms, queue),
  )
  return running.length === except?.length ? undefined : running
}

function shorterOf(a: LeaseTerms, b: LeaseTerms): LeaseTerms {
  if (a === b) return a
  return {
    leaseMs: Math.min(a.leaseMs, b.leaseMs),
    queues: a.queues.map(([queue, ms]) => [queue, Math.min(ms, leaseMsOf(b, queue))]),
  }
}

function longestOf({ leaseMs, queues }: LeaseTerms): number {
  return Math.max(leaseMs, ...queues.map(([, ms]) => ms))
}
