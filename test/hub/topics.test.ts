import { randomBytes } from 'node:crypto'
import { cpSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { deferred } from '@conclave/core'
import { ApacheEnsemble, eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { testCluster } from 'conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { startHubProcess } from '../../bench/support/hub-process.ts'
import { QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { root } from '../architecture/repository.ts'
import { conclave, start } from './support/command.ts'
import { hubScene } from './support/scene.ts'
import { throttled } from './support/throttled.ts'

const CI = { tags: ['ci'] }
const JAVA = { tags: ['apache-zookeeper'], timeout: 300_000 }
const PATIENCE = { timeoutMs: 90_000 }
const PAD = 'x'.repeat(60_000)

async function follow(cluster) {
  const seen = []
  await cluster
    .topic('news')
    .subscribe(({ id }) => seen.push(id), { onMissed: ({ reason }) => seen.push(reason) })
  return expected => eventually(() => expect(seen).toEqual(expected), PATIENCE)
}

/** Sends enough for a trim, and then removes the topic. */
async function expectBroadcast(connect, given?) {
  await using publisher = await connectCluster({ connect })
  await using subscriber = await connectCluster({ connect })
  const [sees, sent] = [await follow(given ?? subscriber), []]
  for (let id = 0; id < 160; id++) {
    await publisher.topic('news').publish({ id, pad: id % 2 === 0 ? PAD : '' })
    if (sent.push(id) % 40 === 0) await sees(sent)
  }
  expect((await publisher.zk.exists('/topics/news/large')).numChildren).toBeLessThan(72)
  expect(await conclave(['topics', 'remove', 'news', '--connect', connect])).toMatchObject({ code: 0 })
  await sees([...sent, 'reset'])
  await publisher.topic('news').publish({ id: 'new' })
  await sees([...sent, 'reset', 'new'])
}

test('topics - work on the embedded server', CI, async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  await expectBroadcast(`embedded:${folder.path}`)
})

test('topics - work in a test cluster', CI, async () => {
  await using testing = await testCluster()
  await expectBroadcast(testing.connect, testing.nodes[1].cluster)
})

test('topics - work through three hubs', JAVA, async () => {
  await using hubs = new ThreeHubs()
  Object.assign(hubs.env, QUICK_JAVA)
  await hubs.serve()
  await expectBroadcast(hubs.url)
})

test('topics - work on a plain ensemble', JAVA, async () => {
  await using ensemble = await ApacheEnsemble.start()
  await expectBroadcast(ensemble.connectString)
})

test('topics - the scope read follows only existing topics, and cannot publish', CI, async () => {
  await using scene = await hubScene()
  const connect = await scene.hub.addSecret({ name: 'read', scope: 'read' })
  const [writer, reader] = [await scene.connect(), await scene.connect({ connect, logger: { log() {} } })]
  await expect(follow(reader)).rejects.toThrow("topic 'news': this client may not")
  await writer.topic('news').publish({ id: 0 })
  const sees = await follow(reader)
  await expect(reader.topic('news').publish({ id: 1 })).rejects.toMatchObject({ code: 'NO_AUTH' })
  await writer.topic('news').publish({ id: 2 })
  await sees([2])
  await conclave(['topics', 'remove', 'news', '--connect', scene.url])
  await sees([2, 'reset'])
  await writer.topic('news').publish({ id: 3 })
  await sees([2, 'reset', 'reset'])
})

test('topics - an old disk image that reuses batch numbers is a reset', CI, async () => {
  await using scene = await hubScene()
  const [cluster, dataDir, stall] = [await scene.connect(), join(scene.folder, 'image'), deferred()]
  const [topic, seen] = [cluster.topic('news'), []]
  await topic.subscribe(id => (seen.push(id), stall.promise), { onMissed: ({ reason }) => seen.push(reason) })
  await scene.hub.close()
  cpSync(join(scene.folder, 'data'), dataDir, { recursive: true })
  await scene.start()
  await topic.publish(1)
  await eventually(() => seen.length === 1)
  await scene.hub.close()
  await scene.start({ dataDir })
  await cluster.zk.sync().catch(() => {})
  for (const id of [2, 3]) await topic.publish(id)
  stall.resolve()
  await eventually(() => expect(seen).toEqual([1, 'reset']), PATIENCE)
})

test('topics - a backup leaves them out, and a restore leaves them alone', CI, async () => {
  await using scene = await hubScene()
  const [cluster, file] = [await scene.connectAs('operate'), join(scene.folder, 'backup')]
  const sees = await follow(cluster)
  await cluster.topic('news').publish({ id: 1, pad: randomBytes(30_000).toString('hex') })
  await cluster.backup(file)
  expect(statSync(file).size).toBeLessThan(30_000)
  await cluster.restore(file, { force: true, replaceZnodes: true })
  await cluster.topic('news').publish({ id: 2 })
  await sees([1, 2])
})

test('topics - the command line and the metrics show messages and gaps', CI, async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const env = { CONCLAVE_CONNECT: scene.url }
  const topics = (...args) => conclave(['topics', ...args], env)
  await using follower = start(['topics', 'follow', 'news', '--json'], env)
  await eventually(() => follower.stderr.includes('Following news'), PATIENCE)
  await topics('remove', 'news')
  await eventually(() => follower.stdout.includes('reset'), PATIENCE)
  expect(await topics('publish', 'news', 'tea')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('the message'),
  })
  await topics('publish', 'news', '"tea"')
  await eventually(async () => expect((await topics()).stdout).toMatch(/news +1 +1 +1 +1 /), PATIENCE)
  expect(follower.stdout).toBe('{"missed":"reset"}\n{"message":"tea"}\n')
  const headers = {
    authorization: `Bearer ${new URL(await scene.hub.addSecret({ name: 'ops', scope: 'read' })).password}`,
  }
  const metrics = await (
    await fetch(new URL('/api/v1/metrics', scene.hub.dashboard!.url), { headers })
  ).text()
  for (const name of ['published_total', 'delivered_total', 'missed_total', 'subscribers'])
    expect(metrics).toContain(`conclave_topic_${name}{topic="news"} 1`)
  expect(await topics('remove', 'other')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no topic'),
  })
  expect(await conclave(['doctor'], env)).toMatchObject({ stdout: expect.not.stringContaining('/topics') })
})

test(
  'topics - a stuck handler shows in the list, and clears isLive only under the new defaults',
  { ...CI, timeout: 180_000 },
  async () => {
    await using scene = await hubScene()
    const [connect, stall, subscriptions] = [
      await scene.hub.addSecret({ name: 'lagging', scope: 'work' }),
      deferred(),
      [],
    ]
    const list = async (...flags) =>
      (await conclave(['topics', ...flags], { CONCLAVE_CONNECT: connect })).stdout
    await using other = await connectCluster({ connect, logger: { log() {} } })
    await using cluster = await connectCluster({ connect, logger: { log() {} } })
    for (const [each, maxLagMs] of [[other, Infinity], [cluster], [cluster, Infinity]])
      subscriptions.push(await each.topic('news').subscribe(() => stall.promise, { onMissed() {}, maxLagMs }))
    await cluster.topic('news').publish(1)
    await eventually(async () => expect(await list()).toMatch(/LAG +STUCK\nnews .* \d+ s +3$/), PATIENCE)
    expect(subscriptions.map(({ isLive }) => isLive)).toEqual([true, false, true])
    stall.resolve()
    await eventually(
      async () => expect(JSON.parse(await list('--json'))).toMatchObject([{ lagMs: 0, stuck: 0 }]),
      PATIENCE,
    )
    expect(subscriptions[1].isLive).toBe(true)
  },
)

test.each([Infinity, 2e6])(
  'topics - a held lock survives a flood of ten topics at %d bit/s',
  { timeout: 180_000 },
  async bitsPerSecond => {
    await using hub = await startHubProcess([], root)
    await using flooder = await connectCluster({ connect: hub.connectString })
    await using holder = await connectCluster({
      connect: await throttled(hub.connectString, bitsPerSecond),
    })
    const names = Array.from({ length: 10 }, (_, i) => `flood-${i}`)
    const [received, states] = [new Set(), []]
    for (const name of names) await holder.topic(name).subscribe(() => received.add(name), { onMissed() {} })
    await using lease = await holder.lock('held').acquire()
    holder.zk.on('state', ({ state }) => states.push(state))
    const over = AbortSignal.timeout(2 * holder.zk.session.negotiatedTimeoutMs)
    const flood = async topic => {
      while (!over.aborted) await topic.publish(PAD, { timeoutMs: 120_000 })
    }
    await Promise.all(names.flatMap(name => [flooder, holder].map(cluster => flood(cluster.topic(name)))))
    await holder.lock('new').withLock(() => {})
    expect([lease.isHeld(), states, received.size]).toEqual([true, [], 10])
  },
)
