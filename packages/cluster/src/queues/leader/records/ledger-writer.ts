// Keeps the ledger in znodes. The `LedgerWriter` writes commits and folds. At a takeover, `ledger-loader.ts`
// reads them back through the `RecordReader`, and `losses.ts` works around damaged records.

import type { TransactionOp } from '@conclave/client'
import { codeOf, uuid } from '@conclave/core'
import { applyFenced } from '../../../base/znodes/apply-fenced.ts'
import type { Term } from '../../../base/znodes/duty.ts'
import type { QueueLayout } from '../../../base/znodes/layout.ts'
import type { Znode } from '../../../base/znodes/requests.ts'
import type { Commit } from '../../state/effects.ts'
import type { Fold } from '../../ledger/fold.ts'
import { CorruptQueueError } from '../../model/errors.ts'
import { MAX_RECORD_BYTES } from '../../model/limits.ts'
import { encodeLines } from '../../model/stored-lines.ts'
import { NoteWriter } from './changed-queues.ts'
import { loadLedger, type StoredQueues } from './ledger-loader.ts'
import { RecordReader } from './record-reader.ts'
import { SkippingClock, TEST_RETENTION_MS } from './skipping-clock.ts'
import { ownerOf, ownerOfGeneration, splitRecord, type Part } from './split-records.ts'
import { encodeManifest } from './stored-manifest.ts'

/** Commits share the connection, so each transaction of the clean-up must be short. */
const DELETES_PER_WRITE = 64

export type StoreTerm = Pick<Term, 'zk' | 'layout' | 'platform'> & {
  readonly lease: Pick<Term['lease'], 'check' | 'signal'>
}

/** Reads and writes the log and the pages of the queues. Each write fails if the leader has been deposed. */
export class LedgerWriter {
  readonly #reader: RecordReader
  readonly #layout: QueueLayout
  readonly #term: StoreTerm
  readonly #notes = new NoteWriter()
  /** The next fold deletes these: each generation's commits, and the manifest's spare and parts. */
  readonly #generations = new Map<number, number>()
  #parts: readonly string[] = []
  /** The parts of the pages and commits that are split, and the notes about commits. */
  #splitParts: string[] = []
  /** The damaged pages that the manifest lists. They stay until a fold replaces it. */
  #lostPages: number[] = []
  /** The znodes that earlier leaders have left. A fold deletes them first, as it may reuse their names. */
  #leftovers: { readonly generations: number[]; readonly pages: string[] } = { generations: [], pages: [] }

  constructor(term: StoreTerm) {
    this.#reader = new RecordReader(term.zk, term.layout.queues, term.lease.signal)
    this.#layout = term.layout.queues
    this.#term = term
  }

  /**
   * Throws `NewerFormatError`. With `salvage`, it goes past damaged records, and gives new tickets to the
   * tasks whose tickets depend on them. Otherwise it throws `CorruptQueueError`.
   */
  async load(salvage?: { readonly firstTicket: number }): Promise<StoredQueues> {
    const minRetentionMs = this.#term.platform.clock instanceof SkippingClock ? TEST_RETENTION_MS : 0
    const stored = await loadLedger(this.#reader, { ...salvage, minRetentionMs })
    const { damage, generations, olderGenerations, manifestParts, listedPages, pageNames } = stored
    if (salvage === undefined && damage.length > 0) throw new CorruptQueueError(damage[0]!.path)
    for (const [number, commits] of generations) this.#generations.set(number, commits)
    this.#parts = manifestParts
    const used = new Set(
      [...listedPages, ...manifestParts, ...[...generations.keys()].map(ownerOfGeneration)].map(String),
    )
    this.#splitParts = pageNames.filter(name => !used.has(name) && used.has(ownerOf(name)))
    this.#leftovers = {
      generations: [...olderGenerations],
      pages: pageNames.filter(name => !used.has(ownerOf(name))),
    }
    this.#lostPages = listedPages.filter(number =>
      damage.some(({ path }) => path === this.#layout.page(number)),
    )
    return stored
  }

  /** Resolves to the zxid of the commit, if it needs one. */
  async commit({ generation, index, lines, ticket, queues, needsZxid }: Commit): Promise<bigint | undefined> {
    const path = this.#layout.commit(generation, index)
    let data = encodeLines({ ticket }, lines)
    this.#generations.set(generation, index + 1)
    if (data.length > MAX_RECORD_BYTES) data = await this.#writeParts(data, ownerOfGeneration(generation))
    const ops = index > 0 ? [] : this.#beginGeneration(generation)
    const note = this.#notes.noteFor(generation, index, queues)
    if (note !== undefined) {
      ops.push(this.#create(note))
      this.#splitParts.push(note.name)
    }
    ops.push({ op: 'create', path, data })
    await this.#write(ops)
    // A transaction does not tell its zxid, but its znodes do.
    return needsZxid ? this.#reader.czxidOf(path) : undefined
  }

  /** Writes the pages, and then the manifest that commits them. A crash in between changes nothing. */
  async writeFold(fold: Fold): Promise<void> {
    await this.#removeLeftovers()
    const { head, spare, parts } = encodeManifest(fold)
    for (const { number, data: whole } of fold.pages) {
      const data = whole.length > MAX_RECORD_BYTES ? await this.#writeParts(whole, String(number)) : whole
      await this.#write([this.#create({ name: String(number), data })])
    }
    for (const part of parts) await this.#write([this.#create(part)])
    await this.#write([this.#create(spare), { op: 'setData', path: this.#layout.head, data: head }])
    this.#leftovers.pages.push(...this.#parts)
    this.#parts = [spare, ...parts].map(({ name }) => name)
  }

  /** Deletes what a written fold has replaced. */
  async removeReplaced({ generation, obsolete: dropped }: Fold): Promise<void> {
    const obsolete = [...dropped, ...this.#lostPages.splice(0)]
    const paths = obsolete.map(number => this.#layout.page(number))
    const owners = new Set(obsolete.map(String))
    for (const [number, commits] of this.#generations) {
      if (number >= generation) continue
      owners.add(ownerOfGeneration(number))
      for (let index = 0; index < commits; index++) paths.push(this.#layout.commit(number, index))
      paths.push(this.#layout.generation(number))
      this.#generations.delete(number)
    }
    this.#leftovers.pages.push(...this.#splitParts.filter(name => owners.has(ownerOf(name))))
    this.#splitParts = this.#splitParts.filter(name => !owners.has(ownerOf(name)))
    await this.remove(paths)
    await this.#removeLeftovers()
  }

  /** Deletes znodes in this order. Some may be gone already. */
  async remove(paths: readonly string[], perWrite = DELETES_PER_WRITE): Promise<void> {
    for (let at = 0; at < paths.length; at += perWrite) {
      const some = paths.slice(at, at + perWrite)
      try {
        await this.#write(some.map(path => ({ op: 'delete', path })))
      } catch (error) {
        if (codeOf(error) !== 'NO_NODE') throw error
        if (some.length > 1) await this.remove(some, 1)
      }
    }
  }

  /** Resolves to `undefined` if the znode is gone, or one of its parts. */
  read(path: string): Promise<Znode | undefined> {
    return this.#reader.read(path)
  }

  /** The list of generations lets the next leader notice a missing one. */
  #beginGeneration(generation: number): TransactionOp[] {
    return [
      { op: 'create', path: this.#layout.generation(generation) },
      { op: 'setData', path: this.#layout.pages, data: JSON.stringify([...this.#generations.keys()]) },
    ]
  }

  /** Resolves to the stub of the record. Until the stub is written, the parts mean nothing. */
  async #writeParts(record: Buffer, owner: string): Promise<Buffer> {
    const { stub, parts } = splitRecord(record, owner, uuid(this.#term.platform.random))
    for (const part of parts) {
      await this.#write([this.#create(part)])
      this.#splitParts.push(part.name)
    }
    return stub
  }

  #create({ name, data }: Part): TransactionOp {
    return { op: 'create', path: this.#layout.page(name), data }
  }

  async #removeLeftovers(): Promise<void> {
    const { generations, pages } = this.#leftovers
    await this.remove(pages.splice(0).map(name => this.#layout.page(name)))
    for (const folder of generations.splice(0).map(number => this.#layout.generation(number))) {
      const { children = [] } = (await this.#reader.list(folder)) ?? {}
      await this.remove([...children.map(name => `${folder}/${name}`), folder])
    }
  }

  #write(ops: readonly TransactionOp[]): Promise<void> {
    return applyFenced(this.#term.zk, this.#term.lease.check, ops)
  }
}
