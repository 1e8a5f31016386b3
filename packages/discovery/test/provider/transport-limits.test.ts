// Real connections in virtual time.

import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTcpServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { ZooKeeper } from '@conclave/client'
import { deferred, onNextTurn } from '@conclave/core'
import { ServiceRegistry, ServiceTable } from '@conclave/discovery'
import { eventually, SimulatedServer, VirtualClock } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { HttpTransport } from '../../src/provider/http-transport/http-transport.ts'
import { ServiceRequest } from '../../src/provider/service-request.ts'

async function listen(server: Server) {
  const sockets: Socket[] = []
  server.on('connection', socket => sockets.push(socket.on('error', () => {})))
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { sockets, port: (server.address() as AddressInfo).port }
}

const serve = (handle: RequestListener) => listen(createServer({ keepAliveTimeout: 0 }, handle))

function caller(port: number, { isSecure = false, timeoutMs = 30_000 } = {}) {
  const clock = new VirtualClock()
  const http = new HttpTransport(clock)
  onTestFinished(() => http.close())
  const address = { address: '127.0.0.1', port, sslPort: isSecure ? port : null }
  const sender = { clock, fetch, transport: http.send }
  const send = (path = '/') =>
    new ServiceRequest(sender, path, { method: 'POST' }, { timeoutMs }).send(address)
  return { clock, http, send }
}

test.for([
  { header: undefined, idleMs: 4_000 },
  { header: 'timeout=72', idleMs: 4_000 },
  { header: 'max=9, timeout=5', idleMs: 3_000 },
])(
  'node:http - with Keep-Alive $header, a connection closes after $idleMs idle ms',
  async ({ header, idleMs }) => {
    const { port, sockets } = await serve((_request, response) =>
      response.writeHead(204, header === undefined ? {} : { 'keep-alive': header }).end(),
    )
    const { clock, send } = caller(port)
    await send()
    await clock.advance(idleMs - 1)
    await send()
    expect(sockets).toHaveLength(1)
    await clock.advance(idleMs)
    await eventually(() => sockets[0]!.destroyed)
    await send()
    clock.block(idleMs)
    await send()
    expect(sockets).toHaveLength(3)
  },
)

test('node:http - keeps no connection that the server closes within two seconds, and none after a close', async () => {
  const { port, sockets } = await serve(({ url }, response) =>
    response.writeHead(204, url === '/brief' ? { 'keep-alive': 'timeout=2' } : {}).end(),
  )
  const { http, send } = caller(port)
  await send('/brief')
  await eventually(() => sockets[0]!.destroyed)
  const sending = send()
  http.close()
  expect((await sending).response?.status).toBe(204)
  await eventually(() => sockets[1]!.destroyed)
})

test('node:http - gives up an unfinished handshake after 10 s, as not sent', async () => {
  const { port, sockets } = await listen(createTcpServer(socket => socket.resume()))
  const { clock, send } = caller(port, { isSecure: true })
  let attempt
  void send().then(result => (attempt = result))
  await eventually(() => sockets.length === 1)
  await clock.advance(9_999)
  expect(attempt).toBeUndefined()
  await clock.advance(1)
  await eventually(() => attempt !== undefined && sockets[0]!.destroyed)
  expect(attempt).toMatchObject({
    wasSent: false,
    fault: 'connection',
    error: { cause: { code: 'ETIMEDOUT' } },
  })
})

test.for([
  { timeoutMs: 30_000, pauseMs: 300_000 },
  { timeoutMs: 400_000, pauseMs: 402_000 },
])(
  'node:http - with a timeout of $timeoutMs ms, a body may pause for $pauseMs ms',
  async ({ timeoutMs, pauseMs }) => {
    const { port, sockets } = await serve((_request, response) => response.flushHeaders())
    const { clock, send } = caller(port, { timeoutMs })
    const reader = (await send()).response!.body!.getReader()
    const readAfter = async (waitMs: number) => {
      const reading = reader.read().catch(error => error)
      await new Promise<void>(onNextTurn)
      await clock.advance(waitMs)
      sockets[0]!.write('1\r\na\r\n')
      return reading
    }
    expect(await readAfter(pauseMs - 1)).toMatchObject({ done: false })
    expect(await readAfter(pauseMs)).toMatchObject({ name: 'TypeError', message: 'terminated' })
  },
)

test('node:http - an unread body of 64 KiB frees its connection, and a larger body waits for its reader', async () => {
  const { port, sockets } = await serve(({ url }, response) =>
    response.end(Buffer.alloc(Number(url!.slice(1)))),
  )
  const { http, send } = caller(port)
  const [small, large] = [await send('/65536'), await send('/50000000')]
  http.close()
  await eventually(() => sockets.filter(({ destroyed }) => !destroyed).length === 1)
  expect(sockets.find(({ destroyed }) => !destroyed)!.writableLength).toBeGreaterThan(0)
  expect((await small.response!.arrayBuffer()).byteLength).toBe(65_536)
  expect((await large.response!.arrayBuffer()).byteLength).toBe(50_000_000)
})

test.for(['fetch', 'http'] as const)(
  "fetchAll - with the transport %s, one instance's timeout leaves the other bodies readable",
  async transport => {
    const simulated = await SimulatedServer.start()
    onTestFinished(() => simulated.close())
    const zk = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
    onTestFinished(() => zk.close())
    const [answered, rest] = [deferred(), deferred<string>()]
    const handlers: RequestListener[] = [
      (_request, response) => {
        response.write('who', () => answered.resolve())
        void rest.promise.then(text => response.end(text))
      },
      () => {},
    ]
    for (const handle of handlers) {
      const { port } = await serve(handle)
      await new ServiceRegistry(zk, '/services').register({ serviceName: 'shop', address: '127.0.0.1', port })
    }
    const calling = new ServiceTable(zk).get('shop', { transport }).fetchAll('/', { timeoutMs: 900 })
    await answered.promise
    // The event loop polls the caller's socket in its next turn.
    for (let turn = 0; turn < 2; turn++) await new Promise<void>(onNextTurn)
    await simulated.clock.advance(900)
    rest.resolve('le')
    const texts = (await calling).map(async ({ response, error }) => response?.text() ?? error?.code)
    expect(new Set(await Promise.all(texts))).toEqual(new Set(['SERVICE_UNAVAILABLE', 'whole']))
  },
)
