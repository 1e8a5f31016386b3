// @module-tag bullmq
// @module-tag redis

import { beforeAll, expect, test } from 'vitest'
import { hubScene } from '../../hub/support/scene.ts'
import { ROWS } from './rows.ts'
import { bullScene, conclaveScene, startRedis } from './scenes.ts'

let redis: Awaited<ReturnType<typeof startRedis>>
let hub: Awaited<ReturnType<typeof hubScene>>

beforeAll(async () => {
  redis = await startRedis()
  hub = await hubScene()
  return () => Promise.all([redis.close(), hub[Symbol.asyncDispose]()])
})

for (const [at, [title, row]] of Object.entries(ROWS).entries()) {
  test(`in BullMQ - ${title}`, async () => {
    await using scene = await bullScene(redis.port, `row-${at}`)
    expect(await row.bullmq(scene)).toEqual(row.sees)
  })

  test(`in Conclave - ${title}`, async () => {
    await using scene = await conclaveScene(hub.url, `row-${at}`)
    expect(await row.conclave(scene)).toEqual(row.seesInConclave ?? row.sees)
  })
}
