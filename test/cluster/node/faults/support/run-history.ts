/** The tasks of a lane have one order key, or one queue with `concurrency: 1`, or else may run side by side. */
export interface Lane {
  readonly lane: string
  readonly exclusion?: 'key' | 'queue'
  /** The tasks have one attempt, and no `maxLosses`. */
  readonly isAtMostOnce?: boolean
}

/** The events around the handlers of `programs/runner.mjs`. A `worker` is one process, and `run` numbers its calls of the handler. */
export type RunEntry =
  | { readonly type: 'queued'; readonly lane: string; readonly task: string }
  | ({
      readonly type: 'start'
      readonly worker: string
      readonly run: number
      readonly task: string
      /** Decimal. */
      readonly token: string
    } & Lane)
  | { readonly type: 'abort' | 'end'; readonly worker: string; readonly run: number }
  | { readonly type: 'dead' | 'frozen' | 'thawed'; readonly worker: string }
  /** From here until the next `calm` or `trouble`, a hub serves and a healthy worker exists. */
  | { readonly type: 'calm'; readonly boundMs: number }
  | { readonly type: 'trouble' }

/** All processes append to one file, so the line gives the order of two events. The clock is too coarse for that. */
export interface Moment {
  readonly line: number
  readonly atMs: number
}

export interface Run extends Omit<Extract<RunEntry, { type: 'start' }>, 'type'> {
  readonly start: Moment
  /** The first of its abort, its end and the death of its process. */
  stop?: Moment & { readonly how: 'abort' | 'end' | 'dead' }
}

export interface Span {
  readonly from: Moment
  until?: Moment
}

/** What the entries of a journal say about the runs of handlers. */
export class RunHistory {
  /** In the order of their starts. */
  readonly all: Run[] = []
  readonly lanes = new Set<string>()
  /** When the add of each task has resolved. */
  readonly queuedAtMs = new Map<string, number>()
  readonly freezes: (Span & { readonly worker: string })[] = []
  readonly calms: (Span & { readonly boundMs: number })[] = []
  now: Moment = { line: 0, atMs: 0 }
  readonly #open = new Set<Run>()
  readonly #dead = new Set<string>()

  add(entry: RunEntry, atMs: number): void {
    const now = (this.now = { line: this.now.line + 1, atMs })
    switch (entry.type) {
      case 'queued':
        this.lanes.add(entry.lane)
        return void this.queuedAtMs.set(entry.task, atMs)
      case 'start': {
        const run = { ...entry, start: now }
        this.all.push(run)
        this.#open.add(run)
        // The test notes a kill just before it sends the signal.
        return this.#stop('dead', ({ worker }) => this.#dead.has(worker))
      }
      case 'abort':
      case 'end':
        return this.#stop(entry.type, ({ worker, run }) => worker === entry.worker && run === entry.run)
      case 'dead':
        this.#dead.add(entry.worker)
        return this.#stop('dead', ({ worker }) => worker === entry.worker)
      case 'frozen':
        return void this.freezes.push({ worker: entry.worker, from: now })
      case 'thawed':
        for (const freeze of this.freezes) if (freeze.worker === entry.worker) freeze.until ??= now
        return
      case 'calm':
      case 'trouble':
        for (const calm of this.calms) calm.until ??= now
        if (entry.type === 'calm') this.calms.push({ from: now, boundMs: entry.boundMs })
    }
  }

  #stop(how: 'abort' | 'end' | 'dead', isMeant: (run: Run) => boolean): void {
    for (const run of this.#open) {
      if (!isMeant(run)) continue
      run.stop = { ...this.now, how }
      this.#open.delete(run)
    }
  }
}
