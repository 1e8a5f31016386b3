import { createServer } from 'node:http'
import { deferred } from '@conclave/core'
import { startAgent } from 'conclave'
import { expect } from 'vitest'
import { expectAdditions as expectEarlierAdditions } from '../1b21cb6/expect-additions.ts'
import { urlOf } from '../data/hub-access.mjs'
import { connectAs } from '../expect-cluster.ts'

/** Checks what the releases from 0.6.0 to 0.8.0 were the first to store. */
export async function expectAdditions(addresses: readonly string[], source: string): Promise<void> {
  await expectEarlierAdditions(addresses, source)
  // A backup of 0.8.0 has neither restarts nor stops.
  if (source !== 'backup') await expectStoppedProgram(addresses)
  await expect(ownLastShard(addresses, 8)).rejects.toThrow('4 shards')
  expect(await ownLastShard(addresses, 4)).toBe(3)
}

async function expectStoppedProgram(addresses: readonly string[]): Promise<void> {
  await using cluster = await connectAs('operator', addresses)
  const { programs } = await cluster.status()
  expect(programs.filter(({ isStopped }) => isStopped)).toMatchObject([{ name: 'web', desired: 0 }])
  await using _agent = await startAgent({
    connect: urlOf('app', addresses),
    name: 'web',
    nodes: 1,
    command: ['true'],
  })
  const warnings: string[] = []
  await cluster.restart({ name: 'web', onWarning: warning => warnings.push(warning) })
  expect(warnings).toContainEqual(expect.stringContaining('writer took part in an earlier restart'))
}

/** Loads the shard that has failed in the release. */
async function ownLastShard(addresses: readonly string[], count: number): Promise<unknown> {
  await using app = await connectAs('app', addresses)
  const rooms = app.service('rooms')
  const loaded = deferred()
  const shards = rooms.shards(count, ({ shard }) => (shard === 3 && loaded.resolve(), shard))
  await rooms.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
  await Promise.race([shards.serve(), loaded.promise])
  return await shards.asOwner('user-42', ({ state }) => state)
}
