import {
  checkedTarget,
  CREATOR_ALL_ACL,
  isHubUrl,
  OPEN_ACL,
  parseHubUrl,
  type AuthInfo,
  type ConnectOptions,
  type ConnectTarget,
} from '@conclave/client'
import {
  adaptLogger,
  agentVariable,
  MAX_TIMER_MS,
  nodePlatform,
  UsageError,
  warnOnce,
  type Logger,
  type Platform,
} from '@conclave/core'
import type { OpenS3 } from '../storage/store/object-store.ts'
import { checkedStoreUrl } from '../storage/store/store-url.ts'
import type { CronParser } from '../schedules/schedule-record.ts'
import { ClusterLayout } from '../base/znodes/layout.ts'
import { checkValueStore, type ValueStore } from '../storage/values/value-store.ts'

/**
 * How long a process that shuts down tries to close its session, in milliseconds. Without that, the session ends by its
 * timeout.
 */
export const CLOSE_TIMEOUT_MS = 1_000

/** The options for a connection to a cluster's servers. It shares several options with the client's `ConnectOptions`. */
export interface ClusterOptions extends Pick<
  ConnectOptions,
  'sasl' | 'tls' | 'maxStallMs' | 'waitForRestart'
> {
  /** The `conclave://` URL of a hub, or the ZooKeeper servers, `host:port,host:port/chroot`, or an object that finds them. */
  readonly connect: ConnectTarget
  /** The cluster's name. Several clusters can use the same servers. Default: that of this process's agent, or `default`. */
  readonly cluster?: string | undefined
  /**
   * With a hub: how many milliseconds the first connection, adds, calls and requests wait while it is away. Default: `outage=` of
   * the URL, or 150,000.
   */
  readonly outageMs?: number | undefined
  /** How long a process may be silent before the servers consider it dead. Default 10,000 ms. */
  readonly sessionTimeoutMs?: number | undefined
  /**
   * On three hubs, the locks, leaderships and shards of a lost machine move within 7 s. In return, a holder that is frozen for 6 s
   * loses its session. See `ConnectOptions.shortLease`. Default: `true`, unless you or the client configuration set `sessionTimeoutMs`.
   */
  readonly shortLease?: boolean | undefined
  /**
   * The identities of this process for the servers. With `auth` or `sasl`, only processes with the same identities can
   * access the cluster: the access lists of all its znodes name these identities alone. Default none: everybody who can
   * connect to the servers controls the cluster.
   */
  readonly auth?: readonly AuthInfo[] | undefined
  /**
   * Reads the cron expressions of schedules. The leader needs it, so pass it to every node. Default none: there are no schedules.
   * The package `conclave` passes its own `cron`.
   */
  readonly cron?: CronParser | undefined
  /**
   * The store that the cluster gets when this process leads, unless it has one: a folder that all nodes share, or
   * `s3://bucket/prefix`. `cluster.store.set` changes it later. Default: with `embedded:DIR`, a folder in `DIR`; otherwise none.
   */
  readonly store?: string | undefined
  /** Opens a store on S3. Default none: the store must be a folder. The package `conclave` passes its own. */
  readonly openS3?: OpenS3 | undefined
  /** The default store, which moves with the data of its servers. The package `conclave` sets it for `embedded:DIR`. Default none. */
  readonly storeFolder?: string | undefined
  /**
   * Keeps large inputs and results instead of the cluster's store or the disks of the nodes. Pass it to every node. Other
   * processes get the values from a node if they do not have it. Default none.
   */
  readonly valueStore?: ValueStore | undefined
  /** See `adaptLogger`. Default: silent. */
  readonly logger?: Logger | undefined
  /** Replacements for the clock, the network and the random numbers. Default: those of Node.js. */
  readonly platform?: Partial<Platform> | undefined
  /** Aborts the attempt to connect, or to join. */
  readonly signal?: AbortSignal | undefined
}

export interface ResolvedConnection {
  readonly connect: ConnectTarget
  readonly outageMs: number | undefined
  readonly layout: ClusterLayout
  /** For `ZooKeeper.connect`. */
  readonly session: ConnectOptions
  readonly cron: CronParser | undefined
  readonly storeUrl: string | undefined
  readonly openS3: OpenS3 | undefined
  readonly storeFolder: string | undefined
  readonly valueStore: ValueStore | undefined
  /** See `ValueSource`. */
  readonly maxParsedBytes?: number | undefined
  /** See `HubServiceOptions`. */
  readonly isPeer?: boolean | undefined
  readonly logger: Logger
  readonly platform: Platform
  readonly signal: AbortSignal | undefined
}

/** Options that go to `ZooKeeper.connect` unchanged. */
const SESSION_OPTIONS = [
  'sessionTimeoutMs',
  'auth',
  'sasl',
  'tls',
  'maxStallMs',
  'shortLease',
  'waitForRestart',
  'logger',
  'platform',
  'signal',
] as const
const CONNECTION_OPTIONS = [
  'connect',
  'cluster',
  'outageMs',
  'cron',
  'store',
  'openS3',
  'storeFolder',
  'valueStore',
  ...SESSION_OPTIONS,
]

/** Throws `UsageError` for a value that can never work, and for an unknown option that is not among `others`. */
export function resolveConnection(
  options: ClusterOptions,
  others: readonly string[] = [],
): ResolvedConnection {
  rejectUnknown(options, [...CONNECTION_OPTIONS, ...others])
  const connect = checkedTarget(options.connect)
  const logger = adaptLogger(options.logger)
  const { cluster = defaultCluster(connect, logger), cron, openS3, storeFolder, valueStore, signal } = options
  const { outageMs = isHubUrl(connect) ? parseHubUrl(connect).outageMs : undefined } = options
  if (outageMs !== undefined && !(typeof outageMs === 'number' && outageMs >= 1 && outageMs <= MAX_TIMER_MS))
    throw new UsageError(
      `outageMs is ${outageMs}; it must be a number of milliseconds from 1 to ${MAX_TIMER_MS}`,
    )
  if (valueStore !== undefined) checkValueStore(valueStore)
  const storeUrl = options.store === undefined ? undefined : checkedStoreUrl(options.store, openS3)
  return {
    connect,
    outageMs,
    layout: new ClusterLayout(cluster),
    session: sessionOptions(options),
    cron,
    storeUrl,
    openS3,
    storeFolder,
    valueStore,
    logger,
    platform: { ...nodePlatform, ...options.platform },
    signal,
  }
}

/** The agent's cluster means nothing on other servers. */
function defaultCluster(connect: ConnectTarget, logger: Logger): string {
  const named = process.env['CONCLAVE_CLUSTER'] || 'default'
  if (named !== 'default' && agentVariable('CONCLAVE_CLUSTER') === undefined)
    warnOnce('CONCLAVE_CLUSTER has no effect outside of an agent: pass the option cluster', logger)
  const isElsewhere =
    typeof connect === 'string' && connect !== (agentVariable('CONCLAVE_CONNECT') ?? connect)
  return (isElsewhere ? undefined : agentVariable('CONCLAVE_CLUSTER')) ?? 'default'
}

/** Returns the options for `ZooKeeper.connect`. */
export function sessionOptions(
  options: Pick<ClusterOptions, (typeof SESSION_OPTIONS)[number]>,
): ConnectOptions {
  const given = SESSION_OPTIONS.filter(name => options[name] !== undefined)
  const { auth = [], sasl } = options
  return {
    ...Object.fromEntries(given.map(name => [name, options[name]])),
    acl: auth.length > 0 || sasl !== undefined ? CREATOR_ALL_ACL : OPEN_ACL,
    closeTimeoutMs: CLOSE_TIMEOUT_MS,
  }
}

function rejectUnknown(options: object, known: readonly string[]): void {
  for (const name of Object.keys(options)) {
    if (!known.includes(name))
      throw new UsageError(`there is no option '${name}'; there are ${known.join(', ')}`)
  }
}
