import { MAX_TIMER_MS, type Timer } from '@conclave/core'
import type { Term } from '../store/duty.ts'
import { listAll } from './checked-store.ts'
import { LIST_MS, REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { HeldObjects } from './held-objects.ts'
import { HELD, PAGES, termOfObject, VALUES } from './object-names.ts'
import { readStoreHold } from './store-hold.ts'
import type { PresentSetting } from './store-setting.ts'

const SAVE_MS = 60_000

/** Keeps the leader from deleting the objects of a held store. The next leader learns their deadlines from an object in the store. */
export class HoldKeeper {
  readonly #term: Term
  readonly #store: ClusterStore
  readonly #remove: (pages: readonly string[]) => void
  readonly #signal: AbortSignal
  readonly #held = new HeldObjects()
  #saving: Timer | undefined
  #review: { readonly atMs: number; readonly timer: Timer } | undefined

  /** `remove` tries to delete pages again. The sweep of large values does that by itself, because a value can get a new owner. */
  constructor(
    term: Term,
    store: ClusterStore,
    remove: (pages: readonly string[]) => void,
    signal: AbortSignal,
  ) {
    this.#term = term
    this.#store = store
    this.#remove = remove
    this.#signal = signal
    signal.addEventListener('abort', () => {
      this.#saving?.cancel()
      this.#review?.timer.cancel()
    })
  }

  markUsed(names: Iterable<string>): void {
    this.#held.markUsed(names)
  }

  /** Call this when the hold or the setting has changed. */
  review(): void {
    this.#review?.timer.cancel()
    this.#review = undefined
    this.#remove([...this.#held.names].filter(name => termOfObject(name) !== undefined))
  }

  /** Returns those of these unused objects that may be deleted now. Throws the errors of the store and of the servers. */
  async screen(
    names: readonly string[],
    setting: PresentSetting,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const [store, held, { clock }] = [this.#store, this.#held, this.#term.platform]
    // The operator has asked for an empty store.
    const hold = setting.isClosing === true ? undefined : await readStoreHold(this.#term)
    if (hold !== undefined && held.needsInherited)
      held.inherit(await store.request(REQUEST_MS, signal, limit => store.open(setting).get(HELD, limit)))
    if (hold !== undefined && held.needsListing(hold, clock.wallMs())) {
      const list = (folder: string): Promise<string[]> =>
        store.request(LIST_MS, this.#signal, limit => listAll(store.open(setting), folder, limit))
      held.cover(hold, [...(await list(PAGES)), ...(await list(VALUES))])
    }
    signal.throwIfAborted()
    const { due, hasNews, nextDueAtMs } = held.screen(names, hold, clock.wallMs())
    if (hasNews) this.#saving ??= clock.setTimer(SAVE_MS, () => this.#save(setting), { unref: true })
    if (nextDueAtMs < (this.#review?.atMs ?? Infinity)) {
      const delayMs = Math.min(nextDueAtMs - clock.wallMs(), MAX_TIMER_MS)
      this.#review?.timer.cancel()
      this.#review = {
        atMs: nextDueAtMs,
        timer: clock.setTimer(delayMs, () => this.review(), { unref: true }),
      }
    }
    return due
  }

  /** After a failure, the next leader only keeps the objects longer. */
  #save(setting: PresentSetting): void {
    const store = this.#store
    this.#saving = undefined
    store
      .request(REQUEST_MS, this.#signal, limit => store.open(setting).put(HELD, this.#held.encode(), limit))
      .catch(() => {})
  }
}
