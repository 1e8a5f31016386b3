import type { ZooKeeper } from '@conclave/client'
import { codeOf, formatEndpoint, orAborted } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { ifReadable, SERVICE_SHARDS_ROOT } from '@conclave/recipes'
import { serviceOfFolder } from '../problems/problem-record.ts'
import { endpointOf } from '../provider/service-request.ts'
import { ShardMapReader } from './shard-map.ts'
import {
  decodeFailure,
  decodeSettings,
  shardPathsOf,
  shardsAmong,
  type FailureRecord,
  type MemberStatus,
} from './shard-records.ts'

const MAX_SERVICES = 100
const MAX_FAILURE_RECORDS = 3

/** How the shards of one service are divided. @internal */
export interface ShardSummary {
  /** The name, or the path of a service outside `/services`. */
  readonly service: string
  readonly count: number
  /** How many shards have no owner, or an owner that cannot load them. 0 while an operator has stopped the program. */
  readonly ownerless: number
  /** Oldest first. */
  readonly replicas: readonly ShardShare[]
}

/** @internal */
export interface ShardShare {
  /** `host:pid`. */
  readonly process: string
  /** `host:port`. */
  readonly address: string
  readonly state: Exclude<MemberStatus['state'], 'leaving'>
  /** Leaves out the shards that it cannot load. */
  readonly shards: number
}

/** The shards of a service that stay without an owner. */
export interface ShardOutage {
  readonly service: string
  /** In ascending order. */
  readonly shards: readonly number[]
  /** Why the first of these shards fail to load. Absent if the service has no member. */
  readonly failures: readonly FailureRecord[] | undefined
}

/** Lists up to 100 services with shards. Takes one read if there is none. @internal */
export function readShardSummaries(zk: ZooKeeper, signal?: AbortSignal): Promise<ShardSummary[]> {
  return forEachService(zk, signal, async service => {
    const paths = shardPathsOf(service)
    const [map, failing] = await Promise.all([
      new ShardMapReader(zk, paths).read(),
      childrenOf(zk, paths.failures),
    ])
    const { count } = map
    if (count === undefined) return undefined
    const broken = new Set(shardsAmong(failing, count))
    const owners = Array.from({ length: count }, (_, shard) =>
      broken.has(shard) ? undefined : map.ownerOf(shard),
    )
    const owned = (name: string | undefined): number => owners.filter(owner => owner === name).length
    const replicas = [...map.members].map(([name, { process, address, state }]) => ({
      process,
      address: formatEndpoint(endpointOf(address)),
      state: state === 'leaving' ? 'draining' : state,
      shards: owned(name),
    }))
    const isStopped = replicas.length === 0 && (await zk.exists(paths.stopped)) !== null
    return { service, count, ownerless: isStopped ? 0 : owned(undefined), replicas }
  })
}

/** A shard that moves is no outage. The cost does not grow with the number of shards. */
export function readShardOutages(zk: ZooKeeper, signal: AbortSignal | undefined): Promise<ShardOutage[]> {
  return forEachService(zk, signal, async service => {
    const paths = shardPathsOf(service)
    const [settings, members, failing] = await Promise.all([
      zk.getData(paths.settings),
      zk.exists(paths.members),
      childrenOf(zk, paths.failures),
    ])
    const count = decodeSettings(settings.data, paths.settings)
    if ((members?.numChildren ?? 0) === 0) {
      if ((await zk.exists(paths.stopped)) !== null) return undefined
      return { service, shards: Array.from({ length: count }, (_, shard) => shard), failures: undefined }
    }
    const shards = shardsAmong(failing, count)
    const read = (shard: number) => ifReadable(zk.getData(childPath(paths.failures, String(shard))))
    const znodes = await Promise.all(shards.slice(0, MAX_FAILURE_RECORDS).map(read))
    const failures = znodes.flatMap(znode => decodeFailure(znode?.data ?? null) ?? [])
    return failures.length === 0 ? undefined : { service, shards, failures }
  })
}

/** Skips each folder that this client may not read or cannot decode. */
async function forEachService<Result>(
  zk: ZooKeeper,
  signal: AbortSignal | undefined,
  read: (service: string) => Promise<Result | undefined>,
): Promise<Result[]> {
  const skip = (error: unknown): undefined => {
    if (codeOf(error) !== 'USAGE' && codeOf(error) !== 'NEWER_FORMAT') throw error
  }
  const folders = (await orAborted(childrenOf(zk, SERVICE_SHARDS_ROOT), signal)).slice(0, MAX_SERVICES)
  const reading = Promise.all(folders.map(folder => ifReadable(read(serviceOfFolder(folder))).catch(skip)))
  return (await orAborted(reading, signal)).filter(result => result !== undefined)
}

async function childrenOf(zk: ZooKeeper, path: string): Promise<string[]> {
  return [...((await ifReadable(zk.getChildren(path)))?.children ?? [])].sort()
}
