// @module-tag linux

import { silentLogger, type Logger } from '@conclave/core'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { jsonPage, servePages, type PageLimits, type Route } from '../../src/admin/page-server.ts'

const LIMITS: PageLimits = { headersMs: 60_000, idleMs: 60_000, maxSilent: 100 }
const GET = 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'

async function serve(route: Route, limits: Partial<PageLimits> = {}, logger: Logger = silentLogger) {
  const options = { logger, limits: { ...LIMITS, ...limits } }
  const listener = await servePages({ host: '127.0.0.1', port: 0 }, options, route)
  onTestFinished(() => listener.close())
  return listener.endpoint
}

/** Connects and sends bytes. Resolves when the server has accepted the connection. */
async function say(endpoint: { host: string; port: number }, bytes: string): Promise<Socket> {
  const socket = connect(endpoint)
  onTestFinished(() => void socket.destroy())
  socket.on('error', () => {})
  await new Promise<void>(resolve => socket.once('connect', resolve))
  socket.write(bytes)
  return socket
}

async function* endless(): AsyncGenerator<Buffer> {
  for (;;) yield await Promise.resolve(Buffer.alloc(64 << 10))
}

const hello: Route = () => Promise.resolve(jsonPage({ hello: 'world' }))

test('page server - each connection serves one request', async () => {
  const served: string[] = []
  const endpoint = await serve(request => {
    served.push(request.path)
    return hello(request)
  })
  const answer = await text(await say(endpoint, GET + GET.replace('/', '/second')))
  expect(answer).toMatch(/^HTTP\/1\.1 200 OK\r\n/)
  expect(answer.toLowerCase()).toContain('connection: close\r\n')
  expect(served).toEqual(['/'])
})

test('page server - other sites cannot embed an answer, and caches do not store it', async () => {
  const { port } = await serve(hello)
  const { headers } = await fetch(`http://127.0.0.1:${port}`)
  expect(Object.fromEntries(headers)).toMatchObject({
    'cache-control': 'no-store',
    'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
    'cross-origin-resource-policy': 'same-origin',
    'x-content-type-options': 'nosniff',
  })
  expect(headers.get('access-control-allow-origin')).toBeNull()
})

test.each(['', 'GET / HT', 'GET / HTTP/1.1\r\nHost: localhost\r\nX: '])(
  'page server - a client that says only %j is not waited for',
  async bytes => {
    const endpoint = await serve(hello, { headersMs: 40 })
    const socket = await say(endpoint, bytes)
    expect(await text(socket)).not.toContain('200 OK')
  },
)

test('page server - idle connections do not block other clients', async () => {
  const endpoint = await serve(hello, { maxSilent: 3 })
  const silent: Socket[] = []
  for (let i = 0; i < 6; i++) silent.push(await say(endpoint, ''))
  expect(await text(await say(endpoint, GET))).toContain('"hello": "world"')
  expect(await Promise.all(silent.slice(0, 3).map(text))).toEqual(['', '', ''])
})

test('page server - a client that stops reading is disconnected, and the page releases its resources', async () => {
  let close = (): void => {}
  const closed = new Promise<void>(resolve => (close = resolve))
  const page = { type: 'text/plain', body: endless(), close: () => Promise.resolve(close()) }
  const endpoint = await serve(() => Promise.resolve(page), { idleMs: 40 })
  const socket = await say(endpoint, GET)
  socket.pause()
  await closed
})

test('page server - creating a page can take long without a timeout', async () => {
  let begin = (): void => {}
  const begun = new Promise<void>(resolve => (begin = resolve))
  let finish = (): void => {}
  const finished = new Promise<void>(resolve => (finish = resolve))
  const route: Route = async ({ path, body }) => {
    for await (const _part of body);
    if (path === '/idle')
      return { type: 'text/plain', body: endless(), close: () => Promise.resolve(finish()) }
    begin()
    await finished
    return jsonPage({ hello: 'world' })
  }
  const endpoint = await serve(route, { idleMs: 40, maxSilent: 2 })
  const head = 'POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\n'
  const asking = await say(endpoint, `${head}body`)
  await begun
  for (let i = 0; i < 5; i++) await say(endpoint, '')
  // The server closes this connection after the maximum pause.
  const idle = await say(endpoint, GET.replace('/', '/idle'))
  idle.pause()
  expect(await text(asking)).toContain('"hello": "world"')
})

test('page server - a client that stops sending is disconnected', async () => {
  let fail = (_error: unknown): void => {}
  const failed = new Promise<unknown>(resolve => (fail = resolve))
  const endpoint = await serve(
    async request => {
      try {
        for await (const _part of request.body);
      } catch (error) {
        fail(error)
      }
      return jsonPage({})
    },
    { idleMs: 40 },
  )
  await say(endpoint, 'POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nbegun')
  expect(await failed).toBeInstanceOf(Error)
})

test('page server - Expect is answered at once if the page does not need the body', async () => {
  const endpoint = await serve(hello)
  const head = 'POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\nExpect: 100-continue\r\n\r\n'
  const answer = await text(await say(endpoint, head))
  expect(answer).not.toContain('100 Continue')
  expect(answer).toContain('200 OK')
})

test('page server - Expect is answered with 100 Continue if the page needs the body', async () => {
  const endpoint = await serve(async ({ body }) => {
    const parts: Uint8Array[] = []
    for await (const part of body) parts.push(part)
    return jsonPage({ received: Buffer.concat(parts).toString() })
  })
  const head = 'POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n'
  const socket = await say(endpoint, head)
  const asked = await new Promise<Buffer>(resolve => socket.once('data', resolve))
  expect(asked.toString()).toBe('HTTP/1.1 100 Continue\r\n\r\n')
  socket.write('body')
  expect(await text(socket)).toContain('"received": "body"')
})

test('page server - an error in a page closes the connection, and is logged without the request', async () => {
  const logged: unknown[] = []
  const logger: Logger = { log: (...entry) => void logged.push(entry) }
  async function* failing(): AsyncGenerator<string> {
    yield await Promise.resolve('begun')
    throw new RangeError('unexpected')
  }
  const endpoint = await serve(
    ({ path }) => {
      if (path === '/sync') throw new RangeError('unexpected')
      if (path === '/async') return Promise.reject(new RangeError('unexpected'))
      return path === '/late' ? Promise.resolve({ type: 'text/plain', body: failing() }) : hello(undefined!)
    },
    {},
    logger,
  )
  for (const path of ['/sync', '/async', '/late']) {
    const secret = `${path}?password=secret HTTP/1.1\r\nAuthorization: digest super:secret`
    const answer = await text(await say(endpoint, GET.replace('/ HTTP/1.1', secret)))
    // The missing final chunk tells the client that the answer is incomplete.
    expect(answer).not.toMatch(/0\r\n\r\n$/)
  }
  expect(logged).toHaveLength(3)
  expect(JSON.stringify(logged)).toContain('"path":"/late"')
  expect(JSON.stringify(logged)).not.toContain('secret')
  expect(await text(await say(endpoint, GET))).toContain('200 OK')
})
