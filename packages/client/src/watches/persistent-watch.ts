import { deferred, UsageError, type Deferred } from '@conclave/core'
import { catchUp } from './catch-up.ts'
import type { Chroot } from '../chroot.ts'
import { isTransient } from '../errors.ts'
import { isPresent } from '../helpers/is-present.ts'
import type { Operations } from '../operations.ts'
import { UnimplementedError } from '../server-errors.ts'
import type { Session } from '../session/session.ts'
import type { PersistentKind } from './watch-registry.ts'
import type { WatchedEvent, Watcher } from './watched-event.ts'
import { outsideRequests } from '../shedding/request-context.ts'

/** An event of a persistent watch. */
export type PersistentWatchEvent =
  | {
      readonly type: Exclude<WatchedEvent['type'], 'sessionLost'>
      readonly path: string
      readonly zxid?: bigint | undefined
      /**
       * The client has found the change after a reconnect, by comparing stats. One event can stand for several changes, and
       * can repeat an earlier event. The client cannot find a znode that was created and deleted in the meantime.
       */
      readonly isCatchUp: boolean
    }
  /** The consumer was too slow. Read everything below `path` again. */
  | { readonly type: 'missed'; readonly path: string }

export interface PersistentWatchOptions {
  /** Whether to watch all descendants, too. Such a watch reports no `nodeChildrenChanged`. Default `false`. */
  readonly recursive?: boolean | undefined
  /**
   * The znodes that the consumer of a recursive watch knows. After a reconnect, the server then reports only their changes.
   * Without this, the client reads the stat of every descendant.
   */
  readonly known?: (() => Iterable<string>) | undefined
  /** The maximum number of waiting events. Further events become one `missed`. Default 10,000. */
  readonly maxPending?: number | undefined
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined
}

const DEFAULT_MAX_PENDING = 10_000

/**
 * A persistent watch, as an async iterator for one consumer. Equal pending events are coalesced. After a reconnect,
 * also in a new session, the client sets the watch again and reports what has changed in the meantime. The iteration
 * ends with `UnimplementedError` if the new server does not support persistent watches (before 3.6).
 */
export class PersistentWatch implements AsyncIterableIterator<PersistentWatchEvent> {
  /** The watched path, without the chroot. */
  readonly path: string
  readonly #zk: Operations
  readonly #session: Session
  readonly #chroot: Chroot
  readonly #kind: PersistentKind
  readonly #known: (() => Iterable<string>) | undefined
  readonly #maxPending: number
  readonly #signal: AbortSignal | undefined
  readonly #offs: (() => void)[] = []
  /** The waiting events, by type and path. */
  #pending = new Map<string, PersistentWatchEvent>()
  #waiting: Deferred<IteratorResult<PersistentWatchEvent>> | undefined
  #ended = false
  /** The error after the last waiting event. */
  #failure: Error | undefined
  /** Whether the znode existed at the last event. */
  #exists = false
  /** The client must look for changes since this zxid. `undefined` if it has missed none. */
  #owedSince: bigint | undefined
  #isCatchingUp = false

  /** Use `ZooKeeper.watch` instead. */
  constructor(
    zk: Operations,
    session: Session,
    chroot: Chroot,
    path: string,
    options: PersistentWatchOptions,
  ) {
    this.path = path
    this.#zk = zk
    this.#session = session
    this.#chroot = chroot
    this.#kind = options.recursive === true ? 'persistentRecursive' : 'persistent'
    this.#known = options.recursive === true ? options.known : undefined
    this.#maxPending = options.maxPending ?? DEFAULT_MAX_PENDING
    this.#signal = options.signal
  }

  /** Resolves when the server has set the watch. */
  async start(): Promise<this> {
    const path = this.#chroot.prepend(this.path)
    const isRecursive = this.#kind === 'persistentRecursive'
    if (this.#session.pipeline.hasWatch(isRecursive ? 'persistent' : 'persistentRecursive', path)) {
      // Servers before 3.9 keep only one of the two kinds at a path.
      throw new UsageError(`${this.path} is watched already, ${isRecursive ? 'not ' : ''}recursively`)
    }
    const options = { path: this.path, signal: this.#signal }
    await this.#session.pipeline.addPersistentWatch(this.#kind, path, this.#onEvent, options)
    try {
      this.#exists = await isPresent(this.#zk.exists(this.path))
    } catch (error) {
      // The caller does not get this object, so it could not remove the watch.
      void this.close()
      throw error
    }
    this.#offs.push(
      this.#session.events.on('resumed', zxid => this.#onResumed(zxid)),
      this.#session.events.on('state', ({ state }) => state === 'closed' && this.#end()),
      this.#session.events.on('watchesUnknown', () => this.#fail()),
    )
    const onAbort = (): void => void this.close()
    this.#signal?.addEventListener('abort', onAbort, { once: true })
    this.#offs.push(() => this.#signal?.removeEventListener('abort', onAbort))
    return this
  }

  readonly #onEvent: Watcher = ({ type, path, zxid }) => {
    const isCatchUp = this.#known !== undefined && this.#isCatchingUp
    if (type !== 'sessionLost') this.#push({ type, path, zxid, isCatchUp })
  }

  #push(event: PersistentWatchEvent): void {
    if (this.#ended) return
    if (event.path === this.path) {
      if (event.type === 'nodeDeleted') this.#exists = false
      else if (event.type !== 'missed') this.#exists = true
    }
    if (this.#waiting !== undefined) {
      const { resolve } = this.#waiting
      this.#waiting = undefined
      return resolve({ done: false, value: event })
    }
    if (this.#pending.size >= this.#maxPending) {
      this.#pending = new Map([['missed', { type: 'missed', path: this.path }]])
    } else if (!this.#pending.has('missed')) {
      const key = `${event.type} ${event.path}`
      // Move the event to the end, where the last change belongs.
      this.#pending.delete(key)
      this.#pending.set(key, event)
    }
  }

  #onResumed(zxid: bigint): void {
    this.#owedSince ??= zxid
    if (!this.#isCatchingUp) void outsideRequests(() => this.#catchUp())
  }

  async #catchUp(): Promise<void> {
    this.#isCatchingUp = true
    while (this.#owedSince !== undefined && !this.#ended) {
      const since = this.#owedSince
      this.#owedSince = undefined
      try {
        if (this.#known === undefined) {
          await this.#compareStats(this.path, since, this.#kind === 'persistentRecursive')
        } else {
          await this.#askAboutKnown(this.#known(), since)
        }
      } catch (error) {
        // The requests of the next attempt wait for the next connection.
        if (isTransient(error)) this.#owedSince = since
        else this.#push({ type: 'missed', path: this.path })
      }
    }
    this.#isCatchingUp = false
  }

  async #compareStats(path: string, since: bigint, isRecursive: boolean): Promise<void> {
    const existed = path !== this.path || this.#exists
    for await (const change of catchUp(this.#zk, path, { since, existed, isRecursive })) {
      this.#push({ ...change, isCatchUp: true })
    }
  }

  /** Lets the server compare the znodes. The iteration pauses between the requests, so that it does not block the event loop. */
  async #askAboutKnown(known: Iterable<string>, since: bigint): Promise<void> {
    const { pipeline } = this.#session
    const chroot = this.#chroot
    /** Servers before 3.9 would replace the persistent watches at these paths. */
    const watched = new Set([this.path])
    const others = function* (): Generator<string> {
      for (const path of known) {
        if (pipeline.hasPersistentWatch(chroot.prepend(path))) watched.add(path)
        else yield chroot.prepend(path)
      }
    }
    await pipeline.reportChanges(others(), since)
    for (const path of watched) await this.#compareStats(path, since, false)
  }

  #end(): void {
    if (this.#ended) return
    this.#ended = true
    for (const off of this.#offs) off()
    this.#waiting?.resolve({ done: true, value: undefined })
    this.#waiting = undefined
  }

  #fail(): void {
    const failure = new UnimplementedError({ operation: 'watch', path: this.path })
    if (this.#waiting === undefined) this.#failure = failure
    this.#waiting?.reject(failure)
    this.#waiting = undefined
    this.#end()
  }

  /** Removes the watch, and ends the iteration after the waiting events. Idempotent. */
  async close(): Promise<void> {
    this.#end()
    await this.#session.pipeline.removePersistentWatch(
      this.#kind,
      this.#chroot.prepend(this.path),
      this.#onEvent,
    )
  }

  next(): Promise<IteratorResult<PersistentWatchEvent>> {
    const first = this.#pending.entries().next()
    if (first.done !== true) {
      const [key, value] = first.value
      this.#pending.delete(key)
      return Promise.resolve({ done: false, value })
    }
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) return Promise.reject(failure)
    if (this.#ended) return Promise.resolve({ done: true, value: undefined })
    this.#waiting = deferred()
    return this.#waiting.promise
  }

  async return(): Promise<IteratorResult<PersistentWatchEvent>> {
    this.#pending.clear()
    await this.close()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
