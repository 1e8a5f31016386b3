// The process of one node of a local cluster: an agent starts it with its options as JSON in the first argument.

import { isHubUrl } from '@conclave/client'
import {
  agentChannel,
  TaskModuleError,
  tellAgent,
  USAGE_EXIT_CODE,
  type JoinOptions,
} from '@conclave/cluster'
import {
  codeOf,
  forOneLine,
  messageOf,
  nodePlatform,
  orAborted,
  tlsNetwork,
  UsageError,
} from '@conclave/core'
import { Cable } from './cable.ts'
import { readClientConfig } from '../base/client-config.ts'
import { joinCluster } from '../connect/connect.ts'
import { healthOf } from '../base/parse-check.ts'
import { onFreePort, type PortRange } from '../base/port-range.ts'
import { jsonLogger, logsJson, logStrayOutput, taskOutput } from '../base/json-log.ts'
import { loadNodeExports, type NodeExports } from './node-exports.ts'
import { nodeLogger } from './node-log.ts'

/** What `startLocalCluster` passes to each node. */
export interface NodeArguments extends NodeExports {
  readonly connect: string
  readonly cluster: string
  /** URLs of task modules. */
  readonly tasks: readonly string[]
  readonly slots?: number
  readonly threads?: number | undefined
  readonly maxTaskHeapMb?: number | undefined
  readonly labels?: readonly string[] | undefined
  readonly checks?: readonly string[] | undefined
  readonly checkIntervalMs?: number | undefined
  readonly priority?: number | undefined
  readonly sessionTimeoutMs?: number
  readonly drainTimeoutMs?: number | undefined
  readonly host?: string | undefined
  readonly advertisedHost?: string | undefined
  readonly ports?: PortRange | undefined
  readonly valuesFolder?: string | undefined
  readonly store?: string | undefined
  /** The path of a file for `readClientConfig`. */
  readonly clientConfig?: string | undefined
}

/** How long `SIGUSR2` isolates this process, in milliseconds. Longer than the default session timeout. */
const ISOLATED_MS = 15_000

/** How long this process may take to end after its agent has gone, in milliseconds. */
const GRACE_MS = 5_000

if (logsJson()) {
  logStrayOutput()
  process.on('uncaughtException', error => process.exit(reportEnd(error)))
}

const channel = agentChannel()
const ending = new AbortController()
// On Windows, Ctrl-C reaches this process, too. The agent ends its nodes in order.
process.on('SIGINT', () => {}).on('SIGHUP', () => {})
process.on('SIGTERM', () => ending.abort())
// A dashboard isolates the node in this way.
const cable = new Cable()
process.on('SIGUSR2', () => {
  cable.cut()
  setTimeout(() => cable.mend(), ISOLATED_MS)
})
void channel?.agentGone.then(() => {
  ending.abort()
  setTimeout(() => process.exit(1), GRACE_MS).unref()
})

process.exitCode = await run({
  connect: process.env['CONCLAVE_CONNECT']!,
  ...(JSON.parse(process.argv[2] ?? '') as Omit<NodeArguments, 'connect'>),
})
// Exit explicitly: the thread of a task can keep the event loop alive for as long as the task runs.
process.exit()

async function run({
  tasks,
  clientConfig,
  partitions,
  valueStore,
  checks,
  checkIntervalMs,
  ports,
  ...options
}: NodeArguments): Promise<number> {
  // The user's modules can hang before the node says this itself.
  tellAgent({ type: 'joining', cluster: options.cluster })
  try {
    const config = clientConfig === undefined ? {} : readClientConfig(clientConfig)
    const network = config.tls === undefined ? nodePlatform.network : tlsNetwork(config.tls)
    const joining: JoinOptions = {
      ...config,
      ...options,
      // The pictures of the dashboard and the lessons show a leader that only leads.
      workWhileLeading: false,
      ...(await orAborted(loadNodeExports({ partitions, valueStore }), ending.signal)),
      health: await healthOf(checks, checkIntervalMs),
      // A hub's URL decides the way, so no cable fits in between.
      platform: isHubUrl(options.connect) ? undefined : cable.through({ ...nodePlatform, network }),
      tasks: tasks.map(url => new URL(url)),
      ...nodeLogger(),
      taskOutput: taskOutput(),
      signal: ending.signal,
    }
    await using node = await onFreePort(ports, port => joinCluster({ ...joining, port }))
    await Promise.race([aborted(ending.signal), node.closed])
    return 0
  } catch (error) {
    if (ending.signal.aborted) return 0
    if (error instanceof UsageError || error instanceof TaskModuleError || codeOf(error) === 'OLD_RELEASE') {
      await channel?.unusable(messageOf(error))
      return USAGE_EXIT_CODE
    }
    return reportEnd(error)
  }
}

/** Returns the exit code. */
function reportEnd(error: unknown): number {
  const stack = error instanceof Error ? error.stack : undefined
  if (logsJson()) jsonLogger().log('error', 'a node has ended', { reason: messageOf(error), stack })
  else process.stderr.write(`a node has ended: ${forOneLine(messageOf(error))}\n`)
  return 1
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}
