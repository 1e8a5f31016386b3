// The compiler checks this file. Nothing runs it.

import type { ClusterClient, ClusterConnection, ClusterNode, ClusterWithTopics } from '@conclave/cluster'
import type { OwnedShard, Service, ShardedService, Shards, StreamingService } from '@conclave/discovery'
import { expectTypeOf } from 'vitest'
import { z } from 'zod'

declare const cluster: ClusterConnection
const unused = (): never => {
  throw new Error('a stub')
}

/** It has exactly the members of 0.7.0. */
const stub: Service = {
  name: 'shop',
  register: unused,
  fetch: unused,
  fetchAll: unused,
  fetchLeader: unused,
  lead: unused,
  asLeader: unused,
}
export const connection: ClusterConnection = {
  ...cluster,
  service: (name, options) => ({ ...stub, name: name + String(options?.format) }),
}
export class Connection implements Pick<ClusterConnection, 'service'> {
  service(): Service {
    return stub
  }
}
export const mocked: ReturnType<ClusterConnection['service']> = stub
export const services: Service[] = ['a', 'b'].map(name => cluster.service(name, { format: 'spring' }))

/** These have exactly the members of 0.8.0. */
declare const lease: Omit<OwnedShard<never>, 'moveSignal'>
const shardsStub: Shards<never> = {
  count: 1,
  shardOf: unused,
  serve: unused,
  asOwner: async (_, work) => work(lease),
}
const shardedStub: ShardedService = { ...stub, shards: () => shardsStub, fetchOwner: unused }
export const sharded: ClusterConnection = { ...cluster, service: () => shardedStub }
export const oldRooms: ShardedService = cluster.service('rooms')

const rooms = cluster.service('rooms')
expectTypeOf(rooms).toEqualTypeOf<StreamingService>()
export const oldShards: Shards<number> = rooms.shards(1, async () => 7, {
  unload: ({ state }) => expectTypeOf(state).toEqualTypeOf<number>(),
})
const shards = rooms.shards(64, async ({ shard }) => new Map([['room', shard]]))
expectTypeOf(shards.asOwner('room', ({ state }) => state)).toEqualTypeOf<Promise<Map<string, number>>>()
expectTypeOf(shards.asOwner('room', async ({ fencingToken }) => fencingToken)).toEqualTypeOf<
  Promise<bigint>
>()
// @ts-expect-error -- a key is a string
void rooms.fetchOwner(42, '/')

declare const node: ClusterNode
declare const withTopics: ClusterWithTopics
export const withoutTopics: ClusterNode = { ...node, cluster: cluster as Omit<ClusterWithTopics, 'topic'> }
export const whole: ClusterClient = withTopics
const prices = withTopics.topic('prices', { schema: z.string().transform(Number) })
void prices.subscribe(price => expectTypeOf(price).toEqualTypeOf<number>(), { onMissed() {} })
// @ts-expect-error -- a publisher passes the schema's input
void prices.publish(42)
// @ts-expect-error -- onMissed is required
void prices.subscribe(() => {}, {})
