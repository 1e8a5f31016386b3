import { availableParallelism } from 'node:os'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { workerData } from 'node:worker_threads'
import { isHubUrl } from '@conclave/client'
import { Agent, warnOfUnused, type AgentSettings, type CommandAgentOptions } from '@conclave/cluster'
import {
  adaptLogger,
  checkOptions,
  UsageError,
  warnOnce,
  WorkingFolder,
  type Logger,
  type OptionNames,
  withoutRetired,
  type RetiredOptions,
} from '@conclave/core'
import { checkServerFolder, EmbeddedEngine } from '@conclave/launcher'
import { readClientConfig } from '../base/client-config.ts'
import { resolveTarget } from '../connect/connect.ts'
import { builtProgram } from '../base/built-module.ts'
import { checkOfCopy } from '../base/parse-check.ts'
import { startUntilUp } from './start-until-up.ts'
import { checkPortRange } from '../base/port-range.ts'
import { CLIENT_CONFIG_VARIABLE, CONNECT_VARIABLE, variable } from '../base/settings.ts'
import type { NodeExports } from './node-exports.ts'
import { nodeLogger } from './node-log.ts'
import type { NodeArguments } from './node-main.ts'

export interface LocalClusterOptions extends NodeExports {
  /** How many nodes to keep alive on this machine. Default 4. */
  readonly nodes?: number | undefined
  /** Default: the servers in `clientConfig`, or else the embedded server on `dataDir`. `CONCLAVE_CONNECT` has no effect here. */
  readonly connect?: string | undefined
  /** The folder of the embedded server. Default: the project's own (`defaultDataFolder`). Not with `connect`. */
  readonly dataDir?: string | undefined
  /**
   * The path of a file with credentials and more: see `readClientConfig`. Each node reads it, so no secret is in the
   * arguments of a process. `connect`, `dataDir` and `sessionTimeoutMs` take precedence over the file.
   */
  readonly clientConfig?: string | undefined
  /** Default `default`. */
  readonly cluster?: string | undefined
  /** The modules with the tasks, JavaScript or TypeScript. */
  readonly tasks: URL | readonly URL[]
  /** How many tasks each node runs at a time. Default: one for each processor, divided among the nodes, at least 1. */
  readonly slots?: number | undefined
  /** See `JoinOptions.threads`. */
  readonly threads?: number | undefined
  /** See `JoinOptions.maxTaskHeapMb`. */
  readonly maxTaskHeapMb?: number | undefined
  /** See `JoinOptions.labels`. */
  readonly labels?: readonly string[] | undefined
  /**
   * Each node runs these health checks: an HTTP URL, `tcp://HOST:PORT`, or a shell command that must end with 0. See
   * `JoinOptions.health`. Default none.
   */
  readonly checks?: readonly string[] | undefined
  /** The pause between two checks. Default 5,000 ms. */
  readonly checkIntervalMs?: number | undefined
  /** See `JoinOptions.priority`. */
  readonly priority?: number | undefined
  /**
   * See `JoinOptions.host`. By default, nodes on other hosts can reach these nodes if the servers are on another host.
   */
  readonly host?: string | undefined
  /** See `JoinOptions.advertisedHost`. */
  readonly advertisedHost?: string | undefined
  /** Each node listens on a free port from the first to the last. Default: any free port. */
  readonly ports?: readonly [first: number, last: number] | undefined
  /** See `JoinOptions.valuesFolder`. */
  readonly valuesFolder?: string | undefined
  /** See `ClusterOptions.store`. */
  readonly store?: string | undefined
  /** Default 10,000 ms. */
  readonly sessionTimeoutMs?: number | undefined
  /** How long a node that shuts down lets its running tasks finish. Default 10,000 ms. */
  readonly drainTimeoutMs?: number | undefined
  /** Default: silent. */
  readonly logger?: Logger | undefined
  /** Aborts the start. */
  readonly signal?: AbortSignal | undefined
}

/** A cluster on this machine: an agent in this process, and the node processes that the agent keeps alive. */
export interface LocalCluster {
  /** The connect string for other processes of this machine. */
  readonly connect: string
  readonly cluster: string
  readonly agent: Agent
  /** Shuts the nodes down. An embedded server that was started for them ends by itself 30 s later. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** How long a node may take to end after its tasks have ended. */
const STOP_MS = 5_000

/** What only `conclave up` sets. */
export interface LocalAgentOptions
  extends
    LocalClusterOptions,
    Pick<
      AgentSettings,
      | 'healing'
      | 'leaderTrial'
      | 'failOpen'
      | 'rollback'
      | 'startOffline'
      | 'recipes'
      | 'tapOutput'
      | 'openStablePort'
      | 'overlap'
      | 'name'
      | 'maxMemoryBytes'
      | 'listen'
    > {
  /** Runs this program instead of nodes with `tasks`. */
  readonly command?: readonly string[] | undefined
  /** Only for `warnOfUnused`: `host` has an effect even with a hub if the probes listen on it. */
  readonly healthPort?: number | undefined
  readonly healthHost?: string | undefined
  /** Called for each copy that is killed before any copy is up. */
  readonly onSlowStart?: ((problem: string) => void) | undefined
}

const OPTIONS: OptionNames<LocalClusterOptions> = {
  nodes: true,
  connect: true,
  dataDir: true,
  clientConfig: true,
  cluster: true,
  tasks: true,
  slots: true,
  threads: true,
  maxTaskHeapMb: true,
  labels: true,
  checks: true,
  checkIntervalMs: true,
  priority: true,
  host: true,
  advertisedHost: true,
  ports: true,
  valuesFolder: true,
  store: true,
  valueStore: true,
  partitions: true,
  sessionTimeoutMs: true,
  drainTimeoutMs: true,
  logger: true,
  signal: true,
}

/**
 * Starts nodes on this machine, and the embedded server if it is needed and does not run yet. Resolves when the first
 * node has joined the cluster. Rejects with `UsageError` if the nodes cannot work with these options, for example
 * because a task module does not exist.
 *
 * @example
 * await using local = await startLocalCluster({ tasks: new URL('./tasks.js', import.meta.url), nodes: 4 })
 * await using cluster = await connectCluster({ connect: local.connect })
 */
export async function startLocalCluster(
  options: LocalClusterOptions & RetiredOptions<'connection'>,
): Promise<LocalCluster> {
  const settings = withoutRetired('connection', options)
  checkOptions('startLocalCluster', settings, OPTIONS)
  return startLocalAgent(settings)
}

/** See `startLocalCluster`. */
export async function startLocalAgent(options: LocalAgentOptions): Promise<LocalCluster> {
  const local = await createLocalAgent(options)
  await startWithServer(
    local,
    signal => startUntilUp(local.agent, signal, options.onSlowStart),
    options.signal,
  )
  return local
}

/** Runs `start` while the embedded server starts. After a failure, it closes the agent. */
export async function startWithServer(
  { connect, close }: LocalCluster,
  start: (signal: AbortSignal) => Promise<void>,
  given: AbortSignal | undefined,
): Promise<void> {
  const target = resolveTarget(connect)
  const stopped = new AbortController()
  const signal = AbortSignal.any([stopped.signal, ...(given === undefined ? [] : [given])])
  // Resolve the server before the agent does. This reports an unusable folder at once, with the server's error message.
  const serverUp = target instanceof EmbeddedEngine ? target.resolve(signal) : undefined
  try {
    await Promise.all([serverUp, start(signal)])
  } catch (error) {
    stopped.abort(error)
    await close()
    // If the server is just starting, wait for it. Then the caller can find and stop it.
    await serverUp?.catch(() => {})
    throw error
  }
}

/** Returns the connect string of an agent's servers. An embedded server has its absolute path in it. */
export function localConnectOf(
  options: Pick<LocalClusterOptions, 'connect' | 'dataDir' | 'clientConfig'>,
): string {
  const { connect, dataDir, clientConfig } = options
  const servers =
    dataDir === undefined && clientConfig !== undefined ? readClientConfig(clientConfig).connect : undefined
  if ((connect ?? dataDir ?? servers) === undefined) warnOfIgnoredVariable(options)
  const target = resolveTarget(connect ?? servers ?? `embedded:${dataDir ?? ''}`)
  return target instanceof EmbeddedEngine ? `embedded:${target.folder}` : (target as string)
}

/** Returns an agent that has not started. */
export async function createLocalAgent(options: LocalAgentOptions): Promise<LocalCluster> {
  const folder = new WorkingFolder()
  if (options.connect !== undefined && options.dataDir !== undefined) {
    throw new UsageError('`connect` names the servers and `dataDir` starts one: pass only one of them')
  }
  const clientConfig = options.clientConfig === undefined ? undefined : folder.locate(options.clientConfig)
  const config = clientConfig === undefined ? {} : readClientConfig(clientConfig)
  const connect = localConnectOf({ ...options, clientConfig })
  const target = resolveTarget(connect)
  const cluster = options.cluster ?? 'default'
  const tasks = [options.tasks].flat()
  const nodes = options.nodes ?? 4
  if (options.ports !== undefined) checkPortRange(options.ports, nodes)
  const sessionTimeoutMs = options.sessionTimeoutMs ?? config.sessionTimeoutMs ?? 10_000
  const { drainTimeoutMs = 10_000 } = options
  // Each thread of these nodes would start a further cluster.
  const { modules } = (workerData ?? {}) as { readonly modules?: unknown }
  if (Array.isArray(modules) && tasks.some(url => modules.includes(url.href)))
    throw new UsageError(
      'a task module starts a cluster with itself; move the tasks into a file of their own',
    )
  const { command, priority, host, advertisedHost, ports, valuesFolder, store, valueStore } = options
  const withoutHub = { priority, host, advertisedHost, ports, valuesFolder, store, valueStore }
  // Warn of unused options here, and keep them from the nodes. Each node would repeat the warnings at each
  // start.
  if (isHubUrl(connect) && command === undefined) {
    const logger = adaptLogger(options.logger ?? nodeLogger().logger)
    warnOfUnused({ ...options, port: ports }, { connect, logger })
  }
  const nodeArguments: Omit<NodeArguments, 'connect'> = {
    // Every user of the machine can read arguments, so a secret travels only in the environment.
    ...(!isHubUrl(connect) && { connect, ...withoutHub }),
    cluster,
    tasks: tasks.map(url => locateModule(url, folder).href),
    slots: options.slots ?? Math.max(1, Math.floor(availableParallelism() / nodes)),
    threads: options.threads,
    maxTaskHeapMb: options.maxTaskHeapMb,
    labels: options.labels,
    checks: options.checks,
    checkIntervalMs: options.checkIntervalMs,
    sessionTimeoutMs,
    drainTimeoutMs,
    partitions: options.partitions,
    clientConfig,
  }
  const program =
    command === undefined
      ? {
          program: fileURLToPath(builtProgram('node-main')),
          args: [JSON.stringify(nodeArguments)],
          graceMs: drainTimeoutMs + STOP_MS,
        }
      : {
          command,
          graceMs: options.drainTimeoutMs,
          ports: options.ports,
          health: await healthOfCopies(options, new WorkingFolder(options.recipes?.first.folder)),
        }
  // The agent launches its copies before it has a server, and their failure could hide the cause.
  if (target instanceof EmbeddedEngine) await checkServerFolder(target.folder)
  const agent = new Agent({
    ...config,
    connect: target,
    cluster,
    nodes,
    ...program,
    env: {
      CONCLAVE_CONNECT: connect,
      ...(clientConfig !== undefined && { CONCLAVE_CLIENT_CONFIG: clientConfig }),
    },
    sessionTimeoutMs: options.sessionTimeoutMs ?? config.sessionTimeoutMs,
    healing: options.healing,
    leaderTrial: options.leaderTrial,
    failOpen: options.failOpen,
    rollback: options.rollback,
    startOffline: options.startOffline,
    recipes: options.recipes,
    tapOutput: options.tapOutput,
    openStablePort: options.openStablePort,
    overlap: options.overlap,
    name: options.name,
    maxMemoryBytes: options.maxMemoryBytes,
    listen: options.listen,
    logger: options.logger,
  })
  const close = (): Promise<void> => agent.close()
  return { connect, cluster, agent, close, [Symbol.asyncDispose]: close }
}

/** A local cluster ignores the environment, because a test's stubs would otherwise run the tasks of a real cluster. */
function warnOfIgnoredVariable({ clientConfig }: Pick<LocalClusterOptions, 'clientConfig'>): void {
  const names = clientConfig === undefined ? [CONNECT_VARIABLE, CLIENT_CONFIG_VARIABLE] : [CONNECT_VARIABLE]
  const name = names.find(each => variable(each))
  if (name === undefined || variable(name) === 'embedded:') return
  warnOnce(
    `startLocalCluster ignores ${name} and starts a private cluster, but a bare connectCluster() follows the variable; ` +
      'use connectCluster({ connect: local.connect }), or pass `connect` to startLocalCluster',
  )
}

/** Returns the URL under which later deployments will have the module. */
export function locateModule(url: URL, folder: WorkingFolder): URL {
  if (url.protocol !== 'file:') return url
  return new URL(pathToFileURL(folder.locate(fileURLToPath(url))).href + url.search + url.hash)
}

/** Throws `UsageError` at once for a wrong check. */
export async function healthOfCopies(
  { checks = [], checkIntervalMs }: Pick<LocalClusterOptions, 'checks' | 'checkIntervalMs'>,
  folder: WorkingFolder,
): Promise<CommandAgentOptions['health']> {
  if (checks.length === 0) return undefined
  const health: CommandAgentOptions['health'] = async copy => ({
    check: await Promise.all(checks.map(async text => checkOfCopy(text, copy, copy.folder ?? folder.path))),
    intervalMs: checkIntervalMs,
  })
  await health({ place: 0, port: 1 })
  return health
}
