import type { Agent } from '@conclave/cluster'
import { Backoff, codeOf, nodeClock, nodePlatform, sleep } from '@conclave/core'
import type { DaemonContext } from '../events.ts'

/** How long the report of a start waits for the dashboard's address. */
const OBSERVER_TIMEOUT_MS = 10_000

/** These are codes, because an error that a hub relays loses its class. */
const OUTAGE_CODES = new Set([
  'CONNECTION_LOSS',
  'SESSION_EXPIRED',
  'OPERATION_TIMEOUT',
  'REQUEST_TIMEOUT',
  'THROTTLED',
  'SYSTEM_ERROR',
  'HUB_UNREACHABLE',
])

/** Passes each part to `keep`. */
type Open = (keep: (part: AsyncDisposable) => void) => Promise<void>

/**
 * Runs what `up` does besides supervising, such as its dashboard. These parts need the servers, so they open in the background.
 * They never delay a shutdown, and an outage of the servers cannot end the replicas through them.
 */
export class Observer implements AsyncDisposable {
  /** Resolves when the parts are open, when that is not to be expected soon, or at a shutdown, which is no failure. */
  readonly settled: Promise<void>
  /** Rejects if `up` must exit. */
  readonly failed: Promise<never>
  readonly #parts: AsyncDisposable[] = []

  constructor(agents: readonly Agent[], { emit, signal }: DaemonContext, open: Open) {
    const isOffline = agents.some(agent => agent.isOffline)
    const opening = Promise.all(agents.map(({ registered }) => registered)).then(async () => {
      if (isOffline) emit({ type: 'online' })
      await this.#open(open, signal).catch((error: unknown) => {
        if (!isOffline || signal.aborted) throw error
        emit({ type: 'observerFailed', error })
      })
    })
    this.failed = new Promise((_resolve, reject) => {
      opening.catch(reject)
      for (const { revoked } of agents) void revoked.then(reject)
    })
    this.failed.catch(() => {})
    this.settled = isOffline
      ? Promise.resolve()
      : Promise.race([opening, sleep(nodeClock, OBSERVER_TIMEOUT_MS, signal).catch(() => {})])
  }

  /** Begins again after an outage of the servers or the hub. */
  async #open(open: Open, signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(nodePlatform.random)
    for (;;) {
      try {
        return await open(part => this.#parts.unshift(part))
      } catch (error) {
        if (!OUTAGE_CODES.has(codeOf(error) ?? '')) throw error
      }
      await this.#closeParts()
      await sleep(nodeClock, backoff.nextDelayMs(), signal)
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#closeParts()
  }

  async #closeParts(): Promise<void> {
    for (const part of this.#parts.splice(0)) await part[Symbol.asyncDispose]()
  }
}
