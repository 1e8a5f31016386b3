import type { ZooKeeper } from '@conclave/client'
import type { ProblemFacts } from '@conclave/cluster'
import type { Clock } from '@conclave/core'
import type { ServerMonitor } from '../servers/server-monitor.ts'
import { findLocks } from '../znodes/find-locks.ts'
import { Probe } from './probe.ts'

const REST_MS = 3_000
const MAX_REST_MS = 30_000

/** The search for deadlocks walks the tree, so it rests 50 times as long as it takes. */
function restAfterSearch(searchMs: number): number {
  return Math.min(MAX_REST_MS, Math.max(REST_MS, 50 * searchMs))
}

/** The facts that no event reports: the states of the servers, and deadlocks. */
export class ServerFacts {
  readonly #zk: ZooKeeper
  readonly #servers: Probe<ProblemFacts['servers']>
  readonly #deadlocks: Probe<ProblemFacts['deadlocks']>
  /** The state of the connection at the last `refresh`. */
  #connection: ProblemFacts['connection']

  constructor(zk: ZooKeeper, monitor: ServerMonitor, clock: Clock) {
    this.#zk = zk
    this.#connection = zk.state
    this.#servers = new Probe(
      clock,
      () => REST_MS,
      async () => (await monitor.servers()).servers,
    )
    this.#deadlocks = new Probe(clock, restAfterSearch, async () => (await findLocks(zk, '/')).cycles)
  }

  get current(): Pick<ProblemFacts, 'connection' | 'servers' | 'deadlocks'> {
    const connection = this.#zk.state
    const servers = connection === this.#connection ? this.#servers.result : undefined
    return { connection, servers: servers ?? [], deadlocks: this.#deadlocks.result ?? [] }
  }

  /** Starts the reads that are due. While nobody looks, the gateway asks only for the cause of an outage. */
  refresh(isWatched: boolean): void {
    const connection = this.#zk.state
    if (connection !== this.#connection) this.#servers.reset()
    this.#connection = connection
    if (connection === 'closed') return
    if (isWatched || connection !== 'connected') void this.#servers.refresh()
    if (isWatched && connection === 'connected') void this.#deadlocks.refresh()
  }
}
