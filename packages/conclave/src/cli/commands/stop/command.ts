import type { Cluster, ClusterStatus } from '@conclave/cluster'
import { ConclaveError, nodeClock, orAborted, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { showFailure, type AgentValues } from '../../agents/find-agents.ts'
import { explainWait } from '../../connecting/explain-wait.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { addProgramName } from '../../input/program-name.ts'
import { count, duration, say, warn } from '../../terminal/output.ts'
import { judgeStart, runningHosts } from './progress.ts'

/** `start` waits this long for ready replicas. */
const START_PATIENCE_MS = 100_000

type Values = ClusterValues & AgentValues

/** `conclave stop`: stops a named program on all hosts. Its agents keep running. */
export function stopCommand(): Command {
  return programCommand('stop', stop).description(
    "stop a program's replicas on all hosts until 'conclave start'; it keeps its target",
  )
}

export function startCommand(): Command {
  return programCommand('start', start).description(
    'run a stopped program again, and wait until its replicas are ready',
  )
}

function programCommand(
  verb: 'stop' | 'start',
  wait: (
    cluster: Cluster,
    values: Values & { name: string },
    before: ClusterStatus,
    signal: AbortSignal,
  ) => Promise<void>,
): Command {
  return addProgramName(addConnectionOptions(new Command(verb)), `the program to ${verb}`)
    .addOption(clusterOption())
    .addHelpText('after', `\nExample:\n  $ conclave ${verb} --name worker`)
    .action((_word: unknown, options: Values, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const { checkProgramName, setProgramStopped } = await import('@conclave/cluster')
        const { name } = options
        const before = await cluster.status()
        const names = before.programs?.flatMap(program => program.name ?? []) ?? []
        if (name === undefined)
          throw new UsageError(
            `name the program to ${verb}, with --name: ${names.join(', ') || "only a program that 'up' has given a name can be stopped"}`,
          )
        checkProgramName(name)
        await setProgramStopped(cluster.zk, options.cluster, name, verb === 'stop')
        await wait(cluster, { ...options, name }, before, signal)
      }),
    )
}

async function stop(
  cluster: Cluster,
  { name }: { name: string },
  _before: ClusterStatus,
  signal: AbortSignal,
): Promise<void> {
  let hosts: readonly string[] = []
  const stopping = until(
    cluster,
    status => (hosts = runningHosts(status, name)).length === 0 || undefined,
    signal,
  )
  await explainWait(stopping, async () => `${name} is still shutting down on ${hosts.join(', ')}`, {
    patienceMs: 5_000,
  })
  say(`${name} is stopped. 'conclave start --name ${name}' runs it again.`)
}

async function start(
  cluster: Cluster,
  values: Values & { name: string },
  before: ClusterStatus,
  signal: AbortSignal,
): Promise<void> {
  const { name } = values
  const sinceMs = nodeClock.wallMs() - 1_000
  const late = AbortSignal.timeout(START_PATIENCE_MS)
  const outcome = await until(
    cluster,
    status => judgeStart(status, before, name),
    AbortSignal.any([signal, late]),
  ).catch((error: unknown) => {
    if (!late.aborted) throw error
    return { failure: `its replicas are not ready after ${duration(START_PATIENCE_MS)}` }
  })
  if ('failure' in outcome) {
    await showFailure(values, sinceMs, /^on (\S+), /.exec(outcome.failure)?.[1])
    throw new ConclaveError(`${name} has not started, and its agents keep trying: ${outcome.failure}`, {
      code: 'NODES_DO_NOT_START',
    })
  }
  if (outcome.agents === 0) warn(`no agent runs ${name}; start one with 'conclave up'.`)
  else say(`${name} has ${count(outcome.ready, 'ready replica')}.`)
}

/** Resolves with the first result that is not `undefined`. */
async function until<Result>(
  cluster: Cluster,
  judge: (status: ClusterStatus) => Result | undefined,
  signal: AbortSignal,
): Promise<Result> {
  await using observer = await cluster.observe()
  const judged = new Promise<Result>(resolve => {
    const check = (): void => {
      const result = judge(observer.status)
      if (result !== undefined) resolve(result)
    }
    observer.on('status', check)
    check()
  })
  return await orAborted(judged, signal)
}
