import { parentPath, baseName } from '@conclave/protocol'
import { decodeJobRecord, encodeJobRecord, isAboutJob, type JobRecord } from '../../jobs/job-record.ts'
import { isMark } from '../../base/znodes/deletion.ts'
import type { Znode } from '../../base/znodes/requests.ts'
import type { Cut } from './save-queues.ts'
import type { ZnodeCopier } from './znode-copier.ts'

/**
 * Saves the jobs with the results that they had at the cut. So a task whose add to a queue is not in the backup has no result
 * there either, and runs again.
 */
export async function saveJobs(copier: ZnodeCopier, cut: Cut): Promise<void> {
  for await (const [path, znode] of copier.readAll(await copier.list(copier.layout.jobs))) {
    if (znode === undefined || znode.stat.czxid > cut.zxid) continue
    const record = recordOf(znode, path)
    if (record?.state !== 'uploading' && record?.state !== 'removing')
      await saveJob(copier, path, rewind(znode, record, cut))
  }
}

/** The record of a job, and the zxid of the last result that belongs to it. */
interface JobCut {
  readonly znode: Znode
  readonly zxid: bigint
}

/** An end after the cut is taken back. Somebody has asked for each other change, so the job is saved as of that change. */
function rewind(znode: Znode, record: JobRecord | undefined, { zxid }: Cut): JobCut {
  if (znode.stat.mzxid <= zxid) return { znode, zxid }
  if (record?.state !== 'finished' || record.retriedFrom !== undefined)
    return { znode, zxid: znode.stat.mzxid }
  const data = encodeJobRecord({ ...record, state: 'submitted', end: undefined })
  return { znode: { ...znode, data }, zxid }
}

async function saveJob(copier: ZnodeCopier, jobPath: string, { znode: job, zxid }: JobCut): Promise<void> {
  const jobId = baseName(jobPath)
  const [results, begun] = [copier.layout.results(jobId), copier.layout.begun(jobId)]
  const saved = [jobPath]
  await copier.save(jobPath, job)
  for await (const [path, znode] of copier.walk(await copier.list(jobPath))) {
    // A removal that began before a restore must not reach the restored job.
    if (isMark(path)) continue
    if (parentPath(path) === results && znode.stat.czxid > zxid) continue
    // A late checkpoint counts results that are left out. The tasks that a leader had begun are not to blame for a restore.
    const isVoid = path === begun || (path === results && znode.stat.mzxid > zxid)
    await copier.save(path, isVoid ? { ...znode, data: null } : znode)
    saved.push(path)
  }
  // A removal marks the job before it deletes anything.
  const now = await copier.read(jobPath)
  if (now?.stat.czxid === job.stat.czxid && recordOf(now, jobPath)?.state !== 'removing') return
  for (const path of saved) await copier.drop(path)
}

/** A job that this version cannot read is saved as it is. */
function recordOf({ data }: Znode, path: string): JobRecord | undefined {
  try {
    return decodeJobRecord(data, path)
  } catch (error) {
    if (isAboutJob(error)) return undefined
    throw error
  }
}
