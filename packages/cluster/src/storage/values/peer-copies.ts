import { sleep } from '@conclave/core'
import type { ClusterStore } from '../store/cluster-store.ts'
import { StoreUnavailableError } from '../store/store-errors.ts'
import { SlowNodes } from './slow-nodes.ts'

export const PEER_COUNT = 3
/** How long a write waits for a second hub. It outlasts a failover, and the session of a lost hub. */
const SECOND_COPY_TIMEOUT_MS = 20_000
const COPY_RETRY_DELAY_MS = 500

/** How many needed values only one hub has, or why that is unknown. */
export type CopyCount =
  | { readonly singles: number; readonly whyUnknown?: undefined }
  | { readonly singles?: undefined; readonly whyUnknown: string }

/** The rule of three hubs that run their own servers: without a store, two hubs must have each large value. */
export class PeerCopies {
  /** The latest result of the `CopyCensus`. */
  count: CopyCount = { whyUnknown: 'the first check has not finished' }
  readonly slowNodes: SlowNodes
  readonly #store: ClusterStore
  /** All writes share one deadline. They queue behind each other, so separate timeouts would add up. */
  #shortage: { readonly deadlineMs: number; lastFailureMs: number } | undefined

  constructor(store: ClusterStore) {
    this.#store = store
    this.slowNodes = new SlowNodes(store.clock)
  }

  /** A closing store takes no values, so it counts as none. */
  async isStoreless(signal?: AbortSignal): Promise<boolean> {
    const setting = await this.#store.read(signal)
    return setting?.place === undefined || setting.isClosing === true
  }

  async isStoreClosing(signal: AbortSignal): Promise<boolean> {
    return (await this.#store.read(signal))?.isClosing === true
  }

  onReplicated(): void {
    this.#shortage = undefined
  }

  /** Waits before the next attempt at a second copy. Throws `StoreUnavailableError` after the timeout. */
  async awaitRetry(cause: string, signal: AbortSignal | undefined): Promise<void> {
    const { clock } = this.#store
    const nowMs = clock.nowMs()
    if (this.#shortage === undefined || nowMs - this.#shortage.lastFailureMs > SECOND_COPY_TIMEOUT_MS)
      this.#shortage = { deadlineMs: nowMs + SECOND_COPY_TIMEOUT_MS, lastFailureMs: nowMs }
    this.#shortage.lastFailureMs = nowMs
    if (nowMs < this.#shortage.deadlineMs) return sleep(clock, COPY_RETRY_DELAY_MS, signal)
    const message = `without a store, two hubs must keep each large value, but ${cause}`
    throw Object.assign(new StoreUnavailableError(message), { message })
  }
}
