import { isHubUrl } from '@conclave/client'
import { orAborted } from '@conclave/core'
import { Command, InvalidArgumentError, Option } from 'commander'
import { loadNodeExports } from '@conclave/host/local-cluster/node-exports'
import { taskOutput } from '@conclave/host/base/json-log'
import { warningLogger } from '@conclave/host/local-cluster/node-log'
import { healthOf } from '@conclave/host/base/parse-check'
import { onFreePort } from '@conclave/host/base/port-range'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { addNodeOptions, type NodeValues } from '../../input/node-options.ts'
import { verboseLogger } from '../../input/options.ts'
import { hex, say } from '../../terminal/output.ts'
import { checkTaskModules, parseTaskModules } from '../../input/task-modules.ts'
import { checkName } from '../../input/znode-path.ts'
import { wholeNumber } from '../../input/quantities.ts'
import { withholdOperatorVariables } from '../../input/operator-variables.ts'

interface JoinOptions extends ConnectionValues, NodeValues {
  readonly id?: string
  readonly queue?: Readonly<Record<string, number>>
  readonly workWhileLeading: boolean
}

/** `conclave join`: this process as one node of a cluster. */
export function joinCommand(): Command {
  return addNodeOptions(addConnectionOptions(new Command('join')))
    .description('join a cluster as a node that runs tasks and can become the leader, until Ctrl-C')
    .addOption(
      new Option('--id <name>', 'a unique name for this node (default: random)').argParser(checkName),
    )
    .addOption(
      new Option(
        '--queue <name=slots>',
        'serve only this queue, with dedicated slots; may be repeated (default: all queues share --slots)',
      ).argParser(addQueue),
    )
    .option('--no-work-while-leading', 'as the leader, run only the tasks that no other node can run')
    .addHelpText(
      'after',
      '\nExample:\n  $ conclave join --connect zk1:2181,zk2:2181 --cluster words --tasks ./tasks.js',
    )
    .action(join)
}

function addQueue(text: string, earlier: Readonly<Record<string, number>> = {}): Record<string, number> {
  const [, name, slots] = /^(.+)=([^=]*)$/s.exec(text) ?? []
  if (name === undefined)
    throw new InvalidArgumentError('Write the name of a queue and its slots, such as mails=20.')
  if (Object.hasOwn(earlier, name)) throw new InvalidArgumentError('That queue is given twice.')
  return { ...earlier, [name]: wholeNumber(1)(slots!) }
}

async function join(options: JoinOptions, command: Command): Promise<void> {
  const signal = interruptSignal()
  withholdOperatorVariables()
  const connection = connectionOf(options)
  const tasks = parseTaskModules(options.tasks)
  await checkTaskModules(tasks, signal)
  const { joinCluster } = await import('@conclave/host/connect/connect')
  const { explainConnecting } = await import('../../connecting/explain-connecting.ts')
  const settings = {
    ...connection,
    waitForRestart: true,
    ...(await orAborted(loadNodeExports(options), signal)),
    cluster: options.cluster,
    tasks,
    host: options.host,
    advertisedHost: options.advertisedHost,
    healthPort: options.healthPort,
    healthHost: options.healthHost,
    store: options.store,
    valuesFolder: options.valuesFolder,
    drainTimeoutMs: options.drainTimeout,
    slots: options.slots,
    queues: options.queue,
    workWhileLeading: options.workWhileLeading,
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
  }
  const joining = onFreePort(options.port, port => joinCluster({ ...settings, port }))
  await using node = await explainConnecting(connection, joining)
  const known = node.tasks.length === 0 ? 'no tasks' : `the tasks ${node.tasks.join(', ')}`
  say(`${node.id} is a node of cluster ${options.cluster}, with ${known}. Ctrl-C ends it.`)
  const tell = (role: string, fencingToken?: bigint): void => {
    // The node is leaving, so the end of its leadership is expected.
    if (signal.aborted) return
    const term = fencingToken === undefined ? '' : ` (fencing token ${hex(fencingToken)})`
    say(`${node.id} is ${role === 'leader' ? 'the leader' : 'a worker'}${term}`)
  }
  if (isHubUrl(connection.connect)) tell('worker')
  else {
    tell(node.role)
    node.on('role', change => tell(change.role, change.fencingToken))
  }
  await Promise.race([aborted(signal), node.closed])
}
