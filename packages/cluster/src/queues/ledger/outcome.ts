import type { JournalEntry } from '../../tasks/journal-entry.ts'
import type { TaskId } from '../../tasks/task-id.ts'
import type { OutcomeStatus } from '../model/messages.ts'
import type { Note } from '../model/notes.ts'
import { encodeLines, splitHeader } from '../model/stored-lines.ts'
import type { IdRanges } from './id-ranges.ts'

/** How a task has ended. */
export interface Outcome {
  readonly id: TaskId
  readonly name: { readonly queue: string; readonly task: string }
  readonly status: OutcomeStatus
  /** The encoded result, the error as JSON, or the id that a moved task points to. */
  readonly value: string
  readonly attempts: number
  readonly addedAtMs: number
  readonly endedAtMs: number
  readonly expiresAtMs: number
  readonly flow: OutcomeExtras | undefined
}

/** The optional fields of an outcome, as plain data. */
export interface OutcomeExtras {
  readonly parentId?: TaskId | undefined
  readonly journal?: readonly JournalEntry[] | undefined
  readonly key?: string | undefined
  readonly orderKey?: string | undefined
  readonly ownId?: string | undefined
  readonly restarts?: number | undefined
  readonly history?: readonly Note[] | undefined
  readonly input?: string | undefined
}

/** A page of outcomes, as the manifest lists it. */
export interface OutcomePage {
  readonly number: number
  readonly bytes: number
  readonly expiresAtMs: number
  /** Absent if queues share the page. */
  readonly queue?: string | undefined
  /** Absent in release 0.3.0. */
  readonly ids?: IdRanges | undefined
}

export interface PackedOutcomes {
  readonly number: number
  readonly data: Buffer
  /** Sorted. Absent for a page that has returned from the store. */
  readonly outcomeIds?: Float64Array
}

export interface OutcomeHeader {
  readonly names: readonly Outcome['name'][]
  readonly ids: readonly TaskId[]
  /** The times of the lines count from here. */
  readonly baseMs: number
}

const STATUSES: readonly OutcomeStatus[] = ['succeeded', 'failed', 'cancelled', 'moved']
/** An upper limit for an id and the separators of its line. */
const ID_BYTES = 20

/**
 * Gathers outcomes for one znode. Each line has six numbers, the value, and the flow, with tabs between them.
 * The numbers are absent if they are those of the line before.
 */
export class OutcomePacker {
  readonly ids: TaskId[] = []
  bytes = 0
  expiresAtMs = 0
  readonly #names = new Map<Outcome['name'], number>()
  readonly #lines: string[] = []
  readonly #baseMs: number
  #previous: Outcome | undefined

  constructor(baseMs: number) {
    this.#baseMs = baseMs
  }

  /** Returns `false` if the page has outcomes, and would exceed `maxBytes` with this one. */
  add(outcome: Outcome, maxBytes: number): boolean {
    const { id, name, value, expiresAtMs, flow } = outcome
    const numbers = haveSameNumbers(outcome, this.#previous) ? '' : this.#numbersOf(outcome)
    const rest = flow === undefined ? value : `${value}\t${JSON.stringify(flow)}`
    const nameBytes =
      numbers === '' || this.#names.has(name) ? 0 : Buffer.byteLength(name.queue + name.task) + 32
    const bytes = Buffer.byteLength(rest) + numbers.length + ID_BYTES + nameBytes
    if (this.ids.length > 0 && this.bytes + bytes > maxBytes) return false
    if (nameBytes > 0) this.#names.set(name, this.#names.size)
    this.#previous = outcome
    this.ids.push(id)
    this.#lines.push(`${numbers}\t${rest}`)
    this.bytes += bytes
    this.expiresAtMs = Math.max(this.expiresAtMs, expiresAtMs)
    return true
  }

  #numbersOf({ name, status, attempts, addedAtMs, endedAtMs, expiresAtMs }: Outcome): string {
    const times = `${this.#baseMs - endedAtMs},${endedAtMs - addedAtMs},${expiresAtMs - endedAtMs}`
    return `${this.#names.get(name) ?? this.#names.size},${STATUSES.indexOf(status)},${attempts},${times}`
  }

  encode(): Buffer {
    const names = [...this.#names.keys()].map(({ queue, task }) => ({ queue, task }))
    return encodeLines({ names, ids: this.ids, baseMs: this.#baseMs } satisfies OutcomeHeader, this.#lines)
  }
}

/** Returns the ids of a page, and the outcomes among them that are wanted. Throws `CorruptQueueError`. */
export function readOutcomes(
  data: Buffer | null,
  path: string,
  wanted?: ReadonlySet<number>,
): { readonly ids: readonly TaskId[]; readonly outcomes: Outcome[] } {
  const { header, body } = splitHeader<OutcomeHeader>(data, path)
  const outcomes: Outcome[] = []
  if (wanted !== undefined && !header.ids.some(id => wanted.has(id))) return { ids: header.ids, outcomes }
  const lines = body.toString().split('\n')
  let numbered = ''
  let numbers: LineNumbers | undefined
  for (const [at, id] of header.ids.entries()) {
    if (!lines[at]!.startsWith('\t')) [numbered, numbers] = [lines[at]!, undefined]
    if (wanted?.has(id) === false) continue
    const [, value, flow] = lines[at]!.split('\t')
    const { nameAt, status, attempts, endedAtMs, tookMs, keptMs } = (numbers ??= parseNumbers(
      numbered,
      header,
    ))
    outcomes.push({
      id,
      name: header.names[nameAt]!,
      status,
      value: value!,
      attempts,
      addedAtMs: endedAtMs - tookMs,
      endedAtMs,
      expiresAtMs: endedAtMs + keptMs,
      flow: flow === undefined ? undefined : (JSON.parse(flow) as Outcome['flow']),
    })
  }
  return { ids: header.ids, outcomes }
}

interface LineNumbers extends Pick<Outcome, 'status' | 'attempts' | 'endedAtMs'> {
  readonly nameAt: number
  readonly tookMs: number
  readonly keptMs: number
}

/** Reads the start of a line that has numbers. */
export function parseNumbers(line: string, { baseMs }: OutcomeHeader): LineNumbers {
  const [nameAt, status, attempts, agoMs, tookMs, keptMs] = line.slice(0, line.indexOf('\t')).split(',')
  return {
    nameAt: Number(nameAt),
    status: STATUSES[Number(status)]!,
    attempts: Number(attempts),
    endedAtMs: baseMs - Number(agoMs),
    tookMs: Number(tookMs),
    keptMs: Number(keptMs),
  }
}

function haveSameNumbers(a: Outcome, b: Outcome | undefined): boolean {
  return (
    a.endedAtMs === b?.endedAtMs &&
    a.addedAtMs === b.addedAtMs &&
    a.expiresAtMs === b.expiresAtMs &&
    a.name === b.name &&
    a.status === b.status &&
    a.attempts === b.attempts
  )
}
