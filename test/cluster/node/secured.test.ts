import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ZooKeeper } from '@conclave/client'
import { connectCluster, joinCluster, startAgent, type ClusterOptions } from '@conclave/cluster'
import { nodeNetwork, type Logger, type Network, type TlsOptions } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { eventually, killAtExit, temporaryFolder, testCertificates } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'

type Tasks = typeof import('../support/tasks.js')

const tasks = new URL('../support/tasks.js', import.meta.url)
const { authority, server: certificate, client } = testCertificates()
const folder = temporaryFolder()
let server: EmbeddedServer

/** The credentials that the server below requires. */
const identified = {
  sasl: { username: 'bob', password: 'secret' },
  tls: (): TlsOptions => ({ ca: authority.cert, ...client }),
}

beforeAll(async () => {
  server = await EmbeddedServer.start({
    dataDir: folder.path,
    port: 0,
    secure: { onPlainPort: true, tls: { ca: authority.cert, ...certificate, clientAuth: 'require' } },
    sasl: { users: { bob: 'secret' } },
    requiredSchemes: ['sasl'],
  })
})

afterAll(async () => {
  await server.close()
  await folder.remove()
})

test('secured servers - only nodes and submitters with credentials have access', async () => {
  const options: ClusterOptions = {
    connect: server.connectString,
    cluster: 'secured',
    ...identified,
    maxStallMs: 30_000,
  }
  await using node = await joinCluster({ ...options, tasks, slots: 1 })
  await using cluster = await connectCluster<Tasks>(options)
  const job = await cluster.submit('double', [1, 2, 3])
  const values: unknown[] = []
  for await (const { value } of job.results({ ordered: true })) values.push(value)
  expect(values).toEqual([2, 4, 6])
  for await (const { path } of node.zk.walk('/conclave/secured')) {
    const { acl } = await node.zk.getAcl(path)
    expect(acl.map(({ scheme, id }) => `${scheme}:${id}`)).toContain('sasl:bob')
    expect(acl.map(({ scheme }) => scheme)).not.toContain('world')
  }
})

test('a cluster that was created without identities - is refused by processes that have them', async () => {
  await using zk = await ZooKeeper.connect(server.connectString, identified)
  await zk.ensurePath('/conclave/open')
  const options = { connect: server.connectString, cluster: 'open', ...identified }
  const reason = '/conclave/open was created without auth or sasl, so everybody can change it'
  await expect(joinCluster(options)).rejects.toThrow(reason)
  await using cluster = await connectCluster<Tasks>(options)
  await expect(cluster.submit('double', [1])).rejects.toThrow(reason)
})

test('open clusters - a node warns when other hosts can connect to the servers', async () => {
  const open = await EmbeddedServer.start({ dataDir: join(folder.path, 'open'), port: 0 })
  // A network in which every address, such as 192.0.2.1, leads to this host.
  const network: Network = {
    ...nodeNetwork,
    connect: ({ port }) => nodeNetwork.connect({ host: '127.0.0.1', port }),
  }
  const warnings: string[] = []
  const logger: Logger = { log: (level, message) => level === 'warn' && warnings.push(message) }
  for (const [host, count] of [
    ['127.0.0.1', 0],
    ['192.0.2.1', 1],
  ] as const) {
    const connect = `${host}:${open.endpoint.port}`
    await using _node = await joinCluster({ connect, platform: { network }, logger })
    expect(warnings).toHaveLength(count)
  }
  expect(warnings).toEqual([expect.stringContaining('everybody who can connect')])
  await open.close()
})

test('secured servers - an agent closes the session of a dead node with its own credentials', async () => {
  const program = fileURLToPath(new URL('../support/secured-node.mjs', import.meta.url))
  const { connectString } = server
  const proof = JSON.stringify({ sasl: identified.sasl, tls: identified.tls() })
  await using agent = await startAgent({
    connect: connectString,
    nodes: 1,
    program,
    args: [connectString, proof],
    ...identified,
  })
  await eventually(() => agent.nodes().every(({ state }) => state === 'up'))
  const { pid } = agent.nodes()[0]!
  killAtExit(pid!)
  await using zk = await ZooKeeper.connect(connectString, identified)
  expect(await zk.exists(`/member-${pid}`)).not.toBeNull()
  const exited = new Promise(resolve => agent.on('exited', resolve))
  process.kill(pid!, 'SIGKILL')
  expect(await exited).toMatchObject({ pid, sessionClosed: true })
  expect(await zk.exists(`/member-${pid}`)).toBeNull()
})

test('unknown options - the error lists the valid options', async () => {
  await expect(joinCluster({ connect: server.connectString, saslUser: 'bob' } as never)).rejects.toThrow(
    "there is no option 'saslUser'; there are connect, cluster",
  )
})

test("secured servers - a worker's thread gets the credentials, the certificates, the store and the logger", async () => {
  const stored = new Map<string, Uint8Array>()
  const valueStore = {
    put: async (key: string, bytes: Uint8Array) => void stored.set(key, bytes),
    get: async (key: string) => stored.get(key),
    delete: async (key: string) => void stored.delete(key),
  }
  const messages: string[] = []
  const logger: Logger = { log: (_level, message) => void messages.push(message) }
  const connect = server.connectString
  await using cluster = await connectCluster({ connect, cluster: 'work', ...identified, valueStore, logger })
  const queue = cluster.queue('texts')
  await queue.work((text: string) => text + text, { valuesFolder: join(folder.path, 'values') })
  const task = await queue.add('twice', 'x'.repeat(300_000))
  expect(await task.result()).toHaveLength(600_000)
  expect(stored.size).toBe(2)
  expect(messages).toContain('role: leader')
})

test('worker - ends with the event error when a newer version takes its cluster over', async () => {
  await using cluster = await connectCluster({
    connect: server.connectString,
    cluster: 'newer',
    ...identified,
  })
  const worker = await cluster.queue('texts').work(() => null, { valuesFolder: join(folder.path, 'values') })
  const failure = new Promise(resolve => worker.on('error', resolve))
  await cluster.zk.setData('/conclave/newer', '{"format":99}')
  expect(await failure).toMatchObject({ code: 'NEWER_FORMAT' })
})
