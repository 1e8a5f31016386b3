import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, temporaryFolder } from '@conclave/testing'
import { createAdapter } from 'conclave/socket.io'
import { describe, expect, onTestFinished, test } from 'vitest'
import { folderOf } from '../../../scripts/programs.mjs'
import { root } from '../../architecture/repository.ts'
import { PATIENCE, socketScene, untilJoined, untilNews } from './sockets.ts'

for (const tag of ['socket-io', 'socket-io-4-8-1'])
  describe(tag, { tags: [tag], timeout: 180_000 }, () => {
    async function three() {
      const scene = await socketScene(tag)
      const replicas = await scene.replicas(3)
      const clients = await Promise.all(replicas.map(({ client }) => client()))
      return { ...scene, replicas, clients, io: replicas[0].io }
    }

    test('socket.io - broadcasts follow rooms, exceptions, namespaces and topics, in order', async () => {
      const { io, clients, replicas, replica, warnings } = await three()
      for (const each of replicas) each.io.of('/admin')
      const [admin, stranger] = [
        await replicas[1].client('/admin'),
        await (await replica({ topic: 'other' })).client(),
      ]
      clients[1].remote.join('red')
      io.to('red').emit('news', 'red')
      io.except('red').emit('news', 'not red')
      io.local.emit('news', 'local')
      io.of('/admin').emit('news', 'admin')
      io.in(clients[2].socket.id).socketsJoin('blue')
      io.to('blue').emit('news', 'blue')
      io.socketsLeave('blue')
      io.to('blue').emit('news', 'nobody')
      io.emit('news', 'all')
      io.disconnectSockets()
      await eventually(() => clients.every(({ socket }) => socket.disconnected), PATIENCE)
      await untilNews([admin], ['admin'])
      expect([...clients, stranger].map(({ news }) => news)).toEqual([
        ['not red', 'local', 'all'],
        ['red', 'all'],
        ['not red', 'blue', 'all'],
        [],
      ])
      expect(warnings).toEqual([])
    })

    test("socket.io - a new server's first client gets the next event, also with a subclass of Server", async () => {
      const { replica, Server, server } = await socketScene(tag)
      class Own extends Server {
        constructor(http, options) {
          super(http, { ...options, path: options.path ?? '/socket.io' })
        }
      }
      const first = await replica()
      await untilJoined([first])
      server.delay(20)
      const client = await (await replica({ Class: Own })).client()
      first.io.emit('news', 1)
      await untilNews([client], [1])
      expect(client.disconnections).toEqual([])
    })

    test('socket.io - collects the acknowledgements of clients and servers', async () => {
      const { io, clients, replicas } = await three()
      const values = [1, Buffer.from([2]), undefined]
      clients.forEach(({ socket }, i) => socket.on('ask', ack => (i === 2 ? ack() : ack(values[i]))))
      const patient = io.timeout(PATIENCE.timeoutMs)
      expect(await patient.emitWithAck('ask')).toEqual(expect.arrayContaining(values))
      expect(await patient.local.emitWithAck('ask')).toEqual([1])
      expect(await patient.to('nobody').emitWithAck('ask')).toEqual([])
      await expect(io.timeout(50).emitWithAck('unheard')).rejects.toThrow('timed out')
      const [remote] = await io.in(clients[1].socket.id).fetchSockets()
      expect(await remote.timeout(PATIENCE.timeoutMs).emitWithAck('ask')).toEqual(values[1])
      replicas.forEach((each, i) => each.io.on('add', (n, ack) => ack(n + i)))
      expect((await io.serverSideEmitWithAck('add', 10)).sort((a, b) => a - b)).toEqual([11, 12])
      replicas[1].io.on('half', ack => ack())
      await expect(io.serverSideEmitWithAck('half')).rejects.toMatchObject({
        code: 'TIMEOUT',
        message: 'timeout reached: only 1 responses received out of 2',
      })
      expect(io.sockets.adapter.requests.size).toBe(0)
    })

    test('socket.io - servers without a dynamic namespace answer for it', async () => {
      const replicas = await (await socketScene(tag)).replicas(3, { cleanupEmptyChildNamespaces: true })
      for (const { io } of replicas)
        io.of(/^\/team-\d$/).on('connection', socket => {
          socket.on('disconnect', () => socket.nsp.emit('news', 'left'))
        })
      const [ann, bob] = [await replicas[0].client('/team-1'), await replicas[1].client('/team-1')]
      const team = replicas[0].io.of('/team-1')
      for (const { socket } of [ann, bob]) socket.on('ask', ack => ack('yes'))
      bob.remote.nsp.on('ask', ack => ack('yes'))
      expect(await team.fetchSockets()).toHaveLength(2)
      expect(await team.timeout(PATIENCE.timeoutMs).emitWithAck('ask')).toEqual(['yes', 'yes'])
      expect(await team.serverSideEmitWithAck('ask')).toEqual(['yes'])
      bob.socket.close()
      await untilNews([ann], ['left'])
      expect(await team.fetchSockets()).toHaveLength(1)
      const again = await replicas[1].client('/team-1')
      team.emit('news', 'again')
      await untilNews([again], ['again'])
    })

    test('socket.io - binary data keeps its bytes and types, and texts stay texts', async () => {
      const { io, clients, replicas } = await three()
      const bytes = Uint8Array.from({ length: 32 }, (_, i) => i)
      const binary = [
        ...[Buffer.from(bytes), bytes.buffer, bytes.subarray(3, 9), new DataView(bytes.buffer, 4, 8)],
        ...[new Float32Array([1.5]), new Int16Array(bytes.buffer, 2, 3), new BigInt64Array([-1n])],
      ]
      const value = { binary, texts: ['~', '~~', '~Buffer:AA==', '"~', 'März \ud800', ''], empty: [null] }
      const heard = new Promise(resolve => replicas[1].io.once('news', resolve))
      io.serverSideEmit('news', value)
      expect(await heard).toStrictEqual(value)
      io.emit('news', value)
      await eventually(() => clients[0].news.length === 1, PATIENCE)
      await untilNews(clients, clients[0].news)
    })

    test('socket.io - packets of each size arrive in order', async () => {
      const { io, clients } = await three()
      const sent = [
        ...[29_900, 59_800, 59_900, 66_000].flatMap(length => ['x'.repeat(length), '"'.repeat(length / 4)]),
        randomBytes(999_000).toString('latin1'),
        'small',
        '😀'.repeat(249_000),
      ]
      for (const value of sent) io.emit('news', value)
      await eventually(() => clients.every(({ news }) => news.length === sent.length), PATIENCE)
      for (const { news } of clients) expect(news.every((value, i) => value === sent[i])).toBe(true)
    })

    test('socket.io - createAdapter has the type that Socket.IO expects', () => {
      const folder = temporaryFolder()
      onTestFinished(() => folder.remove())
      mkdirSync(join(folder.path, 'node_modules'))
      symlinkSync(join(root, 'packages/conclave'), join(folder.path, 'node_modules/conclave'))
      symlinkSync(join(folderOf(tag), 'node_modules/socket.io'), join(folder.path, 'node_modules/socket.io'))
      writeFileSync(
        join(folder.path, 'main.mts'),
        `import { connectCluster } from 'conclave'
        import { createAdapter } from 'conclave/socket.io'
        import { Server } from 'socket.io'
        const cluster = await connectCluster()
        new Server({ adapter: createAdapter(cluster) }).adapter(createAdapter(cluster, { topic: 'chat' }))
        // @ts-expect-error
        createAdapter(connectCluster())`,
      )
      const flags = '--noEmit --strict --skipLibCheck --module nodenext --target esnext main.mts'.split(' ')
      const tsc = join(root, 'node_modules/typescript/bin/tsc')
      expect(execFileSync(process.execPath, [tsc, ...flags], { cwd: folder.path, encoding: 'utf8' })).toBe('')
    })
  })

describe('socket.io', { tags: ['socket-io'], timeout: 300_000 }, () => {
  test('socket.io - fetchSockets counts 1,000 clients on three replicas', async () => {
    const replicas = await (await socketScene()).replicas(3)
    for (let first = 0; first < 1_000; first += 50)
      await Promise.all(
        Array.from({ length: 50 }, async (_, i) => {
          const { remote } = await replicas[i % 3].client()
          remote.data = { number: first + i, token: randomBytes(300).toString('hex') }
        }),
      )
    for (const sockets of await Promise.all(
      replicas.map(({ io }) => io.timeout(PATIENCE.timeoutMs).fetchSockets()),
    ))
      expect([sockets.length, new Set(sockets.map(({ data }) => data.number)).size]).toEqual([1_000, 1_000])
    expect(await replicas[0].io.local.fetchSockets()).toHaveLength(340)
  })

  test('socket.io - bad input gets an error or a warning, and later events still arrive', async () => {
    const { replicas, replica, warnings } = await socketScene()
    const [a, b] = await replicas(2)
    expect(() => createAdapter(Promise.resolve(a.cluster))).toThrow('await connectCluster()')
    expect(() => createAdapter(a.cluster, { topic: 'a/b' })).toThrow('not a valid topic name')
    expect(() => createAdapter(a.cluster, { topics: 'a' })).toThrow("use 'topic'")
    const client = await b.client()
    client.remote.data.self = client.remote.data
    await expect(a.io.fetchSockets()).rejects.toThrow(
      'another replica cannot answer fetchSockets: Converting circular',
    )
    await expect(a.io.serverSideEmitWithAck('big', 'x'.repeat(32 << 20))).rejects.toThrow(
      'the limit is 33554432',
    )
    a.io.serverSideEmit('number', 1n)
    await a.cluster.topic('socket.io').publish('foreign')
    b.io.on('fail', () => expect.fail())
    a.io.serverSideEmit('fail')
    a.io.emit('news', 1)
    await untilNews([client], [1])
    await replica({ connectionStateRecovery: {} })
    expect([client.disconnections, new Set(warnings)]).toEqual([
      [],
      new Set([
        'Socket.IO: an event cannot be sent to the other replicas',
        'Socket.IO: an event of another replica was not handled',
        'Socket.IO: this adapter has no connection state recovery, so each reconnection starts a new session',
        "a topic's message was not handled",
      ]),
    ])
  })

  test('socket.io - a replaced adapter leaves, and a closed server sends its last events', async () => {
    const [a, b] = await (await socketScene()).replicas(2)
    a.io.adapter(createAdapter(a.cluster))
    const [, bob] = [await a.client(), await b.client()]
    await untilJoined([a, b])
    const counted = new Promise(resolve => {
      for (const socket of a.io.sockets.sockets.values())
        socket.on('disconnect', () => resolve(a.io.fetchSockets()))
    })
    await a.io.close()
    expect(await counted).toHaveLength(1)
    await untilJoined([b])
    const last = randomBytes(500_000).toString('hex')
    a.io.emit('news', last)
    await a.cluster.close()
    await untilNews([bob], [last])
  })
})
