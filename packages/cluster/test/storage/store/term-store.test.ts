// @module-tag ci

import { codeOf } from '@conclave/core'
import { expect, test } from 'vitest'
import { REQUEST_MS } from '../../../src/storage/store/cluster-store.ts'
import { valueObjectOf } from '../../../src/storage/store/object-names.ts'
import { SLOW_MS } from '../../../src/storage/store/retries.ts'
import { FIRST_SWEEP_MS } from '../../../src/storage/store/term-store.ts'
import { SWEEP_MS } from '../../../src/storage/store/value-sweep.ts'
import { CHANGED, MISSING } from '../../../src/base/znodes/damage.ts'
import { DeposedError } from '../../../src/base/znodes/deposed-error.ts'
import { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import { concat, hashOf, StoredValues } from '../../../src/storage/values/stored-values.ts'
import { MEMORY_URL } from '../../support/memory-store.ts'
import { StoreScene } from './store-scene.ts'

const PAGE = Buffer.from('a page')

test('store - without a setting it is closed, and sends no request', async () => {
  await using scene = await StoreScene.start()
  const term = await scene.lead()
  term.sweep(new Set())
  await scene.advance(2 * FIRST_SWEEP_MS)
  expect([term.isOpen, term.isClosing, term.trouble, scene.memory.requests]).toEqual([
    false,
    false,
    undefined,
    [],
  ])
  await scene.passing(scene.control.set(MEMORY_URL))
  await scene.until(() => term.isOpen, 'the store to open')
})

test('store - a later term reads a page, and names a missing or damaged one', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const first = await scene.lead()
  const names = await scene.passing(Promise.all([1, 2, 3].map(() => first.write(PAGE))))
  const next = await scene.lead()
  expect(names).not.toContain(await scene.passing(next.write(PAGE)))
  scene.memory.lose(names[1]!)
  scene.memory.damage(names[2]!)
  const found = await scene.passing(Promise.all(names.map(name => next.read(name))))
  expect(found).toEqual([{ data: PAGE }, { problem: MISSING }, { problem: CHANGED }])
  expect(next.describe(names[1]!)).toMatch(/^s3:\/\/memory\/test-[0-9a-f]{16}\/pages\/100-\d+$/)
})

test('store - a store that has lost its marker is trouble, and no page counts as missing', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const term = await scene.lead()
  const name = await scene.passing(term.write(PAGE))
  const objects = [...scene.memory.objects]
  scene.memory.objects.clear()
  const reading = term.read(name)
  await scene.until(() => term.trouble !== undefined, 'trouble')
  expect(term.trouble).toContain('is missing or empty on this host')
  for (const [key, data] of objects) scene.memory.objects.set(key, data)
  expect(await scene.passing(reading)).toEqual({ data: PAGE })
})

test('store - a term begins while the store is down, and its requests wait and say why', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  scene.memory.fail = true
  const term = await scene.lead()
  const troubles: unknown[] = []
  term.onChange(() => troubles.push(term.obstacle))
  const writing = term.write(PAGE)
  await scene.advance(10_000)
  scene.memory.fail = false
  expect(scene.memory.pages()).toEqual([])
  const name = await scene.passing(writing)
  expect([scene.memory.pages(), troubles]).toEqual([
    [name],
    ['the store does not answer: the store is down', undefined],
  ])
})

test('store - a request that hangs is trouble, and is sent again', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const term = await scene.lead()
  scene.memory.delayMs = 10 * REQUEST_MS
  const writing = term.write(PAGE)
  await scene.advance(SLOW_MS + 500)
  expect(term.obstacle).toContain('the store has not answered for 2 s')
  scene.memory.delayMs = 0
  await scene.advance(REQUEST_MS)
  expect([scene.memory.pages(), term.obstacle]).toEqual([[await writing], undefined])
})

test('store - the end of the term rejects a request that waits', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const term = await scene.lead()
  scene.memory.fail = true
  const writing = term.write(PAGE)
  await scene.until(() => term.obstacle !== undefined, 'trouble')
  term.close()
  await expect(writing).rejects.toThrow()
  expect(scene.failures).toEqual([])
})

test('store - the sweep removes only unnamed pages of earlier terms, and then the leader only looks for rivals', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const first = await scene.lead()
  const [named] = await scene.passing(Promise.all([first.write(PAGE), first.write(PAGE)]))
  const next = await scene.lead({ values: { unusedOwners: async () => [], takeBack: async () => {} } })
  const own = await scene.passing(next.write(PAGE))
  next.sweep(new Set([named]))
  await scene.advance(FIRST_SWEEP_MS - 100)
  expect(scene.memory.pages()).toHaveLength(3)
  await scene.until(() => scene.memory.pages().length === 2, 'the sweep')
  expect(scene.memory.pages()).toEqual([named, own])
  await scene.advance(SWEEP_MS)
  scene.memory.requests.length = 0
  await scene.advance(2 * SWEEP_MS)
  expect(new Set(scene.memory.requests.map(({ type, names }) => `${type} ${names.join()}`))).toEqual(
    new Set(['get identity', 'list history']),
  )
})

test('store - a deposed leader deletes nothing', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const deposed = await scene.lead()
  const name = await scene.passing(deposed.write(PAGE))
  await scene.lead()
  deposed.remove([name])
  await scene.until(() => scene.failures.length > 0, 'the end of the term')
  expect([scene.failures, scene.memory.pages()]).toEqual([[expect.any(DeposedError)], [name]])
})

test('store - deletes wait for a backup, and go in batches', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const term = await scene.lead()
  const names = await scene.passing(Promise.all(Array.from({ length: 1_002 }, () => term.write(PAGE))))
  const backup = `${scene.coordination.layout.backups}/one`
  await scene.zk.ensurePath(backup)
  for (const name of names) term.remove([name])
  await scene.advance(1_000)
  expect(scene.memory.pages()).toHaveLength(1_002)
  await scene.zk.delete(backup)
  await scene.until(() => scene.memory.pages().length === 0, 'the deletes')
  const deletes = scene.memory.requests.filter(
    ({ type, names }) => type === 'delete' && names[0]!.startsWith('pages/'),
  )
  expect(deletes.map(({ names }) => names.length)).toEqual([1_000, 2])
})

test('store - another place gets all objects, also one whose write was in flight', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const term = await scene.lead()
  const early = await scene.passing(term.write(PAGE))
  scene.memory.delayMs = ({ names }) => (names[0]!.startsWith('pages/') && names[0] !== early ? 1_000 : 0)
  const late = term.write(PAGE)
  await scene.passing(scene.control.set('s3://other'))
  expect(await scene.passing(term.read(early))).toEqual({ data: PAGE })
  const names = [early, await scene.passing(late)]
  await scene.until(async () => (await scene.control.get()).state === 'open', 'the move')
  expect(scene.memory.pages('s3://other')).toEqual(names)
})

test('store - a place with the moved objects needs no copy', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const term = await scene.lead()
  const name = await scene.passing(term.write(PAGE))
  const { objects } = scene.memory
  const moved = [...objects]
  objects.clear()
  for (const [key, data] of moved) objects.set(key.replace(MEMORY_URL, 's3://other'), data)
  await scene.passing(scene.control.set('s3://other/'))
  expect(await scene.control.get()).toMatchObject({ state: 'open', url: 's3://other', objects: { pages: 1 } })
  expect(await scene.passing(term.read(name))).toEqual({ data: PAGE })
})

test('store - a copy of a cluster copies the objects, and deletes none of the original', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const { zk, coordination, memory } = scene
  const original = await scene.lead()
  const [kept, removed] = await scene.passing(Promise.all([original.write(PAGE), original.write(PAGE)]))
  const { location } = await scene.control.get()
  const layout = new ClusterLayout('copy')
  await zk.ensurePath(layout.election)
  await zk.create(layout.store, (await zk.getData(coordination.layout.store)).data)
  const later = await scene.passing(original.write(PAGE))
  const copy = await scene.lead({ layout })
  copy.sweep(new Set([kept, removed]))
  copy.remove([removed])
  await scene.until(() => memory.pages(`${MEMORY_URL}/copy-`).join() === kept && copy.isOpen, 'the copy')
  await scene.advance(1_000)
  expect([memory.pages(location), memory.pages(`${MEMORY_URL}/copy-`)]).toEqual([
    [kept, removed, later],
    [kept],
  ])
})

test('store - a closing store returns its values, and is gone after the last page', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const { zk, coordination, memory } = scene
  const taken: unknown[] = []
  const term = await scene.lead({
    values: {
      unusedOwners: async () => [],
      takeBack: async (owner, parts) => void taken.push([owner, await concat(parts)]),
    },
  })
  const name = await scene.passing(term.write(PAGE))
  const values = new StoredValues(zk, coordination.layout, scene.connect())
  await scene.passing(values.keep('queues/input-1', () => [PAGE], expect.unreachable))
  await scene.passing(scene.control.off())
  await scene.until(async () => (await scene.control.get()).unused?.objects === 1, 'the value to return')
  expect([taken, term.isOpen, term.isClosing]).toEqual([[['queues/input-1', PAGE]], false, true])
  expect(await scene.control.get()).toMatchObject({ state: 'closing', objects: { pages: 1, values: 0 } })
  term.remove([name])
  await scene.until(() => memory.objects.size === 0, 'the store to close')
  await scene.advance(100)
  expect(await scene.control.get()).toEqual({ state: 'none', movingFrom: [] })
})

test('store - an upload that ends late does not keep a closing store open', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const { zk, coordination, memory } = scene
  const term = await scene.lead({ values: { unusedOwners: async () => [], takeBack: expect.unreachable } })
  const name = await scene.passing(term.write(PAGE))
  memory.delayMs = ({ type }) => (type === 'put' ? 2_000 : 0)
  const values = new StoredValues(zk, coordination.layout, scene.connect())
  const keeping = values.keep(
    'removed',
    () => [PAGE],
    async () => ({ hash: '', bytes: 0, places: [] }),
  )
  await scene.until(() => memory.requests.at(-1)!.names[0]!.startsWith('values/'), 'the upload')
  await scene.passing(scene.control.off())
  await scene.passing(keeping)
  term.remove([name])
  await scene.advance(SWEEP_MS + 1_000)
  await scene.until(() => memory.values().length === 0, 'the removal of the place')
  expect([memory.values(), (await scene.control.get()).state]).toEqual([[], 'none'])
})

test('store - the leader deletes the values of removed jobs and ended tasks', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const { zk, coordination, memory } = scene
  const unusedOwners = async (owners: readonly string[]): Promise<string[]> =>
    owners.filter(owner => owner.endsWith('ended'))
  await scene.lead({ values: { unusedOwners, takeBack: expect.unreachable } })
  await zk.create(coordination.layout.job('März_1.2'))
  const values = new StoredValues(zk, coordination.layout, scene.connect())
  for (const owner of ['März_1.2', 'removed', 'queues/input-ended', 'queues/input-waiting'])
    await scene.passing(values.keep(owner, () => [PAGE], expect.unreachable))
  await scene.advance(SWEEP_MS + 1_000)
  expect(memory.values()).toEqual(
    ['März_1.2', 'queues/input-waiting'].map(id => valueObjectOf(id, hashOf(PAGE))),
  )
})

test('store - a store that is down is not set, and a lost store can be abandoned', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const term = await scene.lead()
  const name = await scene.passing(term.write(PAGE))
  scene.memory.fail = true
  expect(await scene.passing(scene.control.set('s3://other').catch(codeOf))).toBe('STORE_UNUSABLE')
  expect(await scene.control.get()).toMatchObject({ url: MEMORY_URL, trouble: 'the store is down' })
  scene.memory.fail = false
  scene.memory.objects.clear()
  const reading = term.read(name)
  await scene.passing(scene.control.set(MEMORY_URL, { abandon: true }))
  expect(await scene.passing(reading)).toEqual({ problem: MISSING })
})

test('store - a setting that is damaged with its spare is trouble, and does not stop the term', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  await scene.zk.delete(scene.coordination.layout.storeSpare)
  await scene.zk.setData(scene.coordination.layout.store, '{')
  const term = await scene.lead()
  expect([term.isOpen, term.obstacle]).toEqual([
    false,
    `the store does not answer: the setting of the store in /conclave/test/store ${CHANGED}`,
  ])
  await scene.passing(scene.control.set(MEMORY_URL, { abandon: true }))
  await scene.until(() => term.isOpen, 'the store to open')
})

test('store - the option of a node sets only the first store', async () => {
  await using scene = await StoreScene.start()
  const first = await scene.lead({ storeUrl: MEMORY_URL })
  await scene.until(() => first.isOpen, 'the store to open')
  await scene.lead({ storeUrl: 's3://other' })
  await scene.advance(1_000)
  expect((await scene.control.get()).url).toBe(MEMORY_URL)
})
