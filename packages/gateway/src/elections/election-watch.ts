import type { ZooKeeper } from '@conclave/client'
import { deferred, orAborted, sleep, type Clock } from '@conclave/core'
import { readElection } from '@conclave/recipes'
import type { Election } from '../contract/elections.ts'
import { withObservation } from './election-history.ts'

/** Bounds the reads for an election whose leader changes all the time. */
const MAX_READS_PER_SECOND = 20

/** Follows one election. It sends no requests while nothing changes. */
export class ElectionWatch {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #clock: Clock
  readonly #onChange: () => void
  readonly #closing = new AbortController()
  readonly #firstRead = deferred()
  #changed = deferred<number>()
  #current: Election | undefined

  constructor(zk: ZooKeeper, path: string, clock: Clock, onChange: () => void) {
    this.#zk = zk
    this.#path = path
    this.#clock = clock
    this.#onChange = onChange
  }

  get current(): Election | undefined {
    return this.#current
  }

  /** Resolves after the first attempt to read. */
  start(): Promise<void> {
    // Only `close` makes the loop reject.
    this.#follow().catch(() => {})
    return this.#firstRead.promise
  }

  close(): void {
    this.#closing.abort()
    this.#firstRead.resolve()
    this.#zk.forgetWatcher(this.#path, this.#watcher)
  }

  readonly #watcher = (): void => this.#changed.resolve(this.#clock.wallMs())

  async #follow(): Promise<void> {
    const { signal } = this.#closing
    let changedAtMs = this.#clock.wallMs()
    while (this.#zk.state !== 'closed') {
      const untilMs = this.#clock.nowMs() + 1_000
      for (let reads = 0; reads < MAX_READS_PER_SECOND && (await this.#read(changedAtMs)); reads++)
        changedAtMs = await orAborted(this.#changed.promise, signal)
      await sleep(this.#clock, Math.max(0, untilMs - this.#clock.nowMs()), signal)
    }
  }

  /** Returns `false` after a failure, which may have set no watch. */
  async #read(changedAtMs: number): Promise<boolean> {
    const path = this.#path
    const options = { watch: this.#watcher, signal: this.#closing.signal }
    this.#changed = deferred()
    try {
      // Only `exists` can watch for the return of a znode that the servers have removed.
      const [, found] = await Promise.all([
        this.#zk.exists(path, options),
        readElection(this.#zk, path, options),
      ])
      const state = found ?? { path, leader: null, sinceMs: null, next: null, candidates: 0 }
      this.#current = withObservation(this.#current, { state, changedAtMs, readAtMs: this.#clock.wallMs() })
      this.#onChange()
      return true
    } catch {
      return false
    } finally {
      this.#firstRead.resolve()
    }
  }
}
