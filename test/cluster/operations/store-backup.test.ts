import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { checkBackup, findDamage, repairCluster } from '@conclave/cluster'
import { deferred } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { ApacheZooKeeper, eventually, freePort, temporaryFolder } from '@conclave/testing'
import { connectCluster, EmbeddedEngine, joinCluster } from 'conclave'
import { expect, test, vi } from 'vitest'
import { S3Server } from '../../../bench/support/s3-server.ts'
import {
  addBacklog,
  addOutcomes,
  expectBacklog,
  filesOf,
  NODE,
  untilUnused,
  type Backlog,
} from '../support/shelved-scene.ts'
import { TaskCluster } from '../support/task-cluster.ts'
import { BIN, runConclave } from '../../support/conclave.ts'

async function conclave(connect: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await runConclave([...args, '--connect', connect])
  return stdout + stderr
}

async function startWithStore(): Promise<TaskCluster> {
  const scene = await TaskCluster.start()
  await scene.cluster.store.set(scene.path('store'))
  await scene.join(NODE)
  return scene
}

test('a backup has the objects of its moment, although the queue drains and the leader changes meanwhile', async () => {
  await using source = await startWithStore()
  const { cluster } = source
  const backlog = await addBacklog(cluster)
  const pages = await filesOf(cluster)
  const file = source.path('backup')

  // The backup lists the jobs after the queues, and before it reads the store.
  await using saver = await connectCluster({ connect: source.connect, sessionTimeoutMs: 40_000 })
  const [reached, released] = [deferred(), deferred()]
  const list = saver.zk.getChildren.bind(saver.zk)
  vi.spyOn(saver.zk, 'getChildren').mockImplementation(async (path, options) => {
    if (path === '/conclave/default/jobs') await (reached.resolve(), released.promise)
    return list(path, options)
  })
  const saving = saver.backup(file)
  await reached.promise
  await expectBacklog(cluster, backlog)
  await source.nodes[0]!.close()
  await source.join(NODE)
  expect(await (await cluster.queue('q').add('echo', 1)).result()).toBe(1)
  released.resolve()
  const saved = await saving
  expect(saved).toMatchObject({ lostObjects: 0, largeValues: 1, damagedValues: 0 })
  expect(saved.objects).toBeGreaterThan(0)
  expect(await checkBackup(file)).toEqual(saved)
  await untilUnused(pages)

  await using target = await TaskCluster.start()
  await using copy = await connectCluster({ connect: target.connect, cluster: 'copy' })
  await expect(copy.restore(file)).rejects.toMatchObject({
    code: 'STORE_REQUIRED',
    message: expect.stringContaining("run 'conclave store set URL --cluster copy' first"),
  })
  expect(await copy.zk.exists('/conclave')).toBeNull()

  // Both clusters have the same URL.
  await copy.store.set(source.path('store'))
  await target.join({ ...NODE, cluster: 'copy' })
  expect(await copy.restore(file)).toMatchObject({ localFolder: undefined, keptStore: undefined })
  expect((await copy.store.get()).objects).toEqual({ pages: saved.objects, values: 1 })
  await expectBacklog(copy, backlog)
  expect(await findDamage(copy.zk, 'copy')).toEqual([])
})

test('a restore over a working cluster - changes nothing without its store, and else replaces its objects', async () => {
  await using scene = await startWithStore()
  const { cluster } = scene
  const backlog = await addBacklog(cluster)
  const [file, store, pages] = [scene.path('backup'), scene.path('store'), await filesOf(cluster)]
  await cluster.backup(file)
  const later = await cluster.queue('other').add('echo', 1, { delayMs: 86_400_000 })

  renameSync(store, scene.path('unmounted'))
  await expect(cluster.backup(scene.path('second'))).rejects.toMatchObject({ code: 'STORE_UNUSABLE' })
  await expect(cluster.restore(file, { force: true })).rejects.toMatchObject({ code: 'STORE_NOT_FOUND' })
  expect(existsSync(store)).toBe(false)
  renameSync(scene.path('unmounted'), store)
  await expect(cluster.restore(file)).rejects.toMatchObject({ code: 'CLUSTER_HAS_DATA' })
  expect(readdirSync(store)).toHaveLength(1)
  expect(await later.info()).toMatchObject({ state: 'delayed' })

  await cluster.restore(file, { force: true })
  expect((await cluster.store.get()).retired).toMatchObject([{ location: dirname(dirname(pages[0]!)) }])
  await expectBacklog(cluster, backlog)
})

test("a server's snapshot - holds its objects, and `doctor` names the tasks of those that are gone", async () => {
  await using folder = temporaryFolder()
  const password = 'super:secret'
  await using server = await EmbeddedServer.start({
    dataDir: `${folder.path}/data`,
    port: 0,
    superDigest: `super:${createHash('sha1').update(password).digest('base64')}`,
    admin: { port: 0, rateLimitMs: 0 },
  })
  const connect = server.connectString
  const command = (name: string, body?: ArrayBuffer): Promise<Response> =>
    fetch(`http://127.0.0.1:${server.adminEndpoint!.port}/commands/${name}`, {
      headers: { authorization: `digest ${password}` },
      ...(body && { method: 'POST', body }),
    })
  const startNode = () =>
    joinCluster({ ...NODE, connect, store: `${folder.path}/store`, valuesFolder: folder.path })

  const first = await startNode()
  const backlog = await addBacklog(first.cluster)
  const pages = await filesOf(first.cluster)
  const snapshot = await (await command('snapshot')).arrayBuffer()
  await expectBacklog(first.cluster, backlog)
  await first.close()
  {
    await using second = await startNode()
    await (await second.cluster.queue('q').add('echo', 1)).result()
  }

  expect((await command('restore', snapshot)).status).toBe(200)
  {
    await using third = await startNode()
    await expectBacklog(third.cluster, backlog)
    expect(pages.filter(path => !existsSync(path))).toEqual([])
    expect(await conclave(connect, 'store', 'hold', '--end')).toContain('deletes the objects')
  }

  for (const path of pages) rmSync(path)
  expect((await command('restore', snapshot)).status).toBe(200)
  expect(await conclave(connect, 'doctor')).toMatch(/pages\/\d+-\d+[^]*is missing\. At risk: \d tasks \(/)
})

test('an export - holds its objects, and the imported cluster gets its own', async () => {
  await using scene = await startWithStore()
  const { cluster, connect } = scene
  const backlog = await addBacklog(cluster)
  await scene.nodes[0]!.close()
  const args = ['export', '/conclave/default', '--output', scene.path('export')]
  expect(await conclave(connect, 'zk', '--read-only', ...args)).toContain('cannot hold them')
  expect(await conclave(connect, 'zk', ...args)).toMatch(/They stay there until \d{4}-/)
  await scene.join(NODE)
  await expectBacklog(cluster, backlog)
  const pages = await filesOf(cluster)

  await conclave(connect, 'zk', 'import', scene.path('export'), '/conclave/copy')
  const copy = (await scene.join({ ...NODE, cluster: 'copy' })).cluster
  await copy.store.hold({ forMs: 0 })
  await expectBacklog(copy, backlog)
  await eventually(async () => (await copy.store.get()).state === 'open', { what: 'the copy of the store' })
  expect((await copy.store.get()).location).not.toBe((await cluster.store.get()).location)
  expect(pages.filter(path => !existsSync(path))).toEqual([])
})

test('damaged objects - are named, a repair gives up only their tasks, and one that is back costs nothing', async () => {
  await using scene = await startWithStore()
  const { cluster } = scene
  const { zk } = cluster
  const backlog = await addBacklog(cluster)
  await scene.nodes[0]!.close()
  await scene.join(NODE)
  await cluster.queue('q').stats()
  const [missing, changed, returning] = (await filesOf(cluster)) as [string, string, string]
  rmSync(missing)
  writeFileSync(changed, readFileSync(changed).fill(0, 1_000, 1_008))
  const found = await findDamage(zk, 'default')
  expect(Object.fromEntries(found.map(({ path, problem }) => [path, problem]))).toEqual({
    [missing]: 'is missing',
    [changed]: 'is not what Conclave has written there',
  })
  expect(await cluster.backup(scene.path('backup'), { allowIncomplete: true })).toMatchObject({
    lostObjects: 2,
  })

  // No leader has read these two objects. Compare without order, because the leader's census may have
  // published the missing object, which then comes first.
  expect(new Set(await repairCluster(zk, 'default'))).toEqual(new Set(found))
  expect(await findDamage(zk, 'default')).toEqual([])
  expect(await filesOf(cluster, 'set-aside')).toHaveLength(1)
  const lost = [...backlog.keys()].filter(id => found.some(each => new RegExp(`\\b${id}\\b`).test(each.lost)))
  expect(lost.length).toBeGreaterThan(1)
  for (const id of lost)
    await expect(cluster.task(id).info()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })

  // The leader's census withdraws the report of a missing object that is back, possibly before the repair.
  const original = readFileSync(returning)
  writeFileSync(returning, 'other')
  await cluster.queue('q').resume()
  expect(await eventually(async () => (await cluster.status()).damage)).toMatchObject([{ path: returning }])
  writeFileSync(returning, original)
  expect(await repairCluster(zk, 'default')).toMatchObject([{ lost: 'nothing, because the object is back' }])
  await expectBacklog(cluster, new Map([...backlog].filter(([id]) => !lost.includes(id))))
  expect((await cluster.status()).damage).toBeUndefined()

  const job = await cluster.submit('repeat', [300_000])
  for await (const _ of job.results());
  const value = (await filesOf(cluster, 'values')).find(path => path.includes(job.id))!
  writeFileSync(value, '"other"')
  expect(await repairCluster(zk, 'default')).toMatchObject([{ path: value }])
  expect(await findDamage(zk, 'default')).toEqual([])
})

test('damaged outcomes - are named and given up, and no object is swept while a znode is damaged', async () => {
  await using scene = await startWithStore()
  const { cluster } = scene
  const { zk } = cluster
  await addOutcomes(cluster)
  await scene.nodes[0]!.close()
  const [oldest] = (await filesOf(cluster)) as [string]
  const unnamed = join(dirname(oldest), '1-0')
  writeFileSync(unnamed, 'only a lost record names this object')
  const [spare] = /spare-\d+/.exec(String((await zk.getData('/conclave/default/queues/head')).data))!
  await zk.setData(`/conclave/default/queues/pages/${spare}`, 'nonsense')
  // The first leader writes the spare again, so the second one finds only its report.
  for (let term = 0; term < 2; term++) {
    await using _node = await scene.join(NODE)
    expect(await (await cluster.queue('q').add('echo', 1)).result()).toBe(1)
    expect((await cluster.status()).damage).toMatchObject([{ path: expect.stringContaining(spare) }])
    expect(existsSync(unnamed)).toBe(true)
  }

  {
    await using _node = await scene.join(NODE)
    for (const path of await filesOf(cluster)) if (statSync(path).size > 100_000) rmSync(path)
    const lost = { problem: 'is missing', lost: 'the outcomes of some tasks that have ended' }
    expect(await repairCluster(zk, 'default')).toContainEqual(expect.objectContaining(lost))
    expect(await findDamage(zk, 'default')).toEqual([])
  }
  await scene.join(NODE)
  await untilUnused([unnamed])
})

test(
  'a backup - goes from a folder to S3 on Apache, and back',
  { tags: ['apache-zookeeper', 'seaweedfs'] },
  async () => {
    await using scene = await startWithStore()
    const outcomes = await addOutcomes(scene.cluster)
    const backlog = await addBacklog(scene.cluster)
    const [first, second] = [scene.path('first'), scene.path('second')]
    expect(await conclave(scene.connect, 'backup', first)).toMatch(
      /with its queues, \d+ objects of the store, /,
    )
    const { objects } = await checkBackup(first)
    {
      await using s3 = await S3Server.start()
      await using apache = await ApacheZooKeeper.start()
      const there = (...args: string[]) => conclave(apache.connectString, ...args, '--cluster', 'cloud')
      await there('store', 'set', s3.url('prefix'))
      expect(await there('restore', first)).toContain("under the name 'cloud'")
      expect(await there('repair', '--dry-run')).toBe('Cluster cloud has 0 damaged records.\n')
      // Besides the pages, there are the marker and the large value. The retired place has a marker and a claim.
      expect(await s3.objects('prefix')).toHaveLength(objects + 4)
      expect(await there('backup', second)).toContain('Saved')
    }
    expect(await scene.cluster.restore(second, { force: true })).toMatchObject({ objects, lostObjects: 0 })
    await expectBacklog(scene.cluster, new Map([...outcomes, ...backlog]))
  },
)

test(
  'ensemble adopt - leaves the default store in its place, and the old data get it, too',
  { tags: ['apache-zookeeper'] },
  async () => {
    await using folder = temporaryFolder()
    const data = join(folder.path, 'data')
    const joinOn = (path: string) =>
      joinCluster({
        ...NODE,
        connect: `embedded:${path}`,
        sessionTimeoutMs: 40_000,
        valuesFolder: join(path, '..', 'values'),
      })
    const run = (...args: string[]): string =>
      execFileSync(process.execPath, [BIN, 'ensemble', ...args], { stdio: 'pipe' }).toString()
    let backlog: Backlog
    {
      await using node = await joinOn(data)
      await eventually(async () => (await node.cluster.store.get()).state === 'open', {
        what: 'the default store',
      })
      backlog = await addBacklog(node.cluster)
    }
    run('adopt', data, '--port', String(await freePort()))
    try {
      await using node = await joinOn(data)
      const pages = await filesOf(node.cluster)
      await expectBacklog(node.cluster, backlog)
      await untilUnused(pages)
    } finally {
      run('down', '--data', data)
    }
    const old = join(data, 'before-ensemble')
    try {
      await using node = await joinOn(old)
      await expectBacklog(node.cluster, backlog)
    } finally {
      await new EmbeddedEngine(old).stop()
    }
  },
)
