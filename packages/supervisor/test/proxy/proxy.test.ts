import { once } from 'node:events'
import { createServer, type RequestListener, type ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { eventually } from '@conclave/testing'
import type { StablePortEvent } from '../../src/proxy/stable-port.ts'
import { expect, test } from 'vitest'
import { acceptFirst } from '../../src/proxy/accept-first.ts'
import { Backends } from '../../src/proxy/backends.ts'
import { host, listen, proxyTo, UPGRADE } from './rig.ts'

const echo: RequestListener = (request, response) =>
  void text(request).then(
    body => response.end(JSON.stringify({ ...request.headers, url: request.url, body })),
    () => {},
  )

test('stable port - keeps forwarding headers only from a trusted proxy', async () => {
  const headers = {
    'x-forwarded-for': '192.0.2.1',
    'x-forwarded-proto': 'https',
    x_forwarded_for: '192.0.2.1',
    forwarded: 'for=192.0.2.1',
  }
  const seen = async (options: object) => (await (await proxyTo([echo], options)).ask({ headers })).json()
  const distrusted = await seen({})
  expect(distrusted).toMatchObject({ 'x-forwarded-for': host, 'x-forwarded-proto': 'http' })
  expect(JSON.stringify(distrusted)).not.toContain('192.0.2.1')
  expect(await seen({ trustProxy: true })).toMatchObject({
    ...headers,
    'x-forwarded-for': `192.0.2.1, ${host}`,
  })
})

test.each([
  ['HTTP/1.0', 'GET //a/../b?c HTTP/1.0\n\n', '"url":"//a/../b?c"'],
  ['no body', 'POST / HTTP/1.0\n\n', '"content-length":"0"'],
  [
    'chunks',
    'GET / HTTP/1.1\nHost: a\nConnection: close\nTransfer-Encoding: chunked\n\n2\nhi\n0\n\n',
    '"body":"hi"',
  ],
  [
    'a length that Connection lists',
    'GET / HTTP/1.0\nConnection: content-length\nContent-Length: 2\n\nhi',
    '"body":"hi"',
  ],
  [
    'an offer of h2c',
    'POST / HTTP/1.1\nHost: a\nConnection: Upgrade\nUpgrade: h2c\nContent-Length: 2\n\nhi',
    '"body":"hi"',
  ],
  ['a refused WebSocket', UPGRADE, '200 OK'],
  ['pipelining', 'GET /1 HTTP/1.1\nHost: a\n\nGET /2 HTTP/1.1\nHost: a\n\n', '"url":"/2"'],
  ['two lengths', 'POST / HTTP/1.1\nHost: a\nContent-Length: 2\nTransfer-Encoding: chunked\n\n', '400 Bad'],
  ['headers below the limit', `GET / HTTP/1.0\nA: ${'a'.repeat(16_350)}\n\n`, '200 OK'],
  ['headers above the limit', `GET / HTTP/1.0\nA: ${'a'.repeat(16_385)}\n\n`, '431 Request'],
])('stable port - answers a request with %s', async (_, request, expected) => {
  await (await proxyTo([echo])).open(request).until(expected)
})

test('stable port - 32 pipelined requests may wait, and 33 close the connection', async () => {
  const { open } = await proxyTo([echo])
  const firstAnd = (waiting: number) =>
    open(Array.from({ length: 1 + waiting }, (_, i) => `GET /${i} HTTP/1.1\nHost: a\n\n`).join(''))
  await firstAnd(32).until('"url":"/32"')
  expect(await firstAnd(33).closed).toBe('')
})

test('stable port - sends any request to another copy after a refused connection', async () => {
  const { ask } = await proxyTo([null, null, echo])
  for (const body of ['a', 'b', 'c'.repeat(200_000)])
    expect(await (await ask({ method: 'POST', body })).json()).toMatchObject({ body })
  for (const copies of [[], [null]]) expect((await (await proxyTo(copies)).ask()).status).toBe(503)
})

test.each([
  ['GET', 1, 200, 2],
  ['GET', 3, 502, 2],
  ['POST', 1, 502, 1],
])(
  'stable port - a %s that kills %d copies gets %d after %d tries',
  async (method, deaths, status, tries) => {
    let count = 0
    const { ask } = await proxyTo(
      Array(3).fill((_, response) => (++count > deaths ? response.end() : response.destroy())),
    )
    expect([(await ask({ method })).status, count]).toEqual([status, tries])
  },
)

test('stable port - sheds requests above the limit, recovers, and drains', async () => {
  const held: ServerResponse[] = []
  const { ask, open, drain } = await proxyTo([(_, response) => void held.push(response)], {
    maxPendingRequests: 2,
  })
  const impatient = open('GET / HTTP/1.1\nHost: a\n\n')
  await eventually(() => held.length === 1)
  const admitted = [ask()]
  await eventually(() => held.length === 2)
  expect((await ask()).status).toBe(503)
  impatient.socket.destroy()
  await once(held[0]!, 'close')
  admitted.push(ask())
  await eventually(() => held.length === 3)
  const drained = drain().then(() => held[2]!.writableEnded)
  expect((await ask()).status).toBe(503)
  for (const response of held) response.end()
  expect(await Promise.all([drained, ...admitted])).toMatchObject([true, { status: 200 }, { status: 200 }])
})

test(
  'stable port - accepts the waiting connections before it starts new work',
  { tags: ['ci'] },
  async () => {
    const server = createServer()
    const schedule = acceptFirst(server)
    const port = await listen(server)
    let accepted = 0
    const acceptedAtStart = new Promise(resolve =>
      server.on('connection', () => {
        accepted++
        schedule(() => resolve(accepted))
      }),
    )
    for (let index = 0; index < 10; index++)
      connect(port, host)
        .on('error', () => {})
        .resume()
    expect(await acceptedAtStart).toBe(10)
  },
)

test('stable port - bounds connections and idle time', async () => {
  const { open } = await proxyTo([echo], { maxConnections: 1 })
  await open('GET / HTTP/1.1\nHost: a\n\n').until('200 OK')
  expect(await open('GET / HTTP/1.0\n\n').closed).toBe('')
  const hanging = await proxyTo([() => {}], { idleTimeoutMs: 300 })
  const answers = await Promise.all(
    ['GET /', 'GET / HTTP/1.0\n\n', UPGRADE].map(each => hanging.open(each).closed),
  )
  expect(answers.map(answer => answer.slice(9, 12))).toEqual(['', '504', '504'])
})

test.each([10, 5_000_000])('stable port - finishes an upload of %d bytes after an early 200', async bytes => {
  let received = 0
  const { open, drain } = await proxyTo([
    (request, response) => {
      request.on('data', chunk => (received += chunk.length)).once('data', () => response.end('accepted'))
    },
  ])
  const client = open(`POST / HTTP/1.1\nHost: a\nContent-Length: ${bytes}\n\nx`)
  await client.until('accepted')
  const drained = drain()
  client.socket.write('x'.repeat(bytes - 1))
  await eventually(() => expect(received).toBe(bytes))
  await drained
})

test('stable port - streams a response, and passes its failure on', async () => {
  let stream!: ServerResponse
  const { ask } = await proxyTo([
    (_, response) => (stream = response.setHeader('set-cookie', ['a=1', 'b=2'])).flushHeaders(),
  ])
  const { headers, body } = await ask()
  expect(headers.getSetCookie()).toEqual(['a=1', 'b=2'])
  const reader = body!.getReader()
  stream.write('first')
  expect((await reader.read()).value).toHaveLength(5)
  stream.destroy()
  await expect(reader.read()).rejects.toThrow('terminated')
})

test(
  'stable port - carries WebSockets and event streams until their replica drains',
  { tags: ['ci'] },
  async () => {
    const stream: RequestListener = (_, response) =>
      response.setHeader('content-type', 'text/event-stream').flushHeaders()
    const { replicas, ask, open, drain } = await proxyTo([stream], { maxPendingRequests: 1 })
    replicas[0]!.on('upgrade', (_, socket) => {
      socket
        .on('error', () => {})
        .write('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n\x01\x0fhello ')
      socket.pipe(socket)
    })
    const client = open(`${UPGRADE}early `)
    await client.until('hello early ')
    client.socket.write('end')
    await client.until('hello early end')
    const events = await ask({ headers: { accept: 'text/event-stream' } })
    await Promise.all([drain(), client.closed])
    expect(await events.text()).toBe('')
  },
)

test.each([
  ['GET', '*/*', 'Text/Event-Stream; charset=utf-8', ''],
  ['GET', 'text/event-stream', 'text/plain', 'rest'],
  ['POST', 'text/event-stream', 'text/event-stream', 'rest'],
])(
  'stable port - in a drain, a %s that accepts %s and gets %s reads %j',
  async (method, accept, type, rest) => {
    let held: ServerResponse | undefined
    const { ask, drain } = await proxyTo([
      (_, response) => (held = response).writeHead(200, { 'content-type': type }).flushHeaders(),
    ])
    const response = await ask({ method, headers: { accept } })
    const drained = drain()
    held!.end('rest')
    expect(await response.text()).toBe(rest)
    await drained
  },
)

test('stable port - a stop closes each connection after its response', async () => {
  const held: ServerResponse[] = []
  const { ask, open, listener } = await proxyTo([
    ({ url }, response) => {
      if (url === '/idle') return void response.end('first')
      if (url === '/streaming') response.write('first')
      held.push(response)
    },
  ])
  const get = (path: string) => open(`GET /${path} HTTP/1.1\nHost: a\n\n`)
  const [unused, idle, streaming, pending] = [open(''), get('idle'), get('streaming'), get('pending')]
  await Promise.all([idle.until('first'), streaming.until('first'), eventually(() => held.length === 2)])
  await listener.stop()
  await Promise.all([unused.closed, idle.closed])
  await expect(ask()).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } })
  for (const response of held) response.end('last')
  expect(await streaming.closed).toMatch(/last\r\n0\r\n\r\n$/)
  expect(await pending.closed).toMatch(/Connection: close.*last$/s)
})

test('stable port - a stop flushes a response that has ended', async () => {
  const { server, open, listener } = await proxyTo([() => {}])
  const client = open('GET / HTTP/1.1\nHost: a\n\n')
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
  const bytes = 2 ** 24
  response.end(Buffer.alloc(bytes))
  await listener.stop()
  expect((await client.closed).length).toBeGreaterThan(bytes)
})

test('stable port - a stop lets an accepted upload finish', async () => {
  let body: Promise<string> | undefined
  const { open, listener } = await proxyTo([
    (request, response) => {
      body = text(request)
      response.end('accepted')
    },
  ])
  const client = open('POST / HTTP/1.1\nHost: a\nContent-Length: 2\n\na')
  await client.until('accepted')
  await listener.stop()
  client.socket.write('b')
  expect(await body).toBe('ab')
})

const GET = 'GET / HTTP/1.1\nHost: a\n\n'
const NO_DEADLINE_MS = 600_000

test('stable port - a stop answers the backlog, and requests that are still on their way', async () => {
  const { server, open, listener } = await proxyTo([echo], {}, NO_DEADLINE_MS)
  const idle = open(GET)
  await idle.until('200 OK')
  const unused = open('')
  await once(server, 'connection')
  const inBacklog = Array.from({ length: 20 }, () => open('GET / HTTP/1.0\n\n'))
  let isQuiet = false
  const stopped = listener.stop().then(() => (isQuiet = true))
  for (const { closed } of inBacklog) expect(await closed).toContain('200 OK')
  await eventually(() => !server.listening)
  expect(isQuiet).toBe(false)
  for (const { socket } of [idle, unused]) socket.write('GET /late HTTP/1.1\r\nHost: a\r\n\r\n')
  for (const { closed } of [idle, unused]) expect(await closed).toMatch(/Connection: close.*"url":"\/late"/s)
  await stopped
})

test.each(['so', 'sso', 'soo', 'soso', 'Soso', 'SoS', 'SSo', 'sos', 'Sos'])(
  'stable port - follows the last of the stops and opens %s, where S awaits its stop',
  async steps => {
    const { server, ask, listener } = await proxyTo([echo])
    const stops: Promise<void>[] = []
    for (const step of steps) {
      if (step === 'o') listener.open()
      else stops.push(listener.stop())
      if (step === 'S') await stops.at(-1)
    }
    await Promise.all(stops)
    if (!steps.endsWith('o')) return expect(ask()).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } })
    await eventually(() => server.listening)
    expect((await ask()).headers.get('connection')).toBe('keep-alive')
  },
)

test('stable port - reopens once another program has freed its port', { tags: ['ci'] }, async () => {
  const { server, port, ask, listener, bindFailures } = await proxyTo([echo])
  await listener.stop()
  const other = createServer().listen(port, host)
  await once(other, 'listening')
  listener.open()
  await eventually(() => expect(bindFailures[0]).toMatchObject({ code: 'EADDRINUSE' }))
  other.close()
  await eventually(() => server.listening)
  expect((await ask()).status).toBe(200)
})

test('stable port - reports a replica that refuses connections', async () => {
  const { ask, events, ports } = await proxyTo([null, echo])
  for (let count = 0; count < 2; count++) await ask()
  expect(events).toContainEqual({ type: 'refused', port: ports[0] })
  expect(events).not.toContainEqual({ type: 'refused', port: ports[1] })
})

test('stable port - spares a replica that answers 500 at once', async () => {
  const { ask } = await proxyTo([(_, response) => response.writeHead(500).end(), echo])
  let failures = 0
  for (let count = 0; count < 20; count++) if (!(await ask()).ok) failures++
  expect(failures).toBeLessThanOrEqual(5)
})

function balancer(replicas: number, maxPending = 256) {
  const time = { now: 0 }
  const events: StablePortEvent[] = []
  const backends = new Backends({ maxPending, onEvent: event => events.push(event), now: () => time.now })
  backends.route(Array.from({ length: replicas }, (_, port) => ({ host, port })))
  const send = () => {
    const backend = backends.pick([])!
    const entry = backend.add({ onDrain() {} })
    const answer = (status: number): void => {
      backend.onResponse(entry, status)
      backend.remove(entry)
    }
    return { backend, port: backend.endpoint.port, answer }
  }
  return { time, events, backends, send }
}

test.each(
  [2, 3].flatMap(replicas =>
    [2, 20, 400, 5_000].flatMap(gapMs => [1, 50, 400].map(latencyMs => [replicas, gapMs, latencyMs])),
  ),
)(
  'stable port - a failing replica of %d gets at most a quarter until it recovers, at a gap of %d ms and a latency of %d ms',
  (replicas, gapMs, latencyMs) => {
    const { time, send } = balancer(replicas)
    const due: { at: number; answer: (status: number) => void }[] = []
    const shareOfFirst = (isFailing: boolean): number => {
      let count = 0
      for (let index = 0; index < 1_000; index++) {
        time.now += gapMs
        while (due.length > 0 && due[0]!.at <= time.now) due.shift()!.answer(200)
        const { port, answer } = send()
        if (port === 0) count++
        if (port === 0 && isFailing) answer(500)
        else due.push({ at: time.now + latencyMs, answer })
      }
      return count / 1_000
    }
    expect(shareOfFirst(true)).toBeLessThanOrEqual(0.25)
    shareOfFirst(false)
    expect(shareOfFirst(false)).toBeCloseTo(1 / replicas, 1)
  },
)

test('stable port - failures neither fill a replica nor crowd it', () => {
  const { events, send } = balancer(2, 4)
  const counts = [0, 0]
  for (let index = 0; index < 100; index++) {
    const { port, answer } = send()
    counts[port]!++
    answer(500)
  }
  expect([counts, events]).toEqual([[50, 50], []])
})

test('stable port - reports crowding with hysteresis, and until the replica leaves', () => {
  const { events, backends, send } = balancer(1, 10)
  const reported = () => events.splice(0).map(event => event.type === 'crowded' && event.isCrowded)
  const requests = Array.from({ length: 5 }, send)
  expect(reported()).toEqual([])
  send().answer(200)
  expect(reported()).toEqual([true])
  requests[0]!.answer(200)
  expect(reported()).toEqual([false])
  send()
  send()
  backends.route([])
  expect(reported()).toEqual([true, false])
})

test('stable port - throttles the reports of refused connections', () => {
  const { time, events, send } = balancer(1)
  const { backend } = send()
  for (time.now = 0; time.now < 2_000; time.now += 100) backend.onRefused()
  expect(events).toHaveLength(2)
})
