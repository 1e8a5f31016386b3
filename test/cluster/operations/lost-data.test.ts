import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { ZooKeeper } from '@conclave/client'
import { connectCluster, joinCluster, type JoinOptions } from '@conclave/cluster'
import { EmbeddedServer } from '@conclave/server'
import { eventually, temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { all, TaskCluster } from '../support/task-cluster.ts'

const SESSION = { sessionTimeoutMs: 4_000 }
const NODE = {
  ...SESSION,
  tasks: new URL('../support/restore-tasks.js', import.meta.url),
  slots: 8,
  threads: 1,
}

async function raiseZxid(zk: ZooKeeper, writes: number): Promise<void> {
  await zk.ensurePath('/counter')
  await Promise.all(Array.from({ length: writes }, () => zk.setData('/counter', null)))
}

/** A cluster whose zxids are high. */
async function start(node: Partial<JoinOptions> = {}): Promise<TaskCluster> {
  const scene = await TaskCluster.start()
  await scene.cluster.close()
  scene.cluster = await connectCluster({ connect: scene.connect, ...SESSION })
  await raiseZxid(scene.cluster.zk, 500)
  await scene.join({ ...NODE, ...node })
  await scene.join({ ...NODE, ...node })
  return scene
}

/** Writes so much that the server accepts clients which have seen the lost transactions. */
async function overtake(dataDir: string): Promise<void> {
  await using server = await EmbeddedServer.start({ dataDir, port: 0 })
  await using zk = await ZooKeeper.connect(server.connectString)
  await raiseZxid(zk, 2_000)
}

test.for(['behind', 'ahead'])(
  'an empty server whose zxid is %s - waits for old tasks end, and no id or token repeats',
  async where => {
    const owned: bigint[] = []
    await using scene = await start({
      partitions: { count: 1, run: (_, { fencingToken }) => void owned.push(fencingToken) },
    })
    const [trace, gate] = [scene.path('trace'), scene.path('gate')]
    const queue = scene.cluster.queue('q')
    const before = (await (await queue.add('family', null)).result()) as Family
    const old = await queue.add('gated', { trace, gate, name: 'old' })
    const job = await scene.cluster.submit('gated', [{ trace, gate, name: 'old job' }])
    const waits = Promise.allSettled([old.result(), all(job.outcomes())])
    await eventually(() => scene.lines('trace').length === 2 && owned.length > 0, {
      what: 'the old attempts',
    })
    const owners = owned.length
    await scene.wipeServer('empty', () => where === 'ahead' && overtake(scene.path('empty')))
    expect(await waits).toMatchObject([
      { reason: { code: 'TASK_NOT_FOUND', message: expect.stringContaining('the servers have lost') } },
      { reason: { code: 'JOB_NOT_FOUND' } },
    ])
    const after = (await (await queue.add('family', null)).result()) as Family
    expect(new Set([...before.ids, old.id, ...after.ids]).size).toBe(5)
    expect(BigInt(after.token)).toBeGreaterThan(BigInt(before.token))
    for (const call of [() => old.result(), () => old.info(), () => old.send('event')])
      await expect(call()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    const again = await scene.run('gated', [{ trace, name: 'new job' }], { jobId: job.id })
    expect(again).toMatchObject([{ value: 'new job' }])
    await eventually(() => owned.length > owners, { what: 'a new owner of the partition' })
    expect(owned.at(-1)).toBeGreaterThan(owned[owners - 1]!)
  },
)

interface Family {
  readonly ids: readonly string[]
  readonly token: string
}

test.for(['behind', 'ahead'])(
  'an old copy of the data folder whose zxid is %s - what ran on the living nodes is not taken for new tasks',
  async where => {
    await using scene = await start()
    const [trace, gate] = [scene.path('trace'), scene.path('gate')]
    const queue = scene.cluster.queue('q')
    const kept = await queue.add('gated', { trace, name: 'kept' })
    await kept.result()
    await scene.wipeServer('data', () => cpSync(scene.path('data'), scene.path('copy'), { recursive: true }))
    const names = ['a', 'b', 'c', 'd', 'e']
    const old = await Promise.all(names.map(name => queue.add('gated', { trace, gate, name: `old ${name}` })))
    await scene.cluster.submit('gated', [{ trace, gate, name: 'old job' }], { jobId: 'nightly' })
    await eventually(() => scene.lines('trace').length === 7, { what: 'the old attempts' })
    let ids: string[] = []
    await scene.wipeServer('copy', async () => {
      scene.write('gate')
      // This producer is there before the nodes.
      await using server = await EmbeddedServer.start({ dataDir: scene.path('copy'), port: 0 })
      await using early = await connectCluster({ connect: server.connectString })
      await early.submit('gated', [{ trace, name: 'new job' }], { jobId: 'nightly' })
      const adds = names.map(name => early.queue('q').add('gated', { trace, name: `new ${name}` }))
      ids = (await Promise.all(adds)).map(({ id }) => id)
      if (where === 'ahead') await raiseZxid(early.zk, 2_000)
    })
    await using cluster = await connectCluster({ connect: scene.connect })
    expect(await Promise.all(ids.map(id => cluster.task(id).result()))).toEqual(
      names.map(name => `new ${name}`),
    )
    expect(await all((await cluster.job('nightly')).outcomes())).toMatchObject([{ value: 'new job' }])
    expect(await kept.result()).toBe('kept')
    for (const task of old) await expect(task.result()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    // The next leader must be able to read what these nodes have written.
    await Promise.all(scene.nodes.map(node => node.close()))
    await scene.join(NODE)
    expect(await cluster.task(ids[0]!).result()).toBe('new a')
  },
)

test('a copy of the data folder that keeps the sessions - the leader notices, and a reader gets each result once', async () => {
  const session = { sessionTimeoutMs: 40_000 }
  await using scene = await TaskCluster.start({ ...NODE, ...session })
  await using cluster = await connectCluster({ connect: scene.connect, ...session })
  const [trace, first, second] = [scene.path('trace'), scene.path('first'), scene.path('second')]
  const queue = cluster.queue('q')
  await (await queue.add('echo', 0)).result()
  const inputs = [undefined, first, second].map((gate, name) => ({ trace, gate, name }))
  const results = (await cluster.submit('gated', inputs)).results()[Symbol.asyncIterator]()
  const values = [(await results.next()).value]
  await scene.wipeServer('data', () => cpSync(scene.path('data'), scene.path('copy'), { recursive: true }))
  scene.write('first')
  values.push((await results.next()).value)
  const lost = await queue.add('echo', 1)
  await lost.result()
  await scene.wipeServer('copy', () => overtake(scene.path('copy')))
  const kept = await queue.add('echo', 2)
  expect(await kept.result()).toBe(2)
  await expect(lost.info()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
  scene.write('second')
  values.push(...(await all({ [Symbol.asyncIterator]: () => results })))
  expect(values).toMatchObject([{ value: 0 }, { value: 1 }, { value: 2 }])
  await scene.nodes[0]!.close()
  await scene.join(NODE)
  expect(await kept.result()).toBe(2)
})

test('zk export and zk import - every new task runs, and old ids stay valid', async () => {
  await using source = await TaskCluster.start(NODE)
  const names = ['a', 'b', 'c', 'd', 'e']
  const run = (scene: TaskCluster, prefix: string): Promise<string[]> =>
    Promise.all(
      names.map(async name => {
        await using producer = await connectCluster({ connect: scene.connect })
        const task = await producer.queue('q').add('echo', prefix + name)
        expect(await task.result()).toBe(prefix + name)
        return task.id
      }),
    )
  const old = await run(source, 'old ')
  await using target = await TaskCluster.start()
  const command = fileURLToPath(new URL('../../../packages/conclave/bin/conclave.js', import.meta.url))
  const zk = (connect: string, ...words: string[]): Promise<unknown> =>
    promisify(execFile)(process.execPath, [command, 'zk', '--connect', connect, ...words])
  await zk(source.connect, 'export', '/conclave', '--output', source.path('export'))
  await zk(target.connect, 'import', source.path('export'), '/conclave')
  await target.join(NODE)
  expect(new Set([...old, ...(await run(target, 'new '))]).size).toBe(10)
  expect(await target.cluster.task(old[0]!).result()).toBe('old a')
})

test('a restore on empty servers before the nodes return - the nodes find its large values', async () => {
  await using scene = await start()
  const task = await scene.cluster.queue('q').add('repeat', 300_000)
  await task.result()
  await scene.cluster.backup(scene.path('backup'))
  await scene.wipeServer('empty', async () => {
    for (const name of readdirSync(scene.path('')))
      if (name.startsWith('conclave-values-')) rmSync(scene.path(name), { recursive: true })
    await using server = await EmbeddedServer.start({ dataDir: scene.path('empty'), port: 0 })
    await using early = await connectCluster({ connect: server.connectString })
    await early.restore(scene.path('backup'), { valuesFolder: scene.path('') })
  })
  await eventually(() =>
    scene.logs.some(({ message }) => String(message).includes('data were restored or replaced')),
  )
  await using cluster = await connectCluster({ connect: scene.connect })
  expect(await cluster.task(task.id).result()).toHaveLength(300_000)
})

test('a flow that runs through a restore of the data folder - does not rely on steps that the servers have lost', async () => {
  await using scene = await TaskCluster.start({ ...NODE, sessionTimeoutMs: 40_000 })
  const [trace, ...gates] = ['trace', 'first', 'second'].map(name => scene.path(name))
  const { id } = await scene.cluster.queue('q').add('outlives', { trace, gates })
  await eventually(() => scene.lines('trace').includes('first gate'))
  await scene.wipeServer('data', () => cpSync(scene.path('data'), scene.path('copy'), { recursive: true }))
  scene.write('first')
  await eventually(
    async () => (await scene.cluster.task(id).info()).steps.length > 0 && scene.lines('trace').length === 2,
  )
  await scene.wipeServer('copy', () => overtake(scene.path('copy')))
  await eventually(async () => (await scene.cluster.task(id).info()).steps.length === 0)
  scene.write('second')
  await eventually(
    async () => !['waiting', 'delayed', 'running'].includes((await scene.cluster.task(id).info()).state),
  )
  const { state, steps } = await scene.cluster.task(id).info()
  expect([state, steps.map(({ name }) => name)]).toEqual(['parked', ['early', 'late', 'go']])
})

test("the server's own restore - the payment after it has another id than the payment that it has removed", async () => {
  await using folder = temporaryFolder()
  const superDigest = `super:${createHash('sha1').update('super:secret').digest('base64')}`
  await using server = await EmbeddedServer.start({
    dataDir: folder.path,
    port: 0,
    superDigest,
    admin: { port: 0, rateLimitMs: 0 },
  })
  const admin = (name: string, init?: RequestInit): Promise<Response> =>
    fetch(`http://127.0.0.1:${server.adminEndpoint!.port}/commands/${name}`, {
      ...init,
      headers: { authorization: 'digest super:secret' },
    })
  await using _ = await joinCluster({ ...NODE, connect: server.connectString, valuesFolder: folder.path })
  const pay = async (name: string): Promise<string> => {
    await using producer = await connectCluster({ connect: server.connectString })
    const task = await producer.queue('payments').add('echo', name)
    expect(await task.result()).toBe(name)
    return task.id
  }
  const first = await pay('first')
  const body = await (await admin('snapshot')).arrayBuffer()
  const ada = await pay('Ada')
  expect((await admin('restore', { method: 'POST', body })).status).toBe(200)
  expect(new Set([first, ada, await pay('Bob')]).size).toBe(3)
})
