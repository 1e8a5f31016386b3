import { join } from 'node:path'
import { CREATOR_ALL_ACL, ZooKeeper } from '@conclave/client'
import { connectCluster, joinCluster, protectCluster } from '@conclave/cluster'
import { deferred } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { eventually, FaultProxy, temporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'

type Tasks = typeof import('../support/tasks.js')

const tasks = new URL('../support/tasks.js', import.meta.url)
const auth = [{ scheme: 'digest', auth: 'shop:secret' }]
const folder = temporaryFolder()
const valuesFolder = join(folder.path, 'values')
const EXCLUDED = 'has been protected: start this process again with its credentials'
let server: EmbeddedServer
let connect: string
let owner: ZooKeeper

beforeAll(async () => {
  server = await EmbeddedServer.start({ dataDir: join(folder.path, 'data'), port: 0 })
  connect = server.connectString
  owner = await ZooKeeper.connect(connect, { auth, acl: CREATOR_ALL_ACL })
})

afterAll(async () => {
  await owner.close()
  await server.close()
  await folder.remove()
})

async function openZnodes(cluster: string): Promise<readonly string[]> {
  const paths: string[] = []
  for await (const { path } of owner.walk(`/conclave/${cluster}`)) {
    // A node deletes its worker's znode when it becomes the leader.
    const { acl } = await owner.getAcl(path).catch(error => {
      if (error.code !== 'NO_NODE') throw error
      return { acl: [] }
    })
    if (acl.some(({ scheme }) => scheme === 'world')) paths.push(path)
  }
  return paths
}

async function isMarked(cluster: string): Promise<boolean> {
  return String((await owner.getData(`/conclave/${cluster}`)).data).includes('isProtecting')
}

test('protect - a running task ends once, the others wait for a worker with the password, and nothing stays open', async () => {
  await using open = await connectCluster({ connect, cluster: 'shop' })
  const [hasBegun, mayEnd] = [deferred(), deferred()]
  const handler = async (text: string): Promise<string> => {
    hasBegun.resolve()
    await mayEnd.promise
    return `old ${text}`
  }
  const worker = await open.queue('mail').work(handler, { valuesFolder })
  const failure = new Promise(resolve => worker.on('error', resolve))
  const running = await open.queue('mail').add('send', 'running', { attempts: 1 })
  await hasBegun.promise
  const waiting = await open.queue('other').add('send', 'x'.repeat(300_000))
  const secret = (await owner.getData('/conclave/shop/secret')).data

  const protecting = protectCluster(owner, 'shop')
  await eventually(() => isMarked('shop'))
  mayEnd.resolve()
  expect(await protecting).toBe(true)
  expect(await failure).toMatchObject({ code: 'USAGE', message: expect.stringContaining(EXCLUDED) })
  expect(await openZnodes('shop')).toEqual([])
  expect((await owner.getData('/conclave/shop/secret')).data).not.toEqual(secret)
  await expect(open.queue('mail').add('send', 'late')).rejects.toThrow()
  await expect(joinCluster({ connect, cluster: 'shop' })).rejects.toThrow('belongs to other identities')

  await using closed = await connectCluster({ connect, cluster: 'shop', auth })
  await closed.queue('other').work((text: string) => text.length, { valuesFolder })
  expect(await closed.task(running.id).result()).toBe('old running')
  expect(await closed.task(waiting.id).result()).toBe(300_000)
  expect(await protectCluster(owner, 'shop')).toBe(false)
})

test('protect - the first node with the password completes an interrupted protection', async () => {
  const options = { connect, cluster: 'interrupted', valuesFolder, tasks, slots: 1 }
  await using open = await connectCluster<Tasks>({ connect, cluster: 'interrupted' })
  const job = await open.submit('double', [21])
  // A member that does not leave keeps the command waiting.
  await open.zk.ensurePath('/conclave/interrupted/workers')
  await open.zk.create('/conclave/interrupted/workers/frozen', null, { mode: 'ephemeral' })
  const interrupt = new AbortController()
  const protecting = protectCluster(owner, 'interrupted', interrupt.signal)
  await eventually(() => isMarked('interrupted'))
  interrupt.abort()
  await expect(protecting).rejects.toThrow()
  await expect(joinCluster(options)).rejects.toThrow(EXCLUDED)
  await open.close()

  await using node = await joinCluster<Tasks>({ ...options, auth })
  expect(await isMarked('interrupted')).toBe(false)
  expect(await openZnodes('interrupted')).toEqual([])
  const values: unknown[] = []
  for await (const { value } of (await node.cluster.job(job.id)).results()) values.push(value)
  expect(values).toEqual([42])
})

test('protect - a node that has missed the mark leaves when it reaches the servers again', async () => {
  await using proxy = await FaultProxy.start(server.endpoint)
  const options = { cluster: 'missed', valuesFolder, sessionTimeoutMs: 40_000 }
  await using old = await joinCluster({ ...options, connect: proxy.connectString })
  await eventually(() => old.role === 'leader')
  proxy.refuse()
  const interrupt = new AbortController()
  const protecting = protectCluster(owner, 'missed', interrupt.signal).catch(() => {})
  await eventually(() => isMarked('missed'))
  interrupt.abort()
  await protecting
  await using node = await joinCluster({ ...options, connect, auth })
  proxy.heal()
  await expect(old.closed).rejects.toThrow()
  await eventually(() => node.role === 'leader')
})
