import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, joinCluster, type Cluster, type Job } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, TemporaryFolder, type TestProcess } from '@conclave/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { startConclave } from '../../support/conclave.ts'

type Tasks = typeof import('../support/tasks.js')

const tasks = new URL('../support/tasks.js', import.meta.url)
/** The task returns its input. These are small enough for a segment as inputs, and too large as results. */
const VALUES = Array.from({ length: 8 }, (_, i) => String(i).repeat(400_000))

const folder = new TemporaryFolder()
let server: EmbeddedServerProcess

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
})

afterAll(async () => {
  await server.close()
  await folder.remove()
})

/** Each host has its own address and its own folder. */
const addressOf = (host: number): string => `127.0.0.${host}`
const folderOf = (cluster: string, host: number): string => join(folder.path, `${cluster}-${host}`)

function countValues(cluster: string, host: number): number {
  const names = readdirSync(folderOf(cluster, host), { recursive: true }).map(String)
  return names.filter(name => /\.\w{64}$/.test(name)).length
}

async function hasNodes(cluster: Cluster<Tasks>, count: number): Promise<boolean> {
  const { leader, workers } = await cluster.status()
  return leader !== null && workers.length === count - 1
}

/** Returns how many results are right. */
async function countResults(job: Job<unknown>): Promise<number> {
  let right = 0
  for await (const { index, value } of job.results()) if (value === VALUES[index]) right++
  return right
}

test('large values - all results survive when three hosts are replaced in turn', async () => {
  await using cluster = await connectCluster<Tasks>({ connect: server.connectString, cluster: 'rolling' })
  const start = (host: number): TestProcess => {
    const where = ['--host', addressOf(host), '--values-folder', folderOf('rolling', host)]
    const what = ['--connect', server.connectString, '--cluster', 'rolling', '--tasks', fileURLToPath(tasks)]
    const node = startConclave(['join', '--no-work-while-leading', '--slots', '1', ...what, ...where])
    onTestFinished(async () => void (await node.kill()))
    return node
  }
  const old = [1, 2, 3].map(start)
  await eventually(() => hasNodes(cluster, 3), { timeoutMs: 120_000 })
  const job = await cluster.submit('exits', VALUES)
  expect(await countResults(job)).toBe(8)

  for (const [i, node] of old.entries()) {
    start(i + 4)
    await eventually(() => hasNodes(cluster, 4), { timeoutMs: 120_000 })
    await node.terminate(120_000)
    rmSync(folderOf('rolling', i + 1), { recursive: true })
  }
  expect(await countResults(job)).toBe(8)
  const copies = [4, 5, 6].reduce((sum, host) => sum + countValues('rolling', host), 0)
  expect(copies).toBeGreaterThanOrEqual(16)
})

test('large values - when drain resolves, two other hosts have the values of the node', async () => {
  const connection = { connect: server.connectString, cluster: 'drained' }
  await using cluster = await connectCluster<Tasks>(connection)
  const start = (host: number) =>
    joinCluster({
      workWhileLeading: false,
      ...connection,
      tasks,
      slots: 1,
      host: addressOf(host),
      valuesFolder: folderOf('drained', host),
    })
  await using first = await start(1)
  const job = await cluster.submit('exits', VALUES)
  expect(await countResults(job)).toBe(8)
  await using _second = await start(2)
  await using _third = await start(3)

  await cluster.drain(first.id)
  expect([2, 3].map(host => countValues('drained', host))).toEqual([8, 8])
  rmSync(folderOf('drained', 1), { recursive: true })
  expect(await countResults(job)).toBe(8)
})
