import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, Job, TaskError, TaskOutcome } from '@conclave/cluster'
import { forOneLine } from '@conclave/core'
import type { ClientConfig } from '@conclave/host/base/client-config'
import { count } from '@conclave/host/base/wording'
import { REPORT_MS } from '../../connecting/live-nodes.ts'
import { aborted } from '../../interrupt.ts'
import { detailsOf, headlineOf } from '../../terminal/describe-error.ts'
import { describeEvent } from '../../terminal/describe-event.ts'
import type { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine } from '../../terminal/output.ts'
import { showProgress, type Progress } from '../../terminal/progress.ts'
import type { Inputs } from '../../input/inputs.ts'
import { SlotAdvice } from './slot-advice.ts'

export interface OutcomeOptions {
  /**
   * How to connect to a running cluster. Without `connect`, the command starts a cluster for the job, and ends it
   * afterwards. That cluster has its own server, which needs no credentials.
   */
  readonly connection: ClientConfig
  readonly unordered?: boolean | undefined
  readonly envelope?: boolean | undefined
  readonly signal: AbortSignal
}

/** Writes every outcome: values to the output, failures to standard error. Resolves to the number of failures. */
export async function writeOutcomes(
  { cluster, job }: { readonly cluster: Cluster; readonly job: Job<unknown> },
  inputs: Inputs,
  output: LineWriter,
  { unordered = false, envelope = false, connection, signal }: OutcomeOptions,
): Promise<number> {
  const progress = await showProgress(job.taskCount)
  signal.addEventListener('abort', () => progress.stop(), { once: true })
  const reading = new AbortController()
  const untilEnd = AbortSignal.any([signal, reading.signal])
  const isOwn = connection.connect === undefined
  void showBottlenecks(cluster, job.id, progress, isOwn, untilEnd).catch(() => {})
  if (process.stderr.isTTY) void showEvents(job, progress, isOwn, untilEnd).catch(() => {})
  const files = Symbol.asyncIterator in inputs ? [] : inputs
  let done = 0
  let failed = 0
  try {
    for await (const outcome of job.outcomes({ ordered: !unordered, signal })) {
      signal.throwIfAborted()
      if (outcome.status !== 'succeeded') {
        failed++
        const file = files[outcome.index]
        const named = file === undefined ? '' : ` (${forOneLine(file)})`
        progress.interrupt(`task ${outcome.index}${named} ${describeFailure(outcome)}`)
        if (outcome.status === 'failed') for (const line of detailsOf(outcome.error)) progress.interrupt(line)
      }
      if (envelope) await output.write(jsonLine(toEnvelope(outcome, files[outcome.index])))
      else if (outcome.status === 'succeeded') await output.write(jsonLine(outcome.value))
      progress.update(++done, failed)
    }
    signal.throwIfAborted()
    await output.end()
  } finally {
    reading.abort()
    progress.stop()
  }
  return failed
}

/** Says why no node can run the job, whenever the leader has a new reason. Also says once if the job lacks slots. */
async function showBottlenecks(
  cluster: Cluster,
  id: string,
  progress: Progress,
  isOwn: boolean,
  signal: AbortSignal,
): Promise<void> {
  // A short job is spared the connections to all nodes.
  await sleep(REPORT_MS, undefined, { signal })
  await using observer = await cluster.observe()
  let told: string | undefined
  observer.on('report', ({ jobs }) => {
    const job = jobs.find(({ jobId }) => jobId === id)
    if (job === undefined || job.stalled === told) return
    told = job.stalled
    if (told !== undefined) progress.interrupt(`The job waits: ${forOneLine(told)}`)
  })
  const advice = new SlotAdvice(id)
  observer.on('lost', ({ nodeId }) => advice.forget(nodeId))
  observer.on('report', report => {
    const flags = advice.add(report)
    if (flags === undefined) return
    const remedy = isOwn ? `add ${flags}` : `start the nodes with ${flags}`
    progress.interrupt(
      `All slots are busy, but the processors are idle. To run more tasks at once, ${remedy}`,
    )
  })
  await aborted(signal)
}

/** Shows the events of the tasks above the progress bar. */
async function showEvents(
  job: Job<unknown>,
  progress: Progress,
  isOwn: boolean,
  signal: AbortSignal,
): Promise<void> {
  for await (const event of job.events({ signal })) {
    // If this command started the cluster, its nodes already print to this terminal.
    if (isOwn && (event.type === 'stdout' || event.type === 'stderr')) continue
    progress.interrupt(describeEvent(event))
  }
}

type Failure = Exclude<TaskOutcome<unknown>, { readonly status: 'succeeded' }>

function describeFailure(failure: Failure): string {
  if (failure.status === 'cancelled') return 'was cancelled'
  const { error, attempt } = failure
  return `failed after ${count(attempt, 'attempt')}: ${headlineOf(error)}`
}

/** One task as a line of `--envelope`. `file` is the input file, if there is one. */
function toEnvelope(outcome: TaskOutcome<unknown>, file: string | undefined): object {
  const { index } = outcome
  if (outcome.status === 'cancelled')
    return { index, file, error: { name: 'Cancelled', message: 'the job was cancelled' } }
  const { attempt, workerId: worker, codeVersion } = outcome
  if (outcome.status === 'succeeded')
    return { index, file, value: outcome.value, attempt, worker, codeVersion }
  return { index, file, error: withoutStacks(outcome.error), attempt, worker, codeVersion }
}

function withoutStacks({ name, message, code, fields, cause, errors }: TaskError): TaskError {
  return {
    name,
    message,
    code,
    fields,
    cause: cause && withoutStacks(cause),
    errors: errors?.map(withoutStacks),
  }
}
