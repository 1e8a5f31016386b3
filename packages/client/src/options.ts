import {
  adaptLogger,
  definedOf,
  nodePlatform,
  silentLogger,
  tlsNetwork,
  UsageError,
  warnOnce,
  type Logger,
  type Platform,
  type TlsSource,
} from '@conclave/core'
import { DEFAULT_MAX_FRAME_BYTES, OPEN_ACL, type Acl } from '@conclave/protocol'
import { HubDialer } from './hub/hub-dialer.ts'
import { DEFAULT_OUTAGE_MS, isHubUrl, parseHubUrl } from './hub/hub-url.ts'
import type { SessionCredentials } from './session/connection-state.ts'
import type { ConnectTarget } from './session/host-provider.ts'
import type { SaslCredentials } from './session/sasl-digest-md5.ts'
import { checkDuration, DRAIN_TIMEOUT_MS } from './shutdown/shutdown.ts'

/** An identity of the client. For the scheme `digest`, `auth` is `user:password`. */
export interface AuthInfo {
  readonly scheme: string
  readonly auth: Uint8Array | string
}

export interface ConnectOptions {
  /** The requested session timeout, in milliseconds. Servers have a minimum and a maximum. Default 10,000. */
  readonly sessionTimeoutMs?: number | undefined
  /** The time to connect to one server, in milliseconds. Default a third of the session timeout, at most 3,000. */
  readonly connectTimeoutMs?: number | undefined
  /**
   * How long `connect` tries all servers before it rejects, in milliseconds. Default the session timeout. With a hub, the
   * default is `outage=` of the URL, or 150,000. With `Infinity`, it waits until a server answers or `signal` aborts.
   */
  readonly establishTimeoutMs?: number | undefined
  /**
   * Whether the first connection waits out a restart of a hub, with a warning. With `false`, it fails after the session
   * timeout, unless the URL or another option names a time. Default `true`.
   */
  readonly waitForRestart?: boolean | undefined
  /**
   * Whether `connect` waits for a server. With `false`, it resolves at once, and requests wait for the first connection. Until
   * then there is no `session`. Default `true`.
   */
  readonly waitForServer?: boolean | undefined
  /** How long `close` waits for a server, in milliseconds. Default a third of the session timeout, at most 3,000. */
  readonly closeTimeoutMs?: number | undefined
  /**
   * How long `close` waits for the program in each of its steps, in milliseconds: for the requests of a registered server, and
   * for the functions that hold a right. Default 10,000.
   */
  readonly drainTimeoutMs?: number | undefined
  /**
   * On SIGTERM, SIGHUP and Ctrl-C, the client closes, and then the process exits with 0. A second signal ends the process at
   * once. A function runs after the instances have left the registry, and before the rights are handed over. It gets the
   * signal, so write `() => app.close()` if `close` takes another argument. The client waits for it for up to `drainTimeoutMs`.
   * Default `false`.
   */
  readonly closeOnSignal?: boolean | (() => unknown) | ((signal?: NodeJS.Signals) => unknown) | undefined
  /**
   * On three hubs, the locks, leaderships and shards of a lost process move after 6.5 s instead of 10 to 14 s. From its first
   * wait for a right, the session sends two heartbeats per second, and the hubs end it when they stop. At most 100 sessions
   * get a short lease, and the others keep their session timeout. Other servers ignore the option. It excludes `session` and
   * `detach`. A holder that is frozen for 6 s loses its session. Default `false`.
   */
  readonly shortLease?: boolean | undefined
  /** A prefix for every path, after the chroot of the connect string. Default none. */
  readonly chroot?: string | undefined
  /** The identities of the client. Default none. */
  readonly auth?: readonly AuthInfo[] | undefined
  /**
   * The default access list for znodes that this client creates, also through recipes. Choose `CREATOR_ALL_ACL` to keep
   * out clients with other identities (`auth`, `sasl`, `tls`). Default `OPEN_ACL`: everybody may do everything.
   */
  readonly acl?: readonly Acl[] | undefined
  /** Credentials for SASL DIGEST-MD5, which comes first on each connection. Default none. */
  readonly sasl?: SaslCredentials | undefined
  /**
   * Use TLS. Set `cert` and `key` if the server requires client certificates. The client calls a function for each
   * connection, so the next connection uses renewed certificates. Default plain TCP.
   */
  readonly tls?: TlsSource | undefined
  /**
   * Send heartbeats from a thread while the event loop is blocked, for at most this time, in milliseconds. After a longer
   * stall, every lease ends and the heartbeats stop, so the session can expire. This does not work with a `platform` that
   * has a clock or a network. Default: no thread, so a blocked event loop can lose the session.
   */
  readonly maxStallMs?: number | undefined
  /** Attach to this session. `connect` rejects with `SessionExpiredError` if it is gone. Default: a new session. */
  readonly session?: SessionCredentials | undefined
  /** Whether the client makes a new session after it has lost one. Default `true`. */
  readonly renewSession?: boolean | undefined
  /**
   * Whether the client repeats some unanswered writes after a lost connection: `setData`, `setAcl` and `delete` without an
   * expected version. A repeated `delete` succeeds if the znode is gone. All other writes end with the outcome `unknown`.
   * Default `false`, because a repeated write can overwrite a newer one of another client.
   */
  readonly retryWrites?: boolean | undefined
  /** Whether to accept a read-only server, which has lost its ensemble. Default `false`. */
  readonly allowReadOnly?: boolean | undefined
  /** The maximum size of a request, in bytes. Use the value of the servers' `jute.maxbuffer`. Default 1,048,575. */
  readonly maxFrameBytes?: number | undefined
  /** The maximum size of a reply, in bytes. Default 64 MiB. */
  readonly maxReplyBytes?: number | undefined
  /** Replaces the clock, the network or the randomness of Node.js, for example in tests. */
  readonly platform?: Partial<Platform> | undefined
  /** See `adaptLogger`. Default: silent. */
  readonly logger?: Logger | undefined
  /** Aborts `connect`. It has no effect after that. */
  readonly signal?: AbortSignal | undefined
}

type Defaulted = Exclude<
  keyof ConnectOptions,
  'session' | 'signal' | 'platform' | 'tls' | 'sasl' | 'maxStallMs'
>

type Defaults = { readonly [Name in Defaulted]-?: Exclude<ConnectOptions[Name], undefined> }

/** All options with their defaults. */
export type ResolvedOptions = Defaults &
  Pick<ConnectOptions, 'session' | 'signal' | 'sasl' | 'tls' | 'maxStallMs'> & { readonly platform: Platform }

const DURATIONS = [
  'sessionTimeoutMs',
  'connectTimeoutMs',
  'establishTimeoutMs',
  'closeTimeoutMs',
  'maxStallMs',
] as const

/** The protocol and the timers of Node.js use signed 32-bit numbers. */
const MAX_DURATION_MS = 0x7fff_ffff

const MAX_CONNECT_TIMEOUT_MS = 3_000
const DEFAULT_MAX_REPLY_BYTES = 64 * 1024 * 1024

/** Adds the defaults. Throws `UsageError` for an unknown option or an invalid duration. */
export function resolveOptions(options: ConnectOptions, target?: ConnectTarget): ResolvedOptions {
  const { sessionTimeoutMs = 10_000, session, signal, platform, tls, sasl, maxStallMs, ...given } = options
  const shortMs = Math.min(MAX_CONNECT_TIMEOUT_MS, Math.ceil(sessionTimeoutMs / 3))
  const restartMs = options.waitForRestart === false ? sessionTimeoutMs : DEFAULT_OUTAGE_MS
  const defaults: Defaults = {
    sessionTimeoutMs,
    // There is no other server to try, and each new attempt costs a busy hub a handshake.
    connectTimeoutMs: isHubUrl(target) ? sessionTimeoutMs : shortMs,
    establishTimeoutMs: isHubUrl(target) ? (parseHubUrl(target).outageMs ?? restartMs) : sessionTimeoutMs,
    waitForRestart: true,
    waitForServer: true,
    closeTimeoutMs: shortMs,
    drainTimeoutMs: DRAIN_TIMEOUT_MS,
    closeOnSignal: false,
    shortLease: false,
    chroot: '/',
    auth: [],
    acl: OPEN_ACL,
    renewSession: true,
    retryWrites: false,
    allowReadOnly: false,
    maxFrameBytes: DEFAULT_MAX_FRAME_BYTES,
    maxReplyBytes: DEFAULT_MAX_REPLY_BYTES,
    logger: silentLogger,
  }
  for (const name of Object.keys(given)) {
    if (!(name in defaults)) throw new UsageError(`unknown option ${name}`)
  }
  const resolved = { ...defaults, ...definedOf(given), maxStallMs, logger: adaptLogger(given.logger) }
  if (maxStallMs !== undefined && (platform?.network ?? platform?.clock) !== undefined) {
    throw new UsageError('maxStallMs needs the clock and the network of Node.js: it uses them in a thread')
  }
  for (const name of DURATIONS) {
    const value = resolved[name]
    if (value === undefined || (name === 'establishTimeoutMs' && value === Infinity)) continue
    if (!(value > 0 && value <= MAX_DURATION_MS)) {
      throw new UsageError(`${name} must be a number of milliseconds above 0, it is ${value}`)
    }
  }
  checkDuration('drainTimeoutMs', resolved.drainTimeoutMs)
  if (!['boolean', 'function'].includes(typeof resolved.closeOnSignal)) {
    throw new UsageError('closeOnSignal must be true, false or a function')
  }
  if (typeof resolved.shortLease !== 'boolean') throw new UsageError('shortLease must be true or false')
  if (resolved.shortLease && session !== undefined)
    throw new UsageError(
      'shortLease excludes the option session: a short lease cannot move to another client',
    )
  if (tls !== undefined && isHubUrl(target))
    warnOnce(
      'the option tls has no effect with a hub: the key in its URL secures the connection',
      resolved.logger,
    )
  const ownNetwork = platform?.network ?? nodePlatform.network
  if (isHubUrl(target) && ownNetwork !== nodePlatform.network && !(ownNetwork instanceof HubDialer))
    warnOnce('the option platform.network has no effect with a hub: its URL decides the way', resolved.logger)
  const network = tls === undefined ? nodePlatform.network : tlsNetwork(tls)
  return {
    ...resolved,
    session,
    signal,
    sasl,
    tls,
    platform: {
      ...nodePlatform,
      network,
      ...definedOf(platform ?? {}),
      ...(isHubUrl(target) && { network: new HubDialer(target) }),
    },
  }
}
