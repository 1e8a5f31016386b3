import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { ClosedError, deferred, orAborted, sleep, UsageError, type Timer } from '@conclave/core'
import { ApplicationElection, LeaseEndedError, type Leadership } from '@conclave/recipes'
import { NotLeaderError, ServiceUnavailableError } from '../errors.ts'
import type { Address } from '../provider/service-request.ts'
import { encodeAddress, senderOf } from './leader-address.ts'
import type { ServiceLeadOptions } from './service.ts'

interface Candidacy {
  readonly address: Address
  readonly noticeMs: number
}

interface Term {
  readonly leadership: Leadership
  /** Aborts when the term admits no more requests. */
  readonly ending: AbortController
  readonly requests: Set<Promise<unknown>>
}

type Work = (leadership: Leadership) => unknown

/**
 * Campaigns for a service, and admits requests while it leads. It resigns in the first step of a shutdown, while its port is
 * still open. It first finishes the admitted requests, so they never overlap those of the next leader.
 */
export class ServiceLeader {
  /** Set once the instance has registered. */
  candidacy: Candidacy | undefined
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #name: string
  #isCampaigning = false
  #term: Term | undefined

  constructor(zk: ZooKeeper, path: string, name: string) {
    this.#zk = zk
    this.#path = path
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
    const { address, noticeMs } = this.candidacy
    const shutdown = shutdownOf(this.#zk)
    const { clock } = shutdown.settings
    const { signal, drainTimeoutMs = shutdown.settings.drainTimeoutMs } = options
    if (signal?.aborted === true || shutdown.endsProcess) return
    if (shutdown.hasBegun('leave')) throw new ClosedError(`the connection of the service ${this.#name}`)
    if (this.#isCampaigning) throw new UsageError(`this connection is already a candidate for ${this.#name}`)
    // The election's own stop would abort the signal of the admitted requests, so it comes only after them.
    const resign = new AbortController()
    let draining: Timer | undefined
    const stop = (reason: 'closed' | 'released'): void => {
      if (this.#term === undefined) return resign.abort()
      draining ??= clock.setTimer(drainTimeoutMs, () => resign.abort())
      this.#term.ending.abort(new LeaseEndedError(`the leadership of ${this.#path}`, reason))
    }
    const serve = async (leadership: Leadership): Promise<void> => {
      await this.#serveTerm(leadership, work)
      if (draining !== undefined) resign.abort()
    }
    const election = new ApplicationElection(this.#zk, this.#path, { data: encodeAddress(address) })
    const leading = election.lead(serve, { signal: resign.signal, drainTimeoutMs: 0 })
    const forget = shutdown.add('leave', async () => {
      stop('closed')
      await leading.catch(() => {})
      if (draining !== undefined) await sleep(clock, noticeMs)
    })
    const onAbort = (): void => stop('released')
    signal?.addEventListener('abort', onAbort)
    this.#isCampaigning = true
    try {
      await leading
    } finally {
      this.#isCampaigning = false
      this.#term = undefined
      draining?.cancel()
      forget()
      signal?.removeEventListener('abort', onAbort)
    }
    // The code after `await lead()` may close what the last requests and tasks still need.
    if (shutdown.hasBegun('leave') && !shutdown.hasBegun('handOver'))
      await orAborted(new Promise<void>(resolve => shutdown.add('handOver', resolve)), signal).catch(() => {})
  }

  /** See `Service.asLeader`. */
  async admit<Result>(work: (leadership: Leadership) => Result | Promise<Result>): Promise<Result> {
    if (typeof work !== 'function') throw new UsageError('asLeader needs a function')
    const term = this.#term
    if (term === undefined || term.ending.signal.aborted || !term.leadership.isHeld())
      throw new NotLeaderError(this.#name, this.candidacy && senderOf(this.#path, this.candidacy.address))
    const finished = deferred()
    term.requests.add(finished.promise)
    try {
      return await work(term.leadership)
    } catch (cause) {
      if (!(cause instanceof NotLeaderError)) throw cause
      // This request has started, so its caller must not repeat it.
      throw new ServiceUnavailableError(`a nested asLeader has failed: ${cause.message}`, {
        outcome: 'unknown',
        cause,
      })
    } finally {
      term.requests.delete(finished.promise)
      finished.resolve()
    }
  }

  async #serveTerm(leadership: Leadership, work: Work): Promise<void> {
    if (!leadership.isHeld()) return
    const term: Term = { leadership, ending: new AbortController(), requests: new Set() }
    const { signal } = term.ending
    const ended = new Promise(resolve => signal.addEventListener('abort', resolve))
    leadership.signal.addEventListener('abort', () => term.ending.abort(leadership.signal.reason))
    this.#term = term
    try {
      await work({ ...leadership, signal })
      await ended
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      term.ending.abort()
      await orAborted(Promise.all(term.requests), leadership.signal).catch(() => {
        if (term.requests.size > 0)
          shutdownOf(this.#zk).warn('a leadership ends before its requests have finished', {
            path: this.#path,
          })
      })
      if (this.#term === term) this.#term = undefined
    }
  }
}
