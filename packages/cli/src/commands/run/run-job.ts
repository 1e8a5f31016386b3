import {
  fullNameOf,
  handlerNameOf,
  isTaskNamed,
  type Cluster,
  type ClusterStatus,
  type SubmitOptions,
} from '@conclave/cluster'
import {
  abortAfter,
  deferred,
  forShell,
  nodeClock,
  nodePlatform,
  orAborted,
  UsageError,
  uuid,
  type Logger,
} from '@conclave/core'
import { connectCluster } from '@conclave/host/connect/connect'
import { startLocalCluster } from '@conclave/host/local-cluster/local-cluster'
import { showNodeWarnings } from '@conclave/host/local-cluster/node-log'
import { standardInput } from '../../input/standard-input.ts'
import { count } from '@conclave/host/base/wording'
import { warnOfOtherCode } from '../../connecting/compare-code.ts'
import { checkClusterExists, checkHasNodes } from '../../connecting/existing-cluster.ts'
import { Exit, ExitCode } from '../../exit.ts'
import { explainConnecting } from '../../connecting/explain-connecting.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { describeUnreachable, say } from '../../terminal/output.ts'
import {
  findRunningCluster,
  lockOwnCluster,
  ownClusterName,
  removeAbandonedClusters,
  removeOwnCluster,
} from './own-clusters.ts'
import { reportOutages } from '../../connecting/report-outages.ts'
import { checkTaskExists, parseTaskReference, taskNameOf } from '../../input/task-modules.ts'
import { collectInputs, type Inputs, type InputValues } from '../../input/inputs.ts'
import { writeOutcomes, type OutcomeOptions } from './write-outcomes.ts'

export interface RunJobOptions extends InputValues, OutcomeOptions {
  /** `./tasks.js#countWords`. */
  readonly task: string
  readonly cluster?: string | undefined
  /** Wait for a cluster that does not exist yet, or has no nodes. By default, that is an error. */
  readonly wait?: boolean | undefined
  readonly nodes: number
  readonly slots?: number | undefined
  readonly threads?: number | undefined
  readonly maxTaskHeapMb?: number | undefined
  readonly output?: string | undefined
  /** Submit the job to a running cluster, print its id, and do not wait for its results. */
  readonly detach?: boolean | undefined
  readonly job: SubmitOptions
  readonly logger?: Logger | undefined
}

/** How long to try to remove an abandoned job from the servers, in milliseconds. */
const TIDY_UP_MS = 1_000

/** Runs a job and writes its results. If tasks failed, throws `Exit` after it has written everything else. */
export async function runJob(options: RunJobOptions): Promise<void> {
  const readsStdin = options.input.length === 0 && (options.from ?? '-') === '-'
  if (readsStdin && process.stdin.isTTY) {
    throw new UsageError(
      "there is no input: name files with --input 'docs/**/*.md', or a list with --from, or pipe lines in",
    )
  }
  if (options.detach === true && options.connection.connect === undefined) {
    throw new UsageError('--detach needs a cluster that goes on: say with --connect where it is')
  }
  const { jobId, retentionMs } = options.job
  if ((jobId ?? retentionMs) !== undefined && options.detach !== true) {
    const option = jobId === undefined ? '--retention' : '--job-id'
    throw new UsageError(`${option} needs --detach: without it, the job is removed at its end`)
  }
  const output = await LineWriter.open(options.output, { mayGrow: true })
  try {
    if (options.connection.connect === undefined) await runOnOwnCluster(options, output)
    else await runOnSharedCluster(options, output)
  } finally {
    const draft = await output.abandonUnlessEnded({ keepsLines: true })
    if (draft !== undefined) say(`The results so far are in ${draft}.`)
    // Nobody needs the rest of the input. Its writer must not keep this process alive.
    if (readsStdin) standardInput().destroy()
  }
}

/** Starts a cluster with a unique name on the project's embedded server, and removes it afterwards. */
async function runOnOwnCluster(options: RunJobOptions, output: LineWriter): Promise<void> {
  if (options.cluster !== undefined) {
    throw new UsageError('--cluster names a cluster that runs already: say with --connect where it is')
  }
  const { module, functionName } = parseTaskReference(options.task)
  const { nodes, slots, threads, maxTaskHeapMb, logger, signal, connection } = options
  await checkTaskExists(module, functionName, signal)
  const inputs = await collectInputs(options, options.signal)
  if (inputs === undefined) return writeNothing(output)
  const name = ownClusterName(uuid(nodePlatform.random).slice(0, 8))
  await using _lock = await lockOwnCluster(name)
  showNodeWarnings('brief')
  await using local = await startLocalCluster({
    connect: 'embedded:',
    cluster: name,
    tasks: module,
    nodes,
    sessionTimeoutMs: connection.sessionTimeoutMs,
    slots,
    threads,
    maxTaskHeapMb,
    logger,
    signal,
  })
  await using cluster = await connectCluster({ connect: local.connect, cluster: name, signal })
  await warnOfRunningCluster(cluster)
  if (options.job.distribution === 'static') await allWorkers(cluster, nodes - 1, signal)
  const tidying = tidyUp(removeAbandonedClusters(cluster.zk))
  try {
    await submitAndWrite(cluster, functionName, inputs, output, options)
  } finally {
    await local.close()
    await Promise.all([tidying, tidyUp(removeOwnCluster(cluster.zk, name))])
  }
}

async function warnOfRunningCluster({ zk }: Cluster): Promise<void> {
  // Another identity's cluster may be unreadable, which must not fail this job.
  const name = await findRunningCluster(zk).catch(() => undefined)
  if (name === undefined) return
  const flags = `--connect embedded:${name === 'default' ? '' : ` --cluster ${forShell(name)}`}`
  say(`This job runs on its own nodes. To use the project's running cluster instead, add ${flags}`)
}

/**
 * Resolves when all workers have joined. A static distribution divides the tasks only among the workers that have
 * joined.
 */
async function allWorkers(cluster: Cluster, workers: number, signal: AbortSignal): Promise<void> {
  await using observer = await cluster.observe()
  const joined = deferred<void>()
  const check = ({ workers: present, leader }: ClusterStatus): void => {
    if (present.length === workers && leader !== null) joined.resolve()
  }
  observer.on('status', check)
  check(observer.status)
  await orAborted(joined.promise, signal)
}

async function runOnSharedCluster(options: RunJobOptions, output: LineWriter): Promise<void> {
  const { cluster: name = 'default', wait = false, logger, signal } = options
  const task = taskNameOf(options.task)
  const inputs = await collectInputs(options, options.signal)
  if (inputs === undefined) return writeNothing(output)
  const connecting = connectCluster({ ...options.connection, cluster: name, logger, signal })
  await using cluster = await explainConnecting(options.connection, connecting)
  if (!wait) await checkClusterExists(cluster.zk, name)
  const status = await cluster.status()
  if (!wait) checkHasNodes(status)
  await warnOfOtherCode(cluster, options.task, signal)
  const { workers, leader } = status
  const ofModules = workers.flatMap(({ tasks }) => tasks)
  const pools = workers.flatMap(({ queues = [] }) =>
    queues.map(({ queue, handlers = [] }) => ({ queue, handlers })),
  )
  const isKnown =
    ofModules.some(full => isTaskNamed(full, task)) ||
    pools.some(pool => handlerNameOf(pool, { task }) !== undefined)
  if (workers.length > 0 && !isKnown) {
    const ofHandlers = pools.flatMap(({ queue, handlers }) => handlers.map(name => fullNameOf(queue, name)))
    const known = [...new Set([...ofModules, ...ofHandlers])].sort()
    const they = known.length === 0 ? 'they know none' : `they know ${known.join(', ')}`
    throw new UsageError(`no worker of cluster '${name}' knows the task '${task}': ${they}`)
  }
  if (leader === null) say(`Cluster '${name}' has no leader: the job waits for one.`)
  for (const worker of workers) {
    if (worker.unreachable !== undefined) say(`Warning: ${describeUnreachable(worker)}`)
  }
  await submitAndWrite(cluster, task, inputs, output, options)
}

async function writeNothing(output: LineWriter): Promise<void> {
  await output.end()
  say('The input is empty: there was nothing to do.')
}

/** Cleans up for a limited time, and ignores failures. The caller reports the error that came first. */
async function tidyUp(work: Promise<unknown>): Promise<void> {
  await orAborted(work, abortAfter(nodeClock, TIDY_UP_MS)).catch(() => {})
}

async function submitAndWrite(
  cluster: Cluster,
  task: string,
  inputs: Inputs,
  output: LineWriter,
  options: RunJobOptions,
): Promise<void> {
  const { signal } = options
  reportOutages(cluster.zk, signal)
  const startedMs = performance.now()
  const job = await cluster.submit(task, inputs, { ...options.job, signal })
  if (options.detach === true) {
    await output.write(job.id)
    return output.end()
  }
  let failed: number
  try {
    failed = await writeOutcomes({ cluster, job }, inputs, output, options)
  } catch (error) {
    // Nobody will read the remaining results: the run was interrupted, the disk is full, or the reader has gone.
    await tidyUp(job.remove())
    throw error
  }
  await orAborted(job.remove(), signal)
  const seconds = (performance.now() - startedMs) / 1000
  const rate = Math.round(job.taskCount / seconds).toLocaleString('en')
  const failures = failed === 0 ? '' : `, ${failed} of them failed`
  say(`${count(job.taskCount, 'task')} in ${seconds.toFixed(1)} s${failures} (${rate} a second)`)
  if (failed > 0) throw new Exit(ExitCode.failure)
}
