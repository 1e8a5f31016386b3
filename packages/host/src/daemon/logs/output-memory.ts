/** How much output each place keeps. */
export const MAX_PLACE_BYTES = 256 * 1024
/** How much of a crashed replica's output outlasts the output of its successors. */
export const MAX_CRASH_BYTES = 64 * 1024
/** Roughly what a chunk costs beside its text. */
const CHUNK_BYTES = 64

/** One process of a place. */
interface Run {
  readonly pid: number | undefined
  readonly startedAtMs: number
  readonly isLastGood?: boolean | undefined
  hasEnded: boolean
  problem?: string | undefined
}

interface Chunk {
  readonly order: number
  readonly run: Run
  /** Whole labelled lines, with one byte in each character. */
  readonly text: string
}

interface Place {
  readonly running: Set<Run>
  readonly chunks: Chunk[]
  bytes: number
  crash: readonly Chunk[]
}

/** The recent output of one program's replicas on this host. It does no I/O. */
export class OutputMemory {
  /** Each gets all further output. */
  readonly followers = new Set<(text: string) => void>()
  readonly #name: string
  readonly #places = new Map<number, Place>()
  #order = 0

  constructor(name: string) {
    this.#name = name
  }

  /** Returns the reader for the output of a new replica. */
  onStart(
    index: number,
    pid: number | undefined,
    nowMs: number,
    isLastGood?: boolean,
  ): (text: string) => void {
    const run: Run = { pid, startedAtMs: nowMs, isLastGood, hasEnded: false }
    const place = this.#placeAt(index)
    place.running.add(run)
    return text => this.#add(place, run, text)
  }

  /** With a `problem`, the replica's last output becomes the last crash of its place, and is returned. */
  onExit(
    index: number,
    pid: number | undefined,
    problem: string | undefined,
    nowMs: number,
  ): string | undefined {
    const place = this.#placeAt(index)
    const run = [...place.running].find(each => each.pid === pid) ?? {
      pid,
      startedAtMs: nowMs,
      hasEnded: false,
    }
    place.running.delete(run)
    Object.assign(run, { hasEnded: true, problem })
    if (problem === undefined) return undefined
    const note = `conclave | ${this.#name}.${index} has failed at ${new Date(nowMs).toJSON()}: ${problem}\n`
    this.#add(place, run, Buffer.from(note).toString('latin1'))
    const crash = place.chunks.filter(chunk => chunk.run === run)
    trim(crash, sizeOf(crash), MAX_CRASH_BYTES)
    place.crash = crash
    return crash.map(({ text }) => text).join('')
  }

  /** Returns the last lines of all replicas, and before them the last lines of the latest crash. */
  recent(lineCount: number): string {
    const places = [...this.#places.values()]
    const latest = lastLines(
      places.flatMap(({ chunks }) => chunks),
      lineCount,
    )
    const [crash = []] = places
      .map(place => place.crash)
      .sort((a, b) => (b.at(-1)?.order ?? 0) - (a.at(-1)?.order ?? 0))
    const shown = new Set(latest.map(({ key }) => key))
    return textOf([...lastLines(crash, lineCount).filter(({ key }) => !shown.has(key)), ...latest])
  }

  /**
   * Returns the last lines of the replica that best explains a failed start: one that has crashed, or else one that was stopped.
   * `isOfRestart` leaves out the replicas of the last good release, which a rollback starts.
   */
  failure(sinceMs: number, lineCount: number, isOfRestart: boolean = false): string {
    const chunks = [
      ...new Set([...this.#places.values()].flatMap(place => [...place.crash, ...place.chunks])),
    ]
    const rankOf = ({ problem, hasEnded }: Run): number => Number(problem !== undefined) + Number(hasEnded)
    const [run] = [...new Set(chunks.map(chunk => chunk.run))]
      .filter(({ startedAtMs, isLastGood }) => startedAtMs >= sinceMs && !(isOfRestart && isLastGood))
      .sort((a, b) => rankOf(b) - rankOf(a) || b.startedAtMs - a.startedAtMs)
    return textOf(
      lastLines(
        chunks.filter(chunk => chunk.run === run),
        lineCount,
      ),
    )
  }

  #placeAt(index: number): Place {
    if (!this.#places.has(index))
      this.#places.set(index, { running: new Set(), chunks: [], bytes: 0, crash: [] })
    return this.#places.get(index)!
  }

  #add(place: Place, run: Run, text: string): void {
    for (const follower of this.followers) follower(text)
    place.chunks.push({ order: ++this.#order, run, text })
    place.bytes = trim(place.chunks, place.bytes + CHUNK_BYTES + text.length, MAX_PLACE_BYTES)
  }
}

function sizeOf(chunks: readonly Chunk[]): number {
  return chunks.reduce((total, { text }) => total + CHUNK_BYTES + text.length, 0)
}

/** Drops the oldest lines until the chunks fit, and returns their size. A single longer line keeps its start. */
function trim(chunks: Chunk[], bytes: number, maxBytes: number): number {
  while (bytes > maxBytes) {
    const oldest = chunks[0]!
    const { text } = oldest
    const start = text.indexOf('\n', bytes - maxBytes - 1) + 1
    const fits = start > 0 && start < text.length
    if (!fits && chunks.length > 1) {
      bytes -= sizeOf([chunks.shift()!])
      continue
    }
    const lastStart = text.lastIndexOf('\n', text.length - 2) + 1
    const kept = fits ? text.slice(start) : `${text.slice(lastStart, lastStart + maxBytes / 2)}\n`
    chunks[0] = { ...oldest, text: kept }
    bytes -= text.length - kept.length
  }
  return bytes
}

interface Line {
  readonly key: string
  readonly text: string
}

function lastLines(chunks: readonly Chunk[], count: number): readonly Line[] {
  const newestFirst: Line[] = []
  for (const { order, text } of chunks.toSorted((a, b) => b.order - a.order)) {
    if (newestFirst.length >= count) break
    const lines = text.slice(0, -1).split('\n').reverse()
    for (const [fromEnd, line] of lines.entries())
      newestFirst.push({ key: `${order} ${fromEnd}`, text: line })
  }
  return newestFirst.slice(0, count).reverse()
}

function textOf(lines: readonly Line[]): string {
  return lines.map(({ text }) => `${text}\n`).join('')
}
