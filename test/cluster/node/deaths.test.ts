import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { connectCluster, type Cluster } from '@conclave/cluster'
import { eventually, temporaryFolder, TestProcess } from '@conclave/testing'
import { expect, it } from 'vitest'
import { describeEachEngine, LONG_SESSION } from '../../support/engines.ts'

type Tasks = typeof import('../support/tasks.js')

const program = fileURLToPath(new URL('../support/node.js', import.meta.url))
const OWN_HOST_NAME = new URL('../support/own-host-name.mjs', import.meta.url).href
const NODES = 4
const TASKS = 40
/** A busy machine takes many seconds to start several processes. */
const START_MS = 60_000

/** No session expires during the test, so only a proof of death can help. */
const options = JSON.stringify({ ...LONG_SESSION, slots: 1 })

async function membersOf(cluster: Cluster<Tasks>): Promise<number> {
  const { leader, workers } = await cluster.status()
  return workers.length + (leader === null ? 0 : 1)
}

/** A busy worker is linked to the leader, so the leader knows its session. */
async function everyWorkerIsBusy(cluster: Cluster<Tasks>): Promise<void> {
  await using observer = await cluster.observe()
  const busy = new Set<string>()
  observer.on('report', ({ nodeId, busySlots }) => busySlots > 0 && busy.add(nodeId))
  await eventually(() => busy.size === NODES - 1, { what: 'work for every worker', timeoutMs: START_MS })
}

/** Kills each new leader as soon as it leads, before it can do anything else. Resolves when the next one leads. */
async function killLeaders(cluster: Cluster<Tasks>, count: number): Promise<void> {
  const killed = new Set<number>()
  for await (const leader of cluster.observeLeader()) {
    if (leader === null || killed.has(leader.pid)) continue
    if (killed.size === count) return
    process.kill(leader.pid, 'SIGKILL')
    killed.add(leader.pid)
  }
}

describeEachEngine('deaths', engine => {
  it('nodes without an agent are killed - the others lead and run their tasks without waiting', async () => {
    const connect = engine.server.connectString
    await using folder = temporaryFolder()
    const start = (): TestProcess => new TestProcess(process.execPath, [program, connect, 'deaths', options])
    const nodes = Array.from({ length: NODES }, start)
    const cluster = await connectCluster<Tasks>({ connect, cluster: 'deaths' })
    try {
      await eventually(async () => (await membersOf(cluster)) === NODES, {
        what: 'all nodes',
        timeoutMs: START_MS,
      })
      const file = `${folder.path}/go`
      // More than the first workers can take, so that some are left for the last one.
      const files = new Array<string>(TASKS).fill(file)
      const job = await cluster.submit('waitsForFile', files)
      await everyWorkerIsBusy(cluster)
      const { workers } = await cluster.status()
      process.kill(workers[0]!.pid, 'SIGKILL')
      await eventually(async () => (await membersOf(cluster)) === NODES - 1, {
        what: "the end of the worker's session",
      })
      await killLeaders(cluster, 2)
      writeFileSync(file, '')
      for await (const { value } of job.results()) expect(value).toBe(file)
    } finally {
      await cluster.close()
      await Promise.all(nodes.map(node => node.terminate()))
    }
  })

  it('nodes that are alone on their hosts are killed - the job goes on, and their sessions stay', async () => {
    const connect = engine.server.connectString
    await using folder = temporaryFolder()
    const args = ['--import', OWN_HOST_NAME, program, connect, 'alone', options]
    const nodes = Array.from({ length: NODES }, () => new TestProcess(process.execPath, args))
    const cluster = await connectCluster<Tasks>({ connect, cluster: 'alone' })
    try {
      await eventually(async () => (await membersOf(cluster)) === NODES, {
        what: 'all nodes',
        timeoutMs: START_MS,
      })
      const file = `${folder.path}/go`
      const job = await cluster.submit('waitsForFile', new Array<string>(TASKS).fill(file))
      await everyWorkerIsBusy(cluster)
      const { leader, workers } = await cluster.status()
      const doomed = nodes.filter(({ pid }) => pid === leader!.pid || pid === workers[0]!.pid)
      await Promise.all(doomed.map(node => node.kill()))
      writeFileSync(file, '')
      for await (const { value } of job.results()) expect(value).toBe(file)
      expect(await cluster.status()).toMatchObject({ leader, workers: { length: NODES - 1 } })
    } finally {
      await cluster.close()
      await Promise.all(nodes.map(node => node.terminate()))
    }
  })
})
