import { hostname } from 'node:os'
import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { isRecord } from '@conclave/core'
import { LeaseEndedError } from '../errors.ts'
import type { LeadOptions } from '../lead.ts'
import { LeaderElection, PROCESS, type LeaderElectionOptions, type Leadership } from '../leader-election.ts'

/** The election behind `cluster.election` and `cluster.service`. Its candidates show their host and pid. @internal */
export class ApplicationElection extends LeaderElection {
  readonly #zk: ZooKeeper

  constructor(zk: ZooKeeper, path: string, options: LeaderElectionOptions = {}) {
    const labelled = { ...options, [PROCESS]: { host: hostname(), pid: process.pid } }
    super(zk, path, isRecord(options) ? labelled : options)
    this.#zk = zk
  }

  /** Resolves when the connection closes, so that `void election.lead(work)` leaves no unhandled rejection. */
  override async lead(
    work: (leadership: Leadership) => void | Promise<void>,
    options?: LeadOptions,
  ): Promise<void> {
    const isClosing = (): boolean => shutdownOf(this.#zk).hasBegun('handOver')
    const wasClosing = isClosing()
    try {
      await super.lead(work, options)
    } catch (error) {
      if (wasClosing || !isClosing() || !(error instanceof LeaseEndedError)) throw error
    }
  }
}
