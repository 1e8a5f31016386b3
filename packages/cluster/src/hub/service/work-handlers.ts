import { ConclaveError } from '@conclave/core'
import { AuditedJob } from '../../jobs/audited-job.ts'
import type { ConnectedCluster } from '../../connect/connected-cluster.ts'
import { StoredChildJobs } from '../../jobs/child-jobs.ts'
import { jobEvents, taskEvents } from '../../jobs/job-events.ts'
import { checkJobId } from '../../jobs/job-submission.ts'
import { StoredJob } from '../../jobs/job.ts'
import { followResults, JobNotFoundError } from '../../jobs/result-reader.ts'
import { parsedResultsOf } from '../../run/job-questions.ts'
import type { CronParser } from '../../schedules/schedule-record.ts'
import { Schedules } from '../../schedules/schedules.ts'
import { encodeValue } from '../../base/tasks/value-encoding.ts'
import { ensureWholeCluster } from '../../base/znodes/access.ts'
import { JOB_COMMANDS, SCHEDULE_COMMANDS } from '../protocol/procedures.ts'
import { inputLines, type InputParts } from './input-lines.ts'
import { sendAll, type HandlersOf } from './requests.ts'

/** Jobs, calls and schedules. */
export function workHandlers(
  cluster: ConnectedCluster<unknown>,
  cron: CronParser | undefined,
  parts: InputParts,
): HandlersOf<'job.' | 'map.' | 'task.' | 'call' | 'schedules.'> {
  const { source } = cluster
  const { zk, layout, logger } = source
  const childJobs = new StoredChildJobs(source)
  return {
    'job.submit': ({ input, signal }, task, options) =>
      cluster.storeJob(task, inputLines(input(), parts, signal), { ...options, signal }, String),
    'job.record': (_call, jobId) => new StoredJob(source, { jobId: checked(jobId), taskCount: 0 }).record(),
    'job.change': (_call, command, job, isSubmitter) =>
      new AuditedJob(source, { ...job, jobId: checked(job.jobId) }, isSubmitter)[
        oneOf(JOB_COMMANDS, command)
      ](),
    'job.results': (call, jobId) => sendAll(call, followResults(zk, layout, checked(jobId), call.signal)),
    'job.events': (call, jobId, follow) =>
      sendAll(call, jobEvents(source, checked(jobId), { follow, signal: call.signal })),
    'task.events': (call, id, follow) =>
      sendAll(
        call,
        taskEvents(source, id, () => call.input().next(), { follow, signal: call.signal }),
      ),
    async 'map.submit'({ input, signal }, job) {
      checkJobId(job.jobId)
      await childJobs.submit(job, inputLines(input(), parts, signal), signal)
    },
    async 'map.results'(_call, jobId, number) {
      const answer = await childJobs.readSegment(checked(jobId), number)
      const results = parsedResultsOf(answer, jobId)
      return { results: results && encodeValue(results, 'results', 'rich'), isRetried: answer.isRetried }
    },
    call({ cancellation, tell, makeRoom }, { task, input, attempts, usedAttempts, timeoutMs }) {
      const onPlace = usedAttempts === undefined ? undefined : tell
      return cluster.callNode({
        task,
        input,
        attempts,
        usedAttempts,
        timeoutMs,
        cancellation,
        onPlace,
        makeRoom,
      })
    },
    'call.adopt': ({ cancellation, makeRoom }, task, { callId, nodeId, attempt }, timeoutMs) =>
      cluster.callNode({
        task,
        input: '',
        attempts: 1,
        timeoutMs,
        cancellation,
        makeRoom,
        adopts: { callId, nodeId, attempt },
      }),
    'schedules.list': (_call, options) => cluster.schedules.list(options),
    async 'schedules.set'(_call, name, definition, localZone) {
      await ensureWholeCluster(zk, layout)
      await new Schedules(zk, layout, cron, logger, localZone).set(name, definition)
    },
    'schedules.change': (_call, command, name) => cluster.schedules[oneOf(SCHEDULE_COMMANDS, command)](name),
  }
}

/** An id with a slash would name another znode than a job's. */
function checked(jobId: string): string {
  if (jobId.includes('/')) throw new JobNotFoundError(jobId)
  return jobId
}

export function oneOf<Name extends string>(names: readonly Name[], name: Name): Name {
  if (names.includes(name)) return name
  throw new ConclaveError(`the hub is too old for '${name}'; upgrade it`, { code: 'HUB_VERSION' })
}
