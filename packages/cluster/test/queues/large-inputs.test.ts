import { expect, test } from 'vitest'
import { MAX_INLINE_BYTES } from '../../src/storage/values/value-reference.ts'
import { startScene } from '../support/queues/scene.ts'

const LARGE = 'x'.repeat(MAX_INLINE_BYTES)

test('large input - is refused as such if no node can keep it, although its queue has room', async () => {
  await using scene = await startScene(1)
  await expect(scene.pass(scene.queue.add('work', LARGE))).rejects.toMatchObject({
    name: 'InvalidInputError',
    message: expect.stringContaining(`has ${LARGE.length + 2} characters`) as string,
  })
})

test('large input - is not stored if the servers refuse the znode that protects it', async () => {
  await using scene = await startScene(1)
  const { zk, layout } = scene.world
  await zk.setAcl(layout.queues.producers, [{ scheme: 'world', id: 'anyone', perms: 1 }])
  await expect(scene.pass(scene.queue.add('work', LARGE))).rejects.toMatchObject({ code: 'NO_AUTH' })
})
