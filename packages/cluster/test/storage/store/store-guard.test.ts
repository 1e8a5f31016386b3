import { silentLogger } from '@conclave/core'
import { expect, test } from 'vitest'
import type { ClusterStore } from '../../../src/storage/store/cluster-store.ts'
import { StoreGuard } from '../../../src/storage/store/store-guard.ts'
import { MEMORY_URL, MemoryStore } from '../../support/memory-store.ts'
import { StoreScene } from './store-scene.ts'

const NEVER = new AbortController().signal

async function guardOf(scene: StoreScene, store: ClusterStore): Promise<StoreGuard & AsyncDisposable> {
  const { zk, coordination } = scene
  const guard = new StoreGuard({
    zk,
    layout: coordination.layout,
    logger: silentLogger,
    store,
    canLead: true,
  })
  await scene.passing(guard.start())
  return Object.assign(guard, { [Symbol.asyncDispose]: () => guard.close() })
}

test.each([
  ['fails', { fail: true }],
  ['hangs', { delayMs: 3_600_000 }],
])('store - a node may lead while the store %s', async (_, fault) => {
  await using scene = await StoreScene.start(MEMORY_URL)
  Object.assign(scene.memory, fault)
  await using guard = await guardOf(scene, scene.connect())
  expect((await scene.passing(guard.permission(NEVER))).aborted).toBe(false)
})

test(
  'store - a node that sees another store gives up its candidacy until it finds the store',
  { tags: ['ci'] },
  async () => {
    await using scene = await StoreScene.start()
    const { zk, coordination } = scene
    const other = new MemoryStore(coordination.simulated.clock)
    const store = other.connect({ zk, layout: coordination.layout, platform: zk.platform })
    await using guard = await guardOf(scene, store)
    const permission = await guard.permission(NEVER)
    await scene.passing(scene.control.set(MEMORY_URL))
    await scene.until(() => permission.aborted, 'the refusal')
    let next: AbortSignal | undefined
    void guard.permission(NEVER).then(signal => (next = signal))
    other.fail = true
    await scene.advance(20_000)
    expect(next).toBeUndefined()
    expect(store.meter.report()).toMatchObject({
      location: MEMORY_URL,
      refusesToLead: true,
      trouble: expect.stringContaining("is missing or empty on this host, so it is not the cluster's store"),
    })
    other.fail = false
    for (const [key, data] of scene.memory.objects) other.objects.set(key, data)
    await scene.until(() => next !== undefined, 'the permission')
    expect([next!.aborted, store.meter.report().trouble]).toEqual([false, undefined])
  },
)

test('store - a node that waits for the first answer goes on waiting after a refusal', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  scene.memory.lose('identity')
  scene.memory.delayMs = 500
  await using guard = await guardOf(scene, scene.connect())
  expect(await Promise.race([guard.permission(NEVER), scene.advance(2_000)])).toBeUndefined()
})
