import type { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { encodeJobRecord, type JobRecord } from '../../src/jobs/job-record.ts'
import type { ClusterLayout } from '../../src/base/znodes/layout.ts'
import { ClusterNetwork } from '../../src/base/secret/cluster-network.ts'

/** What a job needs to read from the servers. */
export function sourceOf(zk: ZooKeeper, layout: ClusterLayout) {
  const source = { zk, layout, platform: zk.platform, logger: silentLogger }
  return { ...source, network: new ClusterNetwork(source) }
}

/** A job's record, as its submitter writes it. */
export function jobRecord(changes: Partial<JobRecord> = {}): JobRecord {
  const sizes = { taskCount: 1, attempts: 1, retentionMs: 0, inputBytes: 0, submittedAtMs: 0 }
  return { task: 'work', state: 'submitted', ...sizes, ...changes }
}

/** Stores a job without inputs. */
export async function storeJob(
  zk: ZooKeeper,
  layout: ClusterLayout,
  jobId: string,
  record = jobRecord(),
): Promise<void> {
  await zk.create(layout.job(jobId), encodeJobRecord(record))
  const folders = [layout.inputs(jobId), layout.results(jobId), layout.begun(jobId)]
  await Promise.all(folders.map(path => zk.create(path)))
}
