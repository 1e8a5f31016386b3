import type { ZooKeeper } from '@conclave/client'
import {
  condemnOps,
  deleteTree,
  withTree,
  type Apply,
  type Examined,
  type IsMeant,
} from '../base/znodes/deletion.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../base/znodes/layout.ts'
import type { Znode } from '../base/znodes/requests.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import { CorruptJobError, decodeJobRecord, encodeJobRecord, type JobRecord } from './job-record.ts'

/**
 * Gives a job the state `removing`. No leader then starts a job that is half deleted, and the leader finishes the removal if this
 * process dies. Throws `MultiError` if the job has changed.
 */
export async function condemnJob(zk: ZooKeeper, job: Examined, apply: Apply): Promise<void> {
  const record = intactRecordOf(job, job.path)
  if (record === undefined || record.state === 'removing') return
  await apply(condemnOps(zk, job, encodeJobRecord({ ...record, state: 'removing' })))
}

/** Removes a job as a client. Resolves when that job is gone, even if another job has its id by then. */
export async function removeJob(
  { zk, layout }: ClusterZnodes,
  jobId: string,
  isMeant: IsMeant,
): Promise<void> {
  const path = layout.job(jobId)
  const apply: Apply = ops => zk.multi(ops)
  let czxid: bigint | undefined
  const isSame: IsMeant = job => isMeant(job) && (czxid ??= job.stat.czxid) === job.stat.czxid
  const advance = async (job: Examined): Promise<'condemned' | 'deleted'> => {
    if ((intactRecordOf(job, path)?.state ?? 'removing') !== 'removing') {
      await condemnJob(zk, job, apply)
      return 'condemned'
    }
    await apply([...job.identity, { op: 'delete', path: layout.entryOf(path) }]).catch(ignoring('NO_NODE'))
    await deleteTree(zk, job, apply)
    return 'deleted'
  }
  while ((await untilAnswered(zk, () => withTree(zk, path, isSame, advance))) === 'condemned');
}

/** Returns `undefined` for a damaged record. Throws `NewerFormatError`. */
export function intactRecordOf({ data }: Znode, path: string): JobRecord | undefined {
  try {
    return decodeJobRecord(data, path)
  } catch (error) {
    if (error instanceof CorruptJobError) return undefined
    throw error
  }
}
