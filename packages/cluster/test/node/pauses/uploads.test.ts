// @module-tag ci

import '../../support/pauses/virtual-modules.ts'
import { expect, test } from 'vitest'
import { World } from '../../support/pauses/world.ts'

test('pauses - an add that waits for room succeeds, although its large input is swept during a pause', async () => {
  await using world = await World.start()
  const run = async () => {
    const node = await world.join('node', () => ({ size: (text: string) => text.length }))
    const queue = node.cluster.queue('full')
    await queue.pause()
    await queue.add('size', 'x'.repeat(70_000))
    await queue.configure({ maxBytes: 65_536 })
    const script = await world.connect('script')
    const adding = script.queue('full', { waitMs: 600_000 }).add('size', 'x'.repeat(400_000))
    await world.sleep(2_500)
    const copies = async () => (await node.zk.exists('/conclave/test/value-copies'))!.numChildren
    expect(await copies()).toBe(1)
    world.processes.get('script')!.freeze()
    await world.sleep(150_000)
    expect(await copies()).toBe(0)
    await queue.configure({ maxBytes: null })
    await queue.resume()
    await world.processes.get('script')!.thaw()
    const { id } = await adding
    await script.close()
    return node.cluster.task(id).result()
  }
  expect(await world.passing(run())).toBe(400_000)
})
