import { randomBytes } from 'node:crypto'
import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { startHubProcess } from '../../../bench/support/hub-process.ts'
import { root } from '../../architecture/repository.ts'
import { throttled } from '../../hub/support/throttled.ts'
import { PATIENCE, socketScene, untilJoined, untilNews } from './sockets.ts'

describe('socket.io', { tags: ['socket-io'], timeout: 600_000 }, () => {
  async function two() {
    const scene = await socketScene()
    const [a, b] = await scene.replicas(2)
    return { ...scene, a, b, ann: await a.client(), bob: await b.client() }
  }

  async function disconnect({ proxy, cluster }) {
    proxy.refuse()
    proxy.cut()
    await eventually(() => cluster.zk.state !== 'connected', PATIENCE)
  }

  test('socket.io - an outage delays no local client, and the others catch up', async () => {
    const { a, ann, bob } = await two()
    await disconnect(a)
    const late = await a.client()
    a.io.socketsJoin('red')
    a.io.to('red').emit('news', 1)
    await untilNews([ann, late], [1])
    a.io.volatile.emit('news', 'volatile')
    a.io.in(late.socket.id).disconnectSockets()
    await eventually(() => late.socket.disconnected, PATIENCE)
    expect(await a.io.local.fetchSockets()).toHaveLength(1)
    await expect(a.io.timeout(50).fetchSockets()).rejects.toMatchObject({ code: 'TIMEOUT' })
    a.io.emit('news', 2)
    a.proxy.heal()
    await untilNews([bob], [1, 2])
    expect([ann.disconnections, bob.disconnections]).toEqual([[], []])
  })

  test('socket.io - an event arrives once if its reply is lost with the session', async () => {
    const { a, b, bob, server } = await two()
    a.io.emit('news', 1)
    await untilNews([bob], [1])
    await a.io.fetchSockets()
    a.proxy.hold('toClient')
    a.io.emit('news', 2)
    await untilNews([bob], [1, 2])
    server.expireSession(a.cluster.zk.sessionId)
    a.proxy.cut()
    a.proxy.heal()
    a.io.emit('news', 3)
    await untilNews([bob], [1, 2, 3])
    await untilJoined([a, b])
  })

  test('socket.io - requests resolve without a lost replica, and large packets pass it', async () => {
    const { a, b, replica, server } = await two()
    const lost = await replica()
    await untilJoined([a, b, lost])
    await disconnect(lost)
    const [photo, heard] = [randomBytes(2e6), new Promise(resolve => b.io.on('photo', resolve))]
    a.io.serverSideEmit('photo', photo)
    expect(photo.equals(await heard)).toBe(true)
    const patient = a.io.timeout(PATIENCE.timeoutMs)
    const requests = Promise.all([patient.fetchSockets(), patient.to('nobody').emitWithAck('ask')])
    server.expireSession(lost.cluster.zk.sessionId)
    expect((await requests).map(({ length }) => length)).toEqual([2, 0])
  })

  test('socket.io - clients reconnect after the sender has dropped events', async () => {
    const { a, ann, bob, warnings } = await two()
    await disconnect(a)
    for (let i = 0; i < 40; i++) a.io.to('nobody').emit('news', 'x'.repeat(1e6))
    a.proxy.heal()
    await eventually(() => bob.disconnections.length > 0 && bob.socket.connected, PATIENCE)
    a.io.emit('news', 1)
    await untilNews([ann, bob], [1])
    expect([ann.disconnections, bob.disconnections]).toEqual([[], ['transport close']])
    expect(warnings).toContainEqual(expect.stringContaining('too many events wait'))
    expect(warnings).toContainEqual(expect.stringContaining('has missed events'))
  })

  test('socket.io - a closing connection warns of events that it cannot send', async () => {
    const { a, warnings } = await two()
    await disconnect(a)
    a.io.emit('news', 1)
    await a.cluster.close()
    await eventually(() => warnings.some(text => text.includes('have not reached the other')), PATIENCE)
  })

  test('socket.io - a server that cannot join warns, serves its own clients, and joins later', async () => {
    const { a, replica, warnings } = await two()
    await a.cluster.zk.create('/topics/taken')
    const c = await replica({ topic: 'taken' })
    const client = await c.client()
    c.io.emit('news', 1)
    await untilNews([client], [1])
    expect(warnings).toContain('Socket.IO: this server cannot join the other replicas; retrying')
    await a.cluster.zk.delete('/topics/taken')
    await untilJoined([c, await replica({ topic: 'taken' })])
  })

  test.each(['sends', 'receives'])(
    'socket.io - a held lock survives while its process %s ten packets of 1 MB at 2 Mbit/s',
    async role => {
      await using hub = await startHubProcess([], root)
      const { replica } = await socketScene()
      const fast = await replica({ connect: hub.connectString })
      const slow = await replica({
        connect: await throttled(hub.connectString, 2e6),
        sessionTimeoutMs: 10_000,
      })
      await untilJoined([fast, slow])
      const [clients, states] = [[await fast.client(), await slow.client()], []]
      await using lease = await slow.cluster.lock('held').acquire()
      slow.cluster.zk.on('state', ({ state }) => states.push(state))
      const photos = Array.from({ length: 10 }, () => randomBytes(999_000))
      for (const photo of photos) (role === 'sends' ? slow : fast).io.emit('news', photo)
      await eventually(() => clients.every(({ news }) => news.length === 10), { timeoutMs: 540_000 })
      for (const { news } of clients) expect(Buffer.concat(news).equals(Buffer.concat(photos))).toBe(true)
      expect([lease.isHeld(), states]).toEqual([true, []])
    },
  )
})
