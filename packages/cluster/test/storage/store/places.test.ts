// @module-tag ci
// Where the objects of a cluster are, as an operator moves, copies and loses them.

import { expect, test } from 'vitest'
import { findDamage } from '../../../src/operations/repair/find-damage.ts'
import { repairCluster } from '../../../src/operations/repair/repair-cluster.ts'
import { HANDLERS, withBackups } from '../../operations/backup/backup-scene.ts'
import { layout, refusalOf, withApplications } from '../../support/applications.ts'
import { MEMORY_URL } from '../../support/memory-store.ts'

const DEFAULT = { storeFolder: '/data/store' }

test('store - a moved folder needs no copy, and a move to a bucket takes everything along', () =>
  withBackups(async ({ app, world, fill, logged }) => {
    const { store } = app.cluster
    await store.set('file:///old')
    const check = await fill()
    const { objects } = await store.get()
    await world.disk.rename('/old', '/new')
    await store.set('/new')
    await world.sleep(1_000)
    const { location, ...moved } = await store.get()
    expect(moved).toMatchObject({ state: 'open', url: '/new', objects })

    world.store.delayMs = ({ type, names }) => (type === 'put' && names[0]!.startsWith('pages/') ? 500 : 0)
    await store.set(MEMORY_URL)
    expect(await store.get()).toMatchObject({ state: 'moving', movingFrom: [location], objects })
    await world.sleep(3_000)
    const after = await store.get()
    expect(after).toMatchObject({ state: 'open', objects, copiedFrom: [location] })
    expect(logged('the objects are copied')).toMatchObject([
      { level: 'info', from: location, to: after.location },
    ])
    await world.disk.rename('/new', '/gone')
    await check(app)
  }))

test.each([false, true])(
  'store - an old copy of a bucket gets what it lacks, unless the rest is abandoned (%s)',
  abandon =>
    withBackups(async ({ app, world, fill }) => {
      await app.cluster.store.set(MEMORY_URL)
      await fill()
      const [pages, { objects }] = [world.store.pages(), world.store]
      for (const [key, data] of [...objects])
        if (!key.endsWith(pages[0]!)) objects.set(key.replace(MEMORY_URL, 's3://copy'), data)
      await app.cluster.store.set('s3://copy', { abandon })
      await world.sleep(2_000)
      const { state, location } = await app.cluster.store.get()
      expect([state, world.store.pages(location)]).toEqual(['open', pages.slice(Number(abandon))])
    }),
)

test('store - setting it again takes back an `off`, and a finished `off` returns all work', () =>
  withBackups(
    async ({
      app,
      operator: {
        cluster: { store },
      },
      world,
      connect,
      fill,
      logged,
    }) => {
      await store.set(MEMORY_URL)
      const check = await fill()
      await app.cluster.close()
      const before = await store.get()
      await store.off()
      for (const _round of [1, 2]) await store.set(MEMORY_URL)
      expect(await store.get()).toEqual(before)

      await store.off()
      const next = await connect('next')
      await next.work(HANDLERS)
      await world.sleep(15_000)
      expect(await store.get()).toMatchObject({ state: 'none', retired: [{ location: before.location }] })
      expect(logged('no longer uses the store')[0]).toMatchObject({ level: 'info' })
      await store.keep({ maxBytes: 0 })
      await world.sleep(40_000)
      expect([await store.get(), world.store.objects.size]).toEqual([{ state: 'none', movingFrom: [] }, 0])
      expect(logged('deleted early')).toMatchObject([
        { level: 'warn', limit: 'size', location: before.location },
      ])
      await check(next)
    },
  ))

test.each([
  ['another history has claimed it', 'history/claim-999-rival', false],
  ['a copy still reads it', 'history/reader-copy', true],
  ['it has lost its marker', 'identity', false],
])('store - a retired place keeps its objects if %s', (_, name, isRemembered) =>
  withBackups(async ({ app, world, fill, backUp, restore }) => {
    const [{ store }, { objects }] = [app.cluster, world.store]
    await store.set(MEMORY_URL)
    await store.keep({ forMs: 0 })
    await fill()
    const saved = await backUp()
    const { keptStore } = await restore({ force: true })
    if (!objects.delete(`${keptStore}/${name}`)) objects.set(`${keptStore}/${name}`, Buffer.from('0'))
    await world.sleep(45_000)
    expect([world.store.pages(keptStore).length, 'retired' in (await store.get())]).toEqual([
      saved.objects,
      isRemembered,
    ])
  }),
)

test('store - on a full disk, unused objects go early, with one warning', () =>
  withBackups(async ({ app, world, fill, logged }) => {
    await app.cluster.store.set('/folder')
    await (
      await fill()
    )(app)
    await world.sleep(65_000)
    expect((await app.cluster.store.get()).unused!.bytes).toBeGreaterThan(300_000)
    world.disk.freeSpaceBytes = 0
    await world.sleep(65_000)
    expect(await app.cluster.store.get()).toMatchObject({ objects: { pages: 0 }, unused: { objects: 0 } })
    expect(logged('deleted early')).toMatchObject([{ level: 'warn', limit: 'free space' }])
  }))

test('store - the default follows its data folder, and only the default yields to the option of a node', () =>
  withApplications(async ({ connect, world, logged }) => {
    const { store } = (await connect('operator')).cluster
    const lead = async (options: object) => {
      const { work, cluster } = await connect('app', options)
      await work(String)
      await world.sleep(2_000)
      await cluster.close()
      return store.get()
    }
    const { location } = await lead(DEFAULT)
    await world.disk.rename('/data', '/moved')
    const storeFolder = '/moved/store'
    expect((await lead({ storeFolder })).location).toBe(location!.replace('/data/', '/moved/'))
    const own = await lead({ storeFolder, store: MEMORY_URL })
    expect(own).toMatchObject({ state: 'open', url: MEMORY_URL })
    for (const url of [MEMORY_URL, 's3://other']) expect(await lead({ storeFolder, store: url })).toEqual(own)
    expect(logged('has no effect')).toMatchObject([
      { level: 'warn', reason: expect.stringContaining(`the cluster has ${MEMORY_URL};`) },
    ])

    // A data folder has moved if the old one is gone, and has been copied otherwise.
    await world.disk.rename('/moved', '/data')
    expect((await lead(DEFAULT)).location).toBe(own.location)
    expect((await lead({ storeFolder: '/copy/store' })).copiedFrom).toEqual([own.location])
    expect(logged('this cluster is a copy')).toMatchObject([{ level: 'warn' }])
  }))

test('store - a node that misses the folder says so once, and leads when the folder is back', () =>
  withApplications(async ({ connect, world, logged }) => {
    const { cluster } = await connect('operator')
    await cluster.store.set('/folder')
    await world.disk.rename('/folder', '/away')
    await (await connect('app')).work(String)
    await (await connect('portless')).work(String, { lead: false })
    expect((await cluster.status()).candidates).toEqual([])
    await world.disk.rename('/away', '/folder')
    expect(await (await cluster.queue('q').add('any', 1)).result()).toBe('1')
    expect([...logged('refuses to lead'), ...logged('can lead again')]).toMatchObject([
      { level: 'error', reason: expect.stringMatching(/is missing or empty .* --abandon/) },
      { level: 'info' },
    ])
  }))

test('store - a lost setting is named, and the leader writes it again from its spare', () =>
  withApplications(async ({ connect, world, logged }) => {
    const { cluster, zk, work } = await connect('app')
    await cluster.store.set('/folder')
    const before = await cluster.store.get()
    await zk.delete(layout.store)
    expect(await findDamage(zk, 'test')).toEqual([
      { path: layout.store, problem: 'is missing', lost: expect.stringMatching(/^nothing/) },
    ])
    await work(String)
    await world.sleep(1_000)
    expect([await cluster.store.get(), await zk.exists(layout.storedValues)]).toEqual([
      before,
      expect.anything(),
    ])
    expect(logged('is written again')).toMatchObject([{ level: 'warn', path: layout.store }])

    for (const path of [layout.storeSpare, layout.store]) await zk.setData(path, 'nonsense')
    expect(await findDamage(zk, 'test')).toMatchObject([{ lost: expect.stringMatching(/^all objects/) }])
    expect(await refusalOf(cluster.store.set('/other'))).toMatch(/^STORE_UNUSABLE: the setting/)
  }))

test('store - a repair sets damaged objects aside, and gives up only their tasks', () =>
  withBackups(async ({ app: { cluster, zk, queue }, world, fill }) => {
    await cluster.store.set('/folder')
    await fill()
    const [{ location }, { waiting }] = [await cluster.store.get(), await queue.stats()]
    const [[page, returning], [value]] = await Promise.all(
      ['pages', 'values'].map(async folder =>
        (await world.disk.list(`${location}/${folder}`)).map(name => `${location}/${folder}/${name}`),
      ),
    )
    for (const path of [page, value]) world.disk.put(path, Buffer.from('nonsense'))
    const repaired = await repairCluster(zk, 'test')
    expect(repaired.map(({ path }) => path)).toEqual([page, value])
    expect((await world.disk.list(`${location}/set-aside`)).toSorted()).toEqual([
      expect.stringMatching(/^pages-\d/),
      expect.stringMatching(/^values-queues/),
    ])
    expect((await queue.stats()).waiting).toBe(waiting - Number.parseInt(repaired[0]!.lost))

    await world.disk.rename(returning, '/away')
    await queue.resume()
    await world.sleep(3_000)
    await world.disk.rename('/away', returning)
    expect(await repairCluster(zk, 'test')).toContainEqual(
      expect.objectContaining({ path: returning, lost: 'nothing, because the object is back' }),
    )
    await queue.drained()
  }))

test.each([
  ['it does not return what it was given', { put: async () => {} }],
  ['its list lacks a new object', { list: async function* () {} }],
  ['it keeps an object that it claims to have deleted', { delete: async () => {} }],
  ...Object.entries({ put: 'write', get: 'read', list: 'list' }).map(
    ([method, verb]) => [`at the attempt to ${verb} an object`, { [method]: undefined }] as const,
  ),
])('store - a bucket is refused with "%s"', (reason, faults) =>
  withApplications(async ({ connect, world }) => {
    const { cluster } = await connect('operator', {
      openS3: url => ({ ...world.store.open(url), ...faults }),
    })
    await expect(cluster.store.set(MEMORY_URL)).rejects.toThrow(reason)
  }),
)

test('store - of two holds at once, the longer one counts', () =>
  withApplications(async ({ connect, world }) => {
    const { store } = (await connect('operator')).cluster
    await store.set(MEMORY_URL)
    await Promise.all([5_000, 9_000].map(forMs => store.hold({ forMs })))
    expect(await store.hold({ forMs: 1 })).toBe(world.clock.wallMs() + 9_000)
  }))

test('store - a move can be taken back before a leader has carried it out', () =>
  withApplications(async ({ connect, world }) => {
    const { store } = (await connect('operator')).cluster
    await store.set(MEMORY_URL)
    const { location } = await store.get()
    const copy = location!.replace(MEMORY_URL, 's3://copy')
    world.store.objects.set(`${copy}/identity`, world.store.objects.get(`${location}/identity`)!)
    for (const url of ['s3://copy', MEMORY_URL]) await store.set(url)
    expect(await store.get()).toMatchObject({ location, movingFrom: [copy] })
  }))

test('store - a retired place stays if a copy claims it just before its deletion', () =>
  withBackups(async ({ app, world, fill, backUp, restore }) => {
    await app.cluster.store.set(MEMORY_URL)
    await app.cluster.store.keep({ forMs: 0 })
    await fill()
    const saved = await backUp()
    const { keptStore } = await restore({ force: true })
    world.onRequest = () => (request, send) => {
      if (request.endsWith('-retired'))
        world.store.objects.set(`${keptStore}/history/claim-999-rival`, Buffer.alloc(0))
      return send()
    }
    await world.sleep(45_000)
    expect(world.store.pages(keptStore)).toHaveLength(saved.objects)
  }))
