import type { ZooKeeper } from '@conclave/client'
import { deferred, onHandOverNotice, orAborted, reportToAgent } from '@conclave/core'
import { ApplicationElection, LeaderElection, type Leadership } from '@conclave/recipes'
import type { Address } from '../provider/service-request.ts'
import { nameOf } from './candidacy.ts'
import { handOver } from './handover.ts'
import { decodeAddress, encodeAddress, encodeCandidate } from './leader-address.ts'
import type { OwnReadiness } from './own-readiness.ts'
import { Term } from './term.ts'

/** It is short, because an admitted request may itself wait for the end of the work. */
const QUIESCE_TIMEOUT_MS = 2_000

export interface CampaignOptions {
  readonly address: Address
  /** With this, a waiting candidate queues again whenever it becomes ready or unready. That publishes its new data. */
  readonly readiness: OwnReadiness | undefined
  readonly drainTimeoutMs: number
  /** Resolves when the term's leadership may be released. */
  readonly serve: (term: Term) => Promise<void>
}

/** One znode in the election's line, from its creation to the end of its term. */
interface Entry {
  readonly withdrawn: AbortController
  /** Resolves when the znode waits behind another. */
  readonly queued: Promise<void>
  wasReady: boolean
  /** Set while it leads. */
  term?: Term | undefined
  /** Set once the agent has asked it to hand over. */
  handingOver?: Promise<void> | undefined
}

/**
 * Keeps a replica in the election of its service. It has one entry in the line, and a second one during a leader trial: the old leader
 * queues with a priority before it hands over, so that it leads again if the new version fails.
 */
export class Campaign {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #options: CampaignOptions
  readonly #entries = new Set<Entry>()
  readonly #ended = deferred()
  #isOver = false
  #failure: { readonly error: unknown } | undefined

  constructor(zk: ZooKeeper, path: string, options: CampaignOptions) {
    this.#zk = zk
    this.#path = path
    this.#options = options
  }

  /** Resolves when `signal` has aborted or the connection has closed. Rejects if a term fails. */
  async run(signal: AbortSignal): Promise<void> {
    const stop = (): void => this.#stop()
    const offs = [
      this.#options.readiness?.onChange(() => this.#requeue()),
      onHandOverNotice(({ election, to }) => election === this.#path && this.#beginHandOver(to)),
    ]
    signal.addEventListener('abort', stop)
    this.#enter(0)
    await this.#ended.promise
    signal.removeEventListener('abort', stop)
    for (const off of offs) off?.()
    reportToAgent({
      type: 'resigned',
      election: this.#path,
      error: this.#failure && nameOf(this.#failure.error),
    })
    if (this.#failure !== undefined) throw this.#failure.error
  }

  get #isReady(): boolean {
    return (this.#options.readiness?.current.state ?? 'ready') === 'ready'
  }

  #enter(priority: number): Entry {
    const { address } = this.#options
    const queued = deferred()
    const entry: Entry = { withdrawn: new AbortController(), queued: queued.promise, wasReady: this.#isReady }
    const announce = (): void =>
      reportToAgent({ type: 'candidate', election: this.#path, address: encodeAddress(address) })
    const election = new ApplicationElection(this.#zk, this.#path, {
      priority,
      data: () => encodeCandidate(address, (entry.wasReady = this.#isReady)),
      onPredecessor: () => {
        queued.resolve()
        announce()
      },
    })
    const serve = async (leadership: Leadership): Promise<void> => {
      announce()
      entry.term = new Term(this.#zk, this.#path, leadership)
      await this.#options.serve(entry.term).finally(() => (entry.term = undefined))
      await entry.handingOver
      // The priority is for one term.
      if (priority > 0) entry.withdrawn.abort()
    }
    this.#entries.add(entry)
    election.lead(serve, { signal: entry.withdrawn.signal, drainTimeoutMs: 0 }).then(
      () => this.#onLeft(entry),
      (error: unknown) => {
        this.#failure ??= { error }
        this.#stop()
        this.#onLeft(entry)
      },
    )
    return entry
  }

  #onLeft(entry: Entry): void {
    this.#entries.delete(entry)
    // Only the end of the connection stops an entry that was not withdrawn.
    if (!entry.withdrawn.signal.aborted) this.#stop()
    if (this.#entries.size > 0) return
    if (this.#isOver) this.#ended.resolve()
    else this.#enter(0)
  }

  #stop(): void {
    this.#isOver = true
    for (const { withdrawn } of this.#entries) withdrawn.abort()
  }

  /** An entry with a priority keeps it. It passes the lead on if it wins while it is not ready. */
  #requeue(): void {
    const [entry, second] = this.#entries
    if (entry === undefined || second !== undefined || entry.term !== undefined) return
    if (entry.handingOver === undefined && entry.wasReady !== this.#isReady) entry.withdrawn.abort()
  }

  #beginHandOver(to: string): void {
    const entry = [...this.#entries].find(({ term, handingOver }) => term?.isAdmitting && !handingOver)
    const fail = (): void => reportToAgent({ type: 'handOverFailed', election: this.#path })
    if (entry === undefined) return fail()
    entry.handingOver = this.#handOver(entry, entry.term!, to)
      .catch(() => false)
      .then(hasMoved => {
        entry.handingOver = undefined
        if (!hasMoved) fail()
      })
  }

  /** Returns whether the candidate has taken over. */
  async #handOver(entry: Entry, term: Term, to: string): Promise<boolean> {
    const { leadership } = term
    if ((await this.#find(to, leadership.signal)) === undefined || !term.isAdmitting || this.#isOver)
      return false
    try {
      await orAborted(this.#enter(1).queued, leadership.signal)
      // Finish the admitted requests first, because some programs exit when their work's signal aborts.
      await term.quiesce(Math.min(this.#options.drainTimeoutMs, QUIESCE_TIMEOUT_MS))
      await term.drain(this.#options.drainTimeoutMs)
      const path = await this.#find(to, leadership.signal)
      return path !== undefined && (await handOver(leadership, path))
    } finally {
      entry.withdrawn.abort()
    }
  }

  /** Returns the znode of the candidate with this address. */
  async #find(address: string, signal: AbortSignal): Promise<string | undefined> {
    const hasAddress = ({ data }: { readonly data: Buffer | null }): boolean => {
      const found = decodeAddress(data)
      return found !== undefined && encodeAddress(found) === address
    }
    for await (const candidates of new LeaderElection(this.#zk, this.#path).observeCandidates({ signal }))
      return candidates.findLast(hasAddress)?.path
    return undefined
  }
}
