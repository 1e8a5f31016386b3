// The I/O of shelves. The `ShelfMover` moves tasks to the store and back. `ColdTasks` finds single tasks
// there, through the `ShelfCache`. `store-time.ts` limits how long a request waits for the store.

import { deferred } from '@conclave/core'
import type { TaskAddress } from '../../../base/tasks/own-id.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { ShelfAccess } from '../../admin/search/live-sources.ts'
import { fullViewOf } from '../../admin/search/task-views.ts'
import type { TaskFields } from '../../ledger/tasks/task-table.ts'
import type { ShelfAdvice } from '../../rules/cold/deferring.ts'
import { Shelf, type ShelfState } from '../../ledger/tasks/shelf.ts'
import { StoreUnavailableError } from '../../model/errors.ts'
import type { Frame, TaskView } from '../../model/messages.ts'
import type { Picking } from '../../rules/cold/picking.ts'
import { nameKeyOf, ShelvedNames, type KnownNames, type NameHolder } from '../../shelf/shelved-names.ts'
import type { ServiceContext } from '../records/service-context.ts'
import type { ShelfCache } from './shelf-cache.ts'
import { unreadableError, withinStoreTime } from './store-time.ts'

/** How long a frame waits for the store. A producer gives up its link after three seconds. */
export const FRAME_PATIENCE_MS = 1_500
/** A store that answers this many reads in that time is not slow. The frame has just named many shelves. */
const MIN_READS = 16
const READERS = 4
/** Enough for a million short names. */
const MAX_NAME_BYTES = 48 * 1024 * 1024

/** The holders of the names that have been looked up, by shelf and by `nameKeyOf`. */
export type NameNotes = Map<Shelf, Map<string, readonly NameHolder[]>>

export interface ColdTasksOptions extends ServiceContext {
  readonly cache: ShelfCache
  readonly whileStill: ShelfAccess['whileStill']
}

export interface PickOptions {
  /** A task on a shelf with another state gets no row. Default: all states. */
  readonly states?: readonly ShelfState[]
  /** Whether the tasks get outcomes, which may keep their inputs. */
  readonly keepsOutcomes?: boolean
}

/** The shelves that must return, and the names that must be read from other shelves. */
interface Needs {
  readonly returns: readonly Shelf[]
  readonly reads: ReadonlyMap<Shelf, ReadonlySet<string>>
}

/**
 * Does the I/O for frames and requests that name tasks on shelves. A question only reads a shelf. A change
 * brings the shelf back, unless it ends the task. The methods for requests throw `StoreUnavailableError`.
 */
export class ColdTasks {
  readonly #options: ColdTasksOptions
  readonly #cache: ShelfCache
  /** In the order of their reads. */
  readonly #names = new Map<Shelf, ShelvedNames>()
  #nameBytes = 0
  /** The queues of each read that has exceeded `FRAME_PATIENCE_MS`. Their frames do not wait meanwhile. */
  readonly #overdue = new Set<ReadonlySet<string>>()
  /** Each ends a wait when its shelf becomes unreadable. */
  readonly #waits = new Map<() => void, Shelf>()

  constructor(options: ColdTasksOptions) {
    this.#options = options
    this.#cache = options.cache
    options.objects.onChange(() => {
      for (const [end, shelf] of this.#waits) if (this.#isUnreadable(shelf)) end()
    })
  }

  /**
   * Calls `admit` once the shelves that the frame needs are read, or the wait has timed out. Returns a
   * promise only if it waits. `notes` caches the reads of one link, for items that the producer sends again.
   */
  admit(
    frame: Frame,
    notes: NameNotes | undefined,
    admit: (advice?: ShelfAdvice) => void,
  ): Promise<void> | undefined {
    const { machine, objects } = this.#options
    if (notes === undefined || !machine.reach.hasShelves) {
      admit()
      return undefined
    }
    const look = (): Needs | undefined => this.#needsOf(notes, known => machine.reach.shelvesOf(frame, known))
    const finish = (isPatient: boolean): void => {
      admit({ known: (shelf, type, name) => notes.get(shelf)?.get(nameKeyOf(type, name)), isPatient })
      if (!isPatient) notes.clear()
    }
    const needs = look()
    if (needs !== undefined && !this.#isOverdue(needs) && objects.trouble === undefined)
      return this.#waitBriefly(needs, notes, look, finish)
    finish(false)
    return undefined
  }

  async resolve(address: TaskAddress): Promise<TaskId | undefined> {
    const notes: NameNotes = new Map()
    for (;;) {
      let found = undefined as TaskId | Shelf | undefined
      const needs = this.#needsOf(notes, known => {
        found = this.#options.machine.reach.resolve(address, known)
        return found instanceof Shelf ? [found] : []
      })
      if (needs !== undefined) await this.#inTime(this.#meet(needs, notes, { reads: 0, isOver: false }))
      else if (found instanceof Shelf) throw this.#lossOf(found)
      else return found
    }
  }

  /** Resolves to `undefined` if the task is no longer on this shelf. See `Reach.shelfOf`. */
  async inspect(id: TaskId, shelf: Shelf): Promise<TaskView | undefined> {
    const { reach, searchState } = this.#options.machine
    const tasks = reach.hasDeferred(shelf) ? undefined : await this.#inTime(this.#cache.read(shelf), shelf)
    if (reach.shelfOf(id) !== shelf) return undefined
    if (tasks === undefined || reach.hasDeferred(shelf)) return this.bring(id, shelf).then(() => undefined)
    return fullViewOf(
      searchState,
      tasks.find(task => task.id === id)!,
    )
  }

  /** Brings a shelf back, and keeps this task of it in the ledger for some seconds. */
  async bring(id: TaskId, shelf: Shelf): Promise<void> {
    const { reach, shelving } = this.#options.machine
    reach.pin(id)
    await this.#inTime(this.#return(shelf), shelf)
    if (shelving.problemOf(shelf) !== undefined) throw this.#lossOf(shelf)
  }

  /** Calls `act` once for each id, while its task is on no shelf. See `Picking.act`. */
  async withRows(ids: readonly TaskId[], options: PickOptions, act: (id: TaskId) => void): Promise<void> {
    const { machine, ledger, flush } = this.#options
    const left = new Set(ids)
    const finish = (id: TaskId): void => {
      left.delete(id)
      act(id)
      flush()
    }
    while (left.size > 0) {
      const byShelf = new Map<Shelf, TaskId[]>()
      for (const id of left) {
        const own = ledger.shelves.withId(id)
        const isSpared = own !== undefined && options.states?.includes(own.summary.state) === false
        const shelf = own ?? machine.reach.shelfOf(id)
        if (shelf === undefined || isSpared) finish(id)
        else (byShelf.get(shelf) ?? byShelf.set(shelf, []).get(shelf)!).push(id)
      }
      for (const [shelf, own] of byShelf) {
        if (
          machine.shelving.mayPick(shelf) &&
          (await this.#pick(shelf, { ids: new Set(own), act: finish }, options))
        )
          continue
        for (const id of own) machine.reach.pin(id)
        await this.bring(own[0]!, shelf)
      }
    }
  }

  /** Resolves to `false` if the object is unusable. It does nothing if the tasks have moved meanwhile. */
  async #pick(
    seen: Shelf,
    { ids, act }: Omit<Picking, 'tasks'>,
    { keepsOutcomes }: PickOptions,
  ): Promise<boolean> {
    const { machine, ledger, whileStill } = this.#options
    const cache = this.#cache
    const isKept = keepsOutcomes === true && seen.kind.queue.settings.keepDetails === true
    const needsRead = isKept || !cache.outlines.has(seen)
    const read = needsRead ? await this.#inTime(cache.read(seen, { isKept }), seen) : undefined
    if (needsRead && read === undefined) return false
    await whileStill(() => {
      // Another pick may have replaced the shelf.
      const shelf = ledger.shelves.withId(ids.values().next().value!)
      if (shelf?.summary.object !== seen.summary.object || !machine.shelving.mayPick(shelf)) return
      const own = new Set(read && shelf.ids())
      const tasks = read?.filter(({ id }) => own.has(id)) ?? cache.outlines.get(shelf)
      if (tasks === undefined) return
      this.#forgetNames(shelf)
      cache.onPicked(shelf, machine.shelving.pick(shelf, { tasks, ids, act }), ids)
    })
    return true
  }

  async #waitBriefly(
    first: Needs,
    notes: NameNotes,
    look: () => Needs | undefined,
    finish: (isPatient: boolean) => void,
  ): Promise<void> {
    const progress = { reads: 0, isOver: false }
    const late = deferred<void>()
    const timer = this.#options.clock.setTimer(FRAME_PATIENCE_MS, () => {
      progress.isOver = true
      late.resolve()
    })
    try {
      for (let needs: Needs | undefined = first; needs !== undefined; needs = look()) {
        const work = this.#meet(needs, notes, progress)
        await Promise.race([work, late.promise])
        if (!progress.isOver) continue
        if (progress.reads >= MIN_READS) return finish(true)
        const queues = queuesOf(needs)
        this.#overdue.add(queues)
        const onSettled = (): void => void this.#overdue.delete(queues)
        work.then(onSettled, onSettled)
        break
      }
      finish(false)
    } finally {
      timer.cancel()
    }
  }

  /** `look` returns the shelves that it needs. Waiting for a lost shelf would not help. */
  #needsOf(notes: NameNotes, look: (known: KnownNames) => Iterable<Shelf>): Needs | undefined {
    const isLost = (shelf: Shelf): boolean =>
      this.#options.machine.shelving.problemOf(shelf) !== undefined || this.#isUnreadable(shelf)
    const reads = new Map<Shelf, Set<string>>()
    const shelves = look((shelf, type, name) => {
      const key = nameKeyOf(type, name)
      const noted = notes.get(shelf)?.get(key)
      if (noted !== undefined || isLost(shelf)) return noted
      const names = this.#namesOf(shelf)
      if (names !== undefined) return note(notes, shelf, names, key)
      reads.set(shelf, (reads.get(shelf) ?? new Set<string>()).add(key))
      // The search goes on, so that one round finds all reads.
      return []
    })
    const returns = [...shelves].filter(shelf => !isLost(shelf))
    return returns.length + reads.size === 0 ? undefined : { returns, reads }
  }

  async #meet(
    { returns, reads }: Needs,
    notes: NameNotes,
    progress: { reads: number; isOver: boolean },
  ): Promise<void> {
    const bring = (shelf: Shelf): Promise<void> => this.#unlessUnreadable(shelf, () => this.#return(shelf))
    const unread = reads.entries()
    const read = async (): Promise<void> => {
      for (const [shelf, keys] of unread) {
        if (progress.isOver) return
        const names = await this.#unlessUnreadable(shelf, () => this.#readNames(shelf))
        progress.reads++
        // Only a return finds out that a shelf is lost, and reports it.
        if (names === undefined) await bring(shelf)
        else for (const key of keys) note(notes, shelf, names, key)
      }
    }
    await Promise.all([...returns.map(bring), ...Array.from({ length: READERS }, read)])
  }

  /** Resolves to `undefined` if the object is missing or damaged. */
  async #readNames(shelf: Shelf): Promise<ShelvedNames | undefined> {
    const tasks = await this.#cache.read(shelf, { isKept: false })
    return tasks && this.#namesOf(shelf, tasks)
  }

  /** Without `read`, it returns `undefined` if the names need the store. */
  #namesOf(shelf: Shelf, read?: readonly TaskFields[]): ShelvedNames | undefined {
    const known = this.#names.get(shelf)
    if (known?.periodChanges === shelf.kind.queue.periodChanges) return known
    const tasks = read ?? this.#cache.outlines.get(shelf)
    if (tasks === undefined) return undefined
    const names = new ShelvedNames(tasks)
    this.#forgetNames(shelf)
    this.#names.set(shelf, names)
    this.#nameBytes += names.bytes
    for (const oldest of this.#names.keys()) {
      if (this.#nameBytes <= MAX_NAME_BYTES) break
      this.#forgetNames(oldest)
    }
    return names
  }

  #forgetNames(shelf: Shelf): void {
    this.#nameBytes -= this.#names.get(shelf)?.bytes ?? 0
    this.#names.delete(shelf)
  }

  #return(shelf: Shelf): Promise<void> {
    const { machine, flush } = this.#options
    flush()
    return new Promise(resolve => machine.shelving.bring(shelf, resolve))
  }

  #isUnreadable(shelf: Shelf): boolean {
    return this.#options.objects.unreadable.has(shelf.summary.object)
  }

  #isOverdue(needs: Needs): boolean {
    return [...this.#overdue].some(queues => [...queuesOf(needs)].some(name => queues.has(name)))
  }

  async #unlessUnreadable<T>(shelf: Shelf, work: () => Promise<T>): Promise<T | undefined> {
    if (this.#isUnreadable(shelf)) return undefined
    const { promise, resolve } = deferred<undefined>()
    const end = (): void => resolve(undefined)
    this.#waits.set(end, shelf)
    return Promise.race([work(), promise]).finally(() => this.#waits.delete(end))
  }

  #inTime<T>(work: Promise<T>, shelf?: Shelf): Promise<T> {
    return withinStoreTime(work, this.#options.objects, this.#options.clock, shelf && [shelf.summary.object])
  }

  #lossOf(shelf: Shelf): StoreUnavailableError {
    const { machine, objects } = this.#options
    return (
      unreadableError(objects, [shelf.summary.object]) ??
      new StoreUnavailableError(
        `${objects.describe(shelf.summary.object)} ${machine.shelving.problemOf(shelf)!}`,
      )
    )
  }
}

function queuesOf({ returns, reads }: Needs): ReadonlySet<string> {
  return new Set([...returns, ...reads.keys()].map(({ kind }) => kind.queue.name))
}

function note(notes: NameNotes, shelf: Shelf, names: ShelvedNames, key: string): readonly NameHolder[] {
  const holders = names.holdersOf(key)
  if (!notes.has(shelf)) notes.set(shelf, new Map())
  notes.get(shelf)!.set(key, holders)
  return holders
}
