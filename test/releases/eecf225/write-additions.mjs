// Writes what 0.6.0 was the first to store. The scripts of later releases use it too.

import { urlOf } from '../data/hub-access.mjs'
import { handlers, load, open, writer } from '../data/writing-hubs.mjs'
import * as writing from '../data/writing.mjs'

const { until } = writing
const { release } = writer
export const expiresAt = new Date('2120-01-01T00:00:00Z')

export async function writeAdditions(cluster, addresses) {
  await writeQueues(cluster)
  await cluster.scale({ min: 0, max: 3 })
  const zk = await release.ZooKeeper.connect(urlOf('app', addresses), { auth: writing.AUTH })
  await writeApplicationZnodes(zk)
  await zk.close()
}

/** Uses version 3 of the queues, and version 6 of the cluster records. */
async function writeQueues(cluster) {
  await open(cluster, 'alerts')
  const codes = await open(cluster, 'codes', {
    failureTask: { task: 'echo', queue: 'alerts' },
    leaseMs: 20_000,
  })
  const expired = await codes.add('halts', 'late', { id: 'expired', expiresInMs: 50 })
  await until(async () => (await expired.info()).state === 'failed')
  const worker = await codes.work({ picky: handlers.picky })
  const dead = await codes.add('picky', 1, { id: 'dead', attempts: 1 })
  await until(async () => (await dead.info()).state === 'dead')
  await worker.close()

  await codes.add('halts', 2, { id: 'waiting', expiresAt })
  await cluster.schedule('expiring', '0 0 1 1 *', 'halts', 9, { queue: 'yearly', expiresInMs: 3_600_000 })
  await cluster.schedules.pause('expiring')
}

/** A hub's backup has these znodes. */
async function writeApplicationZnodes(zk) {
  const { Counter, TtlLocks } = await load('recipes/dist/bundle.js')
  await new Counter(zk, '/counter').add(41n)
  await new TtlLocks(zk, '/deploys').acquire('staging', { owner: 'pipeline', ttlMs: Infinity })
  await zk.create('/private', 'mine', { acl: release.CREATOR_ALL_ACL })
  await zk.create('/sequence')
  await zk.delete((await zk.create('/sequence/item-', null, { mode: 'persistentSequential' })).path)

  const registry = await (await load('registry/dist/bundle.js')).serveRegistry(zk, { consul: 0 })
  const put = async (path, body) => {
    const url = `http://127.0.0.1:${registry.endpoints.consul.port}/v1/${path}`
    const response = await fetch(url, { method: 'PUT', body })
    if (!response.ok) throw new Error(await response.text())
  }
  await put('kv/app/colour?flags=7', 'red')
  await put('agent/service/register', JSON.stringify({ Name: 'web', Address: '192.0.2.1', Port: 80 }))
  await registry.close()
}

/** Leaves the cluster `overdue` without a leader. A task in its log and a task in its inbox expire soon afterwards. */
export async function writeOverdueTasks() {
  const { cluster, join } = await writing.openCluster(writer, 'overdue')
  const node = await join()
  const queue = await open(cluster, 'codes', {
    isPaused: true,
    failureTask: { task: 'echo', queue: 'alerts' },
  })
  await queue.add('halts', 'logged', { expiresInMs: 5_000 })
  await node.close()
  await queue.add('halts', 'inbox', { expiresInMs: 5_000 })
}
