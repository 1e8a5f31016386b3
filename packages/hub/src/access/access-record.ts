// Who may use a hub, and how applications recognize it. These functions decide, and `stored-access.ts` keeps the record in a
// znode. So commands change it through any connection of an operator, and a running hub follows at once.

import type { HubGrant } from '@conclave/client'
import { hashOfToken, nodeRandom, UsageError, uuid, type Endpoint } from '@conclave/core'
import { certify, newPrivateKey, pinOfKey, type HubKey } from './hub-key.ts'
import { problemOfGrant, type HubSecret } from './secrets.ts'

const MAX_WITHDRAWN = 100

/** @internal */
export interface AccessRecord {
  /** Tells this hub's backups from those of another hub in the same folder. */
  readonly id: string
  readonly key: HubKey
  /** The key that `rotateKey` will use. */
  readonly nextKey?: HubKey | undefined
  readonly secrets: readonly HubSecret[]
  /** The pins and hashes that the settings must not bring back. */
  readonly revoked: readonly string[]
  /** The hashes of the latest revoked secrets. Their holders may stop trying. */
  readonly withdrawn?: readonly string[] | undefined
  /** For new URLs. */
  readonly address?: Endpoint | undefined
  readonly also?: readonly Endpoint[] | undefined
  /** Masks the passwords of sessions on Apache ZooKeeper. */
  readonly sessionKey?: string | undefined
}

/** What was made beforehand, for a container. @internal */
export interface Presets {
  readonly privateKey?: string | undefined
  readonly secrets?: readonly HubSecret[] | undefined
}

/** @internal */
export function newAccess(): AccessRecord {
  return { id: uuid(nodeRandom).slice(0, 8), key: certify(newPrivateKey()), secrets: [], revoked: [] }
}

/** @internal */
export function withPresets(record: AccessRecord, { privateKey, secrets = [] }: Presets): AccessRecord {
  const presets = secrets.filter(({ sha256 }) => !record.revoked.includes(sha256))
  const own = record.secrets.filter(
    ({ isPreset, name, sha256 }) =>
      isPreset !== true && !presets.some(each => each.name === name || each.sha256 === sha256),
  )
  const isNew =
    privateKey !== undefined &&
    ![pinOfKey(record.key.privateKey), ...record.revoked].includes(pinOfKey(privateKey))
  return { ...record, key: isNew ? certify(privateKey) : record.key, secrets: [...presets, ...own] }
}

/** Names what `withPresets` leaves out, because an operator has revoked it. @internal */
export function revokedPresets({ revoked }: AccessRecord, { privateKey, secrets = [] }: Presets): string[] {
  return [
    ...(privateKey !== undefined && revoked.includes(pinOfKey(privateKey))
      ? ['the key in CONCLAVE_HUB_KEY']
      : []),
    ...secrets
      .filter(({ sha256 }) => revoked.includes(sha256))
      .map(({ name }) => `the secret '${name}' in CONCLAVE_HUB_ACCESS`),
  ]
}

/** Throws `UsageError`. @internal */
export function addSecret(record: AccessRecord, grant: HubGrant, secret: string): AccessRecord {
  const problem = problemOfGrant(grant)
  if (problem !== undefined) throw new UsageError(`a secret ${problem}`)
  if (record.secrets.some(({ name }) => name === grant.name))
    throw new UsageError(`the hub has a secret '${grant.name}' already: revoke it, or choose another name`)
  return { ...record, secrets: [...record.secrets, { ...grant, sha256: hashOfToken(secret) }] }
}

/** Throws `UsageError`. @internal */
export function revokeSecret(record: AccessRecord, name: string): AccessRecord {
  const secret = record.secrets.find(each => each.name === name)
  const names = record.secrets.map(each => each.name).join(', ') || 'none'
  if (secret === undefined) throw new UsageError(`the hub has no secret of that name; it has ${names}`)
  const revoked = secret.isPreset === true ? [...record.revoked, secret.sha256] : record.revoked
  const withdrawn = [...(record.withdrawn ?? []), secret.sha256].slice(-MAX_WITHDRAWN)
  return { ...record, secrets: record.secrets.filter(each => each !== secret), revoked, withdrawn }
}

/** A second call keeps the prepared key, because URLs may name it already. @internal */
export function prepareKey(record: AccessRecord): AccessRecord {
  return { ...record, nextKey: record.nextKey ?? certify(newPrivateKey()) }
}

/** Throws `UsageError`. @internal */
export function rotateKey({ key, nextKey, ...record }: AccessRecord): AccessRecord {
  if (nextKey === undefined)
    throw new UsageError(
      "the hub has no next key: run 'conclave hub key prepare', and give its pins to all applications first",
    )
  return { ...record, key: nextKey, revoked: [...record.revoked, pinOfKey(key.privateKey)] }
}

/** @internal */
export function pinsOf({ key, nextKey }: AccessRecord): string[] {
  return [key, nextKey ?? []].flat().map(({ privateKey }) => pinOfKey(privateKey))
}

/** What a new URL names. @internal */
export function endpointsOf({ address, also = [] }: AccessRecord): Endpoint[] {
  return [address!, ...also]
}
