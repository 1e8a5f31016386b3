import { startGateway } from '@conclave/gateway'
import { ApacheZooKeeper, EmbeddedServerProcess } from '@conclave/testing'
import { connectCluster, TtlLocks, ZooKeeper } from 'conclave'
import { expect, test } from 'vitest'
import { conclave } from '../hub/support/command.ts'
import { hubScene } from '../hub/support/scene.ts'

const ann = { owner: 'ann', ttlMs: 3_600_000 }

async function expectLocksToWork(connect: string): Promise<void> {
  const command = (line: string) => conclave(['locks', ...line.split(' '), '--connect', connect])
  await using zk = await ZooKeeper.connect(connect)
  const locks = new TtlLocks(zk, '/app/shop')
  const taken = await command('acquire /app/shop a b --owner ann --ttl forever')
  expect(String((await locks.extend(['a', 'b'], ann))?.fencingToken), taken.stderr).toBe(taken.stdout)
  const refusals = [
    'acquire /app/shop b --owner ann --no-reentrant --ttl 1h --timeout 50ms',
    'release /app/shop b --owner bob',
  ]
  expect(await Promise.all([...refusals, '/'].map(command))).toMatchObject([
    { code: 124 },
    { code: 1 },
    { stdout: expect.stringMatching(/held by ann for .*, expires in/) },
  ])

  const tokens = [BigInt(taken.stdout)]
  await zk.create('/count')
  const increment = async ({ fencingToken }: { fencingToken: bigint }): Promise<void> => {
    tokens.push(fencingToken)
    await zk.setData('/count', null, { expectedVersion: (await zk.exists('/count'))!.version })
  }
  const waiters = Array.from({ length: 20 }, (_, index) =>
    locks.withLock(index % 2 === 0 ? ['a', 'b'] : ['b', 'c'], increment, { ttlMs: 60_000 }),
  )
  await locks.extend(['a', 'b'], { ...ann, ttlMs: 100 })
  await Promise.all(waiters)
  expect(tokens.filter((token, at) => at > 0 && token <= tokens[at - 1]!)).toEqual([])
  expect((await zk.getChildren('/app/shop')).children).toEqual([])
}

test('TtlLocks - work on Apache ZooKeeper', { tags: ['apache-zookeeper'] }, async () => {
  await using apache = await ApacheZooKeeper.start({ settings: { extendedTypesEnabled: 'false' } })
  await expectLocksToWork(apache.connectString)
})

test("TtlLocks - work on a hub with an application's secret, and survive its restart", async () => {
  await using scene = await hubScene()
  await expectLocksToWork(scene.url)
  const locks = new TtlLocks((await scene.connect()).zk, '/shop')
  const { fencingToken } = await locks.acquire('a', ann)
  await scene.hub.close()
  await scene.start()
  expect(await locks.extend('a', ann)).toMatchObject({ fencingToken })
})

test('TtlLocks - work on the embedded server, also over HTTP', async () => {
  await using server = await EmbeddedServerProcess.start()
  await expectLocksToWork(server.connectString)
  await using cluster = await connectCluster({ connect: server.connectString })
  await using gateway = await startGateway(cluster)
  const steps = [
    ['acquire', { owner: 'ann', ttlMs: null, waitMs: 1 }, 200],
    ['acquire', { ...ann, reentrant: false }, 409],
    ['acquire', { owner: 'bob', ttlMs: 1, waitMs: 20 }, 409],
    ['extend', { owner: 'bob', ttlMs: 1 }, 409],
    ['release', { owner: 'bob' }, 409],
    ['acquire', { owner: 'bob' }, 400],
    ['acquire', { ...ann, names: [] }, 400],
    ['extend', { owner: 'ann', ttlMs: 100 }, 200],
    ['acquire', { owner: 'bob', ttlMs: '1h', waitMs: '1m' }, 200],
  ] as const
  const post = (path: string, fields: object) =>
    fetch(`${gateway.url}/api/v1/locks/${path}`, {
      method: 'POST',
      body: JSON.stringify({ names: ['a'], ...fields }),
    })
  for (const [action, fields, status] of steps) {
    const response = await post(`${action}?path=/shop`, fields)
    expect(response.status, `${action}: ${await response.text()}`).toBe(status)
  }
  expect((await post('acquire?path=/shop/', ann)).status).toBe(400)
  expect(await new TtlLocks(cluster.zk, '/shop').release('a', { owner: 'bob' })).toBe(true)
})
