import { messageOf, type Clock } from '@conclave/core'
import {
  AddWatchMode,
  ErrorCode,
  pathProblem,
  ProtocolError,
  setWatches,
  setWatches2,
  SpecialXid,
  WatcherType,
  type JuteReader,
  type PathWatchRequest,
  type Stat,
  type StatResponse,
  type WatcherEvent,
} from '@conclave/protocol'
import {
  addWatchCall,
  backgroundCheckWatchesCall,
  backgroundExistsCall,
  removeWatchesCall,
  reportChangesCall,
  type Call,
} from './calls.ts'
import type { LoadShedder } from '../shedding/load-shedder.ts'
import type { Chroot } from '../chroot.ts'
import type { Connection } from '../session/connection.ts'
import {
  AbortedError,
  ConnectionLossError,
  RequestTooLargeError,
  UnreadableReplyError,
  ZooKeeperError,
  type ErrorContext,
} from '../errors.ts'
import {
  MetricsCollector,
  requestChannel,
  requestStartChannel,
  type ClientMetrics,
  type RequestDiagnostics,
  type RequestStartDiagnostics,
} from '../metrics.ts'
import { PendingRequest } from './pending-request.ts'
import { PendingRequests } from './pending-requests.ts'
import { BadArgumentsError, errorFromCode } from '../server-errors.ts'
import { SpentWatches } from '../watches/spent-watches.ts'
import { inParts, WatchRegistry, type PersistentKind, type WatchKind } from '../watches/watch-registry.ts'
import { WatchVerifier } from '../watches/watch-verifier.ts'
import { callWatcher, type Watcher } from '../watches/watched-event.ts'

/** Options of a request besides its record. */
export interface SubmitOptions {
  /** The path without the chroot. The client checks it before it sends the request, and puts it into errors. */
  readonly path?: string
  /** The path may end in `/`, because the server appends a sequence number. */
  readonly sequential?: boolean
  readonly watcher?: Watcher | undefined
  readonly signal?: AbortSignal | undefined
}

export interface RequestPipelineOptions {
  readonly clock: Clock
  readonly chroot: Chroot
  readonly maxRequestBytes: number
  readonly shedder?: LoadShedder
  /** For diagnostics. */
  readonly sessionId: () => bigint | undefined
  readonly onSystemError?: () => void
}

/** Makes the error for a request. */
type ErrorOf = (context: ErrorContext) => ZooKeeperError

/**
 * Sends requests, and handles replies, events and watches. It outlives the connections. Requests that can be repeated
 * wait for the next connection.
 */
export class RequestPipeline {
  readonly verifier: WatchVerifier
  readonly #options: RequestPipelineOptions
  readonly #pending = new PendingRequests()
  readonly #watches = new WatchRegistry()
  readonly #metrics = new MetricsCollector()
  /** The present connection. `undefined` while requests wait. */
  #connection: Connection | undefined
  /** Makes the error for all further requests. Set at the end. */
  #ending: ErrorOf | undefined
  #lastZxid = 0n
  /** The number of calls of `reportChanges` in progress. */
  #reports = 0

  constructor(options: RequestPipelineOptions) {
    this.#options = options
    const watches = this.#watches
    this.verifier = new WatchVerifier(options.clock, {
      lastZxid: () => this.#lastZxid,
      takePingZxid: () => this.#connection?.takePingZxid(),
      stat: path => {
        // A hidden znode that has come and gone has spent the watch for its creation, and has left no trace.
        const watch = watches.has('exist', path) && !watches.hasPersistent(path)
        return this.submit(backgroundExistsCall, { path, watch }, {})
      },
    })
    this.verifier.add(
      new SpentWatches(watches, {
        checkWatch: (path, type) => this.submit(backgroundCheckWatchesCall, { path, type }, {}),
        deliver: (path, type) => this.onEvent({ type, path }, 0n),
      }),
    )
  }

  /** The highest zxid in a reply. The client must not read from a server that is behind it. */
  get lastZxid(): bigint {
    return this.#lastZxid
  }

  get metrics(): ClientMetrics {
    return this.#metrics.snapshot(this.#pending.size)
  }

  /** The server has answered all requests. */
  get isAnswered(): boolean {
    return this.#pending.head?.batch === undefined
  }

  get isEnding(): boolean {
    return this.#ending !== undefined
  }

  /** Sends a request now, or as soon as there is a connection. */
  submit<Request, Response, Result>(
    call: Call<Request, Response, Result>,
    request: Request,
    options: SubmitOptions,
  ): Promise<Result> {
    const { shedder } = this.#options
    if (shedder?.isEnabled !== true || call.isRelease || call.isBackground)
      return this.#submit(call, request, options)
    const what = options.path === undefined ? call.name : `${call.name} ${options.path}`
    return shedder.run({ what, signal: options.signal }, signal =>
      this.#submit(call, request, { ...options, signal }),
    )
  }

  #submit<Request, Response, Result>(
    call: Call<Request, Response, Result>,
    request: Request,
    options: SubmitOptions,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const { path, signal } = options
      const problem = path === undefined ? undefined : pathProblem(path, options.sequential)
      if (problem !== undefined) {
        return reject(new BadArgumentsError({ operation: call.name, path }, problem))
      }
      const pending = new PendingRequest(call as Call, request, path, options.watcher)
      pending.resolve = resolve as (value: unknown) => void
      pending.reject = reject
      if (this.#ending !== undefined) return reject(this.#ending(pending.context))
      if ((requestChannel.hasSubscribers || requestStartChannel.hasSubscribers) && !call.isBackground)
        this.#publish(pending)
      if (signal !== undefined && !pending.abortOn(signal)) return
      if (this.#connection === undefined || this.#write(this.#connection, pending))
        this.#pending.push(pending)
    })
  }

  #publish(pending: PendingRequest): void {
    const { clock, sessionId } = this.#options
    const { call, path } = pending
    const startedMs = clock.nowMs()
    const start: RequestStartDiagnostics = { operation: call.name, path, sessionId: sessionId(), startedMs }
    requestStartChannel.publish(start)
    pending.onSettled(error => {
      const end: RequestDiagnostics = Object.assign(start, { durationMs: clock.nowMs() - startedMs, error })
      requestChannel.publish(end)
    })
  }

  /** Returns `false` if the request is too large or cannot be encoded. */
  #write(connection: Connection, pending: PendingRequest): boolean {
    let xid: number
    try {
      xid = connection.send(pending.call.operation, this.#toSend(pending))
    } catch (cause) {
      pending.reject(new BadArgumentsError({ ...pending.context, cause }, messageOf(cause)))
      return false
    }
    if (xid < 0) {
      pending.reject(new RequestTooLargeError(-xid, this.#options.maxRequestBytes, pending.context))
      return false
    }
    pending.xid = xid
    pending.batch = connection.batch
    return true
  }

  /**
   * Sets no one-shot watch at a path with a persistent watch, because servers before 3.9 keep only the later watch. The
   * events of the persistent watch serve both.
   */
  #toSend({ request, watcher }: PendingRequest): unknown {
    if (watcher === undefined || !this.#watches.hasPersistent((request as PathWatchRequest).path))
      return request
    return { ...(request as PathWatchRequest), watch: false }
  }

  /** Starts to use a connection of the session. Sets all watches again, and sends the waiting requests. */
  open(connection: Connection): void {
    this.#connection = connection
    this.#metrics.onConnection()
    this.verifier.start()
    this.#setWatches(connection)
    this.#pending.filter(pending => !pending.abandoned && this.#write(connection, pending))
  }

  /** Sets all watches again, or those of one path with its chroot. Servers before 3.6 know only one-shot watches. */
  #setWatches(connection: Connection, onlyPath?: string): void {
    for (const request of this.#watches.toSetWatches(this.#lastZxid, onlyPath)) {
      const { length: persistent } = request.persistentWatches
      const { length: recursive } = request.persistentRecursiveWatches
      const operation = persistent + recursive === 0 ? setWatches : setWatches2
      connection.sendSpecial(SpecialXid.setWatches, operation, request)
    }
  }

  /** From now on, requests wait. The server still answers earlier ones. */
  hold(): void {
    this.verifier.stop()
    this.#connection = undefined
  }

  onReply(connection: Connection, xid: number, zxid: bigint, errorCode: number, reader: JuteReader): void {
    const pending = this.#pending.head
    if (pending === undefined || pending.xid !== xid) {
      if (errorCode === ErrorCode.unimplemented && this.#refuseUnknown(xid)) return
      return connection.fail(new Error(`reply to ${xid} where ${pending?.xid ?? 'none'} was due`))
    }
    this.#pending.shift()
    const batch = pending.batch!
    connection.markAnswered(batch.sentMs)
    if (!pending.call.isBackground)
      this.#metrics.onAnswer(pending.call.name, connection.heardMs - batch.sentMs, errorCode !== 0)
    if (zxid > 0n) this.#lastZxid = zxid
    if (pending.abandoned) return
    if (errorCode === 0) this.#fulfil(connection, pending, reader)
    else this.#refuse(pending, errorCode)
  }

  /**
   * Apache ZooKeeper reports an unknown operation at once, before earlier replies, and closes the connection. The client must
   * drop the request, or the same would happen on every new connection.
   */
  #refuseUnknown(xid: number): boolean {
    let refused: PendingRequest | undefined
    this.#pending.filter(pending => {
      if (pending.xid !== xid) return true
      refused = pending
      return false
    })
    if (refused === undefined) return false
    if (!refused.abandoned) this.#refuse(refused, ErrorCode.unimplemented)
    return true
  }

  #fulfil(connection: Connection, pending: PendingRequest, reader: JuteReader): void {
    const { call } = pending
    try {
      const response = call.operation.response.read(reader)
      if (call.watch !== undefined) this.#addWatch(call.watch, pending, (response as StatResponse).stat)
      pending.resolve(call.result(response, this.#options.chroot))
    } catch (error) {
      if (!(error instanceof ProtocolError)) return pending.reject(error)
      pending.reject(new UnreadableReplyError({ ...pending.context, outcome: 'unknown', cause: error }))
      connection.fail(new Error('an answer could not be read', { cause: error }))
    }
  }

  #refuse(pending: PendingRequest, errorCode: number): void {
    const { absent, isDoneByAbsence } = pending.call
    if (errorCode === ErrorCode.noNode && absent !== undefined) {
      this.#addWatch(absent.watch, pending)
      return pending.resolve(absent.result)
    }
    if (errorCode === ErrorCode.noNode && isDoneByAbsence === true && pending.isRepeat)
      return pending.resolve(undefined)
    if (errorCode === ErrorCode.systemError) this.#options.onSystemError?.()
    pending.reject(errorFromCode(errorCode, pending.context))
  }

  #addWatch(kind: WatchKind, { watcher, request }: PendingRequest, seen?: Stat): void {
    if (watcher !== undefined)
      this.#watches.add(kind, (request as { readonly path: string }).path, watcher, seen)
  }

  onEvent({ type: eventType, path: wirePath }: Pick<WatcherEvent, 'type' | 'path'>, zxid: bigint): void {
    this.#metrics.onEvent()
    const told = { zxid: zxid > 0n ? zxid : undefined }
    const { chroot } = this.#options
    const { type, watchers } = this.#watches.take(eventType, wirePath)
    for (const watcher of watchers) callWatcher(watcher, { ...told, type, path: chroot.strip(wirePath) })
    const above = this.#watches.takeChildWatchers(eventType, wirePath)
    for (const watcher of above.watchers) {
      callWatcher(watcher, { ...told, type: 'nodeChildrenChanged', path: chroot.strip(above.parent) })
    }
  }

  /** The connection is lost. Rejects requests that cannot be repeated, and keeps the others. */
  interrupt(cause: Error | undefined): void {
    this.hold()
    this.#pending.filter(pending => {
      if (pending.abandoned) return false
      if (pending.call.repeatable || !pending.wasSent) {
        pending.isRepeat ||= pending.wasSent
        pending.batch = undefined
        return true
      }
      pending.reject(new ConnectionLossError({ ...pending.context, outcome: 'unknown', cause }))
      return false
    })
  }

  /** Rejects the oldest pending request. A retry would get an unreadable reply, too. */
  blameUnreadable(cause: ProtocolError): void {
    if (this.isAnswered) return
    const pending = this.#pending.shift()
    pending.reject(new UnreadableReplyError({ ...pending.context, outcome: 'unknown', cause }))
  }

  /** Rejects all requests. */
  rejectAll(errorOf: ErrorOf): void {
    this.#pending.filter(pending => {
      if (!pending.abandoned) pending.reject(errorOf({ ...pending.context, outcome: pending.outcome }))
      return false
    })
  }

  /** The session is lost. Ends its requests and one-shot watches. The next session sets the persistent watches again. */
  loseSession(errorOf: ErrorOf): void {
    this.rejectAll(errorOf)
    this.#lastZxid = 0n
    const lost = this.#watches.takeAll()
    if (lost.length === 0) return
    const { chroot } = this.#options
    // Code that awaits a reply of the old session must run first.
    queueMicrotask(() =>
      process.nextTick(() => {
        for (const [path, watcher] of lost) {
          callWatcher(watcher, { type: 'sessionLost', path: chroot.strip(path) })
        }
      }),
    )
  }

  /** Rejects all further requests. Earlier ones continue. */
  refuseFurther(errorOf: ErrorOf): void {
    this.#ending = errorOf
  }

  /** Sets a persistent watch. From this call on, the client sets no one-shot watch at that path. */
  async addPersistentWatch(
    kind: PersistentKind,
    path: string,
    watcher: Watcher,
    options: SubmitOptions,
  ): Promise<void> {
    this.#watches.add(kind, path, watcher)
    try {
      await this.submit(addWatchCall, { path, mode: AddWatchMode[kind] }, options)
    } catch (error) {
      // After an abort, the server may still have the watch. Nobody waits for its removal.
      if (error instanceof AbortedError) void this.removePersistentWatch(kind, path, watcher)
      else this.#watches.removePersistent(kind, path, watcher)
      throw error
    }
  }

  /**
   * Lets the server report which znodes have changed since a transaction. Resolves after the events. The paths include the
   * chroot, and have no persistent watch: servers before 3.9 would replace it.
   */
  async reportChanges(paths: Iterable<string>, since: bigint): Promise<void> {
    this.#reports++
    this.#watches.reportsLists = true
    try {
      for (const part of inParts(paths)) {
        const request = { relativeZxid: since, dataWatches: part, existWatches: [], childWatches: part }
        await this.submit(reportChangesCall, request, {})
      }
    } finally {
      this.#reports--
      this.#watches.reportsLists = this.#reports > 0
    }
  }

  /** Forgets all persistent watches. */
  dropPersistentWatches(): void {
    this.#watches.dropPersistent()
  }

  /** See `WatchRegistry.hasOneShot`. Returns `undefined` if only the server knows. */
  hasOneShotWatch(path: string, which: 'data' | 'children' | 'any'): boolean | undefined {
    return this.#watches.hasPersistent(path) ? this.#watches.hasOneShot(path, which) : undefined
  }

  /** Whether there is a persistent watch at a path. The path includes the chroot. */
  hasPersistentWatch(path: string): boolean {
    return this.#watches.hasPersistent(path)
  }

  /** Whether there is a watch of that kind at a path. The path includes the chroot. */
  hasWatch(kind: WatchKind, path: string): boolean {
    return this.#watches.has(kind, path)
  }

  /** The server has removed the one-shot watches at a path. The path includes the chroot. */
  forgetWatches(path: string, which: 'data' | 'children' | 'any'): void {
    this.#watches.remove(path, which)
  }

  /** Removes one watcher from the one-shot watches at a path. The path includes the chroot. */
  forgetWatcher(path: string, watcher: Watcher): void {
    this.#watches.removeWatcher(path, watcher)
  }

  /**
   * Removes a persistent watch. The client tells the server only when the last such watch at a path is removed. Servers
   * before 3.9 then remove every watch at that path, so the client sets the one-shot watches again.
   */
  async removePersistentWatch(kind: PersistentKind, path: string, watcher: Watcher): Promise<void> {
    if (!this.#watches.removePersistent(kind, path, watcher) || this.#ending !== undefined) return
    try {
      await this.submit(removeWatchesCall, { path, type: WatcherType.any }, {})
    } catch (error) {
      // The watch is gone with its connection or session, and the client will not set it again.
      if (!(error instanceof ZooKeeperError)) throw error
    }
    if (this.#connection !== undefined) this.#setWatches(this.#connection, path)
  }
}
