import type { ZooKeeper } from '@conclave/client'
import { HUB_ACCESS_PATH } from '@conclave/cluster'
import { acceptFormat, codeOf, ConclaveError, isRecord, parseJson, UsageError } from '@conclave/core'
import { newAccess, type AccessRecord } from './access-record.ts'

/** docs/reference/rules/formats.md lists the versions. */
const ACCESS_FORMAT = 1

/** Throws `UsageError` and `NewerFormatError`. */
export function decodeAccess(data: Uint8Array | null): AccessRecord {
  const record = acceptFormat(parseJson(data), ACCESS_FORMAT, HUB_ACCESS_PATH)
  const { key, secrets, revoked } = isRecord(record) ? record : {}
  if (isRecord(key) && Array.isArray(secrets) && secrets.every(isRecord) && Array.isArray(revoked))
    return record as AccessRecord
  throw new UsageError(
    `the hub's key and secrets in the znode ${HUB_ACCESS_PATH} are damaged; restore a backup in a new folder, or delete the znode and make new URLs`,
  )
}

/** Resolves to `undefined` before the first start of a hub. @internal */
export async function readAccess(zk: ZooKeeper): Promise<AccessRecord | undefined> {
  return (await read(zk))?.record
}

/** Creates the record if necessary. @internal */
export async function changeAccess(
  zk: ZooKeeper,
  change: (record: AccessRecord) => AccessRecord,
): Promise<AccessRecord> {
  const encode = (record: AccessRecord): string => JSON.stringify({ format: ACCESS_FORMAT, ...record })
  for (;;) {
    const present = await read(zk)
    const record = change(present?.record ?? newAccess())
    try {
      if (present === undefined) await zk.create(HUB_ACCESS_PATH, encode(record))
      else if (encode(record) !== encode(present.record))
        await zk.setData(HUB_ACCESS_PATH, encode(record), { expectedVersion: present.version })
      return record
    } catch (error) {
      if (codeOf(error) !== 'NODE_EXISTS' && codeOf(error) !== 'BAD_VERSION') throw error
    }
  }
}

async function read(zk: ZooKeeper): Promise<{ record: AccessRecord; version: number } | undefined> {
  try {
    const { data, stat } = await zk.getData(HUB_ACCESS_PATH)
    return { record: decodeAccess(data), version: stat.version }
  } catch (error) {
    if (codeOf(error) === 'NO_NODE') return undefined
    if (codeOf(error) !== 'NO_AUTH') throw error
    throw new ConclaveError("managing a hub's key and secrets needs a secret with the scope 'operate'", {
      code: 'FORBIDDEN',
    })
  }
}
