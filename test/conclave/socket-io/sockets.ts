import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { eventually, FaultProxy, inMemoryServer } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { createAdapter } from 'conclave/socket.io'
import { expect, onTestFinished } from 'vitest'
import { program } from '../../support/programs.ts'

export const PATIENCE = { timeoutMs: 120_000 }

/** Real Socket.IO servers and clients of the release in `tag`. Each server has its own connection to Conclave. */
export async function socketScene(tag = 'socket-io') {
  const require = createRequire(program(tag))
  const [{ Server }, { io: dial }] = [require('socket.io'), require('socket.io-client')]
  const [server, closers, warnings] = [await inMemoryServer(), [], []]
  onTestFinished(async () => {
    for (const close of closers.reverse()) await close()
    await server.close()
  })
  const logger = { log: (level, message) => level === 'warn' && warnings.push(message) }

  /** `connect` replaces the in-memory server, and `Class` Socket.IO's `Server`. */
  async function replica({ connect, sessionTimeoutMs = 40_000, topic, Class = Server, ...options } = {}) {
    const proxy = await FaultProxy.start(server.endpoint)
    closers.push(() => proxy.close())
    const cluster = await connectCluster({
      connect: connect ?? proxy.connectString,
      sessionTimeoutMs,
      logger,
    })
    const http = createServer().listen(0, '127.0.0.1')
    await once(http, 'listening')
    const io = new Class(http, { transports: ['websocket'], pingInterval: 600_000, ...options })
    closers.push(async () => (proxy.heal(), await io.close(), await cluster.close()))
    io.adapter(createAdapter(cluster, { topic }))
    const url = `http://127.0.0.1:${http.address().port}`

    /** The client collects the values of the event `news`. */
    async function client(namespace = '') {
      const socket = dial(url + namespace, { transports: ['websocket'], forceNew: true, timeout: 120_000 })
      closers.push(() => socket.close())
      const [news, disconnections] = [[], []]
      socket.on('news', value => news.push(value)).on('disconnect', reason => disconnections.push(reason))
      await new Promise(resolve => socket.once('connect', resolve))
      return { socket, news, disconnections, remote: io.of(namespace).sockets.get(socket.id) }
    }
    return { io, cluster, proxy, client }
  }

  /** Resolves when the replicas know each other. */
  async function replicas(count, options?) {
    const all = await Promise.all(Array.from({ length: count }, () => replica(options)))
    await untilJoined(all)
    return all
  }
  return { Server, server, warnings, replica, replicas }
}

export async function untilJoined(replicas) {
  for (const { io } of replicas)
    await eventually(async () => (await io.sockets.adapter.serverCount()) === replicas.length, PATIENCE)
}

export function untilNews(clients, expected) {
  return eventually(() => clients.map(({ news }) => expect(news).toEqual(expected)), PATIENCE)
}
