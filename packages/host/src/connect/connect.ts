import * as client from '@conclave/client'
import type { ConnectOptions, ConnectTarget } from '@conclave/client'
import * as cluster from '@conclave/cluster'
import {
  adaptLogger,
  consoleLogger,
  definedOf,
  UsageError,
  withoutRetired,
  type LevelLogger,
  type Logger,
  type RetiredOptions,
} from '@conclave/core'
import { defaultDataFolder, defaultStoreOf, EmbeddedEngine } from '@conclave/launcher'
import { builtModule } from '../base/built-module.ts'
import { cron as parseCron } from './cron.ts'
import { agentDefaultsOf } from './agent-defaults.ts'
import { existingTaskModule, threadImportsFor } from '../modules/thread-imports.ts'
import { openS3 } from '../s3/open-s3.ts'
import { checkedConnect, connectionOfEnvironment } from '../base/settings.ts'
import { prepareWindows } from '../windows/windows-groups.ts'

prepareWindows()

const SCHEME = 'embedded:'
const cron: cluster.CronParser = Object.assign(parseCron, { module: () => builtModule('connect/cron') })

/**
 * Resolves a connect string. `embedded:DIR` is the embedded server on that folder, relative to the working directory.
 * The default is what the environment names, or else the embedded server on the project's own folder (`defaultDataFolder`).
 * The client handles every other target. Throws `UsageError`.
 */
export function resolveTarget(connect?: ConnectTarget): ConnectTarget {
  connect ??= connectionOfEnvironment().connect
  if (connect === undefined && process.env['NODE_ENV'] === 'production') warnOfPrivateServer()
  if (connect === undefined) return new EmbeddedEngine(defaultDataFolder())
  if (typeof connect !== 'string') return connect
  connect = checkedConnect(connect)
  if (!connect.startsWith(SCHEME)) return connect
  const folder = connect.slice(SCHEME.length)
  return new EmbeddedEngine(folder === '' ? defaultDataFolder() : folder)
}

let hasWarned = false

/** Not a warning of the process, because production often silences those. */
function warnOfPrivateServer(): void {
  if (hasWarned) return
  hasWarned = true
  consoleLogger('warn').log(
    'warn',
    "NODE_ENV is production, but Conclave was given no servers, so it uses a private one: EACH MACHINE HAS ITS OWN LOCKS, LEADERS AND QUEUES. Set CONCLAVE_CONNECT to the URL of a hub, or pass your servers. To choose a private server on purpose, pass 'embedded:' or 'embedded:DIR'.",
  )
}

/** A program that names no servers also takes the credentials and the session timeout from its environment. */
function withEnvironment<Options extends object>(
  connect: ConnectTarget | undefined,
  options: Options,
): Options {
  if (connect !== undefined) return options
  const { connect: _, ...settings } = connectionOfEnvironment()
  return { ...options, ...settings, ...definedOf(options) }
}

/** `ZooKeeper.connect` has no such default, because its client may detach its session, which a short lease forbids. */
function withShortLease<Options extends Pick<ConnectOptions, 'shortLease' | 'sessionTimeoutMs'>>(
  options: Options,
): Options {
  const { shortLease = options.sessionTimeoutMs === undefined } = options
  return { ...options, shortLease }
}

/** The message omits the string, because a hub's URL contains a secret. */
function refuseConnectString(call: string, options: unknown): void {
  if (typeof options === 'string' && options !== '')
    throw new UsageError(`${call} takes an object of options, not a string; write ${call}({ connect: url })`)
}

/** What this package adds to the options of a connection. */
export function storeOptionsOf(
  target: ConnectTarget,
): Pick<cluster.ClusterOptions, 'openS3' | 'storeFolder'> {
  return { openS3, storeFolder: target instanceof EmbeddedEngine ? defaultStoreOf(target.folder) : undefined }
}

/** A ZooKeeper session. */
export type ZooKeeper = client.ZooKeeper

/**
 * A ZooKeeper session. `ZooKeeper.connect` opens one. The server answers requests in the order of the calls. After a lost
 * connection, unanswered reads are sent again, and unanswered writes reject with a `ConnectionLossError`.
 *
 * @class
 */
export const ZooKeeper: DefaultConnect & typeof client.ZooKeeper = Object.assign(aliasOf(client.ZooKeeper), {
  async connect(
    target?: ConnectTarget,
    given: WithAnyLogger<ConnectOptions> & RetiredOptions<'connection'> = {},
  ) {
    const options = withLogger<ConnectOptions>(withoutRetired('connection', given))
    return client.ZooKeeper.connect(resolveTarget(target), withEnvironment(target, options))
  },
})

/** Returns a class with the same instances, whose static members can differ. A subclass would have other instances. */
function aliasOf(
  original: typeof client.ZooKeeper,
): typeof client.ZooKeeper & Omit<DefaultConnect, 'connect'> {
  return Object.defineProperties(Function.prototype.bind.call(original, undefined), {
    name: { value: 'ZooKeeper' },
    prototype: { value: original.prototype },
  })
}

interface DefaultConnect {
  /**
   * Opens a session on ZooKeeper servers, on a hub, or on `embedded:DIR`. The default is `CONCLAVE_CONNECT`, or else the
   * project's embedded server. Under `conclave up`, it is the servers and the credentials of that command. Rejects with
   * `ConnectionLossError` if no server answers within `establishTimeoutMs`, and with `AuthFailedError` if the server refuses
   * the credentials.
   *
   * @example
   * await using zk = await ZooKeeper.connect('zk1:2181,zk2:2181,zk3:2181')
   * await zk.create('/greeting', 'hello')
   */
  connect(
    target?: ConnectTarget,
    options?: WithAnyLogger<ConnectOptions> & RetiredOptions<'connection'>,
  ): Promise<ZooKeeper>
  [Symbol.hasInstance](value: unknown): value is ZooKeeper
}

/**
 * Makes this process a node of a cluster. Resolves when the node has joined. Task modules may be TypeScript. `connect` may
 * be `embedded:DIR`, and defaults to `CONCLAVE_CONNECT`, or else to the project's embedded server. Throws `UsageError`,
 * `TaskModuleError`, and the client's errors if no server can be reached.
 *
 * @example
 * const node = await joinCluster({ tasks: new URL('./tasks.js', import.meta.url), closeOnSignal: true })
 */
export async function joinCluster<Tasks = cluster.AnyTaskModule>(
  options: WithAnyLogger<WithDefaultConnect<cluster.JoinOptions>> & RetiredOptions<'connection'>,
): Promise<cluster.ClusterNode<Tasks>> {
  refuseConnectString('joinCluster', options)
  const settings = withoutRetired('connection', options)
  const tasks = [options.tasks ?? []].flat().map(existingTaskModule)
  const loaders = threadImportsFor(tasks)
  const connect = resolveTarget(options.connect)
  return cluster.joinCluster<Tasks>({
    cron,
    ...storeOptionsOf(connect),
    ...withShortLease(withEnvironment(options.connect, withLogger(settings))),
    tasks,
    connect,
    threadImports: [...loaders, ...(options.threadImports ?? [])],
  })
}

/**
 * Connects to a cluster without becoming a node of it. `connect` may be `embedded:DIR`, and defaults to `CONCLAVE_CONNECT`,
 * or else to the project's embedded server.
 *
 * @example
 * await using cluster = await connectCluster({ connect: 'zk1:2181,zk2:2181,zk3:2181', cluster: 'shop' })
 * await cluster.queue('mails').add('welcome', 'ada@example.com')
 */
export async function connectCluster<Tasks = cluster.AnyTaskModule>(
  options: WithAnyLogger<WithDefaultConnect<cluster.ConnectClusterOptions>> &
    RetiredOptions<'connection'> = {},
): Promise<cluster.ClusterClient<Tasks>> {
  refuseConnectString('connectCluster', options)
  const settings = withoutRetired('connection', options)
  const connect = resolveTarget(options.connect)
  return cluster.connectCluster<Tasks>({
    cron,
    ...storeOptionsOf(connect),
    ...withShortLease(withEnvironment(options.connect, withLogger(settings))),
    connect,
  })
}

/**
 * Starts an agent, which keeps `nodes` replicas of `command` or `program` alive on this host. Resolves when the agent is
 * registered in the cluster, or has started offline. `connect` may be `embedded:DIR`, and defaults to `CONCLAVE_CONNECT`, or else to the project's
 * embedded server.
 *
 * @example
 * const agent = await startAgent({ connect: 'zk1:2181', nodes: 3, command: ['node', 'app.js'] })
 */
export async function startAgent(
  options:
    | (WithAnyLogger<WithDefaultConnect<cluster.AgentOptions>> & RetiredOptions<'connection'>)
    | (WithAnyLogger<WithDefaultConnect<cluster.CommandAgentOptions>> & RetiredOptions<'connection'>),
): Promise<cluster.Agent> {
  refuseConnectString('startAgent', options)
  const settings = withoutRetired('connection', options) as typeof options
  // Check first, because a default can hide a misspelled option.
  cluster.checkAgentOptions(settings as object)
  const connect = resolveTarget(options.connect)
  const env = {
    ...(connect instanceof EmbeddedEngine && { CONCLAVE_CONNECT: SCHEME + connect.folder }),
    ...options.env,
  }
  return cluster.startAgent({
    ...withEnvironment(options.connect, settings),
    ...agentDefaultsOf(settings),
    logger: withLogger(options).logger,
    connect,
    env,
  })
}

/** The same options, whose `logger` may also be a logger of pino. */
export type WithAnyLogger<Options> = Omit<Options, 'logger'> & {
  readonly logger?: Logger | LevelLogger | undefined
}

function withLogger<Options>(
  options: WithAnyLogger<Options>,
): Omit<Options, 'logger'> & { readonly logger: Logger | undefined } {
  return { ...options, logger: options.logger === undefined ? undefined : adaptLogger(options.logger) }
}

/** The same options with `connect` optional. */
export type WithDefaultConnect<Options extends { readonly connect: ConnectTarget }> = Omit<
  Options,
  'connect'
> & {
  readonly connect?: ConnectTarget
}
