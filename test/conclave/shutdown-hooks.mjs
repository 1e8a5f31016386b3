// A server with endless connections, whose hook closes the connection. With an hour for each step, any needless wait hangs.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectSocket, createServer as createTcpServer } from 'node:net'
import { connectCluster, joinCluster, ZooKeeper } from 'conclave'
import { ServiceRegistry } from 'conclave/discovery'

const { connect, call, registers, awaits, ...given } = JSON.parse(process.argv[2])
const say = line => process.stdout.write(`${line}\n`)
const server = createServer((request, response) => {
  say('request')
  if (request.url === '/events') response.flushHeaders()
  if (request.url === '/slow') process.once('SIGUSR2', () => response.end('answer'))
})
const webSockets = []
server.on('upgrade', (_request, socket) => {
  webSockets.push(socket)
  socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n')
})
const databaseServer = createTcpServer().listen(0, '127.0.0.1')
await once(databaseServer, 'listening')
const database = connectSocket(databaseServer.address().port, '127.0.0.1').resume()

async function closeOnSignal(...args) {
  say(`hook(${args.join()})`)
  if (awaits !== undefined) {
    await once(awaits === 'database' ? database.end() : webSockets[0], 'close')
    await finish()
  } else if (registers) await finish()
  else await new Promise(resolve => server.close(() => resolve(finish())))
}

async function finish() {
  if (worker === undefined) return
  await worker.close()
  await cluster.close()
  await cluster[Symbol.asyncDispose]()
  await cluster.queue('log').add('line', null)
  say('still connected')
}

const options = { closeOnSignal, drainTimeoutMs: 3_600_000, ...given }
const cluster = call === 'connectCluster' ? await connectCluster({ connect, ...options }) : undefined
const node = call === 'joinCluster' ? await joinCluster({ connect, threads: 1, ...options }) : undefined
const zk = (cluster ?? node)?.zk ?? (await ZooKeeper.connect(connect, options))
const worker = await cluster?.queue('work').work(() => {})
await once(server.listen(0, '127.0.0.1'), 'listening')
const { address, port } = server.address()
const connected = once(process, 'SIGUSR2')
say(`port ${port}`)
// The clients connect before the registration.
await connected
if (registers && cluster !== undefined) await cluster.service('shop').register(server, { noticeMs: 0 })
else if (registers)
  await new ServiceRegistry(zk, '/services').register(
    { serviceName: 'shop', address, port },
    { server, noticeMs: 0 },
  )
say('ready')
