import { storedBytes } from './journal-entry.ts'
import { hasFailed, type Ending } from './outcome.ts'
import { keepsLog } from './queued-input.ts'
import type { AttemptLog, LogLine, TaskEvent } from './task-event.ts'

/** The first lines tell what an attempt was about, and the last lines how it has ended. */
const HEAD = { lines: 20, bytes: 4 * 1024 }
const TAIL = { lines: 80, bytes: 12 * 1024 }
const MAX_LINE_BYTES = 2 * 1024
const MAX_PROGRESS_BYTES = 4 * 1024
/** What a line needs besides its text. */
const LINE_BYTES = 28

/** Keeps the first and the last lines of a running attempt, and its last progress. */
export class AttemptRecorder {
  readonly #head: LogLine[] = []
  readonly #tail: LogLine[] = []
  #headBytes = 0
  #tailBytes = 0
  #dropped = 0
  #progress: AttemptLog['progress']

  add(event: TaskEvent): void {
    if (event.type === 'dropped') this.#dropped += event.count
    else if (event.type === 'progress') this.#progress = [event.atMs, event.value]
    else this.#addLine([event.type, event.atMs, clip(event.text, MAX_LINE_BYTES)])
  }

  toLog(): AttemptLog {
    return {
      lines: [...this.#head, ...this.#tail],
      dropped: this.#dropped || undefined,
      progress: durableProgressOf(this.#progress),
    }
  }

  #addLine(line: LogLine): void {
    const bytes = bytesOf(line)
    if (this.#tail.length === 0 && this.#head.length < HEAD.lines && this.#headBytes + bytes <= HEAD.bytes) {
      this.#head.push(line)
      this.#headBytes += bytes
      return
    }
    this.#tail.push(line)
    this.#tailBytes += bytes
    for (; this.#tail.length > TAIL.lines || this.#tailBytes > TAIL.bytes; this.#dropped++)
      this.#tailBytes -= bytesOf(this.#tail.shift()!)
  }
}

/** Returns `undefined` for a value that is too large for a history. */
export function durableProgressOf(progress: AttemptLog['progress']): AttemptLog['progress'] {
  return progress && Buffer.byteLength(JSON.stringify(progress)) <= MAX_PROGRESS_BYTES ? progress : undefined
}

/** Whether the leader wants the log of an attempt. A flow that parks for the backoff of a step has had a failure, too. */
export function isLogWanted({ end, json }: Ending, queuedInput: string): boolean {
  if (end === 'returned') return false
  return hasFailed(end) || keepsLog(queuedInput) || (end === 'parked' && json.includes('"backoffs":["'))
}

/** Returns the start of a text, which has about `maxBytes` at most as JSON. */
export function clip(text: string, maxBytes: number): string {
  // A character takes up to six bytes.
  if (6 * text.length <= maxBytes || storedBytes(text) <= maxBytes) return text
  let start = text.slice(0, maxBytes - 2)
  while (storedBytes(start) > maxBytes) start = start.slice(0, Math.floor(0.8 * start.length))
  return `${start.replace(/\p{Cs}$/u, '')}…`
}

function bytesOf([, , text]: LogLine): number {
  return LINE_BYTES + storedBytes(text)
}
