// 0.9.0 programs that could notice the reports about unreachable replicas, or what a starting, leaving or lost replica does.

import { createServer } from 'node:http'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { TODAY } from '../mixed-cluster.ts'
import { outputOf, printed, programsOf, Stage, statusOf } from '../stage.ts'

const program = programsOf('0.9.0')

/** It resolves to loopback, but counts as a machine. */
const MACHINE = 'LOCALHOST'

/** Writes what two witnesses find if a firewall separates `MACHINE` from this port. test/cluster/agent/reach.test.ts has real firewalls. */
async function reportUnreachable(stage: Stage, port: number): Promise<void> {
  const { zk } = await stage.connect()
  const [folder, target] = ['/service-problems/shop/reach', [`127.0.0.1:${port}`]]
  await zk.ensurePath(folder)
  for (const record of [
    { machine: 'other', reached: target, unreached: [] },
    { machine: MACHINE, reached: [], unreached: target },
  ])
    await zk.create(`${folder}/from-${record.machine}`, JSON.stringify({ format: 1, ...record }))
}

/** Two instances answer with their IDs, and `far` takes a second. Returns who answers a `fetch` that starts there, and a `fetchAll`. */
async function callReported(stage: Stage, options: string): Promise<string> {
  await stage.server()
  const port = await freePort()
  await reportUnreachable(stage, port)
  const script = stage.script(`
    import { createServer } from 'node:http'
    const strategy = instances => instances.find(({ id }) => id === 'far') ?? instances[0]
    const serve = (id, port, delayMs) =>
      createServer((request, response) => setTimeout(() => response.end(id), delayMs)).listen(port, '127.0.0.1')
    await (await conclave.connectCluster()).service('shop').register(serve('far', ${port}, 1_000), { id: 'far' })
    const shop = (await conclave.connectCluster()).service('shop', { strategy, ${options} })
    await shop.register(serve('near', 0, 0), { id: 'near', address: '${MACHINE}' })
    const all = await Promise.all((await shop.fetchAll('/')).map(({ response }) => response?.text()))
    console.log(await (await shop.fetch('/')).text(), 'of', all.sort().join(' and '))
    process.exit()`)
  return outputOf(script)
}

program('calls an instance that is reported as unreachable', { both: 'far of far and near' }, stage =>
  callReported(stage, ''),
)

test('preferReachable - fetch turns from an instance that is reported as unreachable', async () => {
  await using stage = new Stage()
  expect(await callReported(stage, 'preferReachable: true')).toBe('near of far and near')
})

program(
  'asks --connected-path on a machine that alone cannot reach the leader',
  { old: [200, 200], today: [200, 503] },
  async stage => {
    await stage.server()
    const shop = (await stage.connect()).service('shop')
    const leader = await shop.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
    await new Promise(resolve => void shop.lead(resolve))
    stage.write(
      'app.js',
      `import { createServer } from 'node:http'
      import { connectCluster } from 'conclave'
      const cluster = await connectCluster({ closeOnSignal: true })
      // The reads let the replica catch up with the reports, and with the election that it then follows.
      const server = createServer(async (request, response) => {
        for (let read = 0; read < 10; read++) await cluster.zk.exists('/')
        response.end()
      })
      await cluster.service('shop').register(server.listen(process.env.PORT, '127.0.0.1'), { address: '${MACHINE}', noticeMs: 0 })`,
    )
    const origin = `127.0.0.1:${await freePort()}`
    const up = stage.conclave(`up -n 1 --listen ${origin} --connected-path /connected -- node app.js`)
    await printed(up, 'Ctrl-C ends it')
    const check = (): Promise<number> => statusOf(`http://${origin}/connected`)
    const before = await eventually(async () => (await check()) === 200 && 200)
    await reportUnreachable(stage, leader.instance.port)
    for (let call = 0; call < 5; call++) expect(await statusOf(`http://${origin}/`)).toBe(200)
    // The replica tells its agent on another connection, which these calls can overtake.
    if (stage.checkout === TODAY) await eventually(async () => (await check()) === 503)
    return [before, await check()]
  },
)

program(
  'looks for itself in fetchAll before it passes --check',
  { old: '2 2 2', today: '1 2 2' },
  async stage => {
    await stage.server()
    const peer = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
    await (await stage.connect()).service('shop').register(peer, { noticeMs: 0 })
    stage.write(
      'app.js',
      `import { createServer } from 'node:http'
      import { connectCluster, ServiceRegistry } from 'conclave'
      const cluster = await connectCluster({ closeOnSignal: true })
      const shop = cluster.service('shop')
      const server = createServer((request, response) => response.writeHead(503).end())
      await shop.register(server.listen(process.env.PORT, '127.0.0.1'), { noticeMs: 0 })
      const lists = [await shop.fetchAll('/'), await shop.fetchAll('/', { includeUnready: true }), await new ServiceRegistry(cluster.zk, '/services').list('shop')]
      console.log(lists.map(({ length }) => length).join(' '), 'instances')`,
    )
    const up = stage.conclave('up -n 1 --check http://127.0.0.1:$PORT/ -- node app.js')
    await printed(up, ' instances')
    return /(\d \d \d) instances/.exec(up.stdout)![1]
  },
)

program(
  'reads an endless event stream that its owner never ends, while that owner shuts down',
  { old: 'ended', today: 'cut at the drain timeout' },
  async stage => {
    await stage.server()
    const script = stage.script(`
      import { createServer } from 'node:http'
      async function replica() {
        const cluster = await conclave.connectCluster({ drainTimeoutMs: 3_000 })
        const shards = cluster.service('shop').shards(1, () => {})
        const server = createServer((request, response) => response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':\\n\\n'))
        await cluster.service('shop').register(server.listen(0, '127.0.0.1'), { noticeMs: 0 })
        void shards.serve()
        return cluster
      }
      const owner = await replica()
      const response = await (await conclave.connectCluster()).service('shop').fetchOwner('a', '/')
      await replica()
      void owner.close()
      console.log(await response.text().then(() => 'ended', () => 'cut at the drain timeout'))
      process.exit()`)
    return outputOf(script)
  },
)

/** Posts to a leader whose session then ends. With `sslPort`, the TLS handshake never finishes, so the request is never sent. */
async function postToLostLeader(
  stage: Stage,
  field: 'port' | 'sslPort',
  options: string = '',
): Promise<string> {
  await stage.server()
  const script = stage.script(`
    import { once } from 'node:events'
    import { createServer } from 'node:http'
    import { createServer as createTcpServer } from 'node:net'
    const [lost, next, caller] = await Promise.all([1, 2, 3].map(() => conclave.connectCluster()))
    const silent = createTcpServer().listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const { instance } = await lost.service('shop').register(silent, { ${field}: silent.address().port })
    const { path } = await new Promise(resolve => lost.service('shop').lead(resolve).catch(() => {}))
    await next.service('shop').register(createServer((request, response) => response.end('next')).listen(0, '127.0.0.1'))
    void next.service('shop').lead()
    const options = { ${options} }
    const shop = caller.service('shop', options)
    // Only an instance that the caller has seen can be lost, and the first call would still be reading the list.
    if (options.rejectOnFailover) {
      silent.once('connection', socket => socket.once('data', () => socket.end('HTTP/1.0 204 No Content\\r\\n\\r\\n')))
      await shop.fetchAll('/', { includeUnready: true })
    }
    const post = shop.fetchLeader('/', { method: 'POST', timeoutMs: 5_000 })
    await once((await once(silent, 'connection'))[0], 'data')
    await lost.zk.detach()
    for (const each of [path, '/services/shop/' + instance.id]) await caller.zk.delete(each)
    console.log(await post.then(response => response.text(), error => error.code + ' ' + error.outcome))
    process.exit()`)
  return outputOf(script)
}

program(
  'posts to a lost leader that accepts no connection',
  { old: 'TIMEOUT not-applied', today: 'next' },
  stage => postToLostLeader(stage, 'sslPort'),
)

program('has sent a POST to a leader that is then lost', { both: 'TIMEOUT unknown' }, stage =>
  postToLostLeader(stage, 'port'),
)

test('rejectOnFailover - a sent POST rejects when its lost leader has a successor', async () => {
  await using stage = new Stage()
  expect(await postToLostLeader(stage, 'port', 'rejectOnFailover: true')).toBe('SERVICE_UNAVAILABLE unknown')
})
