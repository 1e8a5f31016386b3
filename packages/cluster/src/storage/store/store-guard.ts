import { Backoff, deferred, messageOf, orAborted, sleep, UsageError } from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import type { ClusterSource } from '../../base/members/cluster-nodes.ts'
import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { isStoreNotFound } from './store-errors.ts'
import { decodeSetting, NO_STORE, placesOf, type StoreLocation, type StoreSetting } from './store-setting.ts'

/**
 * If the store has not answered after this time, the node may lead. A hung store must not leave the cluster without a
 * leader.
 */
const FIRST_ANSWER_MS = 1_000
const LOOK_AGAIN = { baseMs: 500, maxMs: 10_000 }

const ADVICE =
  "make the store available here, or run 'conclave store set URL', with --abandon if its objects are lost"
/** The peers of a former single hub never see its default store. */
const MIGRATION_ADVICE = 'keep the old hub running until it has moved the content of its store'

export interface StoreGuardOptions extends ClusterSource {
  readonly store: ClusterStore
  readonly canLead: boolean
}

/**
 * Keeps a node from leading while it sees another store than the cluster's. A store that is down does not count as another store.
 * Neither does a folder that vanishes after the node has found it.
 */
export class StoreGuard {
  readonly #options: StoreGuardOptions
  readonly #cache: NodeCache
  #refusing = new AbortController()
  /** Ends the checks of the previous setting. */
  #checking = new AbortController()
  /** Resolves when the node may lead. */
  #permission = deferred()

  constructor(options: StoreGuardOptions) {
    this.#options = options
    this.#cache = new NodeCache(options.zk, options.layout.store)
    for (const name of ['added', 'changed', 'removed'] as const) this.#cache.on(name, () => this.#onSetting())
  }

  async start(): Promise<void> {
    await this.#cache.start()
    if (this.#cache.current === undefined) this.#permit()
  }

  /** Resolves when the node may lead, to a signal that aborts when it no longer may. */
  async permission(signal: AbortSignal): Promise<AbortSignal> {
    do await orAborted(this.#permission.promise, signal)
    while (this.#refusing.signal.aborted)
    return this.#refusing.signal
  }

  close(): Promise<void> {
    this.#checking.abort()
    return this.#cache.close()
  }

  #onSetting(): void {
    const { store, canLead } = this.#options
    this.#checking.abort()
    this.#checking = new AbortController()
    const setting = this.#setting()
    store.meter.location = setting.place && store.urlOf(setting.place)
    store.meter.forgetFailure()
    if (setting.place === undefined || !canLead) return this.#permit()
    // The check rejects only when the setting changes, or the node leaves.
    this.#check(setting, this.#checking.signal).catch(() => {})
  }

  #setting(): StoreSetting {
    const znode = this.#cache.current
    try {
      return znode === undefined ? NO_STORE : decodeSetting(znode.data, this.#options.layout.store)
    } catch {
      // A damaged setting does not keep the node from leading. The leader reports it, and does all work that needs no
      // store.
      return NO_STORE
    }
  }

  /** Resolves when this node has found all places. */
  async #check(setting: StoreSetting, signal: AbortSignal): Promise<void> {
    const { zk, store } = this.#options
    const { clock, random } = zk.platform
    const places = placesOf(setting)
    const advice = setting.isClosing === true && setting.awaitsUrl === true ? MIGRATION_ADVICE : ADVICE
    const backoff = new Backoff(random, LOOK_AGAIN)
    const find = (place: StoreLocation): Promise<void> =>
      store.request(REQUEST_MS, signal, async limit => store.at(place).checkOnce(limit))
    let isSilent = true
    const timer = clock.setTimer(FIRST_ANSWER_MS, () => isSilent && !signal.aborted && this.#permit())
    signal.addEventListener('abort', () => timer.cancel())
    for (;;) {
      const answers = await Promise.allSettled(places.map(find))
      signal.throwIfAborted()
      const errors = answers.flatMap((answer): unknown[] =>
        answer.status === 'rejected' ? [answer.reason] : [],
      )
      const mismatch = errors.find(error => isStoreNotFound(error) || error instanceof UsageError)
      if (mismatch !== undefined) this.#refuse(`${messageOf(mismatch)}; ${advice}`)
      // A failed request keeps an earlier refusal, because it does not show that the node has the right store.
      else if (errors.length === 0 || isSilent) this.#permit()
      isSilent = false
      timer.cancel()
      if (errors.length === 0) return
      await sleep(clock, backoff.nextDelayMs(), signal)
    }
  }

  #permit(): void {
    if (this.#refusing.signal.aborted) {
      this.#options.logger.log('info', 'this node can lead again')
      this.#refusing = new AbortController()
    }
    this.#options.store.meter.refusal = undefined
    this.#permission.resolve()
  }

  #refuse(reason: string): void {
    this.#options.store.meter.refusal = reason
    if (this.#refusing.signal.aborted) return
    this.#options.logger.log('error', 'this node refuses to lead', { reason })
    // Wake the callers that wait on the old promise, so that they wait on the new promise.
    this.#permission.resolve()
    this.#permission = deferred()
    this.#refusing.abort()
  }
}
