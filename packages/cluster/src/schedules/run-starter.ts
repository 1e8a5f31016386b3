import type { TransactionOp } from '@conclave/client'
import type { Logger, Platform } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import type { CachedZnode } from '@conclave/recipes'
import { JobUpload } from '../jobs/job-upload.ts'
import { encodeInput } from '../base/tasks/job-input.ts'
import type { ValueSource } from '../storage/values/value-client.ts'
import { applyFenced } from '../base/znodes/apply-fenced.ts'
import { examineLeaf, replaceOps, type Examined } from '../base/znodes/deletion.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import type { Office } from '../base/znodes/office.ts'
import type { QueueRuns } from './queue-runs.ts'
import { encodeSchedule, type StoredSchedule } from './schedule-record.ts'

/**
 * The most bytes of records in one transaction. The transaction also has a second copy of each input, and the
 * servers accept only 1 MB.
 */
const BATCH_RECORD_BYTES = 256 * 1024

export interface DueRun {
  readonly znode: CachedZnode
  readonly schedule: StoredSchedule
  readonly time: Date
}

export interface StartOptions extends ValueSource {
  readonly platform: Platform
  readonly logger: Logger
  /** Scheduling ends with this lease. */
  readonly lease: Office
}

/** Groups the runs by transaction. Runs for queues share one, and each job has its own. */
export function batchesOf(runs: readonly DueRun[]): DueRun[][] {
  const batches: DueRun[][] = []
  let [open, bytes]: [DueRun[], number] = [[], Infinity]
  for (const run of runs) {
    if (run.schedule.queue === undefined) {
      batches.push([run])
      continue
    }
    const size = run.znode.stat.dataLength + 2 * Buffer.byteLength(run.znode.path)
    if ((bytes += size) > BATCH_RECORD_BYTES) {
      batches.push((open = []))
      bytes = size
    }
    open.push(run)
  }
  return batches
}

/**
 * Starts one of `batchesOf`, and leaves out the schedules that have changed. The transaction that submits a job or adds tasks also
 * records their times, and fails if the leader has been deposed. So each scheduled run starts once.
 */
export async function startRuns(
  { zk, layout, network, platform, lease, logger }: StartOptions,
  queueRuns: QueueRuns,
  batch: readonly DueRun[],
  signal: AbortSignal,
): Promise<void> {
  const examined = await Promise.all(
    batch.map(({ znode }) => examineLeaf(zk, znode.path).catch(ignoring('NO_NODE'))),
  )
  const runs = batch.flatMap((run, at) => {
    const present = examined[at]
    return present?.stat.mzxid === run.znode.stat.mzxid
      ? [{ ...run, present, name: baseName(present.path) }]
      : []
  })
  const [first] = runs
  if (first === undefined) return
  if (first.schedule.queue !== undefined) {
    const { taskIds, op } = await queueRuns.prepare(
      runs.map(({ schedule }) => schedule),
      signal,
    )
    await applyFenced(zk, lease.check, [
      ...runs.flatMap((run, at) => recordOps(run, undefined, taskIds[at])),
      op,
    ])
    for (const [at, { name, schedule }] of runs.entries())
      logger.log('info', 'a scheduled task is added', {
        schedule: name,
        queue: schedule.queue,
        taskId: taskIds[at],
      })
    return
  }
  const { task, input, options } = first.schedule
  const jobId = `${first.name}-${first.time.toISOString().replace('.000', '')}`
  const upload = new JobUpload(
    { zk, layout, network, platform, signal: undefined },
    { task, ...options },
    jobId,
  )
  const ops = upload.wholeOps([encodeInput(input, 0, options.encoding)])
  await applyFenced(zk, lease.check, [...recordOps(first, jobId), ...ops])
  logger.log('info', 'a scheduled job is submitted', { jobId })
}

function recordOps(
  { present, schedule, time }: DueRun & { readonly present: Examined },
  lastJobId?: string,
  lastTaskId?: string,
): TransactionOp[] {
  return replaceOps(
    present,
    encodeSchedule({ ...schedule, after: time.toISOString(), lastJobId, lastTaskId }),
  )
}
