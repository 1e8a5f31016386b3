import type { ZooKeeper } from '@conclave/client'
import {
  clusterNames,
  connectCluster,
  leaveDefaultStore,
  serveCluster,
  type HubService,
} from '@conclave/cluster'
import { availableMemory, UsageError } from '@conclave/core'
import { readAccess } from './access/stored-access.ts'
import { fetchBackup } from './backups/backup-destination.ts'
import { checkRestorable } from './backups/check-restorable.ts'
import { logRestore } from './backups/log-restore.ts'
import { bucketAccessOf, fileOf, type HubSettings } from './hub-options.ts'
import { connectSuperuser, connectTo, type HubServer } from './server/hub-server.ts'

/** Chooses the cluster, restores it at a first start, and starts the hub's node. `isNew`: the servers had no key of a hub. */
export async function lead(
  server: HubServer,
  settings: HubSettings,
): Promise<{ service: HubService; isNew: boolean }> {
  const { auth, sasl, cron, openS3, store, storeFolder, logger, restore, signal } = settings
  await using zk = await connectTo(server, settings)
  const lacksKey = async (): Promise<boolean> => (await readAccess(zk)) === undefined
  await using backup =
    restore !== undefined && (await lacksKey())
      ? await fetchBackup(restore, bucketAccessOf(settings), signal)
      : undefined
  // A container keeps its settings, so this must not end the start.
  if (restore !== undefined && backup === undefined)
    logger.log('warn', '--restore has no effect, because a hub has run on this data already', {
      reason:
        "to load the backup, start with an empty data folder, or use 'conclave restore' while the hub runs",
    })
  // An ensemble that others run may have a store already.
  const hasStore = (store ?? storeFolder) !== undefined || server.limits === undefined
  const saved = backup && (await checkRestorable(backup.file, { source: restore!, hasStore }))
  const cluster = await chooseCluster(zk, saved?.cluster, settings)
  const connection = { ...server.client, auth, sasl, cron, openS3, store, storeFolder, logger, cluster }
  const valuesFolder = fileOf(settings, 'values')
  if (backup !== undefined) {
    await using restored = await connectCluster(connection)
    if (store !== undefined) await restored.store.set(store)
    await using superuser = await connectSuperuser(server, settings)
    logRestore(logger, await restored.restore(backup.file, { valuesFolder, superuser }))
  }
  // This precedes `prepare`, which uses up the permission that asks for it.
  if (settings.leavesDefaultStore === true) await leaveDefaultStore(zk, cluster)
  const isNew = await lacksKey()
  await server.prepare(zk, cluster)
  const service = await serveCluster(
    { ...connection, ...server.node, valuesFolder },
    {
      spoolFolder: fileOf(settings, 'spool'),
      connectSuperuser: () => connectSuperuser(server, settings),
      seatTimeoutMs: settings.workerTimeoutMs,
      leaseMs: settings.leaseMs,
      hasPeers: settings.ensemble !== undefined,
      isPeer: server.isPeer,
      limits: server.limits,
      isMemoryShort: () => server.shortage === 'memory',
      memoryFill: () => server.memoryFill,
      memoryBytes: availableMemory(),
    },
  )
  return { service, isNew }
}

async function chooseCluster(
  zk: ZooKeeper,
  saved: string | undefined,
  settings: HubSettings,
): Promise<string> {
  const names = await clusterNames(zk)
  const {
    dataDir,
    ensemble,
    logger,
    cluster = saved ?? (names.length === 1 ? names[0]! : 'default'),
  } = settings
  const others = names.filter(name => name !== cluster).join(', ')
  if (others !== '' && settings.cluster === undefined && !names.includes(cluster))
    throw new UsageError(
      `${ensemble === undefined ? dataDir : 'the ensemble'} has the clusters ${others}, and a hub serves one: choose it with --cluster`,
    )
  if (others !== '' && ensemble === undefined)
    logger.log('warn', 'the hub does not serve the other clusters of its folder', { cluster, others })
  return cluster
}
