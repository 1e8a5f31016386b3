import { codeOf } from '@conclave/core'
import { removeJob } from '../../jobs/remove-job.ts'
import { healSetting } from '../../storage/store/spare-setting.ts'
import { writeClusterId } from '../../base/znodes/cluster-id.ts'
import { examineLeaf } from '../../base/znodes/deletion.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { listPaths } from '../../base/znodes/requests.ts'
import { deleteWithEntry, isLost, removeEntry, singlesOf } from '../../base/znodes/roster.ts'
import { replaceSecret } from '../../base/znodes/secret-seal.ts'
import { fleetDamage, scheduleDamage } from './damaged-records.ts'
import type { RepairRight } from './repair-right.ts'

/** Removes or replaces a damaged znode that needs no leader. It spares whatever has taken the place of that znode. */
export async function giveUp(source: ClusterZnodes, right: RepairRight, path: string): Promise<void> {
  const { layout } = source
  await right.apply([])
  if (path === layout.store) return void (await healSetting(source))
  if (path === layout.secret) return replaceSecret(source)
  if (path === layout.values) return writeClusterId(source)
  await remove(source, right, path).catch(ignoring('NO_NODE'))
}

async function remove(source: ClusterZnodes, right: RepairRight, damaged: string): Promise<void> {
  const { zk, layout } = source
  const jobId = damaged.startsWith(`${layout.jobs}/`)
    ? damaged.slice(layout.jobs.length + 1).split('/')[0]
    : undefined
  const path = jobId === undefined ? damaged : layout.job(jobId)
  const isSchedule = path.startsWith(`${layout.schedules}/`)
  const hasEntry = jobId !== undefined || isSchedule || singlesOf(layout).includes(path)
  if (hasEntry && (await isLost(source, path))) return removeEntry(source, path)
  if (jobId !== undefined) return removeJob(source, jobId, ({ stat }) => stat.czxid < right.zxid)
  // A producer may have created the folder again.
  if (path === layout.queues.root) return
  if (!hasEntry && !path.startsWith(`${layout.fleet}/`)) {
    // Only a repair or a restore lets the name of a frame or of a value's copy be used again.
    const paths = [...((await listPaths(zk, path).catch(ignoring('NO_AUTH'))) ?? []), path]
    return void (await right.apply(paths.map(each => ({ op: 'delete', path: each }))))
  }
  const znode = await examineLeaf(zk, path)
  try {
    if (isSchedule) {
      if (scheduleDamage(path, znode.data).length > 0) await deleteWithEntry(source, znode)
    } else if (fleetDamage(path, znode.data).length > 0)
      await right.apply([{ op: 'setData', path, data: null, expectedVersion: znode.stat.version }])
  } catch (error) {
    if (codeOf(error) !== 'BAD_VERSION') throw error
    await remove(source, right, damaged)
  }
}
