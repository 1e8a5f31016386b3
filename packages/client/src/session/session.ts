import {
  codeOf,
  deferred,
  MachineRunner,
  messageOf,
  NewerFormatError,
  TypedEmitter,
  UsageError,
  warnAloud,
  warnOnce,
  type Clock,
  type Endpoint,
} from '@conclave/core'
import { ErrorCode, heartbeatPrefixOf, ProtocolError, type ConnectResponse } from '@conclave/protocol'
import { isHubMismatch } from '../hub/handshake.ts'
import { hubOf } from '../hub/hub-dialer.ts'
import { TURNED_AWAY } from '../hub/refusals.ts'
import { Authentication } from './authentication.ts'
import { closeSessionCall } from '../requests/calls.ts'
import type { Chroot } from '../chroot.ts'
import { Connection, type ConnectionHandler } from './connection.ts'
import type { StateChange } from './connection-state.ts'
import { ClientClosedError, ConnectionLossError, SessionExpiredError, type ErrorContext } from '../errors.ts'
import { HeartbeatThread } from '../heartbeat/heartbeat-thread.ts'
import { SharedShortLease } from '../heartbeat/shared-short-lease.ts'
import type { HostProvider } from './host-provider.ts'
import { stateChannel } from '../metrics.ts'
import type { AuthInfo, ResolvedOptions } from '../options.ts'
import { SessionDeadline } from '../proof/session-deadline.ts'
import type { ShortLease } from '../proof/short-lease-keeper.ts'
import { ReadWriteSearch } from './read-write-search.ts'
import { RequestPipeline } from '../requests/request-pipeline.ts'
import { AuthFailedError } from '../server-errors.ts'
import { ServerLookup } from './server-lookup.ts'
import { SessionMachine, type Activity, type SessionEffect, type SessionEvent } from './session-machine.ts'
import { UNANSWERED } from './unanswered-handshakes.ts'
import { LoadShedder } from '../shedding/load-shedder.ts'

/** Recipes repeat a refused write silently, so the client warns once in this period. */
const REFUSAL_WARNING_MS = 60_000

/** The events of a client. */
export interface ClientEvents {
  /** Every change of state. */
  state: StateChange
  /**
   * The event loop was blocked for longer than `maxStallMs`, so every lease has ended. This event comes before any code
   * can rely on `sessionDeadlineMs` again.
   */
  stalled: Stall
  /** `close` ends the session. The server can end the session from now on, before this client learns of it. */
  closing: void
}

interface SessionEvents extends ClientEvents {
  /** The host provider can never find servers, or the hub does not fit the URL. */
  unresolvable: Error
  /** The server is too old for persistent watches. All of them have ended. */
  watchesUnknown: void
  /** The client has reconnected. The value is the last zxid that it saw on the old connection. */
  resumed: bigint
}

/** A blocked event loop. */
export interface Stall {
  readonly stalledMs: number
}

/** The heartbeat thread pings after this fraction of the session timeout. */
const KEEP_ALIVE_PART = 1 / 3

/** The xids of proofs lie below this one. Like all xids, they differ between connections. */
const FIRST_PROOF_XID = -1_000
const PROOF_XIDS = 1_000_000

const NO_PASSWORD = new Uint8Array(16)
const NO_ACTIVITY: Activity = { sentMs: 0, heardMs: 0, answeredMs: 0 }

const ENDINGS = {
  expired: (context: ErrorContext) => new SessionExpiredError(context),
  closed: (context: ErrorContext) => new ClientClosedError(context),
  detached: (context: ErrorContext) => new ClientClosedError(context),
  authFailed: (context: ErrorContext) => new AuthFailedError(context),
}

/**
 * Executes what the session machine decides: it connects, sends the handshake and sets timers. Requests and replies
 * bypass the machine. They go through the pipeline.
 */
export class Session {
  readonly events = new TypedEmitter<SessionEvents>()
  readonly pipeline: RequestPipeline
  readonly deadline: SessionDeadline
  readonly #machine: SessionMachine
  readonly #runner: MachineRunner<SessionEvent, SessionEffect>
  readonly #options: ResolvedOptions
  readonly #clock: Clock
  readonly #shedder: LoadShedder
  readonly #lookup: ServerLookup
  readonly #authentication: Authentication
  readonly #readWriteSearch: ReadWriteSearch
  /** Owns the connections if `maxStallMs` is set. */
  readonly #thread: HeartbeatThread | undefined
  readonly #closed = deferred()
  #connection: Connection | undefined
  #attempt = 0
  #lastXid = 0
  /** The server of `#connection`. */
  #dialed: Endpoint | undefined
  #localAddress: string | undefined
  /** The server has confirmed the session on the connection. */
  #established = false
  #hasConnected = false
  /** The server has also accepted the identities, and the pipeline is open. */
  #admitted = false
  /** The client sends no more requests on this connection. After the last reply, it connects again. */
  #moving = false
  /** The last zxid that the client saw on the previous connection. */
  #interruptedZxid: bigint | undefined
  /** The handshake of the connection asks for a new session. */
  #createsSession = false
  /** The hub has refused this client since its last connection. */
  #isTurnedAway = false

  constructor(hosts: HostProvider, chroot: Chroot, options: ResolvedOptions) {
    const { platform, session: credentials, auth, sasl } = options
    const { clock, random } = platform
    this.#options = options
    this.#clock = clock
    this.#lookup = new ServerLookup(hosts)
    this.deadline = new SessionDeadline(clock)
    this.#thread = this.#toThread()
    this.#machine = new SessionMachine({ ...options, random, credentials })
    this.#runner = new MachineRunner(this.#machine, clock, {
      run: effect => this.#run(effect),
      wakeEvent: () => ({ type: 'wake', activity: this.#connection?.activity ?? NO_ACTIVITY }),
    })
    this.#authentication = new Authentication({ auth, sasl, random })
    this.#readWriteSearch = new ReadWriteSearch(hosts, platform, {
      timeoutMs: options.connectTimeoutMs,
      onFound: endpoint => {
        this.#lookup.prefer(endpoint)
        this.move()
      },
    })
    this.#shedder = new LoadShedder(platform, () => this.#machine.state)
    let quietUntilMs = -Infinity
    this.pipeline = new RequestPipeline({
      clock,
      chroot,
      shedder: this.#shedder,
      maxRequestBytes: options.maxFrameBytes,
      sessionId: () => this.#machine.session?.sessionId,
      onSystemError: () => {
        if (clock.nowMs() < quietUntilMs) return
        quietUntilMs = clock.nowMs() + REFUSAL_WARNING_MS
        options.logger.log('warn', 'the server refuses writes; its disk may be full')
      },
    })
  }

  #toThread(): HeartbeatThread | undefined {
    const { maxStallMs, maxReplyBytes, tls } = this.#options
    if (maxStallMs === undefined) return undefined
    const onStalled = (stalledMs: number): void => {
      this.#options.logger.log('warn', 'the event loop stood still', { stalledMs, maxStallMs })
      this.events.emit('stalled', { stalledMs })
    }
    return new HeartbeatThread({
      clock: this.#clock,
      tls,
      hub: hubOf(this.#options),
      maxReplyBytes,
      maxStallMs,
      onStalled,
    })
  }

  get machine(): Pick<SessionMachine, 'state' | 'session' | 'lastFailure'> {
    return this.#machine
  }

  get sessionDeadlineMs(): number {
    return Math.min(this.deadline.deadlineMs, this.#thread?.vouchedUntilMs ?? Infinity)
  }

  /** The server of the present connection, or `undefined` without one. */
  get endpoint(): Endpoint | undefined {
    // Listeners learn of a connection before `#established` is set, and may ask for its server.
    const { state } = this.machine
    return state === 'connected' || state === 'readOnly' ? this.#dialed : undefined
  }

  /** See `ZooKeeper.localAddress`. */
  get localAddress(): string | undefined {
    return this.#localAddress
  }

  start(): void {
    this.#shedder.start()
    this.#thread?.start()
    this.#runner.step({ type: 'start' })
  }

  /** Resolves when the server has accepted the identities. Rejects when it refuses one, which ends the session. */
  authenticated(): Promise<void> {
    return this.#authentication.proven()
  }

  addAuth(info: AuthInfo): Promise<void> {
    if (this.#machine.state !== 'closed') {
      return this.#authentication.add(info, this.#admitted ? this.#connection : undefined)
    }
    // Rejects with the error of a closed client.
    return this.pipeline.submit(closeSessionCall, undefined, {})
  }

  /** Resolves when a server has closed the session, or after the close timeout. */
  close(): Promise<void> {
    if (!this.pipeline.isEnding) {
      this.events.emit('closing', undefined)
      this.pipeline.submit(closeSessionCall, undefined, {}).then(
        () => this.#runner.step({ type: 'closeAnswered' }),
        () => {},
      )
      this.pipeline.refuseFurther(ENDINGS.closed)
      this.#runner.step({ type: 'close' })
    }
    return this.#closed.promise
  }

  /** Ends the connection, but not the session. */
  detach(): Promise<void> {
    this.#runner.step({ type: 'detach' })
    return this.#closed.promise
  }

  /**
   * Connects again within the session, to the same or to another server. It waits for all replies first, so that no request
   * gets an unknown outcome.
   */
  move(): void {
    if (!this.#admitted || this.#moving || this.pipeline.isEnding) return
    this.#moving = true
    this.pipeline.hold()
    this.#moveWhenAnswered()
  }

  #moveWhenAnswered(): void {
    if (this.#connection === undefined || !this.pipeline.isAnswered) return
    const { activity } = this.#connection
    this.#runner.step({ type: 'move', attempt: this.#attempt, activity })
  }

  #run(effect: SessionEffect): void {
    switch (effect.type) {
      case 'resolve':
        return this.#resolve()
      case 'dial':
        return this.#dial(effect.attempt, effect.endpoint)
      case 'greet':
        return this.#greet(effect)
      case 'establish':
        return this.#establish()
      case 'ping':
        return this.#connection?.ping()
      case 'hangUp':
        this.#connection?.hangUp()
        return this.#forgetConnection()
      case 'interrupt':
        return this.pipeline.interrupt(effect.cause)
      case 'giveUpWaiting':
        return this.pipeline.rejectAll(context => this.unreachable(effect.cause, context))
      case 'abandon':
        return this.#abandon(effect)
      case 'announce':
        return this.#announce(effect.change)
    }
  }

  #resolve(): void {
    this.#lookup.start(
      endpoints => this.#runner.step({ type: 'resolved', endpoints }),
      cause => {
        this.#runner.step({ type: 'resolveFailed', cause })
        const isLasting = cause instanceof UsageError || cause instanceof NewerFormatError
        // Before the first connection, `connect` reports the cause.
        if (this.#hasConnected && (isLasting || codeOf(cause) === 'EMBEDDED_SERVER'))
          warnOnce(
            `this process cannot connect again, and keeps trying: ${cause.message}`,
            this.#options.logger,
          )
        if (isLasting) this.events.emit('unresolvable', cause)
      },
    )
  }

  #dial(attempt: number, endpoint: Endpoint): void {
    this.#options.logger.log('debug', 'connecting', { host: endpoint.host, port: endpoint.port })
    const stream = (this.#thread ?? this.#options.platform.network).connect(endpoint)
    this.#dialed = endpoint
    this.#attempt = attempt
    const { maxFrameBytes: maxRequestBytes, maxReplyBytes } = this.#options
    const limits = { maxRequestBytes, maxReplyBytes }
    const connection: Connection = new Connection(
      stream,
      this.#clock,
      this.#handlerOf(attempt, () => connection),
      limits,
      this.#lastXid,
    )
    this.#connection = connection
    connection.start()
  }

  #handlerOf(attempt: number, connection: () => Connection): ConnectionHandler {
    const { pipeline } = this
    const orAuthFailed = (prove: () => void): void => {
      try {
        prove()
      } catch (error) {
        this.#options.logger.log('warn', 'the credentials were refused', { reason: messageOf(error) })
        this.#runner.step({ type: 'authFailed', attempt })
      }
    }
    return {
      onDialed: () => this.#runner.step({ type: 'dialed', attempt }),
      onGreeted: response => this.#onGreeted(attempt, response),
      onReply: (xid, zxid, errorCode, reader) => {
        pipeline.onReply(connection(), xid, zxid, errorCode, reader)
        if (this.#moving) this.#moveWhenAnswered()
      },
      onAuthReply: errorCode => orAuthFailed(() => this.#authentication.onAuthReply(errorCode)),
      onSaslReply: (errorCode, reader) =>
        orAuthFailed(() => {
          if (this.#authentication.onSaslReply(connection(), errorCode, reader)) this.#admit(connection())
        }),
      onWatchesReply: errorCode => {
        if (errorCode === ErrorCode.unimplemented) this.#dropPersistentWatches()
      },
      onEvent: (event, zxid) => pipeline.onEvent(event, zxid),
      onClosed: cause => this.#onClosed(attempt, connection(), cause),
    }
  }

  /** A server that does not support `setWatches2` closes the connection after each attempt. */
  #dropPersistentWatches(): void {
    this.pipeline.dropPersistentWatches()
    this.events.emit('watchesUnknown', undefined)
  }

  #greet({ timeoutMs, credentials, hidesZxid }: SessionEffect & { type: 'greet' }): void {
    this.#createsSession = credentials === undefined
    this.deadline.onGreeting()
    this.#connection!.greet({
      protocolVersion: 0,
      lastZxidSeen: hidesZxid ? 0n : this.pipeline.lastZxid,
      timeoutMs,
      sessionId: credentials?.sessionId ?? 0n,
      password: credentials?.sessionPassword ?? NO_PASSWORD,
      readOnly: this.#options.allowReadOnly,
    })
  }

  #onGreeted(attempt: number, response: ConnectResponse): void {
    const { timeoutMs, sessionId, readOnly = false } = response
    // Copy the password, because the response is a view of a larger chunk.
    const sessionPassword = Uint8Array.from(response.password)
    this.#runner.step({ type: 'greeted', attempt, timeoutMs, sessionId, sessionPassword, readOnly })
  }

  #establish(): void {
    const connection = this.#connection!
    this.#established = this.#hasConnected = true
    this.#isTurnedAway = false
    this.#localAddress = connection.localAddress
    const { negotiatedTimeoutMs } = this.#machine.session!
    if (this.#options.shortLease && this.#createsSession) this.deadline.shortLease = this.#newShortLease()
    this.deadline.onEstablished(connection, negotiatedTimeoutMs)
    connection.keepAlive(negotiatedTimeoutMs * KEEP_ALIVE_PART)
    if (this.#authentication.begin(connection)) this.#admit(connection)
  }

  #newShortLease(): ShortLease {
    const { random } = this.#options.platform
    const name =
      heartbeatPrefixOf(this.#machine.session!.sessionId) + Buffer.from(random.bytes(8)).toString('hex')
    const lease = { name, choice: random.float(), startMs: undefined, isClosing: false }
    return this.#thread === undefined ? lease : new SharedShortLease(lease, this.#clock)
  }

  /** The server has accepted SASL. Send the identities, the watches and all waiting requests. */
  #admit(connection: Connection): void {
    this.#admitted = true
    this.#authentication.proveAll(connection)
    // A read-only server has no leader, so it can prove nothing.
    if (this.#machine.state === 'connected') this.#prove(connection)
    this.pipeline.open(connection)
    if (this.#interruptedZxid !== undefined) this.events.emit('resumed', this.#interruptedZxid)
  }

  #prove(connection: Connection): void {
    const attempt = this.#attempt
    const xid = FIRST_PROOF_XID - (attempt % PROOF_XIDS)
    const lease = this.deadline.shortLease
    const settings = {
      timeoutMs: this.#machine.session!.negotiatedTimeoutMs,
      hasCreatedSession: this.#createsSession,
      xid,
      shortLease: lease && { lease, xid: xid - PROOF_XIDS },
    }
    const proof = connection.prove(settings, {
      onProven: () => this.deadline.callUsers(),
      onOverdue: () => this.#runner.step({ type: 'unproven', attempt, activity: connection.activity }),
    })
    this.deadline.onAdmitted(proof)
  }

  #onClosed(attempt: number, { activity }: Connection, cause: Error | undefined): void {
    if (cause instanceof ProtocolError && this.#established) this.pipeline.blameUnreadable(cause)
    this.#forgetConnection()
    if (codeOf(cause) === TURNED_AWAY) this.#onTurnedAway(cause!)
    if (isHubMismatch(cause)) this.events.emit('unresolvable', cause!)
    if (codeOf(cause) === 'AUTH_FAILED') return this.#runner.step({ type: 'authFailed', attempt })
    this.#runner.step({ type: 'disconnected', attempt, cause, activity })
  }

  #onTurnedAway({ message }: Error): void {
    if (!this.#isTurnedAway)
      warnAloud(this.#options.logger, `the hub refuses this process, which keeps trying: ${message}`)
    this.#isTurnedAway = true
  }

  #forgetConnection(): void {
    if (this.#established) {
      this.deadline.onDisconnected()
      this.#interruptedZxid = this.pipeline.lastZxid
    }
    this.#lastXid = this.#connection?.lastXid ?? this.#lastXid
    this.#connection = undefined
    this.#established = this.#admitted = this.#moving = false
    this.pipeline.hold()
  }

  #abandon({ reason, cause }: SessionEffect & { type: 'abandon' }): void {
    if (cause !== undefined) {
      this.#options.logger.log('error', 'the server has lost data', { reason: cause.message })
      // The zxids begin again, so persistent watches must treat every znode as changed.
      this.#interruptedZxid = 0n
    }
    if (reason === 'expired')
      return this.pipeline.loseSession(context => ENDINGS.expired({ ...context, cause }))
    const errorOf = reason === 'authFailed' ? this.#authentication.refusal : ENDINGS[reason]
    this.pipeline.refuseFurther(errorOf)
    this.pipeline.rejectAll(errorOf)
    this.#authentication.end(errorOf)
  }

  /** The error when no server can be reached. The request was never sent. */
  unreachable(cause: Error | undefined, context: ErrorContext = {}): ConnectionLossError {
    const why = cause === undefined ? '' : `: ${cause.message}`
    const what = codeOf(cause) === UNANSWERED ? 'accepts this client' : 'could be reached'
    const server = hubOf(this.#options) === undefined ? 'ZooKeeper server' : 'hub'
    return new ConnectionLossError({ ...context, cause }, `no ${server} ${what}${why}`)
  }

  #announce(change: StateChange): void {
    const { sessionId } = this.#machine.session ?? {}
    this.#options.logger.log('info', `session ${change.state}`, { sessionId, ...change })
    if (change.state === 'readOnly') this.#readWriteSearch.start()
    else this.#readWriteSearch.stop()
    if (change.state === 'suspended' && change.reason === 'silent') this.#lookup.avoid(this.#dialed!)
    if (change.state === 'closed') {
      this.deadline.close()
      this.#shedder.close()
      if (!this.pipeline.isEnding) this.pipeline.refuseFurther(ENDINGS[change.reason])
      this.#lookup.stop()
      if (this.#thread === undefined) this.#closed.resolve()
      else void this.#thread.close().then(() => this.#closed.resolve())
    }
    if (stateChannel.hasSubscribers) stateChannel.publish({ change, sessionId })
    this.events.emit('state', change)
  }
}
