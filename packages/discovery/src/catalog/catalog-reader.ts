import {
  isTransient,
  NoAuthError,
  NoNodeError,
  verifyWatched,
  type Watcher,
  type ZooKeeper,
} from '@conclave/client'
import { Backoff, ClosedError, deferred, sleep, type Deferred, type Timer } from '@conclave/core'
import { toCatalogInstance } from './catalog-instance.ts'
import { LEVELS, type CatalogMachine, type InstanceChange, type Level } from './catalog-machine.ts'

/** The maximum number of reads in flight, so that a start does not flood the servers. */
const MAX_READS = 256
/** The pause after the server has refused to list the services. No watch reports the end of that. */
const RETRY_MS = 1_000

/**
 * Reads what a `CatalogMachine` needs. It uses one-shot watches, because the client calls those before it delivers a later
 * reply. The machine's indexes rely on that order.
 */
export class CatalogReader {
  readonly #zk: ZooKeeper
  readonly #machine: CatalogMachine
  readonly #onRound: (changes: readonly InstanceChange[]) => void
  readonly #closing = new AbortController()
  readonly #watchers: Record<Level, Watcher> = {
    base: ({ path }) => this.#onEvent('base', path),
    service: ({ path }) => this.#onEvent('service', path),
    instance: ({ path }) => this.#onEvent('instance', path),
  }
  /** A refused read sets no watch, and no event tells when this client may read again. */
  readonly #forbidden = new Map<string, Level>()
  #stopVerifying: (() => void) | undefined
  #isRunning = false
  #refusedSinceMs: number | undefined
  #retry: Timer | undefined
  #round: Deferred<void> | undefined
  #nextRound: Deferred<void> | undefined

  constructor(zk: ZooKeeper, machine: CatalogMachine, onRound: (changes: readonly InstanceChange[]) => void) {
    this.#zk = zk
    this.#machine = machine
    this.#onRound = onRound
  }

  /** Since when the server refuses to list the services. */
  get refusedSinceMs(): number | undefined {
    return this.#refusedSinceMs
  }

  /** Resolves when the copy shows every change that this session has seen. */
  catchUp(): Promise<void> {
    if (!this.#isRunning && !this.#machine.hasStale) return Promise.resolve()
    this.#nextRound ??= deferred()
    this.#wake()
    return this.#nextRound.promise
  }

  close(): void {
    this.#stopVerifying?.()
    this.#retry?.cancel()
    this.#closing.abort(new ClosedError('the catalogue'))
    // Without a server, the reads of a round can take long.
    for (const waiting of [this.#round, this.#nextRound]) waiting?.reject(this.#closing.signal.reason)
    for (const path of this.#machine.paths()) {
      for (const level of LEVELS) this.#zk.forgetWatcher(path, this.#watchers[level])
    }
  }

  #onEvent(level: Level, path: string): void {
    this.#machine.markStale(level, path)
    this.#wake()
  }

  #wake(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    // The events of one packet share a round.
    queueMicrotask(() => void this.#run())
  }

  async #run(): Promise<void> {
    while (this.#machine.hasStale || this.#nextRound !== undefined) {
      const round = this.#nextRound
      this.#round = round
      this.#nextRound = undefined
      try {
        for (const level of LEVELS) await this.#readAll(level)
      } catch (error) {
        for (const waiting of [round, this.#nextRound as Deferred<void> | undefined]) waiting?.reject(error)
        this.#nextRound = undefined
        this.#retryLater()
        break
      }
      this.#refusedSinceMs = undefined
      this.#onRound(this.#machine.publish())
      round?.resolve()
    }
    this.#isRunning = false
  }

  #retryLater(): void {
    if (this.#closing.signal.aborted || this.#zk.state === 'closed') return
    const { clock } = this.#zk.platform
    this.#refusedSinceMs ??= clock.nowMs()
    this.#retry?.cancel()
    this.#retry = clock.setTimer(RETRY_MS, () => this.#wake(), { unref: true })
  }

  async #readAll(level: Level): Promise<void> {
    this.#closing.signal.throwIfAborted()
    const paths = this.#machine.takeStale(level)
    const queue = paths.values()
    const work = async (): Promise<void> => {
      for (const path of queue) await this.#readPatiently(level, path)
    }
    await Promise.all(paths.slice(0, MAX_READS).map(work))
  }

  async #readPatiently(level: Level, path: string): Promise<void> {
    const { signal } = this.#closing
    const { clock, random } = this.#zk.platform
    let backoff: Backoff | undefined
    for (;;) {
      signal.throwIfAborted()
      try {
        return await this.#read(level, path)
      } catch (error) {
        if (this.#zk.state === 'closed' || (level === 'base' && !isTransient(error))) {
          this.#machine.markStale(level, path)
          throw error
        }
        if (error instanceof NoAuthError && !signal.aborted) this.#awaitPermission(level, path)
        if (!isTransient(error)) return this.#leaveOut(level, path, error instanceof NoNodeError)
        await sleep(clock, (backoff ??= new Backoff(random)).nextDelayMs(), signal)
      }
    }
  }

  async #read(level: Level, path: string): Promise<void> {
    const options = { watch: this.#watchers[level] }
    if (level === 'instance') {
      const { data, stat } = await this.#zk.getData(path, options)
      const instance = toCatalogInstance(path, data, stat)
      return this.#machine.takeInstance(path, { zxid: Number(stat.mzxid), instance })
    }
    try {
      const { children, stat } = await this.#zk.getChildren(path, options)
      const listing = { children, zxid: Number(stat.pzxid) }
      if (level === 'base') this.#machine.takeBase(listing)
      else this.#machine.takeService(path, listing)
    } catch (error) {
      if (level !== 'base' || !(error instanceof NoNodeError)) throw error
      if ((await this.#zk.exists(path, options)) !== null) return this.#read(level, path)
      this.#machine.takeBase({ children: [], zxid: 0 })
    }
  }

  #awaitPermission(level: Level, refused: string): void {
    this.#forbidden.set(refused, level)
    this.#stopVerifying ??= verifyWatched(this.#zk, {
      paths: () => this.#forbidden.keys(),
      comparison: path => found => {
        const known = this.#forbidden.get(path)
        if (found === 'forbidden' || known === undefined) return false
        this.#forbidden.delete(path)
        if (found !== null) this.#onEvent(known, path)
        return true
      },
    })
  }

  /** The znode is gone, or this client may not read it. */
  #leaveOut(level: Level, path: string, isGone: boolean): void {
    if (level === 'service') this.#machine.takeService(path, isGone ? undefined : { children: [], zxid: 0 })
    else this.#machine.takeInstance(path, isGone ? undefined : { zxid: 0, instance: undefined })
  }
}
