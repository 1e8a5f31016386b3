import { checkOptions, UsageError, type OptionNames } from '@conclave/core'
import type { HealthOptions } from '@conclave/discovery'
import {
  checkStablePort,
  type HealerOptions,
  type NodeCommand,
  type NodeProgram,
  type OpenStablePort,
  type OutputTap,
  type TappedReplica,
  type RecipeSource,
  type StablePortOptions,
} from '@conclave/supervisor'
import { checkProgramName } from '../records/program-records.ts'
import type { ClusterOptions } from '../../connect/options.ts'
import { refuseUnusedByAgent } from '../../connect/unused-options.ts'

/** The options of every agent. The connection options apply to the agent's own session. */
export interface AgentSettings extends Omit<
  ClusterOptions,
  'store' | 'storeFolder' | 'valueStore' | 'cron' | 'shortLease'
> {
  /**
   * The name of the program, such as `web`. Agents with the same name scale and restart together, and label each line of their
   * replicas' output. Default: the agent belongs to the cluster's unnamed program.
   */
  readonly name?: string | undefined
  /** How many replicas to keep alive on this host. */
  readonly nodes: number
  /** The name of the agent's znode. Default: the host name, the pid and a random part. */
  readonly agentId?: string | undefined
  /** How long a replica may take to shut down before the agent kills it. Default 15,000 ms, and 35,000 ms for a `command`. */
  readonly graceMs?: number | undefined
  /** When and how often the agent restarts replicas. */
  readonly healing?: HealerOptions | undefined
  /** Returns the checks of a new replica. The replica is up when they pass, and is replaced when they keep failing. Default none. */
  readonly health?:
    | ((replica: {
        readonly place: number
        readonly port: number
        /** Returns the address of this host on which the port accepts connections. @internal */
        readonly findHost?: (() => Promise<string | undefined>) | undefined
        /** The folder of the replica's release, if it is pinned. @internal */
        readonly folder?: string | undefined
      }) => HealthOptions | Promise<HealthOptions>)
    | undefined
  /**
   * Keeps replicas that fail their checks while none on this host is ready, for example during a database outage. They then still
   * get the requests of `listen`, and each stays until its successor passes. Do not set this for a program that is healthy only while
   * it leads or holds a lock. Default `false`.
   */
  readonly failOpen?: boolean | undefined
  /**
   * What an old leader does while a restart tries its successor as leader. `drain`, the default: it gets no requests from the
   * stable port. `serve`: it keeps getting them. `off`: there is no such trial, so it leads until its shutdown.
   */
  readonly leaderTrial?: 'drain' | 'serve' | 'off' | undefined
  /**
   * Pins the release of a `command`: the real path of the working folder, and the variables. Healing and scaling then use the last
   * good release. A restart takes the release on disk, and every host rolls back unless all hosts pass. With `listen` and without
   * `health`, a new replica must answer `HEAD /`. Default: `true` with `command`.
   */
  readonly rollback?: boolean | undefined
  /**
   * Saves each plan of a `command` on this host. If a later start reaches no server within 10 s, the agent runs that plan and keeps
   * connecting. The plan may be stale: it misses each stop, drain and deployment since this host was last connected.
   * Default: `true` with `command` and without `outageMs`, if the user has a home folder or `XDG_DATA_HOME`.
   */
  readonly startOffline?: boolean | undefined
  /** The range from which each replica gets a free port. Default: any free port. */
  readonly ports?: readonly [first: number, last: number] | undefined
  /**
   * Whether `restart` starts a new replica before it stops the old replica. Default: only if the old replica listens on the port that it
   * got, because other programs may have a fixed port.
   */
  readonly overlap?: boolean | undefined
  /** The agent gracefully replaces a replica whose processes have more resident memory than this. Not on Windows. Default: no limit. */
  readonly maxMemoryBytes?: number | undefined
  /** Serves HTTP on one port, and forwards each request to a healthy replica. Default: no such port. */
  readonly listen?: StablePortOptions | undefined
  /** Reads the variables of a `command` from its files, and perhaps more. @internal */
  readonly recipes?: RecipeSource | undefined
  /** Returns a further reader for the labelled output of a new replica. @internal */
  readonly tapOutput?: ((replica: TappedReplica) => OutputTap) | undefined
  /** Replaces the way in which `listen` is opened. @internal */
  readonly openStablePort?: OpenStablePort | undefined
}

/** The options of an agent that runs a JavaScript module. */
export interface AgentOptions extends NodeProgram, AgentSettings {}

/** The options of an agent that runs a program in any language. */
export interface CommandAgentOptions extends NodeCommand, AgentSettings {}

const OPTIONS: OptionNames<AgentOptions & CommandAgentOptions> = {
  name: true,
  nodes: true,
  maxMemoryBytes: true,
  listen: true,
  openStablePort: true,
  agentId: true,
  graceMs: true,
  healing: true,
  health: true,
  leaderTrial: true,
  failOpen: true,
  rollback: true,
  startOffline: true,
  recipes: true,
  tapOutput: true,
  ports: true,
  overlap: true,
  command: true,
  program: true,
  args: true,
  env: true,
  execArgv: true,
  connect: true,
  cluster: true,
  outageMs: true,
  sessionTimeoutMs: true,
  auth: true,
  openS3: true,
  logger: true,
  platform: true,
  signal: true,
  sasl: true,
  tls: true,
  maxStallMs: true,
  waitForRestart: true,
}

/** Throws `UsageError`. @internal */
export function checkAgentOptions(options: Partial<AgentOptions & CommandAgentOptions>): void {
  refuseUnusedByAgent(options)
  checkOptions('startAgent', options, OPTIONS)
  const { command, program, args, execArgv, health, ports, healing, name, maxMemoryBytes, listen } = options
  checkProgramName(name)
  if (command === undefined ? program === undefined : (program ?? args ?? execArgv) !== undefined)
    throw new UsageError('an agent needs either `command`, or `program` with its `args` and `execArgv`')
  if (
    command !== undefined &&
    !(Array.isArray(command) && command[0] && command.every(word => typeof word === 'string'))
  )
    throw new UsageError("command must be a list of a program and its arguments, such as ['node', 'app.js']")
  if (options.rollback === true && command === undefined)
    throw new UsageError(
      'rollback needs `command`, because the path of a `program` does not follow a release',
    )
  if (typeof (options.startOffline ?? false) !== 'boolean')
    throw new UsageError('startOffline must be true or false')
  if (options.startOffline === true && command === undefined)
    throw new UsageError("startOffline needs `command`, such as ['node', 'app.js'], instead of `program`")
  if (![undefined, 'drain', 'serve', 'off'].includes(options.leaderTrial))
    throw new UsageError("leaderTrial must be 'drain', 'serve' or 'off'")
  if (health !== undefined && typeof health !== 'function')
    throw new UsageError('health must be a function that returns the checks of a replica')
  if (ports !== undefined && !(ports[0] >= 1 && ports[0] <= ports[1] && ports[1] <= 65_535))
    throw new UsageError('ports must be [first, last], with numbers from 1 to 65535')
  if (!((healing?.startTimeoutMs ?? 1) > 0))
    throw new UsageError('healing.startTimeoutMs must be a number of milliseconds above 0')
  if (maxMemoryBytes !== undefined && !(maxMemoryBytes >= 2 ** 20))
    throw new UsageError(`maxMemoryBytes is ${maxMemoryBytes}; it must be a number of bytes from 1 MB`)
  if (maxMemoryBytes !== undefined && process.platform === 'win32')
    throw new UsageError('a memory limit needs Linux or macOS')
  if (listen !== undefined) checkStablePort(listen)
}
