import { readdirSync, rmSync } from 'node:fs'
import { exportTree, importTree, type ZooKeeper } from '@conclave/client'
import { connectCluster, findDamage, repairCluster } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { all, TaskCluster } from '../support/task-cluster.ts'

const NODE = { tasks: new URL('../support/restore-tasks.js', import.meta.url), threads: 1 }
const ROOT = '/conclave/default'

async function* textOf(lines: readonly string[]): AsyncGenerator<string> {
  yield* lines
}

const untilConfirmed = (zk: ZooKeeper, root: string): Promise<unknown> =>
  eventually(async () => (await zk.exists(`${root}/roster/queues`))?.version === 1, { what: 'the roster' })

test('an imported copy - gets a folder of its own with the large values of the original', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { zk } = scene.cluster
  const job = await scene.cluster.submit('repeat', [400_000])
  await all(job.results())
  await importTree(zk, '/conclave/copy', exportTree(zk, ROOT))
  await scene.join({ ...NODE, cluster: 'copy' })
  await scene.join({ ...NODE, cluster: 'copy' })
  const [original, copied] = await Promise.all(
    [ROOT, '/conclave/copy'].map(async root =>
      scene.path(`conclave-values-${(await zk.getData(`${root}/values`)).data!.toString('hex')}`),
    ),
  )
  expect(copied).not.toBe(original)
  expect(readdirSync(copied!)).toEqual(readdirSync(original!))
  expect(scene.logs.filter(({ message }) => String(message).includes('original cluster'))).toHaveLength(1)

  await job.remove()
  // The sweep of the original would do this within a minute.
  rmSync(original!, { recursive: true })
  await using copy = await connectCluster({ connect: scene.connect, cluster: 'copy' })
  expect((await all((await copy.job<string>(job.id)).results()))[0]!.value).toHaveLength(400_000)
  expect(await findDamage(zk, 'copy')).toEqual([])
})

test('an imported copy - misses no queues if their entry comes first, until they are really gone', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { zk } = scene.cluster
  await scene.cluster.queue('q').pause()
  await untilConfirmed(zk, ROOT)
  const lines = await all(exportTree(zk, ROOT))
  const isOfQueues = (line: string): boolean =>
    (JSON.parse(line) as { path: string }).path.startsWith('/queues')
  await importTree(
    zk,
    '/conclave/copy',
    textOf([...lines.filter(line => !isOfQueues(line)), ...lines.filter(isOfQueues)]),
  )
  expect(await findDamage(zk, 'copy')).toEqual([])

  const node = await scene.join({ ...NODE, cluster: 'copy' })
  await untilConfirmed(zk, '/conclave/copy')
  await node.close()
  await zk.deleteRecursive('/conclave/copy/queues')
  await using copy = await connectCluster({ connect: scene.connect, cluster: 'copy' })
  await copy.queue('q').pause()
  expect(await findDamage(zk, 'copy')).toMatchObject([
    { path: '/conclave/copy/queues', problem: 'is missing' },
  ])
})

test('a secret - may rotate, but another change shows at once, and a repair replaces it', async () => {
  await using scene = await TaskCluster.start(NODE, NODE)
  const { cluster } = scene
  const { zk } = cluster
  await eventually(() => zk.exists(`${ROOT}/roster/secret`), { what: 'the seal' })
  await cluster.rotateSecret()
  expect(await findDamage(zk, 'default')).toEqual([])
  for (const data of ['k'.repeat(32), 'short']) {
    await zk.setData(`${ROOT}/secret`, data)
    const damage = await eventually(async () => (await cluster.status()).damage)
    expect(damage).toMatchObject([{ path: `${ROOT}/secret` }])
    expect(await repairCluster(zk, 'default')).toEqual(damage)
    expect(await findDamage(zk, 'default')).toEqual([])
    expect(String((await zk.getData(`${ROOT}/secret`)).data)).not.toBe(data)
  }
  expect(await zk.exists(`${ROOT}/set-aside`)).toBeNull()
  expect(await all((await cluster.submit('echo', [1])).results())).toMatchObject([{ value: 1 }])
})

test.for([{}, { jobId: 'claimed' }])(
  'a missing list of failed attempts - shows in a job with %j',
  async options => {
    await using scene = await TaskCluster.start(NODE)
    const { zk } = scene.cluster
    const job = await scene.cluster.submit('fails', [1], { ...options, backoff: { delayMs: 86_400_000 } })
    const path = `${ROOT}/jobs/${job.id}`
    await eventually(() => zk.exists(`${path}/attempts-0`), { what: 'a failed attempt' })
    await job.pause()
    await scene.cluster.backup(scene.path('backup'))
    await using copy = await connectCluster({ connect: scene.connect, cluster: 'copy' })
    await copy.restore(scene.path('backup'))
    await importTree(zk, '/conclave/imported', exportTree(zk, ROOT))
    for (const name of ['default', 'copy', 'imported']) {
      expect(await findDamage(zk, name)).toEqual([])
      await zk.delete(`/conclave/${name}/jobs/${job.id}/attempts-0`)
      expect(await findDamage(zk, name)).toMatchObject([
        { problem: 'has lost a list of its failed attempts' },
      ])
    }
  },
)

test.for(['store', 'store-spare'])(
  'the znode %s - comes back from the other one, with the same place',
  async name => {
    await using scene = await TaskCluster.start()
    const { cluster } = scene
    const { zk } = cluster
    await cluster.store.set(scene.path('store'))
    const { location } = await cluster.store.get()
    const path = `${ROOT}/${name}`
    const whole = (await zk.getData(path)).data
    for (const harm of [() => zk.deleteRecursive(path), () => zk.setData(path, whole!.with(-5, 0))]) {
      await harm()
      const named = name === 'store' ? [{ path, lost: 'nothing, because the cluster has a copy' }] : []
      expect(await findDamage(zk, 'default')).toMatchObject(named)
      // Without the spare, this node would give the cluster a new place.
      await using _node = await scene.join({ ...NODE, store: scene.path('store') })
      await eventually(async () => (await zk.getData(path)).data!.equals(whole!), { what: 'the znode' })
      expect(await cluster.store.get()).toMatchObject({ location })
      expect(await findDamage(zk, 'default')).toEqual([])
    }
  },
)
