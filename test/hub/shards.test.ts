import { createServer } from 'node:http'
import { join } from 'node:path'
import { ApacheEnsemble, eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster, type ClusterClient } from 'conclave'
import { testCluster } from 'conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { conclave } from './support/command.ts'
import { hubScene } from './support/scene.ts'

const CI = { tags: ['ci'] }
const JAVA = { tags: ['apache-zookeeper'] }
const PATIENCE = { timeoutMs: 90_000, everyMs: 200 }
const KEYS = Array.from({ length: 40 }, (_, index) => `key-${index}`)

/** The replica answers with its name. */
async function serve(
  cluster: ClusterClient,
  name: string,
  count: number,
  load = (_shard: number): void => {},
) {
  const rooms = cluster.service('rooms')
  const shards = rooms.shards(count, ({ shard }) => (load(shard), name))
  const server = createServer((request, response) => {
    shards
      .asOwner(request.url!.slice(1), ({ state }) => state)
      .then(
        body => response.end(body),
        error => response.writeHead(error.statusCode, error.headers).end(),
      )
  })
  await rooms.register(server.listen(0, '127.0.0.1'), { noticeMs: 0 })
  return { serving: shards.serve() }
}

async function ownersFor(caller: ClusterClient): Promise<string[]> {
  const ask = async (key: string) =>
    (await caller.service('rooms').fetchOwner(key, `/${key}`, { method: 'POST' })).text()
  return [...new Set(await Promise.all(KEYS.map(ask)))].sort()
}

/** Two replicas share the shards, and one takes over from the other. */
async function expectShards(connect: string, count: number, caller?: ClusterClient): Promise<void> {
  await using a = await connectCluster({ connect })
  await using b = await connectCluster({ connect })
  const [{ serving }] = await Promise.all([serve(a, 'a', count), serve(b, 'b', count)])
  await eventually(async () => expect(await ownersFor(caller ?? b)).toEqual(['a', 'b']), PATIENCE)
  await Promise.all([a.close(), serving])
  expect(await ownersFor(caller ?? b)).toEqual(['b'])
}

test('shards - work on the embedded server', CI, async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  await expectShards(`embedded:${folder.path}`, 16)
})

test('shards - work in a test cluster', CI, async () => {
  await using testing = await testCluster()
  await serve(testing.cluster, 'only', 16)
  expect(await ownersFor(testing.cluster)).toEqual(['only'])
})

test(
  'shards - the scope work serves 1,024 through a hub, and the scope read can only call them',
  CI,
  async () => {
    await using scene = await hubScene()
    const reader = await scene.connectAs('read')
    await expectShards(scene.url, 1_024, reader)
    await expect(serve(reader, 'reader', 1_024).then(({ serving }) => serving)).rejects.toMatchObject({
      code: 'NO_AUTH',
    })
  },
)

test('shards - work through three hubs', JAVA, async () => {
  await using hubs = new ThreeHubs()
  Object.assign(hubs.env, QUICK_JAVA)
  await hubs.serve()
  await expectShards(hubs.url, 1_024)
})

test('shards - work on a plain ensemble', JAVA, async () => {
  await using ensemble = await ApacheEnsemble.start()
  await expectShards(ensemble.connectString, 256)
})

test('shards - a backup keeps the count', CI, async () => {
  await using lost = await hubScene()
  await using spare = await hubScene()
  const [file, replica] = [join(lost.folder, 'backup'), await lost.connect()]
  await serve(replica, 'old', 16)
  await ownersFor(replica)
  await (await lost.connectAs('operate')).backup(file)
  await (await spare.connectAs('operate')).restore(file, { force: true })
  await expect((await serve(await spare.connect(), 'wrong', 32)).serving).rejects.toThrow(
    'has 16 shards, not 32',
  )
  const restored = await spare.connect()
  await serve(restored, 'new', 16)
  expect(await ownersFor(restored)).toEqual(['new'])
})

test('shards - each view shows the shares, and the shards without an owner', CI, async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const reader = await scene.hub.addSecret({ name: 'ops', scope: 'read' })
  const headers = { authorization: `Bearer ${new URL(reader).password}` }
  const read = async (path: string) =>
    (await fetch(new URL(`/api/v1${path}`, scene.hub.dashboard!.url), { headers })).text()
  const run = (...args: string[]) => conclave(args, { CONCLAVE_CONNECT: reader })
  const replica = await scene.connect({ logger: { log: () => {} } })
  await serve(replica, 'a', 8, shard => {
    if (shard === 5) throw new RangeError('hunter2')
  })
  const message = /shard 5 has no owner, because it fails to load in \S+ \(RangeError\)/
  await eventually(async () => expect(await read('/cluster')).toMatch(message), PATIENCE)
  expect(JSON.parse(await read('/cluster')).troubles).toContainEqual(
    expect.objectContaining({ kind: 'shardsOwnerless', title: 'A shard of rooms has no owner' }),
  )
  const summary = { service: 'rooms', count: 8, ownerless: 1, replicas: [{ state: 'ready', shards: 7 }] }
  expect(JSON.parse(await read('/shards'))).toMatchObject({ services: [summary] })
  const metrics = await read('/metrics')
  expect(metrics).toMatch(/^conclave_service_shards\{service="rooms",address="127\.0\.0\.1:\d+"\} 7$/m)
  expect(metrics).toContain('conclave_service_shards_ownerless{service="rooms"} 1')
  const [status, json, doctor] = [await run('status'), await run('status', '--json'), await run('doctor')]
  expect([status.code, json.code, doctor.code]).toEqual([0, 0, 1])
  for (const { output } of [status, json, doctor]) expect(output).toMatch(message)
  expect(status.output).toMatch(/^shards {3}rooms {2}8, 1 without an owner\n {2}\S+ {2}\S+ {2}7 shards$/m)
  expect(JSON.parse(json.stdout)).toMatchObject({ shards: [summary], serviceProblems: [{ kind: 'noOwner' }] })
  expect((await run('locks')).output + (await read('/locks'))).not.toContain('service-shards')
  expect((await run('locks', '/service-shards')).output).toContain('/service-shards/rooms/partitions/0')

  await replica.close()
  expect((await run('status')).output).toContain('no replica serves shards')
  const retired = await conclave(['zk', 'deleteall', '/service-shards/rooms'], {
    CONCLAVE_CONNECT: scene.url,
  })
  expect([retired.code, (await run('status')).output]).toEqual([0, expect.not.stringContaining('shards')])
})
