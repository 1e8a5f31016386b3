import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import type { Term } from '../../base/znodes/duty.ts'
import { parseTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import { ownerNameOf, taskIdOfOwner } from '../../storage/values/queued-owner.ts'
import { decodeReference } from '../../storage/values/value-reference.ts'
import type { Inspection } from '../admin/inspection.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { awaitableUntilMs, type Outcome } from '../ledger/outcomes/outcome.ts'
import type { Located } from './outcomes/stored-outcomes.ts'
import type { InboxReader } from './inbox-reader.ts'
import type { OutcomeArchive } from './outcomes/outcome-archive.ts'

export interface OwnerSources {
  readonly term: Term
  readonly ledger: Pick<Ledger, 'shelves' | 'outcomes' | 'archive'>
  readonly inspection: Inspection
  readonly inbox: InboxReader
  readonly archive: OutcomeArchive
}

/** Tells which owners of large values are still needed. */
export class ValueOwners {
  readonly #sources: OwnerSources
  /** Caches how long these owners' outcomes last at least, so that the nodes' polls cost no reads. */
  readonly #keptUntilMs = new Map<number, number>()
  /** The `Amendments.version` for which that cache is valid. */
  #version = 0
  /** The owners in each message that is on its way into the ledger. */
  readonly #arriving = new Set<readonly string[]>()

  constructor(sources: OwnerSources) {
    this.#sources = sources
  }

  /**
   * Calls `admit` if the uploads of these references still have their znodes, and counts them as used until
   * it has settled. Otherwise resolves to `undefined`, because a sweep may delete such a value at any time.
   */
  async whileHeld<T>(references: readonly string[], admit: () => T | Promise<T>): Promise<T | undefined> {
    const owners = references.map(reference => decodeReference(reference).owner!)
    this.#arriving.add(owners)
    try {
      const uploads = new Set(await this.#sources.inbox.registered())
      return owners.every(owner => uploads.has(ownerNameOf(owner))) ? await admit() : undefined
    } finally {
      this.#arriving.delete(owners)
    }
  }

  /**
   * Returns the owners whose large values nothing can reach any more. An input passes from the znode of its
   * upload to the inbox, and then to the ledger. This method looks in that order, so it cannot miss an input
   * that moves meanwhile. Throws `StoreUnavailableError`.
   */
  async unused(owners: readonly string[]): Promise<readonly string[]> {
    const { term, ledger, inspection, inbox } = this.#sources
    const uploads = new Set(await inbox.registered())
    await inbox.read()
    // A deposed leader does not know the tasks of its successor.
    await applyFenced(term.zk, term.lease.check, [])
    const ids = owners.map(owner => parseTaskId(taskIdOfOwner(owner) ?? ''))
    const needed = inspection.neededOwners()
    for (const owner of [...this.#arriving].flat()) needed.add(owner)
    const isUploaded = (owner: string): boolean => inbox.hasNewerFrames || uploads.has(ownerNameOf(owner))
    const isAwaitable = (outcome: Outcome | undefined): boolean =>
      outcome !== undefined && inspection.isKept({ expiresAtMs: awaitableUntilMs(outcome) })
    const hasEnded = (id: TaskId | undefined): id is TaskId =>
      id !== undefined &&
      inspection.inspect(id) === undefined &&
      ledger.shelves.withId(id) === undefined &&
      !isAwaitable(ledger.outcomes.get(id))
    const expired = await this.#expiredAmong(ids.filter(hasEnded))
    return owners.filter((owner, at) => {
      const id = ids[at]
      return !needed.has(owner) && (id === undefined ? !isUploaded(owner) : expired.has(id))
    })
  }

  async #expiredAmong(ids: readonly TaskId[]): Promise<Set<number>> {
    const { inspection, archive, ledger } = this.#sources
    const { amendments } = ledger.archive
    const { version } = amendments
    if (version !== this.#version) this.#keptUntilMs.clear()
    this.#version = version
    const unknown = new Set(
      ids.filter(id => !inspection.isKept({ expiresAtMs: this.#keptUntilMs.get(id) ?? 0 })),
    )
    const keep = (id: number, expiresAtMs: number): boolean => {
      if (!inspection.isKept({ expiresAtMs })) return false
      if (version === amendments.version) this.#keptUntilMs.set(id, expiresAtMs)
      unknown.delete(id as TaskId)
      return true
    }
    for (const id of unknown) this.#keptUntilMs.delete(id)
    // The index suffices for a bundle in which nothing has expired.
    const needs = ({ bundle, numbers }: Located): boolean =>
      bundle.isAmended === true ||
      amendments.mayTouch(bundle) ||
      !numbers.every(id => keep(id, bundle.firstExpiresAtMs))
    for (const [id, outcome] of await archive.find([...unknown], { needs }))
      keep(id, awaitableUntilMs(amendments.apply(outcome)))
    return unknown
  }
}
