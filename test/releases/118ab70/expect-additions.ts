import { deferred } from '@conclave/core'
import { expect } from 'vitest'
import { runConclave } from '../../support/conclave.ts'
import { expectAdditions as expectEarlierAdditions } from '../25b5bb7/expect-additions.ts'
import { urlOf } from '../data/hub-access.mjs'
import { connectAs } from '../expect-cluster.ts'

/** Checks what the releases from 0.6.0 to 0.9.0 were the first to store. */
export async function expectAdditions(addresses: readonly string[], source: string): Promise<void> {
  // Backups leave topics out.
  if (source !== 'backup') await expectTopic(addresses)
  await expectEarlierAdditions(addresses, source)
}

/** The topic must continue its log. A client that cannot read a log replaces it. */
async function expectTopic(addresses: readonly string[]): Promise<void> {
  const { stdout } = await runConclave(['topics', '--json', '--connect', urlOf('operator', addresses)])
  expect(JSON.parse(stdout)).toMatchObject([{ name: 'products', published: 2 }])
  await using app = await connectAs('app', addresses)
  const [topic, received] = [app.topic('products'), deferred<unknown>()]
  await topic.subscribe(received.resolve, { onMissed: received.resolve })
  await topic.publish('today')
  expect(await received.promise).toBe('today')
  expect((await app.zk.getChildren('/topics/products/log')).children).toHaveLength(3)
}
