import { once } from 'node:events'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { proxyTo, UPGRADE } from './rig.ts'

const GET = 'GET / HTTP/1.1\nHost: a\nConnection: close\n\n'
const CI = { tags: ['ci'] }

const crlf = (text: string): string => text.replaceAll('\n', '\r\n')
const utf8 = (text: string): string => Buffer.from(text).toString('latin1')

/** A replica that sends these bytes, and leaves the connection open unless `closes` is set. */
const raw =
  (text: string, closes = false): RequestListener =>
  ({ socket }) =>
    void socket[closes ? 'end' : 'write'](crlf(text), 'latin1')

test.each(
  ['März.csv', utf8('März.csv'), utf8('報告.pdf')].flatMap(name => [
    [name, 'Content-Length: 2', 'ok'],
    [name, 'Transfer-Encoding: chunked', ''],
    [name, 'Content-Length: 2', ''],
  ]),
)(
  'stable port - keeps the bytes of the name %s after %s, with %j of the body',
  async (name, framing, body) => {
    const lines = `Content-Disposition: ${name}\nLocation: /${name}\n`
    const { open } = await proxyTo([raw(`HTTP/1.1 200 ${name}\n${framing}\n${lines}\n${body}`)])
    const client = open(GET)
    await client.until(`\r\n\r\n${body}`)
    client.socket.destroy()
    expect(await client.closed).toContain(`HTTP/1.1 200 ${name}\r\n`)
    expect(await client.closed).toContain(crlf(lines))
  },
)

test('stable port - keeps the bytes of a download name in a request', async () => {
  const { open } = await proxyTo([({ headers }, response) => response.end(headers['content-disposition'])])
  const request = 'PUT / HTTP/1.0\nContent-Length: 2\nContent-Disposition: März.csv\n\nok'
  expect(await open(request).closed).toContain(utf8('März.csv'))
})

const headOf = (bytes: number): string => {
  const start = 'HTTP/1.1 200 OK\nContent-Length: 0\nSet-Cookie: '
  return `${start}${'a'.repeat(bytes - crlf(`${start}\n\n`).length)}\n\n`
}

test('stable port - allows 64 KiB of response headers', async () => {
  const { open } = await proxyTo([raw(`HTTP/1.1 103 Early Hints\n\n${headOf(65_536)}`)])
  expect(await open(GET).closed).toMatch(/^HTTP\/1.1 200 OK.*Set-Cookie: a{65000,}\r\n/s)
})

test.each([
  ["the replica's response headers exceed 64 KiB", headOf(65_537)],
  [
    "the replica's response is malformed: Duplicate Content-Length",
    'HTTP/1.1 200 OK\nContent-Length: 1\nContent-Length: 2\n\n',
  ],
  ["the replica's response is malformed: Invalid status line", 'HTTP/1.1 099 Low\nContent-Length: 9\n\n'],
  ["the replica's response is malformed: Unrequested upgrade", 'HTTP/1.1 101 OK\n\n'],
  ['the replica did not answer', 'HTTP/1.1 200 OK\nContent-Le'],
])('stable port - answers with a well-formed 502 that says: %s', async (reason, bytes) => {
  const { ask, failures } = await proxyTo([raw(bytes, true)])
  const response = await ask()
  expect([response.status, await response.text(), failures]).toEqual([502, `${reason}\n`, [reason]])
})

test('stable port - keeps a transfer coding other than chunked', async () => {
  const { open } = await proxyTo([raw('HTTP/1.1 200 OK\nTransfer-Encoding: gzip\n\nzipped', true)])
  expect(await open(GET).closed).toMatch(
    /Transfer-Encoding: gzip, chunked\r\n.*\r\n6\r\nzipped\r\n0\r\n\r\n$/s,
  )
  expect(await open('GET / HTTP/1.0\n\n').closed).toContain('502 Bad Gateway')
})

test('stable port - resets an HTTP/1.0 client whose body is incomplete', async () => {
  let held!: ServerResponse
  const { open } = await proxyTo([(_, response) => (held = response).write('first')])
  const client = open('GET / HTTP/1.0\n\n')
  await client.until('first')
  held.destroy()
  expect(await once(client.socket, 'error')).toMatchObject([{ code: 'ECONNRESET' }])
})

const UPLOAD_BYTES = 8_000_000

test.each(
  ['keep-alive', 'close'].flatMap(connection => [
    [connection, 'Content-Length: 9\n'],
    [connection, ''],
  ]),
)(
  'stable port - delivers an early refusal and a reset to a client with %s that reads only after its upload, with %j',
  CI,
  async (connection, length) => {
    const { open, failures } = await proxyTo([
      ({ socket }) => socket.write(crlf(`HTTP/1.1 413 No\n${length}\ntoo large`), () => socket.destroy()),
    ])
    for (let count = 0; count < 5; count++) {
      const client = open(
        `PUT / HTTP/1.1\nHost: a\nConnection: ${connection}\nContent-Length: ${UPLOAD_BYTES}\n\n`,
      )
      const error = await new Promise(resolve =>
        client.socket.pause().write(Buffer.alloc(UPLOAD_BYTES), resolve),
      )
      expect(error ?? undefined).toBeUndefined()
      client.socket.resume()
      await client.until('too large')
    }
    expect(failures).toEqual([])
  },
)

test('stable port - finishes an accepted upload of a client that closes afterwards', CI, async () => {
  let received = 0
  const { open, drain } = await proxyTo([
    (request, response) => {
      request.on('data', chunk => (received += chunk.length)).once('data', () => response.end('accepted'))
    },
  ])
  const client = open(`PUT / HTTP/1.0\nContent-Length: ${UPLOAD_BYTES}\n\nx`)
  client.socket.allowHalfOpen = true
  await client.until('accepted')
  client.socket.end(Buffer.alloc(UPLOAD_BYTES - 1))
  await eventually(() => expect(received).toBe(UPLOAD_BYTES))
  await drain()
})

const EMPTY = 'HTTP/1.1 200 OK\nContent-Length: 0\n'

test.each([
  ['a complete exchange', GET, `${EMPTY}\n`, 1],
  ['a complete upload', 'PUT / HTTP/1.0\nContent-Length: 2\n\nab', `${EMPTY}\n`, 1],
  ['surplus bytes', GET, `${EMPTY}\n${EMPTY}\n`, 2],
  ['a body in answer to HEAD', 'HEAD / HTTP/1.0\n\n', 'HTTP/1.1 200 OK\nContent-Length: 2\n\nok', 2],
  [
    'an unfinished upload',
    'PUT / HTTP/1.0\nContent-Length: 2\n\na',
    'HTTP/1.1 401 No\nContent-Length: 0\n\n',
    2,
  ],
  ['Connection: close', GET, `${EMPTY}Connection: close\n\n`, 2],
  ['a short keep-alive timeout', GET, `${EMPTY}Keep-Alive: timeout=1\n\n`, 2],
  ['a refused upgrade', UPGRADE, `${EMPTY}\n`, 2],
])(
  'stable port - reuses a connection only if that is safe: %s',
  async (_, request, response, connections) => {
    const sockets = new Set<Socket>()
    const { open } = await proxyTo([
      (incoming, outgoing) => {
        sockets.add(incoming.socket)
        raw(response)(incoming, outgoing)
      },
    ])
    await open(request).closed
    await open(request).closed
    expect(sockets.size).toBe(connections)
  },
)

test('stable port - closes an idle connection to a replica', CI, async () => {
  const { ask, replicas } = await proxyTo([raw(`${EMPTY}\n`)])
  const [[socket]] = await Promise.all([once(replicas[0]!, 'connection'), ask()])
  await once(socket, 'end')
})

test('stable port - passes back-pressure on in both directions', CI, async () => {
  const { open, replicas, server } = await proxyTo([() => {}])
  const bytes = 64_000_000
  const client = open(`PUT / HTTP/1.1\nHost: a\nContent-Length: ${bytes}\n\n`)
  client.socket.removeAllListeners('data').pause().write(Buffer.alloc(bytes))
  const [[atProxy, toClient], [request, response]] = (await Promise.all(
    [server, replicas[0]!].map(each => once(each, 'request')),
  )) as [[IncomingMessage, ServerResponse], [IncomingMessage, ServerResponse]]
  response.write(Buffer.alloc(bytes))
  await eventually(() => atProxy.isPaused() && toClient.socket!.writableLength > 0)
  expect(toClient.socket!.writableLength).toBeLessThan(1_000_000)
  let [sent, received] = [0, 0]
  request.on('data', chunk => (sent += chunk.length))
  client.socket.on('data', chunk => (received += chunk.length)).resume()
  await eventually(() => sent === bytes && received > bytes)
})
