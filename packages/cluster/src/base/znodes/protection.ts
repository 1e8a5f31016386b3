import { NoAuthError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { isRecord, UsageError } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { ignoring } from './ignoring.ts'
import { inParallel } from './in-parallel.ts'
import type { ClusterLayout } from './layout.ts'
import { decodeRecord, encodeRecord, RecordFormat } from './record-format.ts'
import { decodeLastRestore, encodeLastRestore } from './restoring.ts'

/** A job can have thousands of segments, and the client queues only a limited number of requests. */
const CHILDREN_AT_A_TIME = 16

/** The root's data from the start of `protectCluster` to its end. Older nodes leave because of its format. */
export function encodeProtectionMark(restoreId: string | undefined): Buffer {
  return encodeRecord({ restoreId, isProtecting: true }, RecordFormat.protecting)
}

/** Throws `NewerFormatError`. */
export function isMarkedForProtection(data: Uint8Array | null, root: string): boolean {
  const record = decodeRecord(data, root)
  return isRecord(record) && record['isProtecting'] === true
}

export function needsCredentials({ cluster }: ClusterLayout): UsageError {
  return new UsageError(
    `cluster '${cluster}' has been protected: start this process again with its credentials, as in --client-config`,
  )
}

/** Protects a cluster whose root has the mark, and removes the mark. */
export async function finishProtection(zk: ZooKeeper, layout: ClusterLayout): Promise<void> {
  const { root } = layout
  await protectZnodes(zk, layout)
  const { data, stat } = await zk.getData(root)
  if (!isMarkedForProtection(data, root)) return
  const unmarked = encodeLastRestore(decodeLastRestore(data, root))
  // Another process with the credentials may have done the same step.
  await zk.setData(root, unmarked, { expectedVersion: stat.version }).catch(ignoring('BAD_VERSION'))
}

/**
 * Gives all znodes of a cluster the client's `acl`, and replaces the secret. Several processes may call it at once, and the
 * next call completes an interrupted one. Throws `UsageError`.
 */
export async function protectZnodes(zk: ZooKeeper, { root, election, secret }: ClusterLayout): Promise<void> {
  // Each write of a leader checks its candidate. So this fences a leader without credentials before it can take a
  // forbidden record for a damaged one.
  await protectTree(zk, election)
  await protectChildren(zk, root)
  await replaceSecret(zk, secret)
  // In a cluster of format version 1, only the open root shows that the work is unfinished. So the root comes last.
  await zk.setAcl(root, zk.acl)
  // Until now, everybody could add children to the root.
  await protectChildren(zk, root)
}

/** Until now, everybody could read the secret, or delete it and create another one. */
async function replaceSecret(zk: ZooKeeper, path: string): Promise<void> {
  const stat = await zk.exists(path)
  if (stat === null) return
  const secret = zk.platform.random.bytes(stat.dataLength)
  await zk.setData(path, secret, { expectedVersion: stat.version }).catch(ignoring('BAD_VERSION'))
}

async function protectChildren(zk: ZooKeeper, path: string): Promise<void> {
  const { children } = await zk.getChildren(path)
  await inParallel(children, name => protectTree(zk, childPath(path, name)), CHILDREN_AT_A_TIME)
}

/** Protects a znode before it lists the children, so that nobody can add a child unnoticed. */
async function protectTree(zk: ZooKeeper, path: string): Promise<void> {
  try {
    const { numChildren } = await zk.setAcl(path, zk.acl)
    if (numChildren > 0) await protectChildren(zk, path)
  } catch (error) {
    if (error instanceof NoAuthError) {
      throw new UsageError(
        `${path} belongs to other identities, so its cluster cannot be protected; use those identities, or remove the znode`,
      )
    }
    if (!(error instanceof NoNodeError)) throw error
  }
}
