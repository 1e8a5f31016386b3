import { orAborted } from '@conclave/core'
import { Command, Option } from 'commander'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { loadNodeExports } from '../../../library/local-cluster/node-exports.ts'
import { taskOutput } from '../../../library/json-log.ts'
import { warningLogger } from '../../../library/local-cluster/node-log.ts'
import { healthOf } from '../../../library/parse-check.ts'
import { addNodeOptions, type NodeValues } from '../../input/node-options.ts'
import { verboseLogger } from '../../input/options.ts'
import { hex, say } from '../../terminal/output.ts'
import { checkTaskModules, parseTaskModules } from '../../input/task-modules.ts'
import { checkName } from '../../input/znode-path.ts'
import { wholeNumber } from '../../input/quantities.ts'

interface JoinOptions extends ConnectionValues, NodeValues {
  readonly port: number
  readonly id?: string
}

/** `conclave join`: this process as one node of a cluster. */
export function joinCommand(): Command {
  return addNodeOptions(addConnectionOptions(new Command('join')))
    .description('be a node of a cluster until Ctrl-C: lead it when elected, run its tasks otherwise')
    .addOption(
      new Option(
        '--port <number>',
        'the port on which this node listens for the leader; 0 for any that is free',
      )
        .default(0)
        .argParser(wholeNumber(0, 65_535)),
    )
    .addOption(
      new Option(
        '--id <name>',
        'the name of this node, unique in the cluster (default: a random one)',
      ).argParser(checkName),
    )
    .addHelpText(
      'after',
      '\nExample:\n  $ conclave join --connect zk1:2181,zk2:2181 --cluster words --tasks ./tasks.js',
    )
    .action(join)
}

async function join(options: JoinOptions, command: Command): Promise<void> {
  const signal = interruptSignal()
  const connection = connectionOf(options)
  const tasks = parseTaskModules(options.tasks)
  await checkTaskModules(tasks, signal)
  const { joinCluster } = await import('../../../library/connect.ts')
  const { explainConnecting } = await import('../../connecting/explain-connecting.ts')
  const joining = joinCluster({
    ...connection,
    ...(await orAborted(loadNodeExports(options), signal)),
    cluster: options.cluster,
    tasks,
    host: options.host,
    advertisedHost: options.advertisedHost,
    port: options.port,
    valuesFolder: options.valuesFolder,
    drainTimeoutMs: options.drainTimeout,
    slots: options.slots,
    threads: options.threads,
    maxTaskHeapMb: options.maxTaskHeap,
    labels: options.labels,
    health: await healthOf(options.check, options.checkInterval),
    priority: options.priority,
    nodeId: options.id,
    logger: warningLogger(),
    ...verboseLogger(command),
    taskOutput: taskOutput(),
    signal,
  })
  await using node = await explainConnecting(connection, joining)
  const known = node.tasks.length === 0 ? 'no tasks' : `the tasks ${node.tasks.join(', ')}`
  say(`${node.id} is a node of cluster ${options.cluster}, with ${known}. Ctrl-C ends it.`)
  const tell = (role: string, fencingToken?: bigint): void => {
    // The node is leaving, so the end of its leadership is expected.
    if (signal.aborted) return
    const term = fencingToken === undefined ? '' : ` (fencing token ${hex(fencingToken)})`
    say(`${node.id} is ${role === 'leader' ? 'the leader' : 'a worker'}${term}`)
  }
  tell(node.role)
  node.on('role', change => tell(change.role, change.fencingToken))
  await Promise.race([aborted(signal), node.closed])
}
