import { deferred, MachineRunner, orAborted, abortAfter, type Deferred } from '@conclave/core'
import {
  DEFAULT_LEASE_MS,
  leaseMsOf,
  type ExtensionRequest,
  type LeaseAnswer,
  type LeaseOffer,
  type LeaseRequest,
  type LeaseTerms,
} from '../../base/link/lease-messages.ts'
import { LinkError, type LinkEnd } from '../../base/link/link.ts'
import type { OfferedLinks } from '../../base/link/offered-links.ts'
import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import type { Term } from '../../base/znodes/duty.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { HUB_NODE_ID } from '../../base/znodes/layout.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import type { Lapse } from '../ownership/worker-node.ts'
import {
  LeaseMachine,
  SILENT_MS,
  type LeaseEffect,
  type LeaseEvent,
  type LeaseMemory,
} from './lease-machine.ts'
import { decodeLeaseRecord, type LeaseRecord } from './lease-record.ts'

/**
 * How long a stopping hub waits for a worker to confirm its grace. The worker may still receive the grace
 * later.
 */
const CONFIRM_MS = SILENT_MS
/** Renewals are most of what an idle worker costs a single hub. */
const SINGLE_HUB_INTERVAL_MS = 1_000

export interface LeasesOptions extends Term {
  readonly offers?: Pick<OfferedLinks, 'expect' | 'events'> | undefined
  /** Default: the earlier leader's lease. Only a hub has this setting. */
  readonly leaseMs?: number | undefined
  /** The hub's `--worker-timeout`. No lease outlasts it, because the hub then drops a silent worker. */
  readonly seatTimeoutMs?: number | undefined
  readonly leaseMemory?: LeaseMemory | undefined
  /** The queues whose settings have a lease. */
  readonly queueLeases: () => LeaseTerms['queues']
}

export interface LeasesHandler {
  onLapse(nodeId: string, lapse: Lapse): void
  /** `isSilent` has changed. */
  onSilence(nodeId: string): void
}

interface Renewals {
  /** Refuses a link that has not come yet. */
  readonly cancel: () => void
  link?: LinkEnd
}

/** Gives leases to the workers of a hub, as the `LeaseMachine` decides. Call `load` and `start` before all other methods. */
export class Leases {
  readonly #options: LeasesOptions
  readonly #handler: LeasesHandler
  readonly #officeAtMs: number
  readonly #term: string
  readonly #renewals = new Map<string, Renewals>()
  /** The links of the extension requests that await their answers. */
  readonly #extensions = new Map<string, LinkEnd>()
  readonly #announced = deferred<void>()
  /** The workers that have a durable grace, and have not confirmed it. */
  readonly #unconfirmed = new Map<string, Deferred<void>>()
  /** The queues whose lease has caused a warning for being too long, with that lease. */
  readonly #warned = new Map<string, number>()
  #record: LeaseRecord | undefined
  #hasZnode = false
  #unsubscribe: (() => void) | undefined
  #machine!: LeaseMachine
  #runner: MachineRunner<LeaseEvent, LeaseEffect> | undefined

  constructor(options: LeasesOptions, handler: LeasesHandler) {
    this.#options = options
    this.#handler = handler
    this.#term = String(options.lease.fencingToken)
    this.#officeAtMs = options.platform.clock.nowMs()
  }

  /** See `LeaseRecord.recordedTerm`. */
  get recordedTerm(): string | undefined {
    return this.#record?.recordedTerm
  }

  async load(): Promise<void> {
    const { zk, layout, lease } = this.#options
    const znode = await untilAnswered(zk, () => zk.getData(layout.leases), lease.signal).catch(
      ignoring('NO_NODE'),
    )
    this.#hasZnode = znode !== undefined
    this.#record = znode && decodeLeaseRecord(znode.data, layout.leases)
  }

  /** Call this when the queues are loaded. */
  start(): void {
    const { platform, lease, nodeId, leaseMemory, offers } = this.#options
    const leaseMs = this.#options.leaseMs ?? this.#record?.terms.leaseMs ?? DEFAULT_LEASE_MS
    this.#machine = new LeaseMachine({
      record: this.#record,
      memory: leaseMemory ?? { id: this.#term, heardAtMs: new Map() },
      officeAtMs: this.#officeAtMs,
      wanted: () => this.#termsOf(leaseMs),
      isInOffice: () => nodeId === HUB_NODE_ID && lease.isHeld(),
    })
    this.#runner = new MachineRunner(this.#machine, platform.clock, {
      run: effect => this.#perform(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
    this.#unsubscribe = offers?.events.on('extension', ({ request, link }) => this.#extend(request, link))
  }

  step(event: LeaseEvent & { readonly type: 'found' | 'allFound' | 'linked' | 'left' }): void {
    if (event.type !== 'allFound') this.#extensions.delete(event.nodeId)
    this.#runner?.step(event)
  }

  /** What the machine knows about each worker. */
  get holders(): Pick<LeaseMachine, 'heardAtMsOf' | 'isSilent' | 'hasGrace' | 'wasGivenUp'> {
    return this.#machine
  }

  /** When the worker loses the tasks of this queue unless it renews its lease. `undefined` if it has no lease. */
  endsAtMsOf(nodeId: string, queue: string | undefined): number | undefined {
    const heardAtMs = this.#machine.heardAtMsOf(nodeId)
    if (heardAtMs === undefined) return undefined
    return heardAtMs + leaseMsOf(this.#machine.termsAt(this.#options.platform.clock.nowMs()), queue)
  }

  /**
   * Returns the offer of a lease for the next link to a worker without a port. Call `withdraw` when that link
   * ends.
   */
  offer(nodeId: string): LeaseOffer | undefined {
    const { offers } = this.#options
    this.withdraw(nodeId)
    const expected = offers?.expect(link => {
      renewals.link = link
      return {
        onMessage: header => this.#renewals.get(nodeId) === renewals && this.#onRequest(nodeId, header),
        onClose: () => {},
      }
    })
    if (expected === undefined) return undefined
    const renewals: Renewals = { cancel: expected.cancel }
    this.#renewals.set(nodeId, renewals)
    const leaseMs = this.#machine.offeredMs
    const isSlow = this.#options.nodeId === HUB_NODE_ID && leaseMs >= DEFAULT_LEASE_MS
    const intervalMs = isSlow ? SINGLE_HUB_INTERVAL_MS : undefined
    return { ticket: expected.ticket, term: this.#term, leaseMs, intervalMs }
  }

  withdraw(nodeId: string): void {
    const renewals = this.#renewals.get(nodeId)
    if (renewals === undefined) return
    this.#renewals.delete(nodeId)
    renewals.cancel()
    renewals.link?.destroy()
    if (renewals.link !== undefined) this.#runner!.step({ type: 'unlinked', nodeId })
  }

  /** Lets these workers keep their recorded tasks beyond the lease, unless they are silent. Resolves when they know. */
  async announceStop(nodeIds: readonly string[], recordedTerm: string | undefined): Promise<void> {
    const { platform, logger } = this.#options
    const graced = nodeIds.filter(
      nodeId => this.#renewals.get(nodeId)?.link !== undefined && !this.#machine.isSilent(nodeId),
    )
    this.#runner!.step({ type: 'stopping', graced, recordedTerm })
    await this.#announced.promise
    const confirmed = graced.map(async nodeId => this.#unconfirmed.get(nodeId)?.promise)
    await orAborted(Promise.all(confirmed), abortAfter(platform.clock, CONFIRM_MS)).catch(() => {})
    for (const workerId of nodeIds)
      if (this.#unconfirmed.has(workerId) || (!graced.includes(workerId) && this.#renewals.has(workerId)))
        logger.log('warn', 'a worker has not confirmed its grace, so its tasks may abort', { workerId })
  }

  close(): void {
    if (this.#runner === undefined) return
    this.#unsubscribe?.()
    this.#runner.close()
    this.#machine.remember()
    for (const nodeId of this.#renewals.keys()) this.withdraw(nodeId)
  }

  #termsOf(leaseMs: number): LeaseTerms {
    const { queueLeases, seatTimeoutMs = Infinity, logger } = this.#options
    const queues = queueLeases()
    for (const [queue, ms] of queues) {
      if (ms <= seatTimeoutMs || this.#warned.get(queue) === ms) continue
      this.#warned.set(queue, ms)
      logger.log('warn', "a queue's lease is cut to the hub's --worker-timeout", {
        queue,
        leaseMs: ms,
        seatTimeoutMs,
      })
    }
    return { leaseMs, queues: queues.map(([queue, ms]) => [queue, Math.max(ms, leaseMs)]) }
  }

  #onRequest(nodeId: string, header: unknown): void {
    const request = header as LeaseRequest
    const { type, term, sentAt, hasGrace } = request
    if (type !== 'renew' || sentAt.length !== 2 || !sentAt.every(Number.isFinite))
      throw new LinkError('a malformed renewal of a lease')
    if (term !== this.#term) throw new LinkError('the renewal of a lease is meant for another leader')
    if (hasGrace) {
      this.#unconfirmed.get(nodeId)?.resolve()
      this.#unconfirmed.delete(nodeId)
    }
    // Announce the grace again, because the first announcement may have been lost with an earlier link.
    if (this.#unconfirmed.has(nodeId)) this.#send(nodeId, { type: 'grace' })
    this.#runner!.step({ type: 'asked', nodeId, request })
  }

  #extend({ workerId: nodeId, incarnation, sentAt }: ExtensionRequest, link: LinkEnd): void {
    if (!this.#machine.mayExtend(nodeId, incarnation)) return
    this.#extensions.set(nodeId, link)
    this.#runner!.step({ type: 'extended', nodeId, sentAt })
  }

  #perform(effect: LeaseEffect): void {
    switch (effect.type) {
      case 'write':
        return void this.#write(effect.record).catch(this.#options.onFailure)
      case 'answer': {
        const link = this.#extensions.get(effect.nodeId) ?? this.#renewals.get(effect.nodeId)?.link
        this.#extensions.delete(effect.nodeId)
        return link?.send({ type: 'renewed', sentAt: effect.sentAt, ...effect.terms } satisfies LeaseAnswer)
      }
      case 'grace':
        for (const nodeId of effect.nodeIds) {
          this.#unconfirmed.set(nodeId, deferred())
          this.#send(nodeId, { type: 'grace' })
        }
        return this.#announced.resolve()
      case 'lapse':
        return this.#handler.onLapse(effect.nodeId, effect.lapse)
      case 'silence':
        return this.#handler.onSilence(effect.nodeId)
    }
  }

  #send(nodeId: string, answer: LeaseAnswer): void {
    this.#renewals.get(nodeId)?.link?.send(answer)
  }

  async #write(record: LeaseRecord): Promise<void> {
    const { zk, layout, lease } = this.#options
    const op = this.#hasZnode ? 'setData' : 'create'
    await applyFenced(zk, lease.check, [{ op, path: layout.leases, data: encodeRecord(record) }])
    this.#hasZnode = true
    this.#runner!.step({ type: 'written' })
  }
}
