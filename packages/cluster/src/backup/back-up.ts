/**
 * A backup reads a cluster while it works. An ephemeral znode keeps the nodes from removing large values, objects of the store
 * and the jobs of flows meanwhile. The queues fix the moment of the backup, and schedules and jobs are saved as of that moment. The
 * file contains no secret, no access list, and nothing about nodes or hosts.
 */
import { NodeExistsError, OPEN_ACL } from '@conclave/client'
import { checkOptions, ConclaveError, uuid } from '@conclave/core'
import { fencingTokenOf } from '@conclave/recipes'
import { checkAccess } from '../store/access.ts'
import { readCounter } from '../store/counter.ts'
import { readClusterId } from '../store/cluster-id.ts'
import { decodeLastRestore, restoringError } from '../store/restoring.ts'
import type { StoreSource } from '../values/store-source.ts'
import { ValueFiles } from '../values/value-files.ts'
import { backupFailed, type BackupInfo } from './backup-records.ts'
import { BackupWriter } from './backup-writer.ts'
import { localFolderOf, saveValues } from './large-values.ts'
import { saveJobs } from './save-jobs.ts'
import { ObjectSaver } from './save-objects.ts'
import { QueueSaver, type Cut } from './save-queues.ts'
import { readSchedules, schedulesAt } from './save-schedules.ts'
import { ZnodeCopier } from './znode-copier.ts'

/** A few passes are usual at full speed. */
const MAX_PASSES = 200

/** The options of `cluster.backup`. */
export interface BackupOptions {
  /** The `valuesFolder` of the nodes on this host, for large values that no running node offers. Default: theirs. */
  readonly valuesFolder?: string | undefined
  /** Whether the backup succeeds although no node answers on some host. Default: `false`. */
  readonly allowMissingValues?: boolean | undefined
  /** Aborts the backup. An earlier file of this name stays. */
  readonly signal?: AbortSignal | undefined
}

export async function backUp(source: StoreSource, file: string, options: BackupOptions): Promise<BackupInfo> {
  checkOptions('backup', options, { valuesFolder: true, allowMissingValues: true, signal: true })
  const { zk, layout } = source
  const { signal } = options
  await using writer = await BackupWriter.create(zk.platform, file)
  const copier = new ZnodeCopier(zk, layout, writer, signal)
  await copier.ask(() => checkAccess(zk, layout))
  const root = await copier.read(layout.root)
  if (root === undefined)
    throw new ConclaveError(`there is no cluster '${layout.cluster}'`, { code: 'NO_CLUSTER' })
  if (decodeLastRestore(root.data, layout.root).isRestoring) throw restoringError(layout)
  await using pin = await pinCluster(copier)
  /** Throws if the rest of the cluster may no longer fit the part that is saved. */
  const assertUndisturbed = async (): Promise<void> => {
    const [rootNow, pinNow] = await Promise.all([copier.read(layout.root), copier.read(pin.path)])
    if (rootNow?.stat.mzxid !== root.stat.mzxid)
      throw backupFailed('the cluster was restored or removed during the backup')
    if (pinNow === undefined) throw backupFailed('the session of the backup has expired')
  }
  // The store may be turned off during the backup, and then still has the objects.
  const earlierSetting = await source.store.read(signal)
  const cut = await saveQueuesAndSchedules(copier, pin.path).catch(async (error: unknown) => {
    if (signal?.aborted !== true) await assertUndisturbed()
    throw error
  })
  await saveJobs(copier, cut)
  const setting = [await source.store.read(signal), earlierSetting].find(each => each?.place !== undefined)
  const objects = setting && new ObjectSaver(source, setting, signal)
  const lostObjects = await objects?.savePages(writer)
  const clusterId = await copier.ask(() => readClusterId(source))
  const folder = clusterId && (await localFolderOf(source, clusterId, options.valuesFolder))
  const local = folder === undefined ? undefined : new ValueFiles(zk.platform.disk, folder)
  const { missingHosts, damagedValues } = await saveValues({ ...source, local, signal }, writer, objects)
  if (missingHosts.length > 0 && options.allowMissingValues !== true)
    throw new ConclaveError(
      `no node on ${missingHosts.join(' or ')} lists its large values: it cannot be reached, or runs an older release`,
      { code: 'VALUES_UNREACHABLE', retryable: true },
    )
  const [{ next }, { acl }, lockToken] = await copier.ask(() =>
    Promise.all([readCounter(zk, layout), zk.getAcl(layout.root), fencingTokenOf(zk, '/', cut.zxid)]),
  )
  await assertUndisturbed()
  return await writer.finish({
    cluster: layout.cluster,
    takenAtMs: cut.atMs,
    // Nodes up to release 0.3.0 use zxids as tokens.
    nextNumber: Math.max(next, Number(cut.zxid) + 1),
    lockToken: String(lockToken),
    isProtected: acl.every(({ scheme }) => scheme !== OPEN_ACL[0]!.scheme),
    missingHosts,
    damagedValues,
    lostObjects,
  })
}

async function saveQueuesAndSchedules(copier: ZnodeCopier, markPath: string): Promise<Cut> {
  const queues = new QueueSaver(copier, markPath)
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const before = await readSchedules(copier)
    const cut = await queues.pass()
    const schedules = cut && schedulesAt(cut, before, await readSchedules(copier))
    if (cut === undefined || schedules === undefined) continue
    for (const [path, znode] of schedules) await copier.save(path, znode)
    await queues.saveRest()
    return cut
  }
  throw backupFailed(
    'the queues change faster than this process can read them: run the backup closer to the servers',
  )
}

/** Creates the znode that `awaitBackups` and `guardSweep` look for. */
async function pinCluster(copier: ZnodeCopier): Promise<AsyncDisposable & { readonly path: string }> {
  const { zk, layout } = copier
  const path = `${layout.backups}/${uuid(zk.platform.random)}`
  const create = async (each: string, mode: 'persistent' | 'ephemeral'): Promise<void> => {
    await zk.create(each, null, { mode }).catch((error: unknown) => {
      if (!(error instanceof NodeExistsError)) throw error
    })
  }
  await copier.ask(() => create(layout.backups, 'persistent').then(() => create(path, 'ephemeral')))
  // The znode ends with the session at the latest.
  return { path, [Symbol.asyncDispose]: () => zk.delete(path).catch(() => {}) }
}
