import { cpSync, existsSync, lstatSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { repairCluster, type Cluster } from '@conclave/cluster'
import { nodeDisk } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { ApacheZooKeeper, eventually, freePort, temporaryFolder } from '@conclave/testing'
import { connectCluster, EmbeddedEngine, joinCluster } from 'conclave'
import { expect, test } from 'vitest'
import { addBacklog, expectBacklog, filesOf, NODE, untilUnused } from '../support/shelved-scene.ts'
import { TaskCluster } from '../support/task-cluster.ts'
import { runConclave, startConclave } from '../../support/conclave.ts'

async function conclave(connect: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await runConclave([...args, '--connect', connect])
  return stdout + stderr
}

const ENGINES: Record<string, (data: string) => Promise<{ connect: string; stop: () => Promise<unknown> }>> =
  {
    'embedded:': async data => ({ connect: `embedded:${data}`, stop: () => new EmbeddedEngine(data).stop() }),
    'conclave server': async data => {
      const port = await freePort()
      const server = startConclave(['server', '--data-dir', data, '--port', `${port}`])
      await eventually(() => (server.stdout + server.stderr).includes(`${port}`), { what: 'the server' })
      return { connect: `127.0.0.1:${port}`, stop: () => server.terminate() }
    },
    'Apache ZooKeeper': async dataDir => {
      const server = await ApacheZooKeeper.start({ dataDir })
      return { connect: server.connectString, stop: () => server.close() }
    },
  }

/** Runs the server's data folder at `data` with one node. */
async function run<T>(
  engine: string,
  data: string,
  use: (cluster: Cluster, connect: string) => Promise<T>,
): Promise<T> {
  const { connect, stop } = await ENGINES[engine]!(data)
  try {
    await using node = await joinCluster({
      ...NODE,
      connect,
      store: join(data, '../store'),
      valuesFolder: join(data, '../values'),
    })
    return await use(node.cluster, connect)
  } finally {
    await stop()
  }
}

const copyFolder = (from: string, to: string) =>
  cpSync(from, to, {
    recursive: true,
    filter: path => !lstatSync(path).isSocket() && !lstatSync(path).isFIFO(),
  })
const untilOpen = (cluster: Cluster) => eventually(async () => (await cluster.store.get()).state === 'open')

/** A host that lacks the folder. */
function hostWithout(folder: string) {
  const hide = (value: unknown) =>
    typeof value === 'string' ? value.replace(folder, `${folder}-none`) : value
  return {
    disk: Object.fromEntries(
      Object.entries(nodeDisk).map(([name, call]) => [name, (...args) => call(...args.map(hide))]),
    ),
  }
}

const TAGS = {
  'embedded:': [],
  'conclave server': [],
  'Apache ZooKeeper': ['apache-zookeeper'],
}

for (const engine of Object.keys(ENGINES)) {
  test(
    `copies on ${engine} - of the data folder and of the store lose no task`,
    { tags: TAGS[engine] },
    async () => {
      await using folder = temporaryFolder()
      const at = (name: string): string => join(folder.path, name)
      const data = at('data')
      const old = await run(engine, data, addBacklog)
      copyFolder(data, at('last-night'))
      copyFolder(at('store'), at('by-hand'))
      const [waiting, files] = await run(engine, data, async (cluster, connect) => {
        const pages = await filesOf(cluster)
        await expectBacklog(cluster, old)
        await untilUnused(pages)
        expect(await conclave(connect, 'store')).toMatch(
          /has \d+ unused objects with [\d.]+ MiB.*\nThey stay for 1 d, up to 100/,
        )
        return [
          await addBacklog(cluster),
          [...(await filesOf(cluster)), ...(await filesOf(cluster, 'values'))],
        ] as const
      })
      expect(readdirSync(at('store'))).toHaveLength(1)

      // Last night's data run at the same path, without a hold.
      renameSync(data, at('original'))
      renameSync(at('last-night'), data)
      await run(engine, data, async cluster => {
        await cluster.store.keep({ forMs: 0 })
        await expectBacklog(cluster, old)
        await untilOpen(cluster)
        expect((await cluster.store.get()).copiedFrom).toEqual([join(files[0]!, '../..')])
      })
      expect(files.filter(file => !existsSync(file))).toEqual([])
      rmSync(data, { recursive: true })

      await run(engine, at('original'), async (cluster, connect) => {
        await using operator = await connectCluster({ connect, platform: hostWithout(at('store')) })
        await operator.store.set(at('by-hand'))
        await untilOpen(cluster)
        // The moved data folder has kept its place.
        expect([
          readdirSync(at('store')).length,
          readdirSync(at('by-hand')).filter(name => name.startsWith('default-')).length,
        ]).toEqual([2, 1])
        rmSync(at('store'), { recursive: true })
        await expectBacklog(cluster, waiting)
      })
    },
  )
}

test('copies - a stale copy of the store that no host can complete is reported, and a moved store is not', async () => {
  await using scene = await TaskCluster.start()
  const { cluster, connect } = scene
  const add = (text: string) => cluster.queue('q').add('echo', text.repeat(400_000), { delayMs: 86_400_000 })
  await cluster.store.set(scene.path('first'))
  await add('a')
  renameSync(scene.path('first'), scene.path('store'))
  expect(await conclave(connect, 'store', 'set', scene.path('store'))).not.toContain('--abandon')
  const node = await scene.join(NODE)
  await untilOpen(cluster)
  await node.close()

  copyFolder(scene.path('store'), scene.path('by-hand'))
  const task = await add('b')
  renameSync(scene.path('store'), scene.path('away'))
  expect(await conclave(connect, 'store', 'set', scene.path('by-hand'))).toMatch(
    /is missing or empty on this host.*Do not delete that place yet.*--abandon/s,
  )
  renameSync(scene.path('away'), scene.path('store'))
  await scene.join(NODE)
  await untilOpen(cluster)
  rmSync(scene.path('store'), { recursive: true })
  await task.runNow()
  expect(await task.result()).toHaveLength(400_000)
})

test("copies - a repair and a restore on a copy without a leader leave the original's objects alone", async () => {
  await using folder = temporaryFolder()
  const at = (name: string): string => join(folder.path, name)
  const add = async (cluster: Cluster): Promise<string[]> => {
    await untilOpen(cluster)
    await cluster.queue('q').add('echo', 'x'.repeat(400_000), { delayMs: 86_400_000 })
    await cluster.backup(at('backup'))
    return filesOf(cluster, 'values')
  }
  const [damaged] = await run('conclave server', at('data'), add)
  copyFolder(at('data'), at('copy'))
  await run('conclave server', at('data'), add)
  writeFileSync(damaged!, 'other')
  const place = join(damaged!, '../..')
  const before = readdirSync(place, { recursive: true })
  await using server = await EmbeddedServer.start({ dataDir: at('copy'), port: 0 })
  await using copy = await connectCluster({ connect: server.connectString })
  await repairCluster(copy.zk, 'default')
  await copy.restore(at('backup'), { force: true, valuesFolder: at('values') })
  const { retired, copiedFrom } = await copy.store.get()
  expect([retired, copiedFrom, readdirSync(place, { recursive: true })]).toEqual([undefined, [place], before])
})

test('copies - unused objects give way on a full disk', async () => {
  await using scene = await TaskCluster.start()
  const { cluster } = scene
  await cluster.store.set(scene.path('store'))
  const first = await scene.join(NODE)
  const backlog = await addBacklog(cluster)
  await first.close()
  const pages = await filesOf(cluster)
  await scene.join({ ...NODE, platform: { disk: { ...nodeDisk, freeBytes: async () => 0 } } })
  await expectBacklog(cluster, backlog)
  await eventually(() => !pages.some(page => existsSync(page)), { what: 'free space', timeoutMs: 120_000 })
  expect(scene.logs).toContainEqual(expect.objectContaining({ limit: 'free space' }))
  expect(readdirSync(scene.path('store'))).toHaveLength(1)
})
