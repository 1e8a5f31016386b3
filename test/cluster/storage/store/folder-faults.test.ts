import { mkdirSync } from 'node:fs'
import { nodePlatform, type Platform } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { NODE } from '../../support/shelved-scene.ts'
import { TaskCluster } from '../../support/task-cluster.ts'

/** `faultAt` returns the code of the error for a path, if any. */
function platformWith(faultAt: (path: string) => string | false): Platform {
  const disk = new Proxy(nodePlatform.disk, {
    get:
      (real, method) =>
      (path: string, ...rest: unknown[]) => {
        const code = faultAt(path)
        if (code !== false) return Promise.reject(Object.assign(new Error(code), { code }))
        return Reflect.get(real, method).call(real, path, ...rest)
      },
  })
  return { ...nodePlatform, disk }
}

test('folder store - a leader whose folder vanishes resigns despite its priority, and leads again when it is alone', async () => {
  await using scene = await TaskCluster.start()
  const store = scene.path('store')
  let isGone = false
  await scene.cluster.store.set(store)
  const platform = platformWith(path => isGone && path.startsWith(store) && 'ENOENT')
  const first = await scene.join({ ...NODE, platform, priority: 5 })
  await eventually(() => first.role === 'leader')
  const second = await scene.join(NODE)
  isGone = true
  const task = await first.cluster.queue('q').add('lengthOf', 'x'.repeat(300_000))
  await eventually(() => second.role === 'leader')
  expect(await task.result()).toBe(300_000)
  await second.close()
  await eventually(() => first.role === 'leader')
})

test('folder store - a flow whose large step cannot be read frees its slot, and keeps its only attempt', async () => {
  await using scene = await TaskCluster.start()
  const [store, queue] = [scene.path('store'), scene.cluster.queue('q')]
  let isBroken = false
  await scene.cluster.store.set(store)
  const platform = platformWith(
    path => isBroken && path.startsWith(store) && path.includes('/values/') && 'EIO',
  )
  const first = await scene.join(NODE)
  const flow = await queue.add('parks', { trace: scene.path('trace') }, { attempts: 1 })
  await eventually(async () => (await flow.info()).steps?.some(({ name }) => name === 'go'))
  await first.close()
  isBroken = true
  mkdirSync(scene.path('other-host'))
  await scene.join({ ...NODE, slots: 1, platform, valuesFolder: scene.path('other-host') })
  await flow.send('go', 1)
  await eventually(async () => JSON.stringify(await flow.info()).includes('not available: EIO'))
  expect(await (await queue.add('echo', 2)).result()).toBe(2)
  isBroken = false
  expect(await flow.result()).toEqual([300_000, 300_001, [1, 2, 3], 1])
})
