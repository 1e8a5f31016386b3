import { silentLogger } from '@conclave/core'
import { expect, test } from 'vitest'
import { probeStore } from '../../../src/storage/store/store-probe.ts'
import { StoreWatch } from '../../../src/storage/store/store-watch.ts'
import { MEMORY_URL, MemoryStore } from '../../support/memory-store.ts'
import { StoreScene } from './store-scene.ts'

const ALL = 'get put list delete'

test.for([
  [ALL, '', true],
  ['get', '', true],
  ['put', '', true],
  ['delete', '', true],
  ['hang', '', true],
  ['get delete', 'delete', true],
  ['', '', false],
  [ALL, ALL, false],
  ['hang', 'hang', false],
  ['put', 'put', false],
  ['put delete', 'get', false],
] as const)(
  "store - with the faults '%s', and '%s' at a candidate, a leader resigns: %s",
  { tags: ['ci'] },
  async ([own, theirs, resigns]) => {
    await using scene = await StoreScene.start(MEMORY_URL)
    const { zk, coordination } = scene
    const [store, other] = [own, theirs].map(faults => {
      const view = new MemoryStore(coordination.simulated.clock)
      for (const [key, data] of scene.memory.objects) view.objects.set(key, data)
      view.fail = ({ type }) => faults.includes(type)
      view.delayMs = faults === 'hang' ? 3_600_000 : 0
      return view.connect({ zk, layout: coordination.layout, platform: zk.platform })
    })
    let hasResigned = false
    const leaving = new AbortController()
    const running = new StoreWatch({
      store,
      logger: silentLogger,
      wantedUrl: undefined,
      hasValueStore: false,
      askCandidates: async (place, probe) => new Map([['other', await probeStore(other, place, probe)]]),
      resign: () => (hasResigned = true),
    })
      .run(leaving.signal)
      .catch(() => {})
    await store.meter.watch(() => Promise.reject(new Error('refused'))).catch(() => {})
    await scene.advance(30_000)
    expect([hasResigned, store.meter.report().trouble]).toEqual([resigns, own === '' ? undefined : 'refused'])
    leaving.abort()
    await scene.passing(running)
  },
)

test('store - the option needs a bucket that can delete, and the attempts leave one object', async () => {
  await using scene = await StoreScene.start()
  scene.memory.fail = ({ type }) => type === 'delete'
  const term = await scene.lead({ storeUrl: MEMORY_URL })
  await scene.advance(20_000)
  expect([term.obstacle, scene.memory.objects.size]).toEqual([
    expect.stringContaining('to delete an object'),
    1,
  ])
  scene.memory.fail = false
  await scene.until(() => term.isOpen, 'the store')
})
