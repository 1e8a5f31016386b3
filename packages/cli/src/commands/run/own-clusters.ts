import { existsSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { ZooKeeper } from '@conclave/client'
import { clusterNames, hasMembers, removeCluster } from '@conclave/cluster'
import { FolderLock, nodePlatform, signalProcess } from '@conclave/core'
import { defaultDataFolder, defaultStoreOf, makeServerFolder, unusableFolder } from '@conclave/launcher'

// The clusters that `conclave run` starts, one for each job, on the project's own embedded server.

const OWN_NAME = /^run-(\d+)-[0-9a-f]+$/

/** The name of a cluster that lives as long as this process. `suffix` distinguishes the clusters of one process. */
export function ownClusterName(suffix: string): string {
  return `run-${process.pid}-${suffix}`
}

/** Keeps other processes from removing the cluster. Returns `undefined` if another process holds its lock. */
export async function lockOwnCluster(name: string): Promise<FolderLock | undefined> {
  const folder = defaultDataFolder()
  await makeServerFolder(folder)
  const lock = await FolderLock.acquire(nodePlatform, folder, name).catch((error: unknown) => {
    throw unusableFolder(folder, error)
  })
  return lock instanceof FolderLock ? lock : undefined
}

/** Its objects go first, because nobody would look for them without the cluster. */
export async function removeOwnCluster(zk: ZooKeeper, name: string): Promise<void> {
  const store = defaultStoreOf(defaultDataFolder())
  if (store !== undefined && existsSync(store)) {
    for (const id of await readdir(store))
      if (id.startsWith(`${name}-`)) await rm(join(store, id), { recursive: true, force: true })
  }
  await removeCluster(zk, name)
}

/** Returns a cluster with members that no `conclave run` has started. */
export async function findRunningCluster(zk: ZooKeeper): Promise<string | undefined> {
  const names = (await clusterNames(zk)).filter(name => !OWN_NAME.test(name))
  for (const name of names.includes('default') ? new Set(['default', ...names]) : names)
    if (await hasMembers(zk, name)) return name
  return undefined
}

/** Removes the clusters of processes that ended without doing so, for example after SIGKILL. */
export async function removeAbandonedClusters(zk: ZooKeeper): Promise<void> {
  for (const name of await clusterNames(zk)) {
    const [, pid] = OWN_NAME.exec(name) ?? []
    if (pid === undefined || signalProcess(Number(pid), 0)) continue
    // A process in another container looks dead by its pid. Its lock or its members show that it runs.
    await using lock = await lockOwnCluster(name)
    if (lock !== undefined && !(await hasMembers(zk, name))) await removeOwnCluster(zk, name)
  }
}
