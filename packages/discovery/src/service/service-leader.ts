import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { UsageError, type Timer } from '@conclave/core'
import type { Leadership } from '@conclave/recipes'
import { NotLeaderError } from '../errors.ts'
import { Campaign } from './campaign.ts'
import { mayStart, resignAtShutdown, untilRequestsDrained, type Candidacy } from './candidacy.ts'
import { serveUntilHandover } from './handover.ts'
import { senderOf } from './leader-address.ts'
import type { ServicePaths } from './ready-candidates.ts'
import type { ServiceLeadOptions } from './service.ts'
import { HANDING_OVER_HEADER } from './term-route.ts'
import type { Term, Work } from './term.ts'

/**
 * Campaigns for a service, and admits requests while it leads. It resigns in the first step of a shutdown, while its port is
 * still open. It first waits for its work and the admitted requests. Only those that outlast `drainTimeoutMs` overlap the next leader.
 */
export class ServiceLeader {
  /** Set once the instance has registered. */
  candidacy: Candidacy | undefined
  readonly #zk: ZooKeeper
  readonly #paths: ServicePaths
  readonly #path: string
  readonly #name: string
  #isCampaigning = false
  /** Set from the win until the leadership may be released. A winner that passes the lead on never serves this term. */
  #elected: Term | undefined
  /** Set while the term is served. */
  #term: Term | undefined

  constructor(zk: ZooKeeper, paths: ServicePaths, name: string) {
    this.#zk = zk
    this.#paths = paths
    this.#path = paths.election
    this.#name = name
  }

  get isCampaigning(): boolean {
    return this.#isCampaigning
  }

  async lead(work: Work, options: ServiceLeadOptions): Promise<void> {
    if (this.candidacy === undefined)
      throw new UsageError(
        `await register before lead, because the callers of ${this.#name} need its leader's address`,
      )
    const { address, noticeMs, readiness, survey } = this.candidacy
    const shutdown = shutdownOf(this.#zk)
    const { clock } = shutdown.settings
    const { signal, preferReady = true, drainTimeoutMs = shutdown.settings.drainTimeoutMs } = options
    if (!mayStart(this.#zk, this.#name, signal)) return
    if (this.#isCampaigning) throw new UsageError(`this connection is already a candidate for ${this.#name}`)
    // The election's own stop would abort the signal of the admitted requests, so it comes only after them.
    const resign = new AbortController()
    let draining: Timer | undefined
    const stopping = new AbortController()
    const stop = (reason: 'closed' | 'released'): void => {
      if (this.#elected === undefined) return resign.abort()
      draining ??= clock.setTimer(drainTimeoutMs, () => resign.abort())
      this.#elected.end(reason)
      stopping.abort()
    }
    const handover = {
      zk: this.#zk,
      paths: this.#paths,
      readiness,
      survey,
      drainTimeoutMs,
      stopping: stopping.signal,
    }
    const serve = async (term: Term): Promise<void> => {
      const serveTerm = (): Promise<void> => this.#serveTerm(term, work)
      this.#elected = term
      try {
        await (preferReady ? serveUntilHandover(handover, term, serveTerm) : serveTerm())
      } finally {
        if (this.#elected === term) this.#elected = undefined
      }
      if (draining !== undefined) resign.abort()
    }
    const campaign = { address, readiness: preferReady ? readiness : undefined, drainTimeoutMs, serve }
    const leading = new Campaign(this.#zk, this.#path, campaign).run(resign.signal)
    const forget = resignAtShutdown(this.#zk, leading, noticeMs, () => {
      stop('closed')
      return draining !== undefined
    })
    const onAbort = (): void => stop('released')
    signal?.addEventListener('abort', onAbort)
    this.#isCampaigning = true
    try {
      await leading
    } finally {
      this.#isCampaigning = false
      this.#elected = undefined
      this.#term = undefined
      draining?.cancel()
      forget()
      signal?.removeEventListener('abort', onAbort)
    }
    await untilRequestsDrained(this.#zk, signal)
  }

  /** See `Service.asLeader`. */
  async admit<Result>(work: (leadership: Leadership) => Result | Promise<Result>): Promise<Result> {
    if (typeof work !== 'function') throw new UsageError('asLeader needs a function')
    const term = this.#term
    if (term?.isAdmitting === true) return term.track(() => work(term.leadership))
    const error = new NotLeaderError(
      this.#name,
      this.candidacy && senderOf(this.#path, this.candidacy.address),
    )
    if (term?.isQuiescing === true) Object.assign(error.headers, { [HANDING_OVER_HEADER]: 'true' })
    throw error
  }

  async #serveTerm(term: Term, work: Work): Promise<void> {
    this.#term = term
    try {
      await term.serve(work)
    } finally {
      if (this.#term === term) this.#term = undefined
    }
  }
}
