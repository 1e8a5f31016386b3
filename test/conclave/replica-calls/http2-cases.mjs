// `calls.test.ts` runs this file with several releases of Node.js. The drain timeout is longer than that test may take.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createSecureServer, createServer } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { connectCluster } from 'conclave'
import { ServiceRegistry } from 'conclave/discovery'

const KINDS = {
  'a request listener': () => createServer((request, response) => answer(request.stream, response)),
  'a stream listener': () => createServer().on('stream', stream => answer(stream)),
  TLS: () =>
    createSecureServer({ ...JSON.parse(process.env.CERTIFICATE), allowHTTP1: true }, (request, response) =>
      answer(request.stream, response),
    ),
}

/** It ends with an empty SETTINGS frame. */
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'

const WAYS = {
  service: (cluster, server) => cluster.service('h2').register(server, { noticeMs: 0 }),
  registry: (cluster, server) =>
    new ServiceRegistry(cluster.zk, '/services').register(
      { serviceName: 'h2', address: '127.0.0.1', port: server.address().port },
      { server, noticeMs: 0 },
    ),
}

/** The response ends with the request. */
function answer(stream, response) {
  if (response === undefined) stream.respond()
  else response.writeHead(200)
  stream.resume().once('end', () => (response ?? stream).end('whole'))
}

async function start(kind) {
  const server = KINDS[kind]().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `${kind === 'TLS' ? 'https' : 'http'}://127.0.0.1:${server.address().port}`
  const dial = async () => {
    const session = connect(url, { rejectUnauthorized: false }).on('error', () => {})
    await Promise.all([once(session, 'connect'), once(server, 'session')])
    return session
  }
  return { server, dial }
}

async function openRequest(session) {
  const request = session.request({ ':method': 'POST' })
  await once(request, 'response')
  return request
}

for (const [way, register] of Object.entries(WAYS)) {
  for (const kind of Object.keys(KINDS)) {
    void test(`${way} with ${kind}: idle sessions end, and an open stream finishes`, async () => {
      const cluster = await connectCluster({ drainTimeoutMs: 600_000 })
      const { server, dial } = await start(kind)
      const early = await dial()
      await register(cluster, server)
      await text((await openRequest(early)).end())
      const [unused, busy] = [await dial(), await dial()]
      const request = await openRequest(busy)
      const closing = cluster.close()
      await Promise.all([once(early, 'close'), once(unused, 'close')])
      assert.equal(await text(request.end()), 'whole')
      await closing
    })
  }

  for (const kind of ['a request listener', 'TLS']) {
    void test(`${way} with ${kind}: an idle session ends although its client never hangs up`, async () => {
      const cluster = await connectCluster({ drainTimeoutMs: 600_000 })
      const { server } = await start(kind)
      await register(cluster, server)
      const target = { host: '127.0.0.1', port: server.address().port, allowHalfOpen: true }
      const socket =
        kind === 'TLS'
          ? connectTls({ ...target, ALPNProtocols: ['h2'], rejectUnauthorized: false })
          : connectTcp(target)
      socket.on('error', () => {}).write(PREFACE)
      const [session] = await once(server, 'session')
      await once(session, 'remoteSettings')
      await cluster.close()
      socket.destroy()
    })
  }

  void test(`${way}: an endless stream is cut after drainTimeoutMs`, async () => {
    const cluster = await connectCluster({ drainTimeoutMs: 10 })
    const { server, dial } = await start('a stream listener')
    await register(cluster, server)
    const request = (await openRequest(await dial())).on('error', () => {}).resume()
    await Promise.all([new Promise(resolve => request.once('close', resolve)), cluster.close()])
  })
}
