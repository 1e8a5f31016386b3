import type { ZooKeeper } from '@conclave/client'
import type { ShardSummary } from '@conclave/discovery'
import { count } from '@conclave/host/base/wording'
import { shown, type Shown } from '../terminal/shown.ts'

export async function listShards(zk: ZooKeeper, signal?: AbortSignal): Promise<ShardSummary[]> {
  const { readShardSummaries } = await import('@conclave/discovery')
  return readShardSummaries(zk, signal)
}

export function describeShards(services: readonly ShardSummary[] = []): readonly Shown[] {
  return services.flatMap(({ service, count: total, ownerless, replicas }) => [
    shown`shards   ${service}  ${String(total)}${ownerless === 0 ? '' : `, ${ownerless} without an owner`}`,
    ...replicas.map(
      ({ process, address, state, shards }) =>
        shown`  ${process}  ${address}  ${count(shards, 'shard')}${state === 'ready' ? '' : `  ${state}`}`,
    ),
  ])
}
