import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  connectCluster,
  joinCluster,
  JobInputError,
  ValueLostError,
  type Cluster,
  type ClusterNode,
  type TaskResult,
  type ValueStore,
} from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, TemporaryFolder } from '@conclave/testing'
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest'

type Tasks = typeof import('../support/tasks.js')

const LARGE = 3_000_000
const folder = new TemporaryFolder()

let server: EmbeddedServerProcess
let cluster: Cluster<Tasks>

beforeEach(async () => {
  server = await EmbeddedServerProcess.start()
  cluster = await connectCluster<Tasks>({ connect: server.connectString })
})

afterEach(async () => {
  await cluster.close()
  await server.close()
})

afterAll(() => folder.remove())

/** Starts a node on another host, as far as the nodes can see: it has its own address and its own disk. */
function joinOn(host: string, valueStore?: ValueStore): Promise<ClusterNode> {
  const tasks = new URL('../support/tasks.js', import.meta.url)
  return joinCluster({
    workWhileLeading: false,
    connect: server.connectString,
    tasks,
    slots: 1,
    host,
    valuesFolder: join(folder.path, host),
    valueStore,
  })
}

/** The files with values on a host. */
function filesOn(host: string): readonly string[] {
  return readdirSync(join(folder.path, host), { recursive: true })
    .map(String)
    .filter(name => /\.\w{64}$/.test(name))
}

/** A store in a folder, as on a network drive. */
function folderStore(path: string): ValueStore {
  mkdirSync(path)
  const fileOf = (key: string): string => join(path, key)
  return {
    put: (key, bytes) => writeFile(fileOf(key), bytes),
    get: async key => (existsSync(fileOf(key)) ? readFile(fileOf(key)) : undefined),
    delete: key => rm(fileOf(key), { force: true }),
  }
}

async function firstOf<T>(results: AsyncIterable<TaskResult<T>>): Promise<T> {
  for await (const { value } of results) return value
  throw new Error('there is no result')
}

test('large values - without a node, a large input is refused', async () => {
  await expect(cluster.submit('exits', ['x'.repeat(LARGE)])).rejects.toThrow(JobInputError)
  expect((await cluster.status()).jobs).toEqual([])
})

test('large values - inputs and results are on two hosts, and survive the loss of one and a restart', async () => {
  const hosts = ['127.0.0.1', '127.0.0.2'] as const
  let nodes = await Promise.all(hosts.map(host => joinOn(host)))
  await eventually(() => nodes.some(({ role }) => role === 'leader'), { what: 'a leader' })
  await eventually(async () => (await cluster.status()).workers.length === 1, { what: 'a worker' })
  const input = `${'€'.repeat(LARGE / 3)} end`
  const job = await cluster.submit('exits', [input])
  expect(await firstOf(job.results())).toBe(input)
  const { resultBytes = Infinity } = (await job.record()).end ?? {}
  expect(resultBytes).toBeLessThan(1_000)
  for (const host of hosts) expect(filesOn(host)).toHaveLength(1)

  await nodes[0]!.close()
  rmSync(join(folder.path, hosts[0]), { recursive: true })
  expect(await firstOf(job.results())).toBe(input)

  await nodes[1]!.close()
  const reading = firstOf(job.results())
  nodes = await Promise.all(hosts.map(host => joinOn(host)))
  expect(await reading).toBe(input)
  rmSync(join(folder.path, hosts[1]), { recursive: true })
  await expect(firstOf(job.results())).rejects.toThrow(ValueLostError)
  await Promise.all(nodes.map(node => node.close()))
})

test('large values - in a store, they outlive all nodes, and every process can read them', async () => {
  const host = '127.0.0.3'
  const valueStore = folderStore(join(folder.path, 'store'))
  await using node = await joinOn(host, valueStore)
  await using submitter = await connectCluster<Tasks>({ connect: server.connectString, valueStore })
  const input = 'x'.repeat(LARGE)
  const job = await submitter.submit('exits', [input])
  expect(await firstOf(job.results())).toBe(input)

  rmSync(join(folder.path, host), { recursive: true })
  const sameJob = await cluster.job<string>(job.id)
  expect(await firstOf(sameJob.results())).toBe(input)
  await node.close()
  expect(await firstOf(job.results())).toBe(input)
  await expect(firstOf(sameJob.results())).rejects.toThrow(ValueLostError)
})
