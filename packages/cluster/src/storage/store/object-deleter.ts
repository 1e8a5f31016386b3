import { setMaxListeners } from 'node:events'
import { deferred, orAborted } from '@conclave/core'
import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import type { Term } from '../../base/znodes/duty.ts'
import { inParallel } from '../../base/znodes/in-parallel.ts'
import { awaitBackups } from '../../base/znodes/restoring.ts'
import { Chore } from './chore.ts'
import { StoreClaimKeeper } from './claim-keeper.ts'
import { DELETES_PER_REQUEST, REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { DELETED_EARLY, measure, readRules, SIZES_IN_FLIGHT } from './keeping-rules.ts'
import { HELD, termOfObject } from './object-names.ts'
import { readersOf } from './place-readers.ts'
import { objectsAt } from './retired-places.ts'
import type { Retries } from './retries.ts'
import { LOOK_MS, NOTICE_MS } from './store-keeping.ts'
import type { PresentSetting } from './store-setting.ts'
import { dueAmong, UnusedObjects, type KeepingRules, type Limit } from './unused-objects.ts'

const REST_MS = 1_000
/** The pause between two saves of `HELD` grows by this much per entry. `MAX_UNUSED` entries make five minutes. */
const SAVE_MS_PER_ENTRY = 3
/**
 * An inherited entry is dropped unless a sweep confirms it within this time. By then, sweeps have found all unused
 * objects.
 */
const INHERIT_MS = 3_600_000
const WARN_MS = 3_600_000

export interface DeleterParts {
  readonly term: Term
  readonly store: ClusterStore
  readonly retries: Retries
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
  /**
   * Resolves when all objects are in the cluster's own place. Deletions wait for that, because a move would
   * copy the deleted objects back.
   */
  readonly untilSettled: (signal: AbortSignal) => Promise<PresentSetting>
  /** Called when more objects may have become unused, or have been deleted. */
  readonly onDeleted: () => void
}

/** The unused objects of one place. `saved` describes the last write of their list, `HELD`. */
interface Book {
  readonly location: string
  readonly unused: UnusedObjects
  /** When the unconfirmed entries began to wait for a sweep. See `INHERIT_MS`. */
  doubtedAtMs: number
  saved: { readonly revision: number; readonly atMs: number }
}

/** Keeps unused objects for snapshots of the servers, and then deletes them if the place still belongs to this history. */
export class ObjectDeleter {
  readonly #parts: DeleterParts
  readonly #claims: StoreClaimKeeper
  readonly #chore: Chore
  /**
   * The changes that the book does not know yet: pages that have become unused, and objects that are in use.
   */
  readonly #unnamed = new Set<string>()
  readonly #used = new Set<string>()
  #book: Book | undefined
  #warnedAtMs = -Infinity

  constructor(parts: DeleterParts) {
    const { term, store, retries, signal } = parts
    this.#parts = parts
    this.#claims = new StoreClaimKeeper(term, store, signal)
    this.#chore = new Chore(() => retries.run(() => this.#tidy(), signal), {
      clock: store.clock,
      restMs: store.deletesAtOnce ? 0 : REST_MS,
      everyMs: LOOK_MS,
      signal,
      onFailure: term.onFailure,
    })
  }

  isUnused(name: string): boolean {
    return this.#book?.unused.has(name) === true
  }

  markUsed(names: Iterable<string>): void {
    for (const name of names) {
      this.#claims.start()
      if (this.#book === undefined) this.#used.add(name)
      else this.#book.unused.forget([name])
    }
  }

  /** Resolves when the term may write pages. If the place is lost, it waits until the next setting aborts `signal`. */
  async awaitClaim(setting: PresentSetting, signal: AbortSignal): Promise<void> {
    if (!(await this.#claims.claimOnce(setting, signal))) await orAborted(deferred().promise, signal)
  }

  /** Call this after the write of a page. */
  markWritten(): void {
    this.#claims.renew()
    this.review()
  }

  /**
   * Call this when the setting has changed. A new sweep must confirm each unused value, because it may have a new
   * owner.
   */
  doubtValues(): void {
    if (this.#book === undefined) return
    this.#book.unused.doubt(name => !isPage(name))
    this.#book.doubtedAtMs = this.#parts.store.clock.nowMs()
  }

  /** Call this when the hold or the setting has changed. */
  review(): void {
    if (this.#chore.isStarted) this.#chore.request()
  }

  /** Marks these pages as unused. No record may ever name them again. */
  removePages(names: readonly string[]): void {
    for (const name of names) if (!this.isUnused(name)) this.#unnamed.add(name)
    if (names.length > 0) this.#chore.request()
  }

  /**
   * Deletes those of these unused values that are due, and resolves to the others. Only a later call deletes
   * the others, because a value can get a new owner meanwhile.
   */
  async removeValues(names: readonly string[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { retries, untilSettled, onDeleted } = this.#parts
    const staying = new Set(names)
    await retries.run(async () => {
      const setting = await untilSettled(signal)
      const book = await this.#bookOf(setting, signal)
      await this.#enter(book, names, setting, signal)
      // Delete no value from a closing store. If the store reopens, a value that the nodes took back needs the same
      // name again. So such values are deleted only with the whole place.
      if (setting.isClosing === true) return
      for (const name of await this.#deleteDue(book, each => staying.has(each), setting, signal))
        staying.delete(name)
    }, signal)
    this.#chore.request()
    onDeleted()
    return staying
  }

  async #tidy(): Promise<void> {
    const { store, signal, untilSettled, onDeleted } = this.#parts
    const setting = await untilSettled(signal)
    const book = await this.#bookOf(setting, signal)
    const { revision, size } = book.unused
    await this.#enter(book, [...this.#unnamed], setting, signal)
    if (store.clock.nowMs() - book.doubtedAtMs > INHERIT_MS) book.unused.forgetInherited()
    try {
      await this.#deleteDue(book, isPage, setting, signal)
    } finally {
      if (book.unused.revision !== revision || book.unused.size !== size) onDeleted()
      // Ignore a failed save. It only makes the next leader keep the objects longer.
      await this.#save(book, setting).catch(() => {})
    }
  }

  async #bookOf({ place }: PresentSetting, signal: AbortSignal): Promise<Book> {
    const { store } = this.#parts
    const location = store.locationOf(place!)
    const present = (): Book | undefined => (this.#book?.location === location ? this.#book : undefined)
    const list = present()
      ? undefined
      : await store.request(REQUEST_MS, signal, limit => store.at(place!).get(HELD, limit))
    return present() ?? this.#openBook(location, new UnusedObjects(list))
  }

  #openBook(location: string, unused: UnusedObjects): Book {
    // The unused pages stay unused at the new place, because the move may have copied them there.
    for (const { name } of this.#book?.unused.oldestFirst() ?? []) if (isPage(name)) this.#unnamed.add(name)
    unused.forget(this.#used)
    this.#used.clear()
    const doubtedAtMs = this.#parts.store.clock.nowMs()
    return (this.#book = { location, unused, doubtedAtMs, saved: { revision: 0, atMs: -Infinity } })
  }

  /**
   * Claims the place, and then adds the objects to the book, which starts their keeping time. So a copy of the cluster
   * that needs an object has that time to notice the claim.
   */
  async #enter(
    book: Book,
    names: readonly string[],
    setting: PresentSetting,
    signal: AbortSignal,
  ): Promise<void> {
    const { term, store } = this.#parts
    const [{ unused }, place] = [book, setting.place!]
    const news = names.filter(name => !unused.has(name))
    if (news.length === 0) return
    this.#claims.renew()
    if ((await this.#claims.verify(setting, signal)) === undefined) return
    const rules = await readRules(term, store, place, signal)
    if (rules.hold !== undefined && unused.needsListing(rules.hold, rules.nowMs))
      unused.cover(rules.hold, await objectsAt(store, place, this.#parts.signal))
    const enter = async (name: string): Promise<void> => {
      if (book !== this.#book) return
      const bytes = unused.inheritedBytesOf(name) ?? (await measure(store, place, name, signal))
      signal.throwIfAborted()
      if (book !== this.#book) return
      unused.add(name, bytes, rules)
      this.#unnamed.delete(name)
    }
    setMaxListeners(0, signal)
    await inParallel(news, enter, SIZES_IN_FLIGHT)
  }

  /** Resolves to the deleted objects. */
  async #deleteDue(
    { unused }: Book,
    mayGo: (name: string) => boolean,
    setting: PresentSetting,
    signal: AbortSignal,
  ): Promise<string[]> {
    const { term, store } = this.#parts
    const place = setting.place!
    const deleted: string[] = []
    const decide = async (readers: KeepingRules['readers']): Promise<[string[], Limit | undefined]> => {
      const rules = await readRules(term, store, place, signal)
      const minMs = store.clock.nowMs() - this.#claims.firstAtMs >= NOTICE_MS ? 0 : rules.minMs
      const { due, early } = dueAmong(unused.oldestFirst(), { ...rules, minMs, readers })
      return [
        due
          .map(({ name }) => name)
          .filter(mayGo)
          .slice(0, DELETES_PER_REQUEST),
        early,
      ]
    }
    while (unused.size > 0 && (await decide('none'))[0].length > 0) {
      await applyFenced(term.zk, term.lease.check, [])
      await awaitBackups(term.zk, term.layout, signal)
      const standing = await this.#claims.verify(setting, signal)
      if (standing === undefined) break
      const [names, early] = await decide(await readersOf(store, place, standing.names, signal))
      if (names.length === 0) break
      if (early !== undefined) this.#warn(early)
      await store.request(REQUEST_MS, signal, limit => store.at(place).delete(names, limit))
      unused.forget(names)
      deleted.push(...names)
    }
    return deleted
  }

  #warn(limit: Limit): void {
    const { logger, platform } = this.#parts.term
    if (platform.clock.nowMs() - this.#warnedAtMs < WARN_MS) return
    this.#warnedAtMs = platform.clock.nowMs()
    logger.log('warn', DELETED_EARLY, { limit })
  }

  async #save(book: Book, setting: PresentSetting): Promise<void> {
    const { store, signal } = this.#parts
    const { unused, saved } = book
    const next = { revision: unused.revision, atMs: store.clock.nowMs() }
    if (next.revision === saved.revision || next.atMs - saved.atMs < unused.size * SAVE_MS_PER_ENTRY) return
    if ((await this.#claims.verify(setting, signal)) === undefined) return
    await store.request(REQUEST_MS, signal, limit =>
      store.at(setting.place!).put(HELD, unused.encode(), limit),
    )
    book.saved = next
  }
}

function isPage(name: string): boolean {
  return termOfObject(name) !== undefined
}
