// Describes damaged jobs, schedules and settings. `status` and `doctor` share these words.

import { isRecord, NewerFormatError } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import { decodeJobFailure, type JobRecord } from '../../jobs/job-record.ts'
import { CorruptScheduleError, decodeSchedule } from '../../schedules/schedule-record.ts'
import { CHANGED, LOST_SETTINGS, type Damage } from '../../base/znodes/damage.ts'
import { programAt } from '../../fleet/records/program-records.ts'
import { decodeRecord } from '../../base/znodes/record-format.ts'

/** `path` is the job's own znode, or a znode below it. `record` is absent if it cannot be read. */
export function jobDamage(jobId: string, path: string, problem: string, record?: JobRecord): Damage {
  const tasks =
    record === undefined ? '' : ` with ${record.taskCount} inputs for ${record.task}, and its results`
  return { path, problem, lost: `the job ${jobId}${tasks}` }
}

/** The leader fails a job that it cannot read. `record` is the decoded form of `data`. */
export function failedJobDamage(path: string, data: Uint8Array | null, record: JobRecord): Damage[] {
  const failure = record.state === 'failed' ? decodeJobFailure(data, path) : undefined
  if (failure?.isDamaged !== true) return []
  return [jobDamage(baseName(path), path, `has failed: ${failure.reason}`, record)]
}

export function scheduleDamage(path: string, data: Uint8Array | null): Damage[] {
  try {
    decodeSchedule(data, path)
  } catch (error) {
    if (error instanceof CorruptScheduleError)
      return [{ path, problem: CHANGED, lost: `the schedule ${baseName(path)}` }]
    if (!(error instanceof NewerFormatError)) throw error
  }
  return []
}

export function fleetDamage(path: string, data: Uint8Array | null): Damage[] {
  try {
    if (data === null || data.length === 0 || isRecord(decodeRecord(data, path))) return []
  } catch (error) {
    if (error instanceof NewerFormatError) return []
    throw error
  }
  const program = programAt(path)
  return [
    {
      path,
      problem: CHANGED,
      lost: program === undefined ? LOST_SETTINGS : `the target of the program ${program}`,
    },
  ]
}
