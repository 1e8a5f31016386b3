// The znodes of a service's shards. docs/reference/rules/formats.md describes them. The folder itself holds the assignment, and it
// has the children `partitions` and `lock`, like the folder of a `Partitioner`.

import { acceptFormat, isCount, isRecord, parseJson, UsageError } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { SERVICE_SHARDS_ROOT } from '@conclave/recipes'
import { folderOf, identityOfError, type ErrorIdentity } from '../problems/problem-record.ts'
import type { Address } from '../provider/service-request.ts'
import { decodeAddress } from '../service/leader-address.ts'
import { isShardCount } from './shard-key.ts'

const FORMAT = 1
const MAX_PROCESS_CHARS = 300

const STATES = ['ready', 'trial', 'unready', 'draining', 'leaving'] as const

export interface ShardPaths {
  readonly folder: string
  readonly settings: string
  readonly members: string
  /** Has one persistent child for each shard whose last load has failed. */
  readonly failures: string
  /** Exists from `conclave stop` until the next member joins. */
  readonly stopped: string
}

/** What the assignment depends on. */
export interface MemberStatus {
  /** `trial` includes the start under an agent. A `draining` replica will soon be `leaving`, which gives up its shards in any case. */
  readonly state: (typeof STATES)[number]
  /** Whether it has been ready for `SETTLE_MS`, by its own clock. */
  readonly isSettled?: boolean | undefined
  /** The interval of its failing check. Absent while it recovers, or is busy. */
  readonly intervalMs?: number | undefined
  /** Whether it is unready, and its own loads may be the cause. It then keeps its shards. */
  readonly isBusy?: boolean | undefined
  /** How many shards a planned move may leave it with. The number grows as they load. Without it, moves are not paced. */
  readonly quota?: number | undefined
  /** The member that replaces this one in a restart. */
  readonly successor?: string | undefined
  /** Its shards that another member should try, because their loads throw or hang. */
  readonly failing?: readonly number[] | undefined
}

export interface MemberRecord extends MemberStatus {
  /** `host:pid`. */
  readonly process: string
  /** Names the mark that the member leaves when it stops serving. Absent if the member had no session when it wrote the record. */
  readonly session?: string | undefined
  /** How long its slowest successful load has taken, rounded up to a second. */
  readonly slowestLoadMs?: number | undefined
  /** `id` is the ID of its instance in the registry. */
  readonly address: Address & { readonly id: string }
}

export interface FailureRecord {
  readonly process: string
  readonly error: ErrorIdentity
}

export function shardPathsOf(serviceName: string): ShardPaths {
  const folder = folderOf(serviceName, SERVICE_SHARDS_ROOT)
  const [settings, members, failures] = ['settings', 'members', 'failures'].map(name =>
    childPath(folder, name),
  )
  return {
    folder,
    settings: settings!,
    members: members!,
    failures: failures!,
    stopped: childPath(folder, 'stopped'),
  }
}

export function lockOf({ folder }: ShardPaths, shard: number): string {
  return `${folder}/partitions/${shard}`
}

/** An ephemeral znode. It shows that a member has left on purpose, and that its process still has its session. */
export function formerMarkOf({ folder }: ShardPaths, session: string): string {
  return `${folder}/former-${session}`
}

export function encodeSettings(count: number): string {
  return JSON.stringify({ format: FORMAT, count })
}

/** Returns the count. Throws `NewerFormatError` and `UsageError`. */
export function decodeSettings(data: Uint8Array | null, path: string): number {
  const settings = acceptFormat(parseJson(data), FORMAT, path)
  if (isRecord(settings) && isShardCount(settings['count'])) return settings['count']
  throw new UsageError(
    `${path} does not contain a number of shards: restore it, or set it to {"format":1,"count":N}`,
  )
}

export function encodeMember({ address: { id, address, port, sslPort }, ...rest }: MemberRecord): string {
  return JSON.stringify({ format: FORMAT, id, address, port, sslPort, ...rest })
}

/** Returns `undefined` for a newer format, and for the data of other programs. */
export function decodeMember(data: Uint8Array | null): MemberRecord | undefined {
  const {
    format,
    id,
    process,
    session,
    state,
    isSettled,
    intervalMs,
    isBusy,
    quota,
    successor,
    failing,
    slowestLoadMs,
  } = fieldsOf(data)
  const address = decodeAddress(data)
  if (format !== FORMAT || address === undefined || typeof process !== 'string') return undefined
  return {
    process: process.slice(0, MAX_PROCESS_CHARS),
    session: typeof session === 'string' ? session : undefined,
    address: { ...address, id: String(id) },
    state: STATES.find(known => known === state) ?? 'unready',
    isSettled: isSettled === true,
    intervalMs: typeof intervalMs === 'number' ? intervalMs : undefined,
    isBusy: isBusy === true,
    quota: isCount(quota) ? quota : undefined,
    successor: typeof successor === 'string' ? successor : undefined,
    failing: Array.isArray(failing) ? failing.filter(isCount) : undefined,
    slowestLoadMs: isCount(slowestLoadMs) ? slowestLoadMs : undefined,
  }
}

export function encodeFailure(record: FailureRecord): string {
  return JSON.stringify({ format: FORMAT, ...record })
}

export function decodeFailure(data: Uint8Array | null): FailureRecord | undefined {
  const { format, process, error } = fieldsOf(data)
  if (format !== FORMAT || typeof process !== 'string') return undefined
  return { process: process.slice(0, MAX_PROCESS_CHARS), error: identityOfError(error) }
}

/** Returns the shards that the children of `failures` name, in ascending order. */
export function shardsAmong(names: readonly string[], count: number): number[] {
  return names
    .map(Number)
    .filter(shard => isCount(shard) && shard < count)
    .sort((a, b) => a - b)
}

function fieldsOf(data: Uint8Array | null): Readonly<Record<string, unknown>> {
  const record = parseJson(data)
  return isRecord(record) ? record : {}
}
