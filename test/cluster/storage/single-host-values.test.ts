import { randomBytes } from 'node:crypto'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { all, TaskCluster } from '../support/task-cluster.ts'

const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 2, threads: 1 }
const COPIES = '/conclave/default/value-copies'
const LARGE = randomBytes(225_000).toString('base64')

const joinWith = (scene: TaskCluster, disk: string) => scene.join({ ...NODE, valuesFolder: scene.path(disk) })
const copiesOn = async ({ cluster }: TaskCluster) => (await cluster.zk.exists(COPIES))?.numChildren ?? 0

test('large values on a single host - survive the replacement of its container, and then leave the servers', async () => {
  await using scene = await TaskCluster.start()
  const first = await joinWith(scene, 'old')
  const queue = scene.cluster.queue('q')
  const ended = await queue.add('echo', LARGE, { retentionMs: 3_600_000 })
  await ended.result()
  await queue.pause()
  const waiting = await queue.add('echo', LARGE)
  const job = await scene.cluster.submit('echo', [LARGE.repeat(4)], { needs: ['later'] })
  await first.close()
  rmSync(scene.path('old'), { recursive: true })

  await scene.join({ ...NODE, valuesFolder: scene.path('new'), labels: ['later'] })
  await queue.configure({ isPaused: false, retentionMs: 1_000 })
  expect((await waiting.result()) === LARGE).toBe(true)
  expect((await ended.result()) === LARGE).toBe(true)
  expect((await all(job.results()))[0]!.value === LARGE.repeat(4)).toBe(true)
  await job.remove()
  await eventually(() =>
    waiting.info().then(
      () => false,
      () => true,
    ),
  )
  // A new node sweeps at once. Only the result of the first task is still kept.
  await joinWith(scene, 'new')
  await eventually(async () => (await copiesOn(scene)) === 1)
})

test('large input that only the servers have - is in a backup, and the restored cluster survives its host, too', async () => {
  await using scene = await TaskCluster.start()
  const first = await joinWith(scene, 'old')
  await scene.cluster.queue('q').pause()
  const { id } = await scene.cluster.queue('q').add('echo', LARGE)
  await first.close()
  rmSync(scene.path('old'), { recursive: true })
  const saved = await scene.cluster.backup(scene.path('backup'), { valuesFolder: scene.path('old') })
  expect(saved).toMatchObject({ largeValues: 1, damagedValues: 0 })

  for (const isRunning of [false, true]) {
    await using target = await TaskCluster.start()
    const node = isRunning ? await joinWith(target, 'lost') : undefined
    await target.cluster.restore(scene.path('backup'), { valuesFolder: target.path('lost') })
    expect(await copiesOn(target)).toBe(1)
    await node?.close()
    rmSync(target.path('lost'), { recursive: true })
    await joinWith(target, 'new')
    await target.cluster.queue('q').resume()
    expect((await target.cluster.task(id).result()) === LARGE).toBe(true)
  }
})

test('large input on a single host - makes room on the servers, and is accepted without it', async () => {
  await using scene = await TaskCluster.start()
  await joinWith(scene, 'disk')
  const { zk } = scene.cluster
  const queue = scene.cluster.queue('q', { waitMs: 3_000, defaults: { delayMs: 86_400_000 } })
  const first = await queue.add('echo', LARGE)
  // A job's copy takes all room but a little, so one input fits, and two do not.
  const job = await scene.cluster.submit('echo', [1])
  await zk.create(`${COPIES}/${job.id}.${'0'.repeat(64)}.${64 * 2 ** 20 - 300_000}`)
  await first.cancel()
  await eventually(
    async () => (await zk.getChildren('/conclave/default/queues/producers')).children.length === 1,
  )
  const copies = async () => (await zk.getChildren(COPIES)).children.toSorted()
  const before = await copies()
  await queue.add('echo', LARGE)
  const after = await copies()
  expect(after).toHaveLength(2)
  expect(after).not.toEqual(before)
  await queue.add('echo', LARGE)
  expect(await copies()).toEqual(after)
  expect(await queue.stats()).toMatchObject({ delayed: 2 })
})

test('damaged file of a large value - is named, and another copy is used', async () => {
  await using scene = await TaskCluster.start()
  await joinWith(scene, 'disk')
  const queue = scene.cluster.queue('q')
  await queue.pause()
  const task = await queue.add('echo', LARGE)
  const name = readdirSync(scene.path('disk'), { recursive: true }).find(each =>
    String(each).includes('input-'),
  )
  writeFileSync(join(scene.path('disk'), String(name)), 'AAAAAAAA', { flag: 'r+' })
  await queue.resume()
  expect((await task.result()) === LARGE).toBe(true)
  expect(scene.logs).toContainEqual(
    expect.objectContaining({ message: 'a large value on this host is damaged' }),
  )
})
