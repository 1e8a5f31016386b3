import { randomBytes } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { nodeDisk, type Disk } from '@conclave/core'
import { eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster, EmbeddedEngine, joinCluster } from 'conclave'
import { expect, test } from 'vitest'
import { all, TaskCluster } from '../cluster/support/task-cluster.ts'
import { runConclave, startConclave } from '../support/conclave.ts'

const NODE = { tasks: new URL('../cluster/support/queue-tasks.js', import.meta.url), slots: 2, threads: 1 }
const LARGE = randomBytes(225_000).toString('base64')
const LATER = { delayMs: 86_400_000 }

const conclave = (connect: string, ...args: string[]) => runConclave([...args, '--connect', connect])

/** The disk of a host that has `actual` mounted at `path`. */
function hostWith(path: string, actual: string): { disk: Disk } {
  const mounted = (value: unknown) => (typeof value === 'string' ? value.replace(path, actual) : value)
  const methods = Object.entries(nodeDisk).map(([name, call]) => [
    name,
    (...args) => call(...args.map(mounted)),
  ])
  return { disk: Object.fromEntries(methods) }
}

const joinWith = (scene: TaskCluster, disk: string) => scene.join({ ...NODE, valuesFolder: scene.path(disk) })
const untilLeads = (node: { role: string }) => eventually(() => node.role === 'leader', { what: 'a leader' })

test(
  'store - keeps large values without any node, and beyond the loss of all disks',
  { tags: ['quick'] },
  async () => {
    await using scene = await TaskCluster.start()
    const { cluster } = scene
    await cluster.store.set(scene.path('store'))
    const task = await cluster.queue('q').add('echo', LARGE)
    const job = await cluster.submit('echo', [LARGE.repeat(4)])
    const node = await joinWith(scene, 'disk')
    await Promise.all([task.result(), all(job.results())])
    await node.close()
    rmSync(scene.path('disk'), { recursive: true })
    expect(await cluster.zk.exists('/conclave/default/value-copies')).toBeNull()
    expect((await all(job.results()))[0]!.value === LARGE.repeat(4)).toBe(true)

    await job.remove()
    await joinWith(scene, 'new')
    await using elsewhere = await connectCluster({
      connect: scene.connect,
      platform: hostWith(scene.path('store'), scene.path('none')),
    })
    expect((await elsewhere.task(task.id).result()) === LARGE).toBe(true)
    await eventually(async () => (await cluster.store.get()).unused!.bytes > 4 * LARGE.length)
  },
)

test('store - while it is away, a node takes over, a large add succeeds, and a stored input waits', async () => {
  await using scene = await TaskCluster.start()
  const { cluster } = scene
  await cluster.store.set(scene.path('store'))
  const queue = cluster.queue('q')
  await queue.pause()
  const stored = await queue.add('echo', `${LARGE}1`, { attempts: 1 })
  const first = await joinWith(scene, 'first')
  await untilLeads(first)
  const second = await joinWith(scene, 'second')
  await eventually(async () => (await cluster.status()).candidates.includes(second.id))
  await second.cluster.store.get()
  renameSync(scene.path('store'), scene.path('away'))
  await first.close()
  await untilLeads(second)
  await queue.resume()
  expect((await (await queue.add('echo', LARGE)).result()) === LARGE).toBe(true)
  expect(existsSync(scene.path('store'))).toBe(false)
  renameSync(scene.path('away'), scene.path('store'))
  expect((await stored.result()) === `${LARGE}1`).toBe(true)
})

test('store - takes the values from before its setting, and returns all when it is turned off', async () => {
  await using scene = await TaskCluster.start()
  const { cluster } = scene
  const queue = cluster.queue('q')
  await joinWith(scene, 'disk')
  await queue.pause()
  const before = await queue.add('echo', `${LARGE}0`)
  await cluster.store.set(scene.path('store'))
  const after = await queue.add('echo', `${LARGE}1`)
  // A new node looks after the values of its host at once.
  await joinWith(scene, 'disk')
  await eventually(async () => (await cluster.store.get()).objects?.values === 2)
  await cluster.store.off()
  await eventually(async () => (await cluster.store.get()).state === 'none')
  rmSync(scene.path('store'), { recursive: true })
  await queue.resume()
  expect((await Promise.all([before.result(), after.result()])).join() === `${LARGE}0,${LARGE}1`).toBe(true)
})

test("store - a program's own valueStore keeps its values", async () => {
  await using scene = await TaskCluster.start()
  await scene.cluster.store.set(scene.path('store'))
  const fromStore = await scene.cluster.queue('q').add('echo', `${LARGE}0`)
  const own = new Map<string, Uint8Array>()
  const valueStore = {
    put: async (key, bytes) => void own.set(key, bytes),
    get: async key => own.get(key),
    delete: async key => void own.delete(key),
  }
  const node = await scene.join({ ...NODE, valueStore })
  const fromOwn = await node.cluster.queue('q').add('echo', `${LARGE}1`)
  const results = await Promise.all([fromStore, fromOwn].map(({ id }) => scene.cluster.task(id).result()))
  expect(results.join() === `${LARGE}0,${LARGE}1`).toBe(true)
  expect([own.size, (await scene.cluster.store.get()).objects]).toEqual([3, { pages: 0, values: 1 }])
})

test('store - names a damaged value', async () => {
  await using scene = await TaskCluster.start()
  await scene.cluster.store.set(scene.path('store'))
  const task = await scene.cluster.queue('q').add('echo', LARGE, { attempts: 1 })
  const values = join((await scene.cluster.store.get()).location!, 'values')
  const file = join(values, readdirSync(values)[0]!)
  writeFileSync(file, 'other')
  await joinWith(scene, 'disk')
  await expect(task.result()).rejects.toThrow(`${file} is not what Conclave has written there`)
})

test('store - a node with an empty folder works but does not lead, until the store is abandoned', async () => {
  await using scene = await TaskCluster.start()
  const { cluster } = scene
  const [store, empty] = [scene.path('store'), scene.path('empty')]
  mkdirSync(empty)
  await cluster.store.set(store)
  const platform = hostWith(store, empty)
  const stranger = await scene.join({ ...NODE, platform })
  const refusal = await eventually(() =>
    scene.logs.find(({ message }) => message === 'this node refuses to lead'),
  )
  expect(refusal.reason).toMatch(/store\/default-\w+ is missing or empty on this host.* --abandon/)
  const leader = await scene.join({ tasks: [] })
  await untilLeads(leader)
  expect(await (await cluster.queue('q').add('echo', 1)).result()).toBe(1)
  await leader.close()
  expect([(await cluster.status()).candidates, readdirSync(empty)]).toEqual([[], []])

  await using operator = await connectCluster({ connect: scene.connect, platform })
  await operator.store.set(store, { abandon: true })
  await untilLeads(stranger)
})

test('conclave store set - refuses a folder that no node sees, a file, and another scheme', async () => {
  await using scene = await TaskCluster.start()
  await scene.join({ nodeId: 'far', platform: hostWith(scene.path('store'), scene.path('none')) })
  scene.write('file')
  const [unseen, file, scheme] = await Promise.all(
    [scene.path('store'), scene.path('file'), 'https://bucket'].map(url =>
      conclave(scene.connect, 'store', 'set', url),
    ),
  )
  expect(unseen).toMatchObject({ code: 1, stderr: expect.stringContaining('no node finds it (far: ') })
  expect(file).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`${scene.path('file')} cannot be used`),
  })
  expect(scheme).toMatchObject({ code: 2, stderr: expect.stringContaining('name a folder, or s3://') })
  const { stdout } = await conclave(scene.connect, 'store', '--json')
  expect(JSON.parse(stdout)).toEqual({ state: 'none', movingFrom: [] })
})

test('store - a worker that leads sets its option, and a full queue without a store names the setting', async () => {
  await using scene = await TaskCluster.start()
  await using application = await connectCluster({ connect: scene.connect, store: scene.path('store') })
  await application.queue('q').work({ echo: input => input }, { valuesFolder: scene.path('disk') })
  await eventually(async () => (await scene.cluster.store.get()).url === scene.path('store'))
  await scene.cluster.store.off()
  await eventually(async () => (await scene.cluster.store.get()).state === 'none')
  const queue = scene.cluster.queue('full', { waitMs: 500 })
  await scene.cluster.queue('full').configure({ maxBytes: 1 })
  await scene.cluster.queue('full').add('echo', 1)
  await eventually(() =>
    expect(queue.add('echo', 2))
      .rejects.toThrow("the cluster has no store: see 'conclave store set'")
      .then(
        () => true,
        () => false,
      ),
  )
})

test('conclave run - leaves no object of its own cluster in the default store', async () => {
  await using folder = temporaryFolder()
  writeFileSync(join(folder.path, 'tasks.mjs'), "export const large = () => 'x'.repeat(400_000)")
  const args = ['run', './tasks.mjs#large', '--input', 'tasks.mjs', '--nodes', '1']
  const env = { ...process.env, XDG_DATA_HOME: folder.path }
  const run = startConclave(args, { cwd: folder.path, env })
  const { code } = await run.ended
  const data = join(folder.path, 'conclave', readdirSync(join(folder.path, 'conclave'))[0]!)
  await new EmbeddedEngine(data).stop()
  expect([code, readdirSync(join(data, 'conclave-server.store'))]).toEqual([0, []])
})

test('store - of an embedded server is in its data folder, and a copy of the folder has its own', async () => {
  await using folder = temporaryFolder()
  const [original, copy] = ['original', 'copy'].map(name => join(realpathSync(folder.path), name))
  const withNode = async (data: string, use: (cluster) => Promise<void>): Promise<void> => {
    try {
      const options = {
        ...NODE,
        connect: `embedded:${data}`,
        valuesFolder: `${data}-values`,
        drainTimeoutMs: 0,
      }
      await using node = await joinCluster(options)
      await eventually(
        async () => (await node.cluster.store.get()).url === join(data, 'conclave-server.store'),
      )
      await use(node.cluster)
    } finally {
      await new EmbeddedEngine(data).stop()
    }
  }
  let id: string
  await withNode(original!, async cluster => {
    id = (await cluster.queue('q').add('echo', LARGE, LATER)).id
    expect(await cluster.store.get()).toMatchObject({ objects: { values: 1 } })
  })
  cpSync(original!, copy!, { recursive: true })
  rmSync(original!, { recursive: true })
  await withNode(copy!, async cluster => {
    await cluster.task(id).runNow()
    expect((await cluster.task(id).result()) === LARGE).toBe(true)
  })
  expect(existsSync(original!)).toBe(false)
})
