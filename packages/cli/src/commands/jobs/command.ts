import { toPlainData, type Cluster, type JobInfo, type JobRecord } from '@conclave/cluster'
import { Command } from 'commander'
import { count, duration } from '@conclave/host/base/wording'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { LineWriter, print } from '../../terminal/line-writer.ts'
import { clusterOption } from '../../input/options.ts'
import { describeEvent } from '../../terminal/describe-event.ts'
import {
  describePhase,
  liveJobsOf,
  toneOfPhase,
  waitsOf,
  withoutCounts,
  type LiveJob,
} from '../../connecting/live-jobs.ts'
import { LiveNodes } from '../../connecting/live-nodes.ts'
import { describeAbsence, jsonLine, say, toJson } from '../../terminal/output.ts'
import { joinShown, type Shown } from '../../terminal/shown.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { describeFailures } from './describe-failures.ts'

interface JobValues extends ClusterValues {
  readonly json?: true
  readonly follow?: true
}

type ChangeName = 'pause' | 'resume' | 'retry' | 'cancel' | 'remove'

const COLUMNS: readonly Column<LiveJob>[] = [
  { title: 'JOB', text: ({ id }) => id },
  { title: 'TASK', text: ({ task }) => task },
  { title: 'STATE', text: describePhase, tone: toneOfPhase },
  { title: 'DONE', isNumber: true, text: ({ done = '?', taskCount }) => `${done}/${taskCount}` },
  {
    title: 'FAILED',
    isNumber: true,
    text: ({ failed = '' }) => String(failed),
    tone: ({ failed = 0 }) => (failed > 0 ? 'bad' : undefined),
  },
  { title: 'TIME', isNumber: true, text: timeOf },
]

/** `conclave jobs`: the jobs of a cluster. */
export function jobsCommand(): Command {
  const part = (name: string, description: string): Command =>
    addConnectionOptions(new Command(name)).description(description).addOption(clusterOption())
  const change = (name: ChangeName, description: string, done: string): Command =>
    part(name, description)
      .argument('<job>')
      .option('--json', 'print JSON')
      .action((id: string, options: JobValues, command: Command) =>
        withCluster(options, command, async cluster => {
          const job = await cluster.job(id)
          const reason = whyUnchanged(name, await job.record())
          const isApplied = reason === undefined
          if (isApplied) await job[name]()
          if (options.json === true) return print(jsonLine({ id, isApplied, reason }))
          say(isApplied ? `Job ${id} ${done}.` : `Nothing has changed: job ${id} ${reason}.`)
        }),
      )
  return new Command('jobs')
    .description('list jobs, read their results, pause, retry, cancel or remove them')
    .addCommand(part('list', 'list jobs, newest first').option('--json', 'print JSON').action(list))
    .addCommand(
      part('results', 'stream task outcomes as JSON lines until the last task finishes')
        .argument('<job>', 'the job ID')
        .option('--json', 'print JSON lines (the default)')
        .action(results),
    )
    .addCommand(
      part('show', "show a job's state, options and failures, and why it is waiting")
        .argument('<job>')
        .option('--json', 'print JSON')
        .action(show),
    )
    .addCommand(
      part('logs', "show the recent logs and output of a job's tasks")
        .argument('<job>')
        .option('-f, --follow', 'keep streaming until the job finishes')
        .option('--json', 'print lines of JSON')
        .action(logs),
    )
    .addCommand(change('pause', 'pause a job; running tasks still finish', 'is paused'))
    .addCommand(change('resume', 'end a pause', 'goes on'))
    .addCommand(change('retry', "retry a job's failed and cancelled tasks", 'runs again'))
    .addCommand(change('cancel', 'cancel a job; recorded results remain', 'is being cancelled'))
    .addCommand(change('remove', 'remove a job and its results', 'is removed'))
    .addHelpText('after', '\nExample:\n  $ conclave jobs list --connect zk1:2181,zk2:2181 --cluster words')
}

/** Why a change has no effect on a job, or `undefined` if it has one. */
function whyUnchanged(name: ChangeName, { state, end, reason }: JobRecord): string | undefined {
  if (name === 'remove') return undefined
  if (name === 'retry') return state === 'finished' && end?.failed === 0 ? 'has no failed tasks' : undefined
  return end !== undefined || reason !== undefined ? 'is over' : undefined
}

async function list(options: JobValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    const jobs = (await cluster.status()).jobs.toReversed()
    const listed = await withProgress(jobs, cluster, signal)
    if (options.json === true) return print(toJson(listed.map(withoutCounts)))
    await printRows(COLUMNS, listed, { ...options, whenEmpty: 'The cluster has no jobs.' })
    for (const job of listed) for (const wait of waitsOf(job)) say(`Job ${job.id} waits: ${wait}`)
  })
}

/** Adds the progress. Only the leader knows the progress of a running job. */
async function withProgress(
  jobs: readonly JobInfo[],
  cluster: Cluster,
  signal: AbortSignal,
): Promise<readonly LiveJob[]> {
  if (jobs.every(({ end }) => end !== undefined)) return liveJobsOf(jobs)
  await using live = await LiveNodes.observe(cluster, signal)
  return await liveJobsOf(jobs, live)
}

async function results(id: string, options: JobValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    const job = await cluster.job(id)
    const out = await LineWriter.open(undefined)
    for await (const outcome of job.outcomes({ signal: AbortSignal.any([signal, out.failed]) })) {
      await out.write(jsonLine(toPlainData(outcome)))
    }
    await out.end()
  })
}

async function logs(id: string, options: JobValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    const job = await cluster.job(id)
    const out = await LineWriter.open(undefined)
    const until = { follow: options.follow === true, signal: AbortSignal.any([signal, out.failed]) }
    for await (const event of job.events(until)) {
      await out.write(options.json === true ? jsonLine(event) : describeEvent(event))
    }
    await out.end()
  })
}

async function show(id: string, options: JobValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    const job = await cluster.job(id)
    const listed = (await withProgress([{ id, ...(await job.record()) }], cluster, signal))[0]!
    if (options.json === true) return print(toJson(withoutCounts(listed)))
    const { done: recorded = 0, failed = 0 } = listed
    const failures = failed === 0 ? [] : await describeFailures(job, { recorded, failed }, signal)
    await print(joinShown([describeRecord(listed), ...failures], '\n'))
  })
}

/** Formats one line per field. A unit suffix (`Ms`, `Bytes`) is dropped from the name and shown with the value. */
function describeRecord(job: LiveJob): Shown {
  const lines = Object.entries({
    ...job,
    ...job.end,
    state: describePhase(job),
    absence: job.absence && describeAbsence(job.absence),
    phase: undefined,
    end: undefined,
  })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name.replace(/Ms$|Bytes$/, '').padEnd(14)}${textOf(name, value)}`)
  return joinShown(lines, '\n')
}

function textOf(name: string, value: unknown): string {
  if (typeof value !== 'number') return typeof value === 'string' ? value : jsonLine(value)
  if (name.endsWith('AtMs')) return new Date(value).toISOString()
  if (name.endsWith('Ms')) return value < 1_000 ? `${value} ms` : duration(value)
  return name.endsWith('Bytes') ? count(value, 'byte') : String(value)
}

/** How long the job took, or how long ago it was submitted. */
function timeOf({ submittedAtMs, end }: JobInfo): string {
  return duration((end?.finishedAtMs ?? Date.now()) - submittedAtMs)
}
