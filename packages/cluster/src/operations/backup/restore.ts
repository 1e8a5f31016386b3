import { NoAuthError, OPEN_ACL, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { ConclaveError, isLoopback } from '@conclave/core'
import { blockTtlLocks, fencingTokenOf, hasZnodesFrom, raiseFencingTokens } from '@conclave/recipes'
import { ensureCluster } from '../../base/znodes/access.ts'
import { numberAt, reserveNumbers } from '../../base/znodes/counter.ts'
import { settleIdentity } from '../../base/znodes/cluster-id.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { HUB_ACCESS_PATH, type ClusterZnodes } from '../../base/znodes/layout.ts'
import { listPaths } from '../../base/znodes/requests.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import type { StoreSource } from '../../storage/values/store-source.ts'
import { ValueFiles } from '../../storage/values/value-files.ts'
import { clusterFolderOf, usableFolder } from '../../storage/values/values-folder.ts'
import { BackupReader } from './backup-reader.ts'
import type { BackupInfo, Moment } from './backup-records.ts'
import { ClusterRewrite } from './cluster-rewrite.ts'
import { restoreValues } from './large-values.ts'
import { writeStop } from '../../fleet/control/stop-program.ts'
import { restoreTargets } from './program-targets.ts'
import { RestoredObjects, storeForRestore } from './restore-objects.ts'
import { restoreZnodes } from './restore-znodes.ts'
import { hasMark } from './trees/backup-marks.ts'
import { blockLocksFirst, restoreTrees, type RestoredTrees } from './trees/restore-trees.ts'
import { commandOptions } from '../../base/tasks/command-options.ts'

/** The options of `cluster.restore`. */
export interface RestoreOptions {
  /** Whether the restore deletes the queues, jobs and schedules that the cluster has. Default: `false`, so it refuses. */
  readonly force?: boolean | undefined
  /**
   * Whether a hub's backup also sets back the znodes of applications that have changed since, such as configurations. Default: `false`,
   * so the restore only creates the znodes that other servers lack, and leaves each changed tree alone.
   */
  readonly replaceZnodes?: boolean | undefined
  /** Writes the znodes of a hub's applications, whatever their access lists. Default: the cluster's client. @internal */
  readonly superuser?: ZooKeeper | undefined
  /** Whether all queues stay paused until somebody resumes them. Jobs and schedules go on. Default: `false`. */
  readonly paused?: boolean | undefined
  /** Whether the restore stops the backup's `stoppedPrograms`. Default: `false`, so it stops no program. */
  readonly keepStopped?: boolean | undefined
  /** The `valuesFolder` of the nodes on this host. It gets the large values if no node runs. Default: theirs. */
  readonly valuesFolder?: string | undefined
  /** Aborts the restore. Once it has changed the cluster, only another restore makes the cluster work. */
  readonly signal?: AbortSignal | undefined
}

/** What `cluster.restore` has done. */
export interface RestoreInfo extends BackupInfo {
  /** Present if no node ran, so the large values are in this folder. Start a node on this host. */
  readonly localFolder?: string | undefined
  /** Present if the objects that the cluster had before are still in this part of the store. They go like other unused objects. */
  readonly keptStore?: string | undefined
  /** Whether the saved cluster was protected, and everybody can use the restored one. */
  readonly hasLostProtection: boolean
  /**
   * Present for a hub's backup, and if these servers are new or behind the saved ones. The restore then raises the fencing tokens
   * of all locks and elections on them, unless an access list has refused that.
   */
  readonly lockTokens?: 'raised' | 'refused' | undefined
  /**
   * Present if these servers may lack locks that still have a holder. Each acquisition of `TtlLocks` then waits until its `ttlMs` has
   * passed since the restore, unless an access list has refused that block.
   */
  readonly ttlLocks?: 'blocked' | 'refused' | undefined
  /** Present if the file has the znodes of a hub's applications. */
  readonly restoredZnodes?: RestoredTrees | undefined
}

export async function restore(
  source: StoreSource,
  file: string,
  options: RestoreOptions,
): Promise<RestoreInfo> {
  commandOptions('restore', options)
  const { zk, layout } = source
  const { signal } = options
  const { disk, clock } = zk.platform
  const ask = <T>(action: () => Promise<T>): Promise<T> => untilAnswered(zk, action, signal)
  await using backup = await BackupReader.open(disk, file, signal)
  const folder = await usableFolder(disk, options.valuesFolder)
  // A refusal must not even create the cluster. `ensureCluster` explains a root that may not be read.
  if ((await ask(() => zk.exists(layout.root)).catch(() => undefined)) === null)
    await storeForRestore(source, backup, signal)
  // The remains of an interrupted restore do not count as data, so this restore needs no `force`.
  const mayReplace = (await ask(() => ensureCluster(zk, layout))).isRestoring || options.force === true
  if (!mayReplace) await ask(() => refuseData(source))
  const url = await storeForRestore(source, backup, signal)
  await using objects = url === undefined ? undefined : await RestoredObjects.prepare(source, url, signal)
  await objects?.write(backup)
  // The clock of these servers may be behind the clock of those that went on after the backup.
  const savedFloor = Math.max(backup.moment.nextNumber, numberAt(clock.wallMs()))
  // A running leader takes the tokens of its next term as soon as the rewrite begins.
  await ask(() => reserveNumbers(zk, layout, { count: 1, floor: savedFloor }))
  const rewrite = new ClusterRewrite(zk, layout, signal)
  // A task may have arrived since the first look, or another restore may have finished.
  const serverTimeMs = await rewrite.begin(
    options.force === true ? undefined : () => ask(() => refuseData(source)),
  )
  const floor = Math.max(savedFloor, numberAt(serverTimeMs))
  await ask(() => reserveNumbers(zk, layout, { count: 1, floor }))
  const areServersNew = !(await ask(() => areSavedServers(source, backup.moment)))
  // A hub's backup always raises the tokens: a copy of its disk has the mark, too, but lacks the tokens that the hub gave out later.
  // Other backups leave the saved servers alone, so that tokens stay plain zxids, which Curator and kazoo can compute.
  const mustRaise = areServersNew || backup.moment.mark !== undefined
  const lockTokens = mustRaise ? await ask(() => raiseLockTokens(zk, backup.moment, signal)) : undefined
  const ttlLocks = areServersNew
    ? await ask(() => blockLostLocks(options.superuser ?? zk, backup.moment, signal))
    : undefined
  if (areServersNew && options.superuser !== undefined)
    await blockLocksFirst(options.superuser, backup, signal)
  const existing = await clearCluster(source, rewrite, { hasQueues: backup.info.hasQueues, signal })
  await objects?.adopt(rewrite)
  if (objects !== undefined && backup.values.size > 0) await ask(() => zk.ensurePath(layout.storedValues))
  await restoreZnodes(backup, rewrite, { root: layout.root, existing })
  if (options.paused === true && backup.info.hasQueues) {
    await rewrite.remove([layout.queues.pauseAll])
    await rewrite.write([{ op: 'create', path: layout.queues.pauseAll }])
  }
  const localFolder = clusterFolderOf(folder, (await ask(() => settleIdentity(source))).id)
  const transfer = { ...source, local: new ValueFiles(disk, localFolder), signal }
  const localValues = objects === undefined ? await restoreValues(transfer, backup) : 0
  const restoredZnodes =
    backup.moment.znodes === undefined
      ? undefined
      : await restoreTrees(options.superuser ?? zk, backup, {
          replaceZnodes: options.replaceZnodes,
          areServersNew,
          rewrite,
          nowMs: Math.max(serverTimeMs, clock.wallMs()),
          signal,
        })
  if (options.keepStopped === true)
    for (const name of backup.moment.stoppedPrograms ?? []) await writeStop(source, name, true, signal)
  await restoreTargets(source, backup.moment, signal)
  await rewrite.end()
  const { hubAccess } = backup.moment
  // A hub that has a key keeps it. Other servers must not show it to all who reach them.
  if (hubAccess !== undefined && isLoopback(zk.endpoint?.host ?? ''))
    await ask(() => zk.create(HUB_ACCESS_PATH, hubAccess).catch(ignoring('NODE_EXISTS')))
  return {
    ...backup.info,
    localFolder: localValues === 0 ? undefined : localFolder,
    keptStore: objects?.replaced,
    hasLostProtection: backup.moment.isProtected && zk.acl === OPEN_ACL,
    ...(lockTokens !== undefined && { lockTokens }),
    ...(ttlLocks !== undefined && { ttlLocks }),
    ...(restoredZnodes !== undefined && { restoredZnodes }),
  }
}

async function areSavedServers(
  { zk, layout }: StoreSource,
  { takenAtMs, mark, lockToken = '0' }: Moment,
): Promise<boolean> {
  // The restore has just written the root.
  const { stat } = await zk.getData(layout.root)
  // A spare hub can have old znodes and high zxids without being the saved hub. So the mark decides, if the backup has one.
  const areSame = await (mark === undefined ? hasZnodesFrom(zk, takenAtMs) : hasMark(zk, mark))
  return areSame && (await fencingTokenOf(zk, '/', stat.mzxid)) >= BigInt(lockToken)
}

async function raiseLockTokens(
  zk: ZooKeeper,
  { lockToken = '0' }: Moment,
  signal: AbortSignal | undefined,
): Promise<RestoreInfo['lockTokens']> {
  try {
    await raiseFencingTokens(zk, { above: BigInt(lockToken), signal })
    return 'raised'
  } catch (error) {
    if (error instanceof NoAuthError) return 'refused'
    throw error
  }
}

async function blockLostLocks(
  zk: ZooKeeper,
  { mark, takenAtMs }: Moment,
  signal: AbortSignal | undefined,
): Promise<RestoreInfo['ttlLocks']> {
  // A backup without znodes only adds a cluster to servers that are in use. The locks of their other programs must go on.
  if (mark === undefined && (await hasZnodesFrom(zk, takenAtMs))) return undefined
  try {
    await blockTtlLocks(zk, signal)
    return 'blocked'
  } catch (error) {
    if (error instanceof NoAuthError) return 'refused'
    throw error
  }
}

/** Resolves to those of `queues`, `jobs` and `schedules` that the cluster has. */
export async function findClusterData({ zk, layout }: ClusterZnodes): Promise<string[]> {
  const { head, log, inbox } = layout.queues
  const [, jobs, schedules, ...queues] = await Promise.all([
    zk.sync(layout.root),
    ...[layout.jobs, layout.schedules, head, log, inbox].map(path => zk.exists(path)),
  ])
  return Object.entries({
    queues: queues.some((stat, at) => ((at === 0 ? stat?.dataLength : stat?.numChildren) ?? 0) > 0),
    jobs: (jobs?.numChildren ?? 0) > 0,
    schedules: (schedules?.numChildren ?? 0) > 0,
  }).flatMap(([what, isThere]) => (isThere ? [what] : []))
}

async function refuseData(source: StoreSource): Promise<void> {
  const found = await findClusterData(source)
  if (found.length === 0) return
  const message = `cluster '${source.layout.cluster}' has ${new Intl.ListFormat('en').format(found)}, which a restore would delete`
  throw new ConclaveError(message, { code: 'CLUSTER_HAS_DATA' })
}

/** Leaves empty folders, and returns their paths. The secret, the fleet and the nodes stay. */
async function clearCluster(
  { zk, layout }: StoreSource,
  rewrite: ClusterRewrite,
  { hasQueues, signal }: { readonly hasQueues: boolean; readonly signal: AbortSignal | undefined },
): Promise<ReadonlySet<string>> {
  const { root, head, keeper, log, pages, inbox } = layout.queues
  const present = await untilAnswered(zk, () => listPaths(zk, root), signal)
  const folders = [
    layout.jobs,
    layout.schedules,
    ...(hasQueues || present.length > 0 ? [root, head, keeper, log, pages, inbox] : []),
  ]
  await rewrite.remove([
    layout.usage,
    layout.damage,
    layout.roster,
    ...present.filter(path => !folders.includes(path)),
  ])
  for (const path of folders) {
    if (path !== root) await rewrite.clear(path)
    const stat = await untilAnswered(zk, () => zk.exists(path), signal)
    await rewrite.write([
      { op: stat === null ? 'create' : 'setData', path, data: null } satisfies TransactionOp,
    ])
  }
  return new Set(folders)
}
