import { deferred, MAX_TIMER_MS, orAborted, type Timer } from '@conclave/core'
import {
  ARCHIVE_LIMITS,
  ArchiveMachine,
  type ArchiveLimits,
  type ArchiveWork,
} from '../../archive/archive-machine.ts'
import { preparePage, type LoosePage, type MovingPage } from '../../archive/bundle.ts'
import { isNamed, objectsOf, pruned } from '../../archive/contents.ts'
import type { Fold } from '../../ledger/fold.ts'
import { roomForOutcomes } from '../../ledger/outcome-pages.ts'
import type { Volume } from '../../ledger/outcomes/outcome-volumes.ts'
import type { OutcomePage } from '../../ledger/outcomes/outcome.ts'
import { CAPACITY, type Capacity } from '../../model/limits.ts'
import type { ServiceContext } from '../records/service-context.ts'
import { Amender, without } from './amender.ts'
import type { OutcomeArchive } from './outcome-archive.ts'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import { StoredOutcomes } from './stored-outcomes.ts'
import { VolumeReader, type ObjectDamage } from './volume-reader.ts'
import { VolumeWriter, type OpenVolume } from './volume-writer.ts'

/** A busy leader folds within this time anyway. */
const FOLD_DELAY_MS = 1_000

export interface ArchivistOptions extends Omit<ServiceContext, 'machine' | 'flush'> {
  readonly archive: OutcomeArchive
  readonly limits?: { readonly capacity?: Capacity; readonly archive?: ArchiveLimits } | undefined
  /** The time of the queues. */
  readonly now: () => number
  readonly foldSoon: () => void
}

/** Does the work of the `ArchiveMachine`, and lets the `OutcomeArchive` find the outcomes in the store. */
export class Archivist {
  readonly #options: ArchivistOptions
  readonly #machine: ArchiveMachine
  readonly #reader: VolumeReader
  readonly #writer: VolumeWriter
  readonly #amender: Amender
  #seenVersion = 0
  /** The paths that repairs have named. The merges that follow meet the damage again. */
  readonly #repaired = new Set<string>()
  #finished = deferred()
  #wakeTimer: Timer | undefined
  #foldTimer: Timer | undefined

  constructor(options: ArchivistOptions) {
    const { ledger, archive, objects, clock, now, signal } = options
    const limits = options.limits?.archive ?? ARCHIVE_LIMITS
    this.#options = options
    this.#machine = new ArchiveMachine(ledger, limits)
    this.#reader = new VolumeReader(objects, damage => this.#onDamage(damage))
    this.#writer = new VolumeWriter(objects, this.#reader, limits)
    const parts = { machine: this.#machine, reader: this.#reader, writer: this.#writer }
    this.#amender = new Amender({ ...options, ...parts, free: (names, pages) => this.#free(names, pages) })
    const { scanBytes } = limits
    archive.stored = new StoredOutcomes({ ledger, reader: this.#reader, objects, clock, now, scanBytes })
    objects.onChange(() => this.advance())
    signal.addEventListener('abort', () => {
      this.#wakeTimer?.cancel()
      this.#foldTimer?.cancel()
    })
  }

  /** Begins the work that is due. */
  advance(): void {
    const { objects, clock, now, signal } = this.#options
    if (signal.aborted) return
    for (const work of this.#machine.takeWork(
      { isOpen: objects.isOpen, isClosing: objects.isClosing },
      now(),
    ))
      this.#run(async () => {
        await this.#perform(work)
        this.#machine.finish(work)
        this.#finished.resolve()
        this.#finished = deferred()
        this.advance()
      })
    this.#wakeTimer?.cancel()
    const delayMs = Math.max(0, this.#machine.wakeAtMs - now())
    if (delayMs < Infinity)
      this.#wakeTimer = clock.setTimer(Math.min(delayMs, MAX_TIMER_MS), () => this.advance(), { unref: true })
  }

  /** A commit is durable. It may have brought amendments. */
  committed(): void {
    const { version } = this.#options.ledger.archive.amendments
    if (version !== this.#seenVersion) this.advance()
    this.#seenVersion = version
  }

  /** A fold has begun, so it has all changes so far. */
  packed(): void {
    this.#foldTimer?.cancel()
    this.#foldTimer = undefined
  }

  /** The manifest of this fold is durable. */
  written({ freedObjects }: Fold): void {
    if (freedObjects.length > 0) this.#options.objects.remove(freedObjects)
    this.#reader.forget(freedObjects)
    this.advance()
  }

  /** Drops the objects at these paths of `Damage` from the ledger, unless they are readable again. */
  async giveUp(paths: ReadonlySet<string>): Promise<void> {
    const { ledger, archive, objects, signal } = this.#options
    for (const path of paths) this.#repaired.add(path)
    const isUnreadable = (name: string): boolean => objects.unreadable.has(name)
    // A merge may replace a volume meanwhile, and take over its bundles.
    for (let isDone = false; !isDone;) {
      const done = await archive.reading(() =>
        inParallel(
          ledger.archive.volumes,
          async volume => volume.contents.every(isUnreadable) || this.#giveUpIn(volume, paths),
        ),
      )
      isDone = done.every(Boolean)
    }
    this.advance()
    // A merge may wait for an unreadable object.
    while (objects.isOpen && objects.unreadable.size === 0 && this.#machine.hasWorn)
      await orAborted(this.#finished.promise, signal)
  }

  async #giveUpIn(volume: Volume, paths: ReadonlySet<string>): Promise<boolean> {
    const { objects } = this.#options
    this.#reader.forget(volume.contents)
    const contents = await this.#reader.contents(volume)
    const damaged: string[] = []
    for (const name of objectsOf(volume, contents))
      if (paths.has(objects.describe(name)) && 'problem' in (await objects.read(name))) damaged.push(name)
    if (!this.#machine.isCurrent([volume])) return false
    if (contents === undefined) {
      if (damaged.length === 0) return true
      this.#machine.replace([volume], undefined)
      this.#free(volume.contents)
      return true
    }
    const bundles = contents.bundles.map(({ object }) => object).filter(name => damaged.includes(name))
    this.#machine.onReadable(volume)
    if (damaged.length > 0) this.#machine.onWorn(volume)
    if (bundles.length > 0) {
      this.#machine.giveUp(volume, bundles)
      this.#free(bundles)
    }
    return true
  }

  #perform(work: ArchiveWork): Promise<void> {
    switch (work.type) {
      case 'move':
        return this.#move(work.pages)
      case 'merge':
        return this.#merge(work.volumes)
      case 'amend':
        return this.#amender.run(() => (this.#machine.resumeMoves(), this.advance()))
      case 'prune':
        return this.#prune(work.volumes[0])
      case 'return':
        return this.#return(work.volumes)
    }
  }

  async #move(pages: readonly OutcomePage[]): Promise<void> {
    const { archive, objects, now } = this.#options
    const numbers = new Set<number>()
    const moving: MovingPage[] = []
    for (const page of pages) {
      const parts = await archive.use(page.number, (data, path) => preparePage({ page, data }, path))
      if (parts === undefined) this.#machine.onDamagedPage(page.number)
      else numbers.add(page.number)
      moving.push(...(parts ?? []))
    }
    if (moving.length === 0) return
    const written = await this.#writer.write(moving, now())
    // A node that cannot use the store may have joined meanwhile.
    if (!objects.isOpen) return objects.remove(namesOf([written]))
    this.#free([], this.#machine.moved(numbers, written.volume))
  }

  async #merge(volumes: readonly Volume[]): Promise<void> {
    const sources = await this.#open(volumes)
    if (sources.length < volumes.length) return
    const merged = await this.#writer.merge(sources, this.#options.now())
    const [before, after] = [namesOf(sources), namesOf(merged ? [merged] : [])]
    if (!this.#machine.isCurrent(volumes)) return this.#free(without(after, before))
    this.#machine.replace(volumes, merged?.volume)
    this.#free(without(before, after))
  }

  async #prune(volume: Volume): Promise<void> {
    const contents = await this.#reader.contents(volume)
    const nowMs = Math.floor(this.#horizonMs)
    if (!this.#machine.isCurrent([volume]) || (contents === undefined && volume.expiresAtMs > nowMs)) return
    const next = contents && pruned(volume, contents, nowMs)
    this.#machine.replace([volume], next)
    this.#free(without(objectsOf(volume, contents), next === undefined ? [] : objectsOf(next, contents)))
  }

  get #horizonMs(): number {
    return this.#options.ledger.archive.amendments.horizonAt(this.#options.now())
  }

  async #return(volumes: readonly Volume[]): Promise<void> {
    const { ledger, archive, objects, limits } = this.#options
    const sources = await this.#open(volumes)
    const bundles = sources
      .flatMap(({ volume, contents }) => contents.bundles.map(bundle => ({ volume, bundle })))
      .filter(({ volume, bundle }) => isNamed(volume, bundle) && bundle.expiresAtMs > this.#horizonMs)
      .sort((a, b) => b.bundle.lastMs - a.bundle.lastMs)
    let { bytes, pages: count } = roomForOutcomes(ledger, limits?.capacity ?? CAPACITY)
    const pages: LoosePage[] = []
    for (const { volume, bundle } of bundles) {
      if (bytes < 0 || count < 0) break
      const found = await this.#reader.bundle(volume, bundle)
      for (const page of (found ?? []).toReversed())
        if ((bytes -= page.data.length) >= 0 && --count >= 0) pages.push(page)
    }
    if (!objects.isClosing || !this.#machine.isCurrent(volumes)) return
    archive.addPages(this.#machine.returned(volumes, pages))
    this.#free([...new Set([...namesOf(sources), ...volumes.flatMap(({ contents }) => contents)])])
  }

  /** Leaves out the volumes whose contents are damaged. */
  async #open(volumes: readonly Volume[]): Promise<OpenVolume[]> {
    const all = await Promise.all(volumes.map(volume => this.#reader.contents(volume)))
    return volumes.flatMap((volume, at) => (all[at] === undefined ? [] : [{ volume, contents: all[at] }]))
  }

  /** Lets a fold delete these objects and pages, once the requests that may still read them have ended. */
  #free(objects: readonly string[], pages: readonly number[] = []): void {
    const { ledger, archive, clock, foldSoon, signal } = this.#options
    this.#run(async () => {
      await archive.afterReaders()
      if (signal.aborted) return
      for (const name of objects) ledger.archive.freedObjects.push(name)
      ledger.archive.freedPages.push(...pages)
      this.#foldTimer ??= clock.setTimer(FOLD_DELAY_MS, foldSoon)
    })
  }

  #onDamage({ object, volume, part, problem, lost }: ObjectDamage): void {
    const { objects, onDamage } = this.#options
    const path = objects.describe(object)
    if (part === 'contents') this.#machine.onUnreadable(volume)
    if (part === 'copy' || part === 'block') this.#machine.onWorn(volume)
    if (!this.#repaired.has(path))
      onDamage?.({ path, problem, lost, ...(part === 'copy' && { isHarmless: true }) })
    this.advance()
  }

  #run(work: () => Promise<void>): void {
    const { signal, onFailure } = this.#options
    work().catch((error: unknown) => signal.aborted || onFailure(error))
  }
}

function namesOf(volumes: readonly OpenVolume[]): string[] {
  return volumes.flatMap(({ volume, contents }) => objectsOf(volume, contents))
}
