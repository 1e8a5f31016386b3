// @module-tag ci

import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect, type AddressInfo, type Socket } from 'node:net'
import { fileURLToPath } from 'node:url'
import { eventually, inMemoryServer, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'

const PROGRAM = fileURLToPath(new URL('./shutdown-hooks.mjs', import.meta.url))
const CALLS = ['connectCluster', 'joinCluster', 'ZooKeeper.connect']
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: websocket\r\n'
const PATIENT = { timeoutMs: 60_000 }

/** The client never hangs up, like a sleeping laptop. */
function open(port: number, path: string, headers = ''): Socket {
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {})
  onTestFinished(() => void socket.destroy())
  socket.write(`GET ${path} HTTP/1.1\r\nHost: shop\r\n${headers}\r\n`)
  return socket
}

async function start(settings: object, connectClients = async (_port: number): Promise<unknown> => 0) {
  const server = await inMemoryServer()
  onTestFinished(() => server.close())
  const given = JSON.stringify({ connect: server.connectString, ...settings })
  const program = new TestProcess(process.execPath, [PROGRAM, given])
  onTestFinished(async () => void (await program.kill()))
  await connectClients(Number(await program.line(line => /^port (\d+)/.exec(line)?.[1])))
  program.signal('SIGUSR2')
  const until = (text: string) => eventually(() => expect(program.stdout).toContain(text), PATIENT)
  await until('ready')
  return { program, until }
}

test.for(CALLS.flatMap(call => [true, false].map(registers => ({ call, registers }))))(
  'closeOnSignal - $call passes the signal, and no idle client holds it up (registered: $registers)',
  async settings => {
    const { program, until } = await start(settings, async port => {
      open(port, '/socket.io/?EIO=4&transport=polling&sid=1')
      const clients = [open(port, '/', UPGRADE), open(port, '/events', 'Accept: text/event-stream\r\n')]
      await Promise.all(clients.map(client => once(client, 'data')))
    })
    await until('request\nrequest\n')
    program.signal('SIGINT')
    expect([(await program.ended).code, program.stderr]).toEqual([0, ''])
    expect(program.stdout).toContain('hook(SIGINT)\n')
  },
)

test('closeOnSignal - close resolves in a hook, also in the callback of a server that has awaited a request', async () => {
  let port = 0
  const { program, until } = await start({ call: 'connectCluster' }, async given => (port = given))
  const answer = once(open(port, '/slow', 'Connection: close\r\n'), 'data')
  await until('request')
  program.signal('SIGTERM')
  await until('hook(SIGTERM)')
  program.signal('SIGUSR2')
  expect(String(await answer)).toContain('answer')
  expect([(await program.ended).code, program.stderr]).toEqual([0, ''])
  expect(program.stdout).toContain('still connected\n')
})

test('closeOnSignal - close resolves after the hook has awaited an older socket', async () => {
  const { program } = await start({ call: 'connectCluster', awaits: 'database' })
  program.signal('SIGTERM')
  expect([(await program.ended).code, program.stderr]).toEqual([0, ''])
  expect(program.stdout).toContain('still connected\n')
})

test.for(CALLS)(
  'closeOnSignal - a hook of %s can await the WebSockets of a server that listens',
  async call => {
    const { program } = await start({ call, awaits: 'WebSocket' }, port =>
      once(open(port, '/', UPGRADE), 'data'),
    )
    program.signal('SIGTERM')
    expect([(await program.ended).code, program.stderr]).toEqual([0, ''])
  },
)

test('close - ends only the WebSockets of registered servers, and leaves other upgrades to the request handler', async () => {
  await using zooKeeper = await inMemoryServer()
  const options = { connect: zooKeeper.connectString, drainTimeoutMs: 3_600_000 }
  await using cluster = await connectCluster(options)
  const [registered, other, plain] = await Promise.all(
    [true, true, false].map(async hasWebSockets => {
      const server = createServer((_request, response) => response.end('plain'))
      if (hasWebSockets)
        server.on('upgrade', (_request, socket) =>
          socket
            .on('error', () => {})
            .pipe(socket)
            .write('101'),
        )
      onTestFinished(() => void server.close())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const client = open((server.address() as AddressInfo).port, '/', UPGRADE)
      return { server, client, answer: String(await once(client, 'data')) }
    }),
  )
  expect(plain!.answer).toContain('plain')
  await cluster.service('shop').register(registered!.server, { noticeMs: 0 })
  await Promise.all([cluster.close(), once(registered!.client, 'end')])
  other!.client.write('echo')
  expect(String(await once(other!.client, 'data'))).toBe('echo')
})
