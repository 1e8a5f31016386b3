import { NoAuthError, NoNodeError } from '@conclave/client'
import { NewerFormatError } from '@conclave/core'
import { decodeCheckpoint } from '../../jobs/checkpoint.ts'
import { decodeRows } from '../../jobs/failed-attempts.ts'
import { decodeJobRecord, isAboutJob, type JobRecord } from '../../jobs/job-record.ts'
import { hasLostAttempts } from '../../jobs/lost-attempts.ts'
import type { Znodes } from '../../queues/leader/records/record-reader.ts'
import { CHANGED, FORBIDDEN, MISSING, type Damage } from '../../base/znodes/damage.ts'
import { attemptsPageOf, type ClusterLayout } from '../../base/znodes/layout.ts'
import { decodeBegun, parseResult, splitLines } from '../../base/znodes/segment.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import { decodeReference, isReference, type ValueReference } from '../../storage/values/value-reference.ts'
import { failedJobDamage, jobDamage } from './damaged-records.ts'

/** Reads all znodes of a job, one at a time. Returns its first damaged znode. */
export async function checkJob(
  zk: Znodes,
  layout: ClusterLayout,
  jobId: string,
  onLargeValue?: (reference: ValueReference) => void,
): Promise<Damage[]> {
  const root = layout.job(jobId)
  let path = root
  let record: JobRecord | undefined
  const read = async (next: string): Promise<Buffer | null> => (await zk.getData((path = next))).data
  const list = async (next: string): Promise<readonly string[]> =>
    (await zk.getChildren((path = next))).children
  const before = await zk.exists(root).catch(() => undefined)
  try {
    const data = await read(root)
    record = decodeJobRecord(data, root)
    if (record.state === 'uploading' || record.state === 'removing') return []
    await list(layout.inputs(jobId))
    for (let index = 0; index < record.taskCount;) {
      const lines = splitLines(await read(layout.inputSegment(jobId, index)), path)
      index += lines.length
      if (lines.length === 0 || index > record.taskCount) throw new SyntaxError('wrong number of inputs')
      for (const line of lines) {
        decodeValue(line)
        if (isReference(line)) onLargeValue?.(decodeReference(line))
      }
    }
    decodeBegun(await read(layout.begun(jobId)), path)
    for (const page of (await list(root)).flatMap(name => attemptsPageOf(name) ?? []))
      decodeRows(await read(layout.attempts(jobId, page)), path)
    const checkpoint = decodeCheckpoint(await read(layout.results(jobId)), path, record.taskCount)
    const segments = Math.max((await list(path)).length, checkpoint?.segments ?? 0)
    let [succeeded, number] = [0, 0]
    for (; number < segments; number++) {
      const lines = splitLines(await read(layout.resultSegment(jobId, number)), path)
      for (const result of lines.map(line => parseResult(line, path))) {
        if (result.end === 'succeeded') succeeded++
        if (result.isReference) onLargeValue?.(result.value as ValueReference)
      }
    }
    if (succeeded < (record.end?.succeeded ?? 0)) await read(layout.resultSegment(jobId, number))
    const { stat } = await zk.getData(root)
    // A removal changes the record before it deletes anything.
    if (stat.mzxid === before?.mzxid && (await hasLostAttempts({ zk, layout }, jobId, stat)))
      return [jobDamage(jobId, root, 'has lost a list of its failed attempts', record)]
    return failedJobDamage(root, data, record)
  } catch (error) {
    if (error instanceof NewerFormatError) return []
    if (!isAboutJob(error) && !(error instanceof SyntaxError)) throw error
    // Somebody may have removed the job meanwhile.
    if (!(error instanceof NoAuthError) && (await zk.exists(root))?.mzxid !== (before?.mzxid ?? 0n)) return []
    const problem =
      error instanceof NoNodeError ? MISSING : error instanceof NoAuthError ? FORBIDDEN : CHANGED
    return [jobDamage(jobId, path, problem, record)]
  }
}
