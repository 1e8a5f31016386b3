import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { eventually, freePort } from '@conclave/testing'
import type { StablePortEvent } from '../../src/proxy/stable-port.ts'
import { onTestFinished } from 'vitest'
import { Listener } from '../../src/proxy/listener.ts'
import { createProxy } from '../../src/proxy/proxy-server.ts'

export const host = '127.0.0.1'
export const UPGRADE = 'GET / HTTP/1.1\nHost: a\nConnection: Upgrade\nUpgrade: websocket\n\n'

export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

/** `null` stands for a replica that has died. */
export async function proxyTo(handlers: readonly (RequestListener | null)[], options = {}, idleGraceMs = 20) {
  const replicas = handlers.map(handler => handler && createServer({ maxHeaderSize: 32_768 }, handler))
  const ports = await Promise.all(replicas.map(replica => (replica === null ? freePort() : listen(replica))))
  const failures: string[] = []
  const events: StablePortEvent[] = []
  const counts: Extract<StablePortEvent, { type: 'answered' }>[] = []
  const { server, backends, rules } = createProxy(
    options,
    reason => failures.push(reason),
    event => (event.type === 'answered' ? counts.push(event) : events.push(event)),
  )
  backends.route(ports.map(port => ({ host, port })))
  const port = await freePort()
  const bindFailures: Error[] = []
  const listener = new Listener(server, {
    address: { host, port },
    onBindFailure: error => bindFailures.push(error),
    onAcceptFailure: () => {},
    idleGraceMs,
  })
  listener.open()
  await once(server, 'listening')
  onTestFinished(() => listener.close())
  const open = (request: string) => {
    const socket = connect(port, host).on('error', () => {})
    onTestFinished(() => void socket.destroy())
    let received = ''
    socket
      .on('data', data => (received += data.toString('latin1')))
      .write(request.replaceAll('\n', '\r\n'), 'latin1')
    const closed = new Promise<string>(resolve => socket.on('close', () => resolve(received)))
    return { socket, closed, until: (part: string) => eventually(() => received.includes(part)) }
  }
  return {
    server,
    listener,
    port,
    ports,
    backends,
    rules,
    events,
    counts,
    failures,
    bindFailures,
    replicas,
    open,
    ask: (init?: RequestInit) => fetch(`http://${host}:${port}/`, init),
    drain: () => (backends.route([]), backends.drain(ports[0]!)),
  }
}
