// The secret is random, and its format has no room for a checksum. So its entry in the roster has a fingerprint of each key that
// Conclave has put there.

import { createHash } from 'node:crypto'
import { NoAuthError, NoNodeError } from '@conclave/client'
import { isRecord } from '@conclave/core'
import { CHANGED, type Damage } from './damage.ts'
import { birthOf } from './identity.ts'
import type { ClusterZnodes } from './layout.ts'
import { decodeRecord, encodeRecord } from './record-format.ts'
import { putOp, isWritten } from './requests.ts'

export const KEY_BYTES = 32
/** Several rotations may run at the same time. */
const MAX_FINGERPRINTS = 16

/** Seals the present keys, unless the secret has a seal. Pass a new key before it enters the secret. */
export async function sealSecret(source: ClusterZnodes, newKey?: Uint8Array): Promise<void> {
  const { zk, layout } = source
  const path = layout.entryOf(layout.secret)
  for (;;) {
    const found = await readSealed(source)
    if (found === undefined || (found.sealed !== undefined && newKey === undefined)) return
    const { birth, present, sealed = present, version } = found
    const data = encodeRecord({
      birth,
      keys: [...sealed, ...fingerprintsOf(newKey)].slice(-MAX_FINGERPRINTS),
    })
    if (version === undefined && (await zk.exists(layout.roster)) === null)
      await isWritten(zk.create(layout.roster))
    if (await isWritten(zk.multi([putOp(path, data, version)]))) return
  }
}

export async function secretDamage(source: ClusterZnodes): Promise<Damage[]> {
  const found = await readSealed(source)
  if (found === undefined) return []
  const { present, sealed = present, isWellFormed } = found
  if (isWellFormed && present.every(key => sealed.includes(key))) return []
  const lost = 'nothing, because a new secret replaces it; until then, others may know the secret'
  return [{ path: source.layout.secret, problem: CHANGED, lost }]
}

/** The nodes follow, and end the links that use another key. */
export async function replaceSecret(source: ClusterZnodes): Promise<void> {
  const key = source.zk.platform.random.bytes(KEY_BYTES)
  await sealSecret(source, key)
  await source.zk.setData(source.layout.secret, key)
}

interface Sealed {
  readonly birth: string
  readonly present: readonly string[]
  readonly sealed: readonly string[] | undefined
  readonly isWellFormed: boolean
  /** The version of the seal's znode. */
  readonly version: number | undefined
}

/** A key is sealed first, so the seal is read last. Resolves to `undefined` without a secret that this client may read. */
async function readSealed({ zk, layout }: ClusterZnodes): Promise<Sealed | undefined> {
  const path = layout.entryOf(layout.secret)
  const [secret, seal] = await Promise.all(
    [layout.secret, path].map(each =>
      zk.getData(each).catch((error: unknown) => {
        if (error instanceof NoNodeError || (error instanceof NoAuthError && each !== path)) return undefined
        throw error
      }),
    ),
  )
  if (secret === undefined) return undefined
  const birth = birthOf(secret.stat)
  return {
    birth,
    present: fingerprintsOf(secret.data),
    sealed: decodeSeal(seal?.data ?? null, path, birth),
    isWellFormed: [1, 2].includes(secret.stat.dataLength / KEY_BYTES),
    version: seal?.stat.version,
  }
}

/** A node creates a missing secret anew. The seal of the earlier one then counts as absent, like a damaged seal. */
function decodeSeal(data: Uint8Array | null, path: string, birth: string): string[] | undefined {
  const seal = decodeRecord(data, path)
  if (!isRecord(seal) || seal['birth'] !== birth || !Array.isArray(seal['keys'])) return undefined
  return seal['keys'].map(String)
}

function fingerprintsOf(keys: Uint8Array | null | undefined): string[] {
  return Array.from({ length: Math.ceil((keys?.length ?? 0) / KEY_BYTES) }, (_, at) =>
    createHash('sha256')
      .update('conclave seal')
      .update(keys!.subarray(at * KEY_BYTES, (at + 1) * KEY_BYTES))
      .digest('hex')
      .slice(0, 16),
  )
}
