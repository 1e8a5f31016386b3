/**
 * A backup reads a cluster while it works. An ephemeral znode keeps the nodes from removing large values, objects of the store
 * and the jobs of flows meanwhile. The queues fix the moment of the backup, and schedules and jobs are saved as of that moment. The
 * file contains nothing about nodes or hosts, and no secret of the cluster. A hub's backup also has its key, and the znodes of its
 * applications: see `trees/`.
 */
import { setMaxListeners } from 'node:events'
import { OPEN_ACL, type ZooKeeper } from '@conclave/client'
import { codeOf, ConclaveError, UsageError, uuid, type Disk, type Platform } from '@conclave/core'
import { fencingTokenOf } from '@conclave/recipes'
import { checkInbox } from '../../queues/leader/records/missing-frames.ts'
import { RecordReader } from '../../queues/leader/records/record-reader.ts'
import { CommandObjects } from '../../storage/store/command-objects.ts'
import { clusterFolderOf, usableFolder } from '../../storage/values/values-folder.ts'
import { checkAccess } from '../../base/znodes/access.ts'
import { readCounter } from '../../base/znodes/counter.ts'
import { readClusterId } from '../../base/znodes/cluster-id.ts'
import { decodeLosses, isZnodeOf, type Loss } from '../../base/znodes/damage.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { HUB_ACCESS_PATH } from '../../base/znodes/layout.ts'
import { decodeLastRestore, restoringError } from '../../base/znodes/restoring.ts'
import { isLost, lossOf, readRoster } from '../../base/znodes/roster.ts'
import type { StoreSource } from '../../storage/values/store-source.ts'
import { ValueFiles } from '../../storage/values/value-files.ts'
import { BackupReader } from './backup-reader.ts'
import { backupFailed, type BackupInfo, type Gaps } from './backup-records.ts'
import { BackupWriter } from './backup-writer.ts'
import { backupIncomplete, gapsOf } from './gaps.ts'
import { saveValues } from './large-values.ts'
import { recordBackup } from './last-backup.ts'
import { readStoppedPrograms } from '../../fleet/control/stop-program.ts'
import { readTargets } from './program-targets.ts'
import { saveJobs } from './save-jobs.ts'
import { ObjectSaver } from './save-objects.ts'
import { QueueSaver, type Cut } from './save-queues.ts'
import { readSchedules, schedulesAt } from './save-schedules.ts'
import { SavedCluster } from './saved-cluster.ts'
import { saveTrees } from './trees/save-trees.ts'
import { ZnodeCopier } from './znode-copier.ts'
import { commandOptions } from '../../base/tasks/command-options.ts'

/** A few passes are usual at full speed. */
const MAX_PASSES = 200

/** The options of `cluster.backup`. */
export interface BackupOptions {
  /** The `valuesFolder` of the nodes on this host, for large values that no running node offers. Default: theirs. */
  readonly valuesFolder?: string | undefined
  /** Whether the backup succeeds although large values are missing, as when no node answers on some host. Default: `false`. */
  readonly allowMissingValues?: boolean | undefined
  /** Whether the backup saves what is left of a damaged cluster. It then replaces no whole backup. Default: `false`. */
  readonly allowIncomplete?: boolean | undefined
  /** The file is not in its final place, so the caller must call `recordBackup`. @internal */
  readonly isDraft?: boolean | undefined
  /** Reads the znodes of a hub's applications, whatever their access lists. Default: the cluster's client. @internal */
  readonly superuser?: ZooKeeper | undefined
  /** Aborts the backup. An earlier file of this name stays. */
  readonly signal?: AbortSignal | undefined
}

export async function backUp(source: StoreSource, file: string, options: BackupOptions): Promise<BackupInfo> {
  commandOptions('backup', options)
  const { zk, layout } = source
  // Each request in flight listens to the signal.
  const signal = AbortSignal.any(options.signal === undefined ? [] : [options.signal])
  setMaxListeners(0, signal)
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
    if (!signal.aborted) await assertUndisturbed()
    throw error
  })
  await saveJobs(copier, cut)
  const programs = await readTargets(copier)
  const stoppedPrograms = await readStoppedPrograms(zk, layout.cluster, signal)
  const hubAccess = (await copier.read(HUB_ACCESS_PATH).catch(ignoring('NO_AUTH')))?.data?.toString()
  const isOfHub = hubAccess !== undefined || options.superuser !== undefined
  const trees = isOfHub ? await saveTrees(options.superuser ?? zk, writer, signal) : undefined
  const setting = [await source.store.read(signal), earlierSetting].find(each => each?.place !== undefined)
  const objects =
    setting && new ObjectSaver(new CommandObjects(source.store, setting, signal), options.allowIncomplete)
  await writer.flush()
  const saved = new SavedCluster(writer, layout, cut.atMs, signal)
  await saved.readZnodes()
  const problems = await objects?.savePages(writer, saved)
  await writer.flush()
  const lostObjects = await saved.readObjects(problems)
  const clusterId = await copier.ask(() => readClusterId(source))
  const folder =
    clusterId && clusterFolderOf(await usableFolder(zk.platform.disk, options.valuesFolder), clusterId)
  const local = folder === undefined ? undefined : new ValueFiles(zk.platform.disk, folder)
  const { missingHosts, ...values } = await saveValues({ ...source, local, signal }, writer, saved, objects)
  const damage = [...saved.damage, ...(await findLosses(copier, signal))]
  const [{ next }, { acl }, lockToken] = await copier.ask(() =>
    Promise.all([readCounter(zk, layout), zk.getAcl(layout.root), fencingTokenOf(zk, '/', cut.zxid)]),
  )
  await assertUndisturbed()
  const gaps = gapsOf({ damage, ...values })
  const { allowMissingValues, allowIncomplete } = options
  if (missingHosts.length > 0 && allowMissingValues !== true && allowIncomplete !== true) {
    const message = `no node on ${missingHosts.join(' or ')} gives its large values to the backup`
    throw new ConclaveError(message, { code: 'VALUES_UNREACHABLE', retryable: true })
  }
  if (
    gapsOf({ damage, ...values, ...(allowMissingValues === true && { lostValues: [] }) }).lacks !== undefined
  ) {
    if (allowIncomplete !== true) throw backupIncomplete(gaps)
    await refuseWorse(zk.platform.disk, file, gaps, signal)
  }
  const info = await writer.finish({
    cluster: layout.cluster,
    takenAtMs: cut.atMs,
    // Data of 0.3.0 have zxids as tokens, and tokens must only rise.
    nextNumber: Math.max(next, Number(cut.zxid) + 1),
    hubAccess,
    programs,
    ...(stoppedPrograms.length > 0 && { stoppedPrograms }),
    ...trees,
    lockToken: String(lockToken),
    isProtected: acl.every(({ scheme }) => scheme !== OPEN_ACL[0]!.scheme),
    missingHosts,
    damagedValues: missingHosts.length > 0 ? 0 : values.lostValues.length,
    lostObjects,
    gaps,
  })
  if (options.isDraft !== true) await recordBackup(zk, info)
  return info
}

/** Finds the losses that leave no trace in the saved records, and that no repair has accepted. */
async function findLosses(copier: ZnodeCopier, signal: AbortSignal): Promise<Loss[]> {
  const { zk, layout } = copier
  const published = decodeLosses((await copier.read(layout.damage))?.data ?? null)
  const inbox = await checkInbox(new RecordReader(zk, layout.queues, signal))
  const losses = [...published.filter(({ path }) => isZnodeOf(layout, path)), ...inbox.damage]
  for (const path of await copier.ask(() => readRoster(copier)))
    if (path !== layout.fleet && (await copier.ask(() => isLost(copier, path))))
      losses.push(lossOf(layout, path))
  return losses
}

/** Stores a backup that a hub takes, by the same rules. */
export async function receiveBackup(
  platform: Platform,
  file: string,
  signal: AbortSignal | undefined,
  download: (write: (bytes: Uint8Array) => Promise<void>) => Promise<BackupInfo>,
): Promise<BackupInfo> {
  await using writer = await BackupWriter.create(platform, file)
  const info = await download(bytes => writer.copy(bytes))
  if (info.lacks !== undefined) await refuseWorse(platform.disk, file, info, signal)
  await writer.publish()
  return info
}

async function refuseWorse(
  disk: Disk,
  file: string,
  gaps: Gaps,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (await isWholeBackup(disk, file, signal))
    throw new UsageError(
      `${file} is a whole backup, and the new one would lack ${gaps.lacks}: choose another name`,
    )
}

async function isWholeBackup(disk: Disk, file: string, signal: AbortSignal | undefined): Promise<boolean> {
  try {
    await using earlier = await BackupReader.open(disk, file, signal)
    return earlier.info.lacks === undefined
  } catch (error) {
    if (codeOf(error) === 'CORRUPT_BACKUP' || codeOf((error as Error).cause) === 'ENOENT') return false
    throw error
  }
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
    await zk.create(each, null, { mode }).catch(ignoring('NODE_EXISTS'))
  }
  await copier.ask(() => create(layout.backups, 'persistent').then(() => create(path, 'ephemeral')))
  // The znode ends with the session at the latest.
  return { path, [Symbol.asyncDispose]: () => zk.delete(path).catch(() => {}) }
}
