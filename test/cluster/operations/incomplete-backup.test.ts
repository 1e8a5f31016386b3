import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { checkBackup, findDamage, repairCluster } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { addBacklog, addOutcomes, filesOf, NODE } from '../support/shelved-scene.ts'
import { all, TaskCluster } from '../support/task-cluster.ts'
import { runConclave } from '../../support/conclave.ts'

const ROOT = '/conclave/default'
const INCOMPLETE = { code: 'BACKUP_INCOMPLETE' }

async function run({ connect }: TaskCluster, args: string[]) {
  const { code, stdout, stderr } = await runConclave([...args, '--connect', connect])
  return { code, text: stdout + stderr }
}

async function startWithStore(): Promise<TaskCluster> {
  const scene = await TaskCluster.start()
  await scene.cluster.store.set(scene.path('store'))
  await scene.join(NODE)
  return scene
}

test('backup - fails without the objects, keeps the good file, and saves the rest only on request', async () => {
  await using scene = await startWithStore()
  const [nightly, rest] = ['nightly', 'rest'].map(name => scene.path(name))
  await addBacklog(scene.cluster)
  for (let at = 0; at < 20; at++) await scene.cluster.queue('q').add('echo', at)
  expect(await run(scene, ['backup', nightly])).toEqual({
    code: 0,
    text: expect.stringMatching(/^Saved .*\n$/),
  })
  await scene.nodes[0]!.close()
  const good = readFileSync(nightly)
  for (const folder of ['pages', 'values'])
    for (const path of await filesOf(scene.cluster, folder)) rmSync(path)
  const damage = await findDamage(scene.cluster.zk, 'default')
  const tasks = damage.reduce((sum, { lost }) => sum + Number.parseInt(lost), 0)
  const lacks = `${damage.length} objects of the store and 1 large value, with at least ${tasks} tasks`
  const text = expect.stringContaining(lacks)

  expect(await run(scene, ['backup', nightly])).toEqual({ code: 1, text })
  await expect(scene.cluster.backup(nightly, { allowMissingValues: true })).rejects.toMatchObject(INCOMPLETE)
  await expect(scene.cluster.backup(nightly, { allowIncomplete: true })).rejects.toThrow('is a whole backup')
  expect(readFileSync(nightly).equals(good)).toBe(true)
  expect(readdirSync(scene.path('')).filter(name => name.includes('unfinished'))).toEqual([])

  expect(await run(scene, ['backup', rest, '--allow-incomplete'])).toEqual({ code: 0, text })
  const verdict = { code: 1, text: expect.stringContaining(`is incomplete: it lacks ${lacks}`) }
  expect(await run(scene, ['restore', rest, '--check'])).toEqual(verdict)

  renameSync(scene.path('store'), scene.path('unmounted'))
  expect(await scene.cluster.backup(rest, { allowIncomplete: true })).toMatchObject({ lacks })
  renameSync(scene.path('unmounted'), scene.path('store'))
  expect(await run(scene, ['restore', rest, '--force'])).toEqual({ code: 0, text })
})

test('backup - needs each large value that a record refers to, and no other', async () => {
  await using scene = await startWithStore()
  const { cluster } = scene
  const [queue, file] = [cluster.queue('q'), scene.path('backup')]
  await (await cluster.queue('done').add('repeat', 300_002)).result()
  await addOutcomes(cluster)
  const flow = await queue.add('parks', { trace: scene.path('trace') })
  await eventually(async () => (await flow.info()).steps?.some(({ name }) => name === 'go'))
  await all((await cluster.submit('lengthOf', ['j'.repeat(1_200_000)])).outcomes())
  await all((await cluster.submit('repeat', [300_003])).outcomes())
  await queue.add('echo', 'd'.repeat(300_000), { delayMs: 86_400_000 })
  const needed = await filesOf(cluster, 'values')
  await (await queue.add('lengthOf', 'u'.repeat(300_000))).result()
  await scene.nodes[0]!.close()

  expect(await cluster.backup(file)).toMatchObject({ largeValues: 6, externalValues: 0 })
  for (const path of needed) {
    renameSync(path, scene.path('elsewhere'))
    await expect(cluster.backup(file), path).rejects.toThrow('would lack 1 large value')
    renameSync(scene.path('elsewhere'), path)
  }
  // Reading a folder fails.
  rmSync(needed[0]!)
  mkdirSync(needed[0]!)
  await expect(cluster.backup(file)).rejects.toThrow('would lack 1 large value')
  expect((await checkBackup(file)).lacks).toBeUndefined()
})

test.for(['queues/log', 'queues/inbox', 'jobs/job/inputs', 'jobs/job/results'])(
  'backup - fails with a damaged record in %s, until a repair has accepted the loss',
  async folder => {
    await using scene = await TaskCluster.start(NODE)
    const { cluster } = scene
    const file = scene.path('backup')
    await all((await cluster.submit('echo', [1], { jobId: 'job' })).outcomes())
    await (await cluster.queue('q').add('echo', 1)).result()
    await scene.nodes[0]!.close()
    await cluster.queue('q').add('echo', 2)
    await cluster.backup(file)
    let path = `${ROOT}/${folder}`
    for (let name; (name = (await cluster.zk.getChildren(path)).children.toSorted().at(-1));)
      path += `/${name}`
    await cluster.zk.setData(path, 'nonsense')
    await expect(cluster.backup(file)).rejects.toThrow(`would lack 1 record (${path} is not`)

    await scene.join(NODE)
    await cluster.queue('q').stats()
    await expect(cluster.backup(file)).rejects.toMatchObject(INCOMPLETE)
    await repairCluster(cluster.zk, 'default')
    expect((await cluster.backup(file)).lacks).toBeUndefined()
  },
)
