// A restore or a repair pauses before each of its writes in turn. Meanwhile another one finishes, and the names are used again.

import { findDamage, repairCluster, type Cluster } from '@conclave/cluster'
import { deferred } from '@conclave/core'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

interface Race {
  readonly prepare: (cluster: Cluster, name: string) => Promise<unknown>
  readonly command: (cluster: Cluster, name: string) => Promise<unknown>
  readonly meanwhile: (cluster: Cluster, name: string) => Promise<unknown>
}

/** Checks that the rest of the command changes no data. Resolves to the number of its writes. */
async function pauseAtEachWrite(
  { connect }: TaskCluster,
  { prepare, command, meanwhile }: Race,
): Promise<number> {
  for (let at = 0; ; at++) {
    const name = `paused-${at}`
    await using paused = await connectCluster({ connect, cluster: name })
    await using other = await connectCluster({ connect, cluster: name })
    await prepare(other, name)
    const [reached, released] = [deferred<true>(), deferred()]
    let writes = 0
    for (const method of ['multi', 'create', 'setData', 'delete'] as const) {
      const send = paused.zk[method].bind(paused.zk) as (...args: unknown[]) => Promise<never>
      paused.zk[method] = async (...args: unknown[]) => {
        if (writes++ >= at) await (reached.resolve(true), released.promise)
        return send(...args)
      }
    }
    const running = command(paused, name)
    if (!(await Promise.race([reached.promise, running.then(() => false)]))) return at
    await meanwhile(other, name)
    const before = await dataOf(other, name)
    released.resolve()
    await running.catch(({ code }) =>
      expect(['RESTORING', 'CLUSTER_HAS_DATA', 'REPAIR_FAILED']).toContain(code),
    )
    expect(await dataOf(other, name), `write ${at}`).toEqual(before)
    expect(await findDamage(other.zk, name), `write ${at}`).toEqual([])
  }
}

function dataOf({ zk, store }: Cluster, name: string): Promise<unknown> {
  const paths = ['jobs/job', 'jobs/job/inputs/0000000000', 'schedules/nightly', 'store']
  return Promise.all([
    store.get().then(({ objects }) => objects),
    ...paths.map(async path => (await zk.exists(`/conclave/${name}/${path}`))?.mzxid),
  ])
}

async function fill(cluster: Cluster): Promise<void> {
  await cluster.submit('echo', [1], { jobId: 'job' })
  await cluster.schedule('nightly', '0 3 * * *', 'echo', 1)
}

test.for(['taken over', 'removed'])(
  'restore - after a pause, it spares a cluster that was %s and restored',
  async how => {
    await using scene = await TaskCluster.start()
    const [file, store] = [scene.path('backup'), scene.path('store')]
    await scene.cluster.store.set(store)
    await scene.cluster.queue('q').add('echo', 'x'.repeat(300_000))
    await scene.cluster.backup(file)
    const writes = await pauseAtEachWrite(scene, {
      prepare: cluster => cluster.store.set(store),
      command: cluster => cluster.restore(file),
      async meanwhile(cluster, name) {
        if (how === 'removed')
          await cluster.zk.deleteRecursive(`/conclave/${name}`).then(() => cluster.store.set(store))
        await cluster.restore(file, { force: true })
        await fill(cluster)
      },
    })
    expect(writes).toBeGreaterThan(10)
  },
)

test('repair - after a pause, it spares the job and the schedule that have got the damaged names', async () => {
  await using scene = await TaskCluster.start()
  const writes = await pauseAtEachWrite(scene, {
    async prepare(cluster, name) {
      await fill(cluster)
      for (const path of ['jobs/job', 'schedules/nightly'])
        await cluster.zk.setData(`/conclave/${name}/${path}`, 'nonsense')
    },
    command: ({ zk }, name) => repairCluster(zk, name),
    meanwhile: (cluster, name) => repairCluster(cluster.zk, name).then(() => fill(cluster)),
  })
  expect(writes).toBeGreaterThan(5)
})
