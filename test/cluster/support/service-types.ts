// The compiler checks this file. Nothing runs it.

import type { ClusterClient, ClusterNode } from '@conclave/cluster'
import type { Service, Shards } from '@conclave/discovery'
import { expectTypeOf } from 'vitest'
import { z } from 'zod'

declare const cluster: ClusterClient
export const services: Service[] = ['a', 'b'].map(name => cluster.service(name, { format: 'spring' }))

const rooms = cluster.service('rooms')
expectTypeOf(rooms).toEqualTypeOf<Service>()
export const numbers: Shards<number> = rooms.shards(1, async () => 7, {
  unload: ({ state }) => expectTypeOf(state).toEqualTypeOf<number>(),
})
const shards = rooms.shards(64, async ({ shard }) => new Map([['room', shard]]))
expectTypeOf(shards.asOwner('room', ({ state }) => state)).toEqualTypeOf<Promise<Map<string, number>>>()
expectTypeOf(shards.asOwner('room', async ({ fencingToken }) => fencingToken)).toEqualTypeOf<
  Promise<bigint>
>()
expectTypeOf(shards.asOwner('room', ({ moveSignal }) => moveSignal)).toEqualTypeOf<Promise<AbortSignal>>()
// @ts-expect-error -- a key is a string
void rooms.fetchOwner(42, '/')

declare const node: ClusterNode
expectTypeOf(node.cluster).toEqualTypeOf<ClusterClient>()
const prices = cluster.topic('prices', { schema: z.string().transform(Number) })
void prices.subscribe(price => expectTypeOf(price).toEqualTypeOf<number>(), { onMissed() {} })
// @ts-expect-error -- a publisher passes the schema's input
void prices.publish(42)
// @ts-expect-error -- onMissed is required
void prices.subscribe(() => {}, {})
