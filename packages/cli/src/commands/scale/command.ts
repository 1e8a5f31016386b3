import type { Cluster, ClusterStatus, FleetTarget } from '@conclave/cluster'
import { codeOf, UsageError } from '@conclave/core'
import { Command, Option } from 'commander'
import { count } from '@conclave/host/base/wording'
import { explainWait } from '../../connecting/explain-wait.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { nounFor } from '../../terminal/describe-programs.ts'
import { describeTarget, say, warn } from '../../terminal/output.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import {
  changedTarget,
  countFrom,
  isRelative,
  UNCHANGED,
  type Count,
  type TargetChange,
} from './relative-count.ts'

interface ScaleOptions extends ClusterValues {
  readonly name?: string
  readonly min?: Count
  readonly max?: Count
  readonly reset?: true
}

/** `conclave scale`: how many nodes all hosts together keep alive. */
export function scaleCommand(): Command {
  return addConnectionOptions(new Command('scale'))
    .description("set or autoscale the total number of nodes, or of a program's replicas")
    .argument(
      '[nodes]',
      "the total number of nodes or replicas, a change such as +2 or -1, or 'max' for one per CPU core of their hosts",
      countFrom(1),
    )
    .option('--name <program>', 'the program to scale (default: unnamed agents)')
    .addOption(clusterOption())
    .addOption(
      new Option(
        '--min <nodes>',
        'the minimum for autoscaling, or a change of it; 0 requires a hub',
      ).argParser(countFrom(0)),
    )
    .addOption(
      new Option('--max <nodes>', 'the maximum for autoscaling, or a change of it').argParser(countFrom(1)),
    )
    .option('--reset', 'remove the target, so that each agent uses its own count again')
    .addHelpText(
      'after',
      '\nExamples:\n  $ conclave scale --name worker --min 0 --max 8\n  $ conclave scale 20 --connect zk1:2181,zk2:2181\n  $ conclave scale --min 2 --max 20 --connect zk1:2181,zk2:2181',
    )
    .action(scale)
}

async function scale(nodes: Count | undefined, options: ScaleOptions, command: Command): Promise<void> {
  const change = changeOf(nodes, options)
  const { checkProgramName } = await import('@conclave/cluster')
  checkProgramName(options.name)
  await withCluster(options, command, async (cluster, signal) => {
    const { name } = options
    await using _turn = change && isRelative(change) ? await takeTurn(cluster, options, signal) : undefined
    const target = change && (await changedTarget(() => cluster.status(), name, change))
    await cluster.scale(target, { name })
    const status = await cluster.status()
    const agents = status.agents.filter(({ program }) => program === name)
    const hosts = count(agents.length, 'agent')
    if (name === undefined && agents.length === 0 && status.agents.length > 0)
      warn('all agents have a name, so their targets stay; add --name to reset one.')
    const noun = name === undefined ? nounFor(agents) : 'replica'
    if (target === null) return say(`Each agent keeps its own number of ${noun}s: ${hosts}.`)
    if (name !== undefined) return tellOfProgram(name, target, { ...status, agents })
    say(`The cluster keeps ${describeTarget(target, noun)} alive, on ${hosts}.`)
    if (agents.length === 0) say('Agents start the nodes. Run `conclave up` on each machine.')
    if (hasSeveralPrograms({ ...status, agents }))
      warn(
        "the agents run different programs, which share this number, so a program can lose all its replicas; run 'conclave scale --reset', and give each 'conclave up' a --name.",
      )
  })
}

/** Relative changes take turns, because each reads the target before it writes. A lock works with the hubs of all releases. */
async function takeTurn(
  { zk }: Cluster,
  { cluster, name = '' }: ScaleOptions,
  signal: AbortSignal,
): Promise<AsyncDisposable | undefined> {
  const { Lock, RECIPE_ROOTS } = await import('@conclave/recipes')
  const path = `${RECIPE_ROOTS.lock}/conclave.scale.${cluster}.${name}`
  try {
    return await explainWait(
      new Lock(zk, path).acquire({ signal }),
      async () => `another 'conclave scale' holds the lock ${path}`,
      { patienceMs: 5_000 },
    )
  } catch (error) {
    if (codeOf(error) !== 'NO_AUTH') throw error
    warn(`the servers refuse the lock ${path}, so a simultaneous change could overwrite this one.`)
    return undefined
  }
}

/** `agents` are the agents of this program. */
function tellOfProgram(
  name: string,
  { min, max }: FleetTarget,
  { agents, programs = [] }: ClusterStatus,
): void {
  const replicas = describeTarget({ min, max }, 'replica')
  say(`The cluster keeps ${replicas} of ${name} alive, on ${count(agents.length, 'agent')}.`)
  if (programs.some(program => program.name === name && program.isStopped))
    say(`${name} is stopped, so this applies after 'conclave start --name ${name}'.`)
  if (agents.length === 0)
    return warn(
      `no agent runs ${name}; start one with 'conclave up --name ${name}', or undo this with 'conclave scale --name ${name} --reset'.`,
    )
  const runsTasks =
    programs.some(program => program.name === name && program.queues !== undefined) ||
    agents.some(agent => agent.copies?.some(({ isNode }) => isNode))
  if (min < max && !runsTasks)
    warn(
      `${name} has not run tasks, and autoscaling follows only tasks, so it will shrink to ${Math.max(1, min)}; give a web server a fixed number.`,
    )
}

/** Tells programs apart by the queues that their copies serve, and by whether they join the cluster. */
function hasSeveralPrograms({ agents, workers }: ClusterStatus): boolean {
  const queuesByNode = new Map(workers.map(({ nodeId, queues = [] }) => [nodeId, queues]))
  const programs = agents.flatMap(({ copies }) => {
    const copy = copies.find(({ state, name, isNode }) => (isNode ? queuesByNode.has(name) : state === 'up'))
    if (copy === undefined) return []
    return JSON.stringify(
      queuesByNode
        .get(copy.name)
        ?.map(({ queue }) => queue)
        .sort() ?? null,
    )
  })
  return new Set(programs).size > 1
}

/** `null` removes the target. */
function changeOf(nodes: Count | undefined, { min, max, reset }: ScaleOptions): TargetChange | null {
  const forms = [nodes !== undefined, min !== undefined || max !== undefined, reset === true]
  if (forms.filter(Boolean).length !== 1)
    throw new UsageError('give the number of nodes or replicas, or --min and --max, or --reset')
  if (reset) return null
  if (nodes !== undefined) return { nodes }
  if ((min === undefined || max === undefined) && (min ?? max)?.kind !== 'change')
    throw new UsageError('--min and --max need each other')
  return { min: min ?? UNCHANGED, max: max ?? UNCHANGED }
}
