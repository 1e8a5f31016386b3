import type { JournalEntry } from '../../../base/tasks/journal-entry.ts'
import type { RunOptions, TaskKind } from '../../../base/tasks/step-request.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { OutcomeStatus } from '../../model/messages.ts'
import type { Note } from '../../model/notes.ts'
import { encodeLines, splitHeader } from '../../model/stored-lines.ts'
import type { IdRanges } from '../structures/id-ranges.ts'
import type { OwnPeriods } from '../structures/period-change.ts'

/** How a task has ended. */
export interface Outcome {
  readonly id: TaskId
  /** Its kind. Releases before 0.5.0 have not stored the options. */
  readonly name: Pick<TaskKind, 'queue' | 'task'> & Partial<TaskKind>
  readonly status: OutcomeStatus
  /** The encoded result, the error as JSON, or the id that a moved task points to. */
  readonly value: string
  readonly attempts: number
  readonly addedAtMs: number
  readonly endedAtMs: number
  readonly expiresAtMs: number
  /** How long the attempt has run. Only for a success since 0.5.0. */
  readonly runMs?: number | undefined
  readonly flow: OutcomeExtras | undefined
}

/** A task may end before its caller asks for the result, or during a takeover. */
export const RESULT_GRACE_MS = 60_000

/** Until when `result()` finds an outcome. With a retention of 0, nothing else ever sees it. */
export function awaitableUntilMs({
  endedAtMs,
  expiresAtMs,
}: Pick<Outcome, 'endedAtMs' | 'expiresAtMs'>): number {
  return expiresAtMs === endedAtMs ? endedAtMs + RESULT_GRACE_MS : expiresAtMs
}

/** The optional fields of an outcome, as plain data. */
export interface OutcomeExtras extends Readonly<OwnPeriods> {
  readonly parentId?: TaskId | undefined
  readonly journal?: readonly JournalEntry[] | undefined
  readonly key?: string | undefined
  readonly orderKey?: string | undefined
  readonly debounceKey?: string | undefined
  readonly ownId?: string | undefined
  readonly restarts?: number | undefined
  readonly history?: readonly Note[] | undefined
  /** Only if they differ from those of its kind. */
  readonly options?: RunOptions | undefined
  readonly maxLosses?: number | undefined
  readonly input?: string | undefined
}

/** A page of outcomes, as the manifest lists it. */
export interface OutcomePage {
  readonly number: number
  readonly bytes: number
  readonly expiresAtMs: number
  /** Absent if queues share the page. */
  readonly queue?: string | undefined
  /** Absent in data of 0.3.0. */
  readonly ids?: IdRanges | undefined
  /** Only for an amended page: the number of the original, which tells its age. */
  readonly firstNumber?: number | undefined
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
 * Gathers outcomes for one znode. Each line has six or seven numbers, the value, and the flow, with tabs between them.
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
    const { id, name, value, flow } = outcome
    const numbers = haveSameNumbers(outcome, this.#previous) ? '' : this.#numbersOf(outcome)
    const rest = flow === undefined ? value : `${value}\t${JSON.stringify(flow)}`
    const nameBytes =
      numbers === '' || this.#names.has(name) ? 0 : Buffer.byteLength(JSON.stringify(name)) + 1
    const bytes = Buffer.byteLength(rest) + numbers.length + ID_BYTES + nameBytes
    if (this.ids.length > 0 && this.bytes + bytes > maxBytes) return false
    if (nameBytes > 0) this.#names.set(name, this.#names.size)
    this.#previous = outcome
    this.ids.push(id)
    this.#lines.push(`${numbers}\t${rest}`)
    this.bytes += bytes
    this.expiresAtMs = Math.max(this.expiresAtMs, awaitableUntilMs(outcome))
    return true
  }

  #numbersOf({ name, status, attempts, addedAtMs, endedAtMs, expiresAtMs, runMs }: Outcome): string {
    const rest = runMs === undefined ? '' : `,${runMs}`
    const times = `${this.#baseMs - endedAtMs},${endedAtMs - addedAtMs},${expiresAtMs - endedAtMs}`
    return `${this.#names.get(name) ?? this.#names.size},${STATUSES.indexOf(status)},${attempts},${times}${rest}`
  }

  encode(): Buffer {
    const names = [...this.#names.keys()]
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
    numbers ??= parseNumbers(numbered, header)
    const { nameAt, status, attempts, endedAtMs, tookMs, keptMs, runMs } = numbers
    outcomes.push({
      id,
      name: header.names[nameAt]!,
      status,
      value: value!,
      attempts,
      addedAtMs: endedAtMs - tookMs,
      endedAtMs,
      expiresAtMs: endedAtMs + keptMs,
      runMs,
      flow: flow === undefined ? undefined : (JSON.parse(flow) as Outcome['flow']),
    })
  }
  return { ids: header.ids, outcomes }
}

interface LineNumbers extends Pick<Outcome, 'status' | 'attempts' | 'endedAtMs' | 'runMs'> {
  readonly nameAt: number
  readonly tookMs: number
  readonly keptMs: number
}

/** Reads the start of a line that has numbers. */
export function parseNumbers(line: string, { baseMs }: OutcomeHeader): LineNumbers {
  const [nameAt, status, attempts, agoMs, tookMs, keptMs, runMs] = line
    .slice(0, line.indexOf('\t'))
    .split(',')
  return {
    nameAt: Number(nameAt),
    status: STATUSES[Number(status)]!,
    attempts: Number(attempts),
    endedAtMs: baseMs - Number(agoMs),
    tookMs: Number(tookMs),
    keptMs: Number(keptMs),
    runMs: runMs === undefined ? undefined : Number(runMs),
  }
}

function haveSameNumbers(a: Outcome, b: Outcome | undefined): boolean {
  return (
    a.endedAtMs === b?.endedAtMs &&
    a.addedAtMs === b.addedAtMs &&
    a.expiresAtMs === b.expiresAtMs &&
    a.runMs === b.runMs &&
    a.name === b.name &&
    a.status === b.status &&
    a.attempts === b.attempts
  )
}
