import { appendFileSync, closeSync, openSync, readSync } from 'node:fs'
import { uptime } from 'node:os'
import { QueueHistory, type QueueEntry } from './queue-history.ts'
import { RunHistory, type RunEntry } from './run-history.ts'

/** A holder has a valid lease at `atMs`. */
export interface Beat {
  readonly type: 'beat'
  readonly right: string
  readonly holder: string
  /** Decimal. */
  readonly token: string
  /** A reader of a read-write lock. */
  readonly isShared?: boolean
  /** The permits of a semaphore. Default 1. */
  readonly places?: number
  readonly atMs: number
}

/** One line of the journal. */
export type Entry =
  | Beat
  | QueueEntry
  | { readonly type: 'run'; readonly event: RunEntry; readonly atMs: number }
  /** The hub that leads the cluster. */
  | { readonly type: 'leads'; readonly nodeId: string }
  /** A handler of `programs/worker.mjs` has returned. */
  | { readonly type: 'handled'; readonly worker: string; readonly queue: string }
  | { readonly type: 'probed'; readonly worker: string }
  | { readonly type: 'submitted'; readonly job: string; readonly tasks: number }
  | { readonly type: 'result'; readonly job: string; readonly index: number; readonly isRight: boolean }
  | { readonly type: 'unreadable'; readonly job: string; readonly reason: string }

/** One lease, from its first heartbeat to its last. */
export interface Holding extends Omit<Beat, 'type' | 'atMs'> {
  readonly fromMs: number
  untilMs: number
}

export interface JobHistory {
  readonly tasks: number
  readonly results: { readonly index: number; readonly isRight: boolean }[]
  /** Why the submitter could not read all results. */
  failure?: string
}

/** The time on the clock of the journal. Shell scripts can read this clock, too. */
export function journalTimeMs(): number {
  return Math.round(uptime() * 1_000)
}

/** What the entries of a journal say. */
export class History {
  readonly jobs = new Map<string, JobHistory>()
  readonly queues = new QueueHistory()
  readonly runs = new RunHistory()
  leadingHub: string | undefined
  /** The successful attempts of handlers. */
  readonly handled: Extract<Entry, { type: 'handled' }>[] = []
  /** The worker of each task that only this worker could run. */
  readonly probed: string[] = []
  readonly #holdings = new Map<string, Holding>()

  get holdings(): readonly Holding[] {
    return [...this.#holdings.values()]
  }

  add(entry: Entry): void {
    if (entry.type === 'beat') {
      const { type: _type, atMs, ...lease } = entry
      const key = `${lease.right} ${lease.holder} ${lease.token}`
      const holding = this.#holdings.get(key)
      if (holding === undefined) this.#holdings.set(key, { ...lease, fromMs: atMs, untilMs: atMs })
      else holding.untilMs = atMs
    } else if (entry.type === 'submitted') this.jobs.set(entry.job, { tasks: entry.tasks, results: [] })
    else if (entry.type === 'result') this.jobs.get(entry.job)!.results.push(entry)
    else if (entry.type === 'unreadable') this.jobs.get(entry.job)!.failure = entry.reason
    else if (entry.type === 'handled') this.handled.push(entry)
    else if (entry.type === 'probed') this.probed.push(entry.worker)
    else if (entry.type === 'run') this.runs.add(entry.event, entry.atMs)
    else if (entry.type === 'leads') this.leadingHub = entry.nodeId
    else this.queues.add(entry)
  }
}

/** The file to which all processes append their entries, as lines of JSON. */
export class Journal implements Disposable {
  readonly path: string
  readonly #file: number
  readonly #history = new History()
  readonly #buffer = Buffer.alloc(1024 * 1024)
  #partialLine = ''

  constructor(path: string) {
    this.path = path
    this.#file = openSync(path, 'a+')
  }

  /** Adds what only the test knows about the runs of handlers. */
  note(event: RunEntry): void {
    appendFileSync(this.path, `${JSON.stringify({ type: 'run', event, atMs: journalTimeMs() })}\n`)
  }

  /** Everything that has been written so far. */
  read(): History {
    for (let length; (length = readSync(this.#file, this.#buffer)) > 0;) {
      const lines = (this.#partialLine + this.#buffer.toString('latin1', 0, length)).split('\n')
      this.#partialLine = lines.pop()!
      for (const line of lines) this.#history.add(JSON.parse(line) as Entry)
    }
    return this.#history
  }

  [Symbol.dispose](): void {
    closeSync(this.#file)
  }
}
