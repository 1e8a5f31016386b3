import type { ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { ignoring } from '../znodes/ignoring.ts'
import type { ClusterLayout } from '../znodes/layout.ts'
import { KEY_BYTES } from '../znodes/secret-seal.ts'

/** While the secret changes, the znode contains the new key and the previous one. */
const MAX_KEYS = 2

/**
 * Returns the keys of the links between the cluster's nodes, the newest first. The first node creates the secret. Every process
 * that can read it belongs to the cluster.
 */
export async function clusterKeys(zk: ZooKeeper, { secret }: ClusterLayout): Promise<readonly Uint8Array[]> {
  return decodeKeys(secret, await readOrCreate(zk, secret, KEY_BYTES))
}

/** Throws `UsageError` if the data is not a valid secret, because such keys could be guessed. */
export function decodeKeys(path: string, data: Uint8Array): readonly Uint8Array[] {
  const count = data.length / KEY_BYTES
  if (!Number.isInteger(count) || count < 1 || count > MAX_KEYS) {
    throw new UsageError(`${path} does not contain a secret; 'conclave repair' replaces it`)
  }
  return Array.from({ length: count }, (_, i) => data.subarray(i * KEY_BYTES, (i + 1) * KEY_BYTES))
}

/** Returns the data of a znode. If the znode does not exist, creates it with this number of random bytes. */
async function readOrCreate(zk: ZooKeeper, path: string, bytes: number): Promise<Uint8Array> {
  for (;;) {
    const znode = await zk.getData(path).catch(ignoring('NO_NODE'))
    if (znode !== undefined) return znode.data ?? new Uint8Array()
    await zk.create(path, zk.platform.random.bytes(bytes)).catch(ignoring('NODE_EXISTS'))
  }
}
