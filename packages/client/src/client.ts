import { checkOptions, orAborted, UsageError, type Endpoint, type OptionNames } from '@conclave/core'
import type { Acl, Stat } from '@conclave/protocol'
import { Chroot } from './chroot.ts'
import { checkedTarget } from './session/connect-setting.ts'
import { parseConnectString } from './session/connect-string.ts'
import type { ConnectionState, SessionInfo, StateChange } from './session/connection-state.ts'
import { createProtected } from './helpers/create-protected.ts'
import type { Data } from './data.ts'
import { deleteRecursive } from './helpers/delete-recursive.ts'
import { AbortedError, SessionExpiredError } from './errors.ts'
import {
  StaticHostProvider,
  toHostProvider,
  type ConnectTarget,
  type HostProvider,
} from './session/host-provider.ts'
import type { ClientMetrics } from './metrics.ts'
import { Operations, type CreateOptions, type RequestOptions } from './operations.ts'
import { resolveOptions, type ConnectOptions, type ResolvedOptions } from './options.ts'
import { outsideRequests } from './shedding/request-context.ts'
import { followEndlessConnections } from './shutdown/endless-connections.ts'
import { exitOnSignal } from './shutdown/exit-on-signal.ts'
import { Shutdown } from './shutdown/shutdown.ts'
import { PersistentWatch, type PersistentWatchOptions } from './watches/persistent-watch.ts'
import { verifiers } from './watches/watch-verifier.ts'
import { Session, type ClientEvents } from './session/session.ts'
import { tellOfWait } from './hub/tell-of-wait.ts'
import { reportSessions } from './session/report-sessions.ts'
import { StateHistory } from './session/state-history.ts'
import { walk, type WalkedZnode, type WalkOptions } from './helpers/walk.ts'

const WATCH_OPTIONS: OptionNames<PersistentWatchOptions> = {
  recursive: true,
  known: true,
  maxPending: true,
  signal: true,
}

/**
 * A ZooKeeper session. The client sends requests in the order of the calls, and the server answers in that order. Without a
 * connection, requests wait for the next one. After a lost connection, the client sends unanswered reads again. Unanswered
 * writes reject with a `ConnectionLossError` whose `outcome` is `unknown`.
 */
export class ZooKeeper extends Operations {
  readonly #session: Session
  readonly #chroot: Chroot
  readonly #options: ResolvedOptions
  readonly #history: StateHistory
  readonly #hosts: HostProvider
  readonly #shutdown: Shutdown

  private constructor(target: ConnectTarget, options: ResolvedOptions) {
    const { hosts, chroot } = toHostProvider(target, options.platform)
    const root = new Chroot(new Chroot(chroot).prepend(options.chroot))
    const session = new Session(hosts, root, options)
    super(session, root, options)
    this.#chroot = root
    this.#options = options
    this.#hosts = hosts
    this.#session = session
    const { platform } = options
    this.#shutdown = new Shutdown(platform, { ...options, clock: platform.clock })
    verifiers.set(platform, znodes => session.pipeline.verifier.add(znodes, path => root.prepend(path)))
    this.#history = new StateHistory({ state: 'connecting' })
    this.#session.events.on('state', change => this.#history.add(change))
  }

  /**
   * Resolves when a server has confirmed the session. Rejects with `ConnectionLossError` if no server answers within
   * `establishTimeoutMs`, with `SessionExpiredError` if the session to attach to is gone, and with `AuthFailedError` if the
   * server refuses the credentials. A host provider that can never find servers rejects with `UsageError`.
   */
  static async connect(target: ConnectTarget, options: ConnectOptions = {}): Promise<ZooKeeper> {
    target = checkedTarget(target)
    const zk = new ZooKeeper(target, resolveOptions(options, target))
    reportSessions(zk.#session, target, options)
    await zk.#open()
    return zk
  }

  async #open(): Promise<void> {
    const { signal, establishTimeoutMs, waitForServer, platform } = this.#options
    if (signal?.aborted === true) throw new AbortedError({ operation: 'connect', cause: signal.reason })
    if (this.#options.closeOnSignal !== false) this.#closeOnSignal(this.#options.closeOnSignal)
    const unfollow = followEndlessConnections()
    this.on('state', ({ state }) => state === 'closed' && unfollow())
    if (!waitForServer) return this.#session.start()
    await new Promise<void>((resolve, reject) => {
      const finish = (error?: Error): void => {
        for (const off of offs) off()
        timer?.cancel()
        stopTelling()
        signal?.removeEventListener('abort', onAbort)
        if (error === undefined) return resolve()
        void this.#giveUp().then(() => reject(error))
      }
      const onAbort = (): void => finish(new AbortedError({ operation: 'connect', cause: signal?.reason }))
      const offs = [
        this.#session.events.on('state', change => {
          if (change.state === 'connected' || change.state === 'readOnly') finish()
          if (change.state === 'lost') finish(new SessionExpiredError({ operation: 'connect' }))
        }),
        this.#session.events.on('unresolvable', error => {
          // There is no server to close the session.
          void this.#session.detach()
          finish(error)
        }),
      ]
      const stopTelling = tellOfWait(this.#options, () => this.#session.machine.lastFailure)
      const timer =
        establishTimeoutMs === Infinity
          ? undefined
          : platform.clock.setTimer(establishTimeoutMs, () =>
              finish(this.#session.unreachable(this.#session.machine.lastFailure)),
            )
      signal?.addEventListener('abort', onAbort, { once: true })
      this.#session.start()
    })
    await orAborted(this.#session.authenticated(), signal).catch(async (error: unknown) => {
      if (signal?.aborted !== true) throw error
      await this.#giveUp()
      throw new AbortedError({ operation: 'connect', cause: signal.reason })
    })
  }

  /** A failed attach leaves the session open, because its owner may still use it. */
  #giveUp(): Promise<unknown> {
    return this.#options.session === undefined ? this.close() : this.detach()
  }

  #closeOnSignal(ownShutdown: true | (() => unknown)): void {
    const forget = exitOnSignal(async signal => {
      await this.#shutdown.beginExit()
      if (ownShutdown !== true)
        await this.#shutdown.within("the program's own shutdown", () =>
          this.#shutdown.callHook(ownShutdown, signal),
        )
      await this.close()
    })
    this.on('state', ({ state }) => state === 'closed' && forget())
  }

  /** The present state. `states` and the event `state` report changes. */
  get state(): ConnectionState {
    return this.#session.machine.state
  }

  /** The present session. After `lost`, this is the old session until there is a new one. */
  get session(): SessionInfo {
    const { session } = this.#session.machine
    if (session === undefined) throw new UsageError('there is no session yet')
    return session
  }

  /** The id of `session`, or `undefined` before the first session. */
  get sessionId(): bigint | undefined {
    return this.#session.machine.session?.sessionId
  }

  /** The address of the connected server, or `undefined` without a connection. */
  get endpoint(): Endpoint | undefined {
    return this.#session.endpoint
  }

  /** All servers that this client knows, including unreachable servers. Use `askServer` to query their status. */
  servers(signal: AbortSignal = new AbortController().signal): Promise<readonly Endpoint[]> {
    return this.#hosts.list?.(signal) ?? this.#hosts.resolve(signal)
  }

  /**
   * The address of this host in the latest connection to a server: other hosts of that network can reach it. It can be
   * a loopback address although other hosts use the server, too: see `reachableAddress`.
   * `undefined` if the connection is a Unix domain socket.
   */
  get localAddress(): string | undefined {
    return this.#session.localAddress
  }

  /**
   * The session cannot expire before this time, in milliseconds on the platform's monotonic clock. On an ensemble, this holds
   * only during `proveSession`, which every lease calls. Otherwise the time counts from the last answered request, and a
   * follower answers even if it has lost its leader.
   *
   * The time of a suspended machine counts, too. With `maxStallMs`, the deadline is at most `maxStallMs` after the last turn
   * of the event loop. With a short lease, it is at most 6.5 s after the last heartbeat.
   */
  get sessionDeadlineMs(): number {
    return this.#session.sessionDeadlineMs
  }

  /**
   * Keeps `sessionDeadlineMs` true on an ensemble, until the returned function is called. This costs about eight syncs and
   * eight writes per session timeout, however many callers there are. On a standalone server it costs one read per connection.
   *
   * The deadline can be in the past until the first proof. `onChange` is called after a proof, and after a suspension of the
   * machine. It must not throw.
   */
  proveSession(onChange: () => void = () => {}): () => void {
    return this.#session.deadline.prove(onChange)
  }

  /** Whether the present session has a short lease. See `ConnectOptions.shortLease`. */
  get hasShortLease(): boolean {
    return this.#session.deadline.shortLease?.startMs !== undefined
  }

  /** See `ConnectOptions.maxStallMs`. */
  get maxStallMs(): number | undefined {
    return this.#options.maxStallMs
  }

  /** Counters of all requests so far. Diagnostics channels report each request and each change of state. */
  get metrics(): ClientMetrics {
    return this.#session.pipeline.metrics
  }

  /** See `ConnectOptions.acl`. */
  get acl(): readonly Acl[] {
    return this.#options.acl
  }

  /** The platform of `ConnectOptions`, with defaults. Recipes use the same clock and randomness. */
  get platform(): ResolvedOptions['platform'] {
    return this.#options.platform
  }

  /** Calls the listener at every event of that name. The returned function removes the listener. */
  on<Name extends keyof ClientEvents>(name: Name, listener: (event: ClientEvents[Name]) => void): () => void {
    return this.#session.events.on<Name>(name, listener)
  }

  /**
   * The present state and every later change, until `closed`. A slow consumer gets only the newest changes, and `missed`
   * counts the others.
   */
  states(): AsyncIterableIterator<StateChange & { readonly missed: number }> {
    return this.#history.follow()
  }

  /**
   * Creates a sequential znode with a unique name: `_c_<guid>-<name>`, as in Apache Curator. If the reply is lost with the
   * connection, it looks for that name. So it never leaves an unknown znode behind.
   */
  createProtected(
    path: string,
    data: Data = null,
    options: CreateOptions = {},
  ): Promise<{ path: string; stat: Stat }> {
    return createProtected(this, path, data, options)
  }

  /**
   * A persistent watch, as an async iterator. It reports creation, data, children and deletion of one znode, or with
   * `recursive` creation, data and deletion in the whole subtree. Resolves when the server has set the watch. Needs
   * ZooKeeper 3.6.
   */
  async watch(path: string, options: PersistentWatchOptions = {}): Promise<PersistentWatch> {
    checkOptions('watch', options, WATCH_OPTIONS)
    return new PersistentWatch(this, this.#session, this.#chroot, path, options).start()
  }

  /**
   * Iterates over a znode and its descendants, parents first. This is not a snapshot: the tree can change meanwhile.
   */
  walk(path: string, options: WalkOptions = {}): AsyncIterableIterator<WalkedZnode> {
    return walk(this, path, options)
  }

  /** Deletes a znode and its descendants, if it exists. This is not one transaction. */
  deleteRecursive(path: string, options: RequestOptions = {}): Promise<void> {
    return outsideRequests(() => deleteRecursive(this, path, options))
  }

  /**
   * Sets a new list of servers, and ignores its chroot. The client may move to another server within its session, to
   * balance the load. Before that, it waits for all replies. The probability is that of Apache ZooKeeper's clients.
   */
  updateServers(connectString: string): void {
    if (!(this.#hosts instanceof StaticHostProvider)) {
      throw new UsageError('only a list of servers can be updated, not what a host provider finds')
    }
    const { endpoints } = parseConnectString(connectString)
    if (this.#hosts.update(endpoints, this.endpoint)) this.#session.move()
  }

  /** Connects again within the session, for example to use new certificates or another server. */
  reconnect(): void {
    this.#session.move()
  }

  /**
   * Ends the session after all earlier requests. Its ephemeral znodes disappear. Resolves when a server has confirmed the
   * end, or after `closeTimeoutMs` without a server. In that case the session expires later.
   *
   * Before that, registered instances leave, and their servers finish their requests. Then the functions that hold a right,
   * as in `lead` and `withLock`, are told to stop. Each keeps its right until it has returned, for up to `drainTimeoutMs`, and
   * can still send requests. So such a function should not await `close`.
   */
  close(): Promise<void> {
    if (this.#shutdown.isNeedless) return this.#session.close()
    return this.#shutdown.runThrough('end').then(() => this.#session.close())
  }

  /**
   * Ends the connection, but not the session. Until it expires, `ConnectOptions.session` can attach to it. Rejects with
   * `UsageError` if the client has the option `shortLease`.
   */
  detach(): Promise<void> {
    if (this.#options.shortLease)
      return Promise.reject(
        new UsageError('shortLease excludes detach: a short lease cannot move to another client'),
      )
    return this.#session.detach()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
