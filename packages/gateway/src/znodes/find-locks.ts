import type { ZooKeeper } from '@conclave/client'
import { isBatchFolder, lockGraph, SERVICE_SHARDS_ROOT, type LockGraph } from '@conclave/recipes'

/** These folders contain no locks, and so many znodes that they would use up the limit of a search. */
const WORK_OF_CLUSTERS = /^\/conclave\/[^/]+\/(?:jobs|queues)$/

/** Searches for locks at a path and below it, at a bounded cost. The locks of shards appear only in a search of their own tree. */
export function findLocks(zk: ZooKeeper, path: string): Promise<LockGraph> {
  return lockGraph(zk, path, {
    maxZnodes: 10_000,
    maxContenders: 100,
    skip: each =>
      WORK_OF_CLUSTERS.test(each) || ((each === SERVICE_SHARDS_ROOT || isBatchFolder(each)) && each !== path),
  })
}
