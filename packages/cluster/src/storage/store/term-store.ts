import { setMaxListeners } from 'node:events'
import type { Watcher } from '@conclave/client'
import { deferred, orAborted, sleep } from '@conclave/core'
import { CHANGED, MISSING } from '../../base/znodes/damage.ts'
import type { Duty, Term } from '../../base/znodes/duty.ts'
import { untilAnswered, untilFound } from '../../base/znodes/until-answered.ts'
import { listAll } from './checked-store.ts'
import { LIST_MS, REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { ObjectDeleter } from './object-deleter.ts'
import { decodeObject, encodeObject } from './object-frame.ts'
import { pageObjectOf, PAGES, termOfObject } from './object-names.ts'
import { ObjectReads } from './object-reads.ts'
import { Retries, SLOW_MS } from './retries.ts'
import { healSetting } from './spare-setting.ts'
import { createStoreHold } from './store-hold.ts'
import { placesOf, type PresentSetting } from './store-setting.ts'
import { StoreUpkeep } from './store-upkeep.ts'
import { below } from './store-url.ts'
import type { Found, TermObjects } from './term-objects.ts'
import { ValueSweep, type SweptValues } from './value-sweep.ts'

/** The delay of a term's first sweep. Parsing the list of a large store takes seconds, and would hold up the first outcomes. */
export const FIRST_SWEEP_MS = 3_000

export interface TermStoreOptions extends Term {
  readonly firstTicket: number
  /** If absent, the term behaves as in a cluster without a store. */
  readonly store?: ClusterStore | undefined
  /** The store that the cluster gets if it has none, or only the default. */
  readonly storeUrl?: string | undefined
  readonly values?: SweptValues | undefined
  /** Default: `FIRST_SWEEP_MS`. */
  readonly sweepAfterMs?: number | undefined
}

/** The leader's duty to the cluster's store. It follows the setting, and never makes the term wait for the store. */
export class TermStore implements TermObjects, Duty {
  readonly #options: TermStoreOptions
  readonly #onEmpty: () => Promise<void>
  readonly #retries: Retries
  readonly #reads: ObjectReads
  readonly #closing = new AbortController()
  readonly #listeners: (() => void)[] = []
  /** Resolves after the first look at the setting. */
  readonly #started = deferred()
  readonly #deleter: ObjectDeleter | undefined
  #setting: PresentSetting | undefined
  #upkeep: StoreUpkeep | undefined
  /** Aborts when the setting changes. */
  #version = new AbortController()
  #settingChange = deferred()
  #isFollowing = false
  #isFollowingHold = false
  #nextPage: number | undefined
  /** The pages that the ledger had when the term began. */
  #named: ReadonlySet<string> | undefined
  #writesInFlight = 0
  #told: Partial<Pick<TermObjects, 'isOpen' | 'isClosing' | 'trouble' | 'obstacle'>> = {}

  /** A closing store is turned off only after `onEmpty` has resolved. */
  constructor(options: TermStoreOptions, onEmpty: () => Promise<void> = () => Promise.resolve()) {
    this.#onEmpty = onEmpty
    this.#options = options
    this.#retries = new Retries(options.platform, () => this.#tell())
    this.#reads = new ObjectReads({
      platform: options.platform,
      get: name =>
        this.#send(
          isPresent,
          async (store, setting, limit) => setting.place && store.open(setting).get(name, limit),
        ),
      check: timeoutMs =>
        this.#send(
          isPresent,
          (store, setting, limit) =>
            Promise.all(placesOf(setting).map(place => store.at(place).check(limit))),
          timeoutMs,
        ),
      onChange: () => this.#tell(true),
      signal: this.#closing.signal,
    })
    this.#deleter =
      options.store &&
      new ObjectDeleter({
        term: options,
        store: options.store,
        retries: this.#retries,
        signal: this.#closing.signal,
        untilSettled: signal => this.#untilSetting(isSettled, signal),
        onDeleted: () => this.#finishClosing(),
      })
    setMaxListeners(0, this.#closing.signal)
  }

  get isOpen(): boolean {
    return isOwn(this.#setting) && !this.isClosing
  }

  get isClosing(): boolean {
    return this.#setting?.isClosing === true
  }

  get trouble(): string | undefined {
    return this.#reads.trouble
  }

  get unreadable(): ReadonlyMap<string, string> {
    return this.#reads.unreadable
  }

  get #anyTrouble(): string | undefined {
    return this.trouble ?? this.#retries.trouble
  }

  get obstacle(): string | undefined {
    if (this.#anyTrouble !== undefined) return `the store does not answer: ${this.#anyTrouble}`
    if (this.#setting?.place === undefined || this.isClosing)
      return `the cluster has no store: ${this.#howToAddStore}`
    return undefined
  }

  get #howToAddStore(): string {
    if (this.#options.store?.isPeer !== true) return "see 'conclave store set'"
    return this.#setting === undefined || this.#setting.awaitsUrl === true
      ? "start the hubs with --store URL, or run 'conclave store set URL'"
      : "run 'conclave store set URL', because --store has no effect after 'conclave store off'"
  }

  /** Resolves when `isOpen` and `isClosing` are up to date. It asks only ZooKeeper. */
  start(): Promise<void> {
    const { store, layout } = this.#options
    if (store === undefined) return Promise.resolve()
    if (!this.#isFollowing) {
      this.#isFollowing = true
      const read = (watch: Watcher): Promise<PresentSetting | undefined> =>
        this.#readSetting(store, watch).catch((error: unknown) => {
          // Let the term start anyway. A damaged setting stops only the work that needs the store.
          this.#started.resolve()
          throw error
        })
      this.#follow(layout.store, async watch => {
        const setting = await this.#retries.run(() => read(watch), this.#closing.signal)
        if (setting?.place !== undefined && !this.#isFollowingHold) this.#followHold()
        this.#apply(store, setting)
      })
    }
    return this.#started.promise
  }

  close(): void {
    this.#closing.abort()
    this.#version.abort()
    this.#started.resolve()
    this.#options.store?.meter.noteTerm(undefined, [])
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  async write(data: Uint8Array): Promise<string> {
    // The numbers of pages begin at random, because a copy of the cluster may have a term with the same ticket.
    this.#nextPage ??= Buffer.from(this.#options.platform.random.bytes(5)).readUIntBE(0, 5)
    const name = pageObjectOf(this.#options.firstTicket, this.#nextPage++)
    this.#writesInFlight++
    try {
      const frame = await encodeObject(name, data)
      const put = (): Promise<void> =>
        this.#send(isOwn, async (store, setting, limit) => {
          await this.#deleter!.awaitClaim(setting, limit)
          await store.open(setting).put(name, frame, limit)
        })
      await this.#retries.run(put, this.#closing.signal, SLOW_MS)
      this.#deleter!.markWritten()
      return name
    } finally {
      this.#writesInFlight--
    }
  }

  async read(name: string, onUnreadable?: () => void): Promise<Found> {
    const frame = await this.#reads.read(name, onUnreadable)
    if (frame === undefined) return { problem: MISSING }
    const data = await decodeObject(name, frame)
    return data === undefined ? { problem: CHANGED } : { data }
  }

  /** Makes one attempt. Rejects while the objects move, because a list can miss them then. */
  listPages(): Promise<readonly string[]> {
    return this.#send(
      isSettled,
      (store, setting, limit) => listAll(store.open(setting), PAGES, limit),
      LIST_MS,
    )
  }

  remove(names: readonly string[]): void {
    this.#reads.forget(names)
    this.#deleter?.removePages(names)
  }

  sweep(named: ReadonlySet<string>): void {
    const { store, firstTicket, platform, sweepAfterMs = FIRST_SWEEP_MS } = this.#options
    if (store === undefined) return
    this.#named = named
    this.#deleter!.markUsed(named)
    this.#run(async () => {
      const { signal } = this.#closing
      const list = async (): Promise<readonly string[]> => {
        const setting = await this.#untilSetting(isSettled, signal)
        return store.request(LIST_MS, signal, limit => listAll(store.open(setting), PAGES, limit))
      }
      await sleep(platform.clock, sweepAfterMs, signal)
      const names = await this.#retries.run(list, signal)
      this.remove(names.filter(name => (termOfObject(name) ?? Infinity) < firstTicket && !named.has(name)))
    })
  }

  describe(name: string): string {
    const place = this.#setting?.place
    return place === undefined ? name : below(this.#options.store!.locationOf(place), name)
  }

  async #readSetting(store: ClusterStore, watch: Watcher): Promise<PresentSetting | undefined> {
    const { zk, logger } = this.#options
    const path = await untilAnswered(zk, () => healSetting(this.#options), this.#closing.signal)
    if (path !== undefined) logger.log('warn', 'a damaged setting of the store is written again', { path })
    return store.read(this.#closing.signal, watch)
  }

  #followHold(): void {
    const { zk, layout } = this.#options
    this.#isFollowingHold = true
    this.#follow(layout.storeHold, async watch => {
      const look = (): Promise<unknown> =>
        createStoreHold(this.#options).then(() => zk.exists(layout.storeHold, { watch }))
      await this.#retries.run(() => untilAnswered(zk, look, this.#closing.signal), this.#closing.signal)
      this.#deleter!.review()
    })
  }

  /** Makes one attempt, and repeats it only if the setting changes meanwhile. */
  async #send<T>(
    fits: (setting: PresentSetting | undefined) => boolean,
    request: (store: ClusterStore, setting: PresentSetting, limit: AbortSignal) => Promise<T>,
    timeoutMs = REQUEST_MS,
  ): Promise<T> {
    const { store, layout } = this.#options
    await this.start()
    for (;;) {
      const [setting, { signal }] = [this.#setting, this.#version]
      this.#closing.signal.throwIfAborted()
      if (!fits(setting))
        throw new Error(`the cluster has objects, but ${layout.store} names no store for them`)
      try {
        const answer = await store!.request(timeoutMs, signal, limit => request(store!, setting!, limit))
        if (!signal.aborted) return answer
      } catch (error) {
        if (!signal.aborted) throw error
      }
    }
  }

  async #untilSetting(
    fits: (setting: PresentSetting | undefined) => boolean,
    signal: AbortSignal,
  ): Promise<PresentSetting> {
    while (!fits(this.#setting)) await orAborted(this.#settingChange.promise, signal)
    return this.#setting!
  }

  #apply(store: ClusterStore, setting: PresentSetting | undefined): void {
    this.#closing.signal.throwIfAborted()
    const previous = this.#version
    const { signal } = (this.#version = new AbortController())
    setMaxListeners(0, signal)
    this.#setting = setting
    previous.abort()
    this.#settingChange.resolve()
    this.#settingChange = deferred()
    const { storeUrl: wantedUrl, values } = this.#options
    const isUnused = (name: string): boolean => this.#deleter!.isUnused(name) || this.#isOrphan(name)
    this.#deleter!.doubtValues()
    const parts = { term: this.#options, store, retries: this.#retries, wantedUrl, isUnused }
    const upkeep = (this.#upkeep = new StoreUpkeep(parts, setting, signal))
    this.#run(() => upkeep.run(), signal)
    if (values !== undefined && isSettled(setting)) {
      const remove = (names: readonly string[], limit: AbortSignal): Promise<ReadonlySet<string>> =>
        this.#deleter!.removeValues(names, limit)
      const markUsed = (names: readonly string[]): void => this.#deleter!.markUsed(names)
      this.#run(() => new ValueSweep({ ...parts, values, remove, markUsed }, setting!, signal).run(), signal)
    }
    this.#deleter!.review()
    this.#finishClosing()
    this.#tell()
    this.#started.resolve()
  }

  /**
   * Whether another term wrote the page, and the loaded ledger lacks it. Do not delete a page for this: a later term
   * may own it.
   */
  #isOrphan(name: string): boolean {
    const { firstTicket } = this.#options
    return (termOfObject(name) ?? firstTicket) !== firstTicket && this.#named?.has(name) === false
  }

  #finishClosing(): void {
    if (this.isClosing && isSettled(this.#setting) && this.#writesInFlight === 0)
      this.#run(() => this.#upkeep!.finishClosing(this.#onEmpty), this.#version.signal)
  }

  /** Calls `look` now, and again whenever the watcher that it has set on `path` fires. */
  #follow(path: string, look: (watch: Watcher) => Promise<void>): void {
    this.#run(() => untilFound(this.#options.zk, [path], look, this.#closing.signal))
  }

  #run(work: () => Promise<void>, signal: AbortSignal = this.#closing.signal): void {
    work().catch((error: unknown) => {
      if (!signal.aborted) this.#options.onFailure(error)
    })
  }

  #tell(haveReadsChanged = false): void {
    const { isOpen, isClosing, obstacle } = this
    const trouble = this.#anyTrouble
    const { logger, store } = this.#options
    const told = this.#told
    if (this.#closing.signal.aborted) return
    const isSame = isOpen === told.isOpen && isClosing === told.isClosing && obstacle === told.obstacle
    if (isSame && !haveReadsChanged) return
    this.#told = { isOpen, isClosing, trouble, obstacle }
    store?.meter.noteTerm(trouble, [...this.unreadable.keys()])
    if (told.trouble === undefined && trouble !== undefined)
      logger.log('warn', 'the store does not answer', { reason: trouble })
    if (told.trouble !== undefined && trouble === undefined) logger.log('info', 'the store answers again')
    for (const listener of this.#listeners) listener()
  }
}

function isPresent(setting: PresentSetting | undefined): boolean {
  return setting !== undefined
}

function isOwn(setting: PresentSetting | undefined): boolean {
  return setting?.place !== undefined && !setting.isCopied
}

/** Whether all objects are in the cluster's own place. */
function isSettled(setting: PresentSetting | undefined): boolean {
  return isOwn(setting) && setting!.earlier.length === 0
}
