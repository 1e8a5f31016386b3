import { deferred, messageOf, orAborted, sleep, type Logger } from '@conclave/core'
import type { ClusterStore } from './cluster-store.ts'
import { probeStore, type Failures, type Probe } from './store-probe.ts'
import type { StoreLocation } from './store-setting.ts'

const PROBE_MS = 3_000
const MAX_PROBED_OBJECTS = 2
/**
 * A leader resigns only if one node does better in this many probes in a row. A flaky store can favour any node
 * briefly.
 */
const ROUNDS = 3
const ROUND_MS = 300
const LOOK_AGAIN_MS = 3_000
/** The least time between two resignations of a node. It doubles, until the node has not resigned for an hour. */
const REST = { firstMs: 5_000, maxMs: 600_000, forgetMs: 3_600_000 }

export interface StoreWatchOptions {
  readonly store: ClusterStore
  readonly logger: Logger
  /** The option `store` of this node. */
  readonly wantedUrl: string | undefined
  /** Asks the other candidates to run the probe, and resolves to their answers by node id. Empty unless this node leads. */
  readonly askCandidates: (place: StoreLocation, probe: Probe) => Promise<ReadonlyMap<string, Failures>>
  /** If set, a good probe does not clear the meter, whose failure may come from the `valueStore`. */
  readonly hasValueStore: boolean
  readonly resign: () => void
}

/**
 * Probes the store after a failure, until it works again. A leader resigns for a candidate that can do all that the
 * leader can, and more. So an outage that hits all nodes changes no leader. The node stays a candidate, and leads again
 * if the others die.
 */
export class StoreWatch {
  readonly #options: StoreWatchOptions
  #rest = { sinceMs: -Infinity, forMs: 0 }

  constructor(options: StoreWatchOptions) {
    this.#options = options
  }

  /** Rejects when the signal aborts. */
  async run(signal: AbortSignal): Promise<never> {
    const { store, logger } = this.#options
    const { meter, clock } = store
    let trouble = deferred()
    meter.onTrouble = () => trouble.resolve()
    for (;;) {
      if (meter.report().trouble === undefined) await orAborted(trouble.promise, signal)
      trouble = deferred()
      const { failures } = meter.report()
      const works = await this.#look(signal).catch((error: unknown) => {
        logger.log('debug', 'the store is not probed', { reason: messageOf(error) })
      })
      await sleep(clock, LOOK_AGAIN_MS, signal)
      if (works !== true) trouble.resolve()
      // The probe clears the failure, because a node that has resigned may never send another request.
      else if (meter.report().failures === failures && !this.#options.hasValueStore) meter.forgetFailure()
    }
  }

  /** Resolves to whether this node can use the store. */
  async #look(signal: AbortSignal): Promise<boolean> {
    const { store, logger, askCandidates, resign } = this.#options
    const place = await this.#place(signal)
    if (place === undefined) return true
    const probe = { timeoutMs: PROBE_MS, objects: store.meter.unreadablePages.slice(0, MAX_PROBED_OBJECTS) }
    let better: readonly string[] | undefined
    for (let round = 1; ; round++) {
      const own = await probeStore(store, place, probe)
      const [reason] = Object.values(own)
      if (reason === undefined) return true
      if (store.clock.nowMs() < this.#rest.sinceMs + this.#rest.forMs) return false
      const answers = await askCandidates(place, probe)
      better = (better ?? [...answers.keys()]).filter(id => isBetter(answers.get(id) ?? own, own))
      if (better.length === 0) return false
      if (round === ROUNDS) {
        logger.log('warn', 'this leader cannot use the store, so another node leads', { reason })
        this.#beginRest()
        resign()
        return false
      }
      await sleep(store.clock, ROUND_MS, signal)
    }
  }

  async #place(signal: AbortSignal): Promise<StoreLocation | undefined> {
    const { store, wantedUrl } = this.#options
    const setting = await store.read(signal)
    const awaitsStore = setting === undefined || setting.place?.isDefault === true
    return awaitsStore && wantedUrl !== undefined ? { url: wantedUrl, id: '' } : setting?.place
  }

  #beginRest(): void {
    const nowMs = this.#options.store.clock.nowMs()
    const { sinceMs, forMs } = this.#rest
    const isRecent = nowMs - sinceMs < REST.forgetMs
    this.#rest = { sinceMs: nowMs, forMs: isRecent ? Math.min(2 * forMs, REST.maxMs) : REST.firstMs }
  }
}

/**
 * Whether the other node has only some of this node's failures. Two nodes with different failures are not
 * comparable, so neither resigns for the other.
 */
function isBetter(theirs: Failures, own: Failures): boolean {
  const failed = Object.keys(theirs)
  return failed.length < Object.keys(own).length && failed.every(what => what in own)
}
