import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, InMemoryServer } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { checkBackup } from 'conclave/cluster'
import { Permission } from 'conclave/client'
import { Config, Lock, TtlLocks } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { conclave } from './support/command.ts'
import { consulOn, expectData, goOn, storeData, takeTokens } from './support/lasting-data.ts'
import { hubScene } from './support/scene.ts'

async function savedScene() {
  const scene = await hubScene()
  const operator = await scene.hub.addSecret({ name: 'operator', scope: 'operate' })
  const file = join(scene.folder, 'backup')
  await storeData(scene.url)
  await (await scene.connect({ connect: operator })).backup(file)
  const restore = (...flags: string[]) => conclave(['restore', file, '--connect', operator, ...flags])
  return Object.assign(scene, { file, restore })
}

test('backups - a scheduled one brings all that lasts to a new disk', async () => {
  await using scene = await hubScene()
  await storeData(scene.url)
  const fence = async (): Promise<bigint> => {
    await using cluster = await connectCluster({ connect: scene.url })
    await cluster.queue('q').work((_, { fencingToken }) => String(fencingToken))
    return BigInt(await (await cluster.queue('q').add('run')).result())
  }
  const folder = join(scene.folder, 'backups')
  await scene.hub.close()
  await scene.start({ backups: { folder, everyMs: 3_600_000, kept: 1 } })
  await eventually(() => scene.log.some(({ message }) => message === 'the scheduled backup is whole'))
  const remembered = await goOn(scene.url)
  const lastFence = await fence()
  await scene.hub.close()

  await scene.start({ dataDir: join(scene.folder, 'new'), restore: join(folder, readdirSync(folder)[0]!) })
  await expectData(scene.url, remembered)
  expect(await fence()).toBeGreaterThan(lastFence)
  expect(scene.log).toContainEqual(expect.objectContaining({ level: 'warn', paths: '/locks/cart.ttl-lock' }))
  const locks = new TtlLocks((await scene.connect()).zk, '/locks')
  expect(await locks.extend('cart', { owner: 'b', ttlMs: 1_000 })).toBe(null)

  const shown = await conclave(['locks', '--connect', scene.url])
  expect(shown.stderr).toMatch(/were restored .* ago.*'conclave locks unblock'/)
  const refused = await conclave(['locks', 'unblock', '--connect', scene.url])
  expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining("the scope 'operate'")])
  const waiting = locks.acquire(['cart', 'new'], { owner: 'c', ttlMs: Infinity })
  const operator = await scene.hub.addSecret({ name: 'operator', scope: 'operate' })
  expect((await conclave(['locks', 'unblock', '--connect', operator])).stdout).toContain('released 1 lock ')
  await waiting
})

test('backups - a restore into the running hub says what it replaces, and needs a flag for znodes', async () => {
  await using scene = await savedScene()
  const cluster = await scene.connect()
  const remembered = await goOn(scene.url)
  await using consul = await consulOn(scene.url)
  await cluster.queue('q').add('run')
  await cluster.zk.delete('/visits')
  await cluster.zk.create('/newer', 'stays')
  await using limits = await new Config(cluster.zk, 'limits').watch()

  const dry = await scene.restore('--dry-run', '--force', '--replace-znodes')
  expect(dry.stderr).toContain("Replaces the queues of cluster 'default'.")
  expect(dry.stderr).toMatch(
    /^Replaces \/config: overwrites 2 znodes, deletes 1 and creates 0 .*\/config\/limits/m,
  )
  const refused = await scene.restore()
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('Needs --force')])
  expect(await cluster.queue('q').stats()).toMatchObject({ added: 1 })

  const kept = await scene.restore('--force')
  expect([kept.code, kept.stderr]).toEqual([
    0,
    expect.stringMatching(/Keeps \/config.*--replace-znodes.*Restored/s),
  ])
  expect((await new Config(cluster.zk, 'limits').get())!.value).toEqual({ max: 4 })
  expect(await cluster.zk.exists('/visits')).toBe(null)

  const blocked = consul.get(`kv/color?raw&index=${remembered.indexes['kv/color']}&wait=10m`)
  expect(await scene.restore('--force', '--replace-znodes')).toMatchObject({ code: 0 })
  await eventually(() => limits.current?.author === 'author-3')
  expect((await blocked).text).toBe('red')
  await expectData(scene.url, remembered)
  expect(await cluster.zk.exists('/newer')).not.toBe(null)
  // These servers know the true holder.
  expect(await new TtlLocks(cluster.zk, '/locks').release('cart', { owner: 'b' })).toBe(true)
  expect(
    await new TtlLocks(cluster.zk, '/locks').tryAcquire('new', { owner: 'c', ttlMs: Infinity }),
  ).not.toBe(null)
})

test('backups - a spare hub that is older and busier gets the znodes, and repeats no token', async () => {
  await using spare = await hubScene()
  const operator = await spare.connectAs('operate')
  await using lost = await savedScene()
  const write = async ({ zk }, length: number) =>
    Promise.all([zk.create('/busy'), ...Array.from({ length }, () => zk.setData('/busy', null))])
  await write(operator, 2_000)
  await write(await lost.connect(), 4_000)
  const remembered = await goOn(lost.url)
  // Running applications have left empty folders, and an empty store.
  await takeTokens(spare.url)
  await operator.zk.create('/orders')
  await using _ = await consulOn(spare.url)
  // A killed restore has left a part of a tree, with an interim access list.
  const { acl } = await (await lost.connectAs('operate')).zk.getAcl('/app/private')
  await operator.zk.create('/app', 'root')
  const interim = [
    ...acl,
    { perms: Permission.create | Permission.delete | Permission.admin, scheme: 'auth', id: '' },
  ]
  await operator.zk.create('/app/private', Buffer.from([0, 255]), { acl: interim })

  const { restoredZnodes } = await operator.restore(lost.file, { force: true })
  // The election has written the name of its leader.
  expect(restoredZnodes!.trees.filter(({ action }) => action !== 'filled')).toMatchObject([
    { path: '/locks' },
  ])
  await expectData(spare.url, remembered)
})

test('backups - an older copy of the disk that has caught up counts as other servers', async () => {
  await using scene = await hubScene()
  const operator = await scene.hub.addSecret({ name: 'operator', scope: 'operate' })
  const [file, copy] = [join(scene.folder, 'backup'), join(scene.folder, 'copy')]
  await scene.hub.close()
  cpSync(join(scene.folder, 'data'), copy, { recursive: true })
  await scene.start()
  await storeData(scene.url)
  await scene.hub.service.backup(file)
  const remembered = await goOn(scene.url)
  await scene.hub.close()

  await scene.start({ dataDir: copy })
  const cluster = await scene.connect({ connect: operator })
  await cluster.zk.create('/busy')
  await Promise.all(Array.from({ length: 1_000 }, () => cluster.zk.setData('/busy', null)))
  await cluster.zk.create('/shared', null, { mode: 'ephemeral' })
  expect((await cluster.restore(file, { force: true })).restoredZnodes).toMatchObject({
    blockedLocks: ['/locks/cart.ttl-lock'],
    occupiedPaths: ['/shared'],
  })
  // The lock was blocked before the other znodes came.
  const [holder, later] = await Promise.all(
    ['/locks/cart.ttl-lock/holder', '/app'].map(path => cluster.zk.exists(path)),
  )
  expect(holder!.czxid).toBeLessThan(later!.czxid)
  await cluster.zk.delete('/shared')
  await cluster.restore(file, { force: true })
  await expectData(scene.url, remembered)
})

test('backups - a copy of the disk from after the backup repeats no token', async () => {
  await using scene = await savedScene()
  const copy = join(scene.folder, 'copy')
  const take = async (): Promise<bigint> => {
    await using cluster = await connectCluster({ connect: scene.url })
    await using lease = await new Lock(cluster.zk, '/door').acquire()
    return lease.fencingToken
  }
  await scene.hub.close()
  cpSync(join(scene.folder, 'data'), copy, { recursive: true })
  await scene.start()
  const { zk } = await scene.connect()
  await Promise.all(Array.from({ length: 1_000 }, () => zk.setData('/app', 'root')))
  const last = await take()
  await scene.hub.close()

  await scene.start({ dataDir: copy })
  expect(await scene.restore('--force')).toMatchObject({ code: 0 })
  expect(await take()).toBeGreaterThan(last)
})

test('backups - a znode that is only named like a lock comes back', async () => {
  await using scene = await hubScene()
  const file = join(scene.folder, 'backup')
  const znodes = {
    '/a.ttl-lock': 'data',
    '/b.ttl-lock': '',
    '/b.ttl-lock/child': '',
    '/b.ttl-lock/holder': 'x',
  }
  const { zk } = await scene.connect()
  for (const [path, data] of Object.entries(znodes)) await zk.create(path, data)
  await scene.hub.service.backup(file)
  await scene.hub.close()
  await scene.start({ dataDir: join(scene.folder, 'new'), restore: file })
  const restored = (await scene.connect()).zk
  for (const [path, data] of Object.entries(znodes))
    expect(String((await restored.getData(path)).data)).toBe(data)
})

test("backups - Consul's store is whole while it changes, and the file has the hub's key only once", async () => {
  await using scene = await hubScene()
  const file = join(scene.folder, 'backup')
  {
    await using consul = await consulOn(scene.url)
    let count = 0
    const step = () =>
      consul.put(
        'txn',
        ['a', 'b'].map(Key => ({ KV: { Verb: 'set', Key, Value: btoa(String(count)) } })),
      )
    for (; count < 100; count++) await step()
    let isSaved = false
    const saving = scene.hub.service.backup(file).finally(() => (isSaved = true))
    for (; !isSaved; count++) await step()
    await saving
  }
  expect(readFileSync(file, 'latin1')).not.toContain('"path":"/conclave')
  await scene.hub.close()
  await scene.start({ dataDir: join(scene.folder, 'new'), restore: file })
  await using consul = await consulOn(scene.url)
  const before = await consul.get('kv/?recurse')
  const [a, b] = JSON.parse(before.text)
  expect([a.Value, a.ModifyIndex]).toEqual([b.Value, b.ModifyIndex])
  // The log drops its old records meanwhile.
  for (let count = 0; count < 140; count++) await consul.put('kv/c', String(count))
  await using other = await consulOn(scene.url)
  expect(await other.get('kv/?recurse')).toEqual(await consul.get('kv/?recurse'))
  expect((await other.get('kv/missing')).index).toBeGreaterThan(2 ** 40)
})

test('backups - without a superuser, the commands name what access lists have refused', async () => {
  await using scene = await savedScene()
  await using server = await InMemoryServer.start()
  const restored = await conclave(['restore', scene.file, '--connect', server.connectString])
  expect([restored.code, restored.stderr]).toEqual([
    1,
    expect.stringContaining('/config is only partly restored'),
  ])
  await using cluster = await connectCluster({ connect: server.connectString })
  expect(restored.stderr).toContain("run 'conclave locks unblock'")
  expect((await cluster.zk.getData('/app')).data).toEqual(Buffer.from('root'))
  expect((await new Config(cluster.zk, 'limits').history()).length).toBe(3)
  await cluster.backup(scene.file)
  expect((await checkBackup(scene.file)).hiddenZnodes).toContain('/app/private')
})
