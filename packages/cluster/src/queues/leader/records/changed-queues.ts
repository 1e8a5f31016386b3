// Notes among the pages say which queues the commits have changed. If a commit is lost, only these queues
// must stop. A note holds from its commit to the next note of its generation, so most commits need none. A
// commit that needs one creates it in the same transaction.

import { encodeBody, splitHeader } from '../../model/stored-lines.ts'
import type { RecordReader } from './record-reader.ts'
import { ownerOfGeneration, type Part } from './split-records.ts'

/** A generation may have this many exact notes, plus one per `COMMITS_PER_NOTE`. Later notes only add. */
const EXACT_NOTES = 32
const COMMITS_PER_NOTE = 16
/** A note must fit into the transaction of the largest commit. */
const MAX_NOTE_BYTES = 16 * 1024

interface Note {
  /** Absent if the names are too many, so the commits may have changed any queue. */
  readonly queues?: readonly string[] | undefined
  /** The queues of the previous note still count. */
  readonly isAddition?: boolean | undefined
}

/** Returns the first commit that a note describes, or `undefined` if the name belongs to no note. */
export function parseNoteName(
  name: string,
): { readonly generation: number; readonly index: number } | undefined {
  const match = /^log-(\d{1,9})\.queues-(\d{1,9})$/.exec(name)
  return match === null ? undefined : { generation: Number(match[1]), index: Number(match[2]) }
}

/** Throws like `splitHeader`. */
export function decodeNote(data: Buffer | null, path: string): Note {
  return splitHeader<Note>(data, path).header
}

/** Decides which commits of a term need a note. */
export class NoteWriter {
  /** `undefined`: any queue. */
  #named: Set<string> | undefined
  #notes = 0

  /** Call this for each commit, in their order. */
  noteFor(generation: number, index: number, queues: readonly string[]): Part | undefined {
    if (index === 0) this.#notes = 0
    const note = this.#next(index, queues)
    if (note === undefined) return undefined
    this.#notes++
    let data = encodeBody(note)
    if (data.length > MAX_NOTE_BYTES) {
      this.#named = undefined
      data = encodeBody({})
    } else if (note.isAddition === true) for (const queue of note.queues!) this.#named!.add(queue)
    else this.#named = new Set(note.queues)
    return { name: `${ownerOfGeneration(generation)}.queues-${index}`, data }
  }

  #next(index: number, queues: readonly string[]): Note | undefined {
    const named = this.#named
    if (index === 0) return { queues }
    const mayBeExact = this.#notes < EXACT_NOTES + index / COMMITS_PER_NOTE
    if (named === undefined) return mayBeExact ? { queues } : undefined
    const added = queues.filter(queue => !named.has(queue))
    // A commit that changes no queue says nothing about the next one.
    if (added.length === 0 && (queues.length === named.size || queues.length === 0)) return undefined
    if (mayBeExact) return { queues }
    return added.length === 0 ? undefined : { queues: added, isAddition: true }
  }
}

/**
 * Returns the queues that a commit may have changed, or without an `index` all commits of its generation.
 * Returns `undefined` if the notes do not tell. Data of 0.3.0 have none.
 */
export async function queuesChangedBy(
  reader: RecordReader,
  pageNames: readonly string[],
  { generation, index }: { readonly generation: number; readonly index?: number | undefined },
): Promise<string[] | undefined> {
  const notes = pageNames
    .flatMap(name => {
      const first = parseNoteName(name)
      return first?.generation === generation && first.index <= (index ?? Infinity) ? { name, ...first } : []
    })
    .sort((a, b) => b.index - a.index)
  const found = new Set<string>()
  for (const { name, index: first } of notes) {
    const path = reader.layout.page(name)
    const { queues, isAddition }: Note = await reader
      .read(path)
      .then(znode => decodeNote(znode?.data ?? null, path))
      .catch(() => ({}))
    if (queues === undefined) return undefined
    for (const queue of queues) found.add(queue)
    if (index === undefined ? first === 0 : isAddition !== true) return [...found].sort()
  }
  return undefined
}
