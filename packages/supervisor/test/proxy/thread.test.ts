// @module-tag ci
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import type { Worker } from 'node:worker_threads'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { openStablePort } from '../../src/proxy/open-stable-port.ts'
import { listen } from './rig.ts'

const host = '127.0.0.1'

function watchThreads(): Worker[] {
  const threads: Worker[] = []
  const add = (thread: Worker): void => void threads.push(thread)
  process.on('worker', add)
  onTestFinished(() => void process.off('worker', add))
  return threads
}

/** The replica answers `/` with its name, and never answers another path. */
async function openApp(name: string, wantedPort?: number) {
  const replica = createServer(({ url }, response) => url === '/' && response.end(name))
  await once(replica.listen(0, host), 'listening')
  onTestFinished(() => replica.close().closeAllConnections())
  const port = wantedPort ?? (await freePort())
  const stablePort = await openStablePort({ port }, { log: () => {} }, () => {})
  onTestFinished(() => stablePort.close())
  const replicaPort = (replica.address() as AddressInfo).port
  stablePort.route([{ host, port: replicaPort }])
  const serves = () =>
    eventually(async () => expect(await (await fetch(`http://${host}:${port}/`)).text()).toBe(name))
  return { port, stablePort, replica, replicaPort, serves }
}

test('stable port - all ports share one thread, which ends with the last port', async () => {
  const threads = watchThreads()
  const [a, b] = await Promise.all([openApp('a'), openApp('b')])
  await Promise.all([a.serves(), b.serves()])
  const client = connect(a.port, host).on('error', () => {})
  client.resume().write('GET /never HTTP/1.1\r\nHost: a\r\n\r\n')
  const [, response] = await once(a.replica, 'request')
  await Promise.all([
    a.stablePort.drain(a.replicaPort),
    a.stablePort.close(),
    once(response, 'close'),
    new Promise(resolve => client.on('close', resolve)),
  ])
  const successor = await openApp('c', a.port)
  await Promise.all([b.serves(), successor.serves()])
  await Promise.all([b.stablePort.close(), successor.stablePort.close()])
  expect(threads.map(thread => thread.threadId)).toEqual([-1])
  await (await openApp('d')).serves()
})

test('stable port - connectedPath passes only with servers and a replica, also in a new thread', async () => {
  const threads = watchThreads()
  const replica = { host, port: await listen(createServer((_, response) => response.end('replica'))) }
  const port = await freePort()
  const stablePort = await openStablePort({ port, connectedPath: '/connected' }, { log: () => {} }, () => {})
  onTestFinished(() => stablePort.close())
  const answers = (path: string, expected: string) =>
    eventually(async () => {
      const response = await fetch(`http://${host}:${port}${path}`)
      return expect(`${response.status} ${await response.text()}`).toContain(expected)
    })
  stablePort.route([replica])
  await answers('/connected/users', '200 replica')
  await answers('/connected', '503 no coordination server')
  stablePort.setConnected!(true, true)
  await answers('/connected', "503 this host cannot reach the service's leader")
  stablePort.setConnected!(true)
  await answers('/connected?from=balancer', '200 connected')
  await threads[0]!.terminate()
  await answers('/connected', '200 connected')
  stablePort.route([])
  await answers('/connected', '503')
})

test('stable port - with connectedPath, it refuses connections until its first replica', async () => {
  const replica = { host, port: await listen(createServer((_, response) => response.end('replica'))) }
  const open = async (port: number) => {
    const stablePort = await openStablePort({ port, connectedPath: '/up' }, { log: () => {} }, () => {})
    onTestFinished(() => stablePort.close())
    return stablePort
  }
  const port = await freePort()
  const ask = () =>
    fetch(`http://${host}:${port}/`).then(
      response => response.text(),
      error => error.cause.code,
    )
  await expect(open(replica.port)).rejects.toThrow('the port is in use')

  const stopped = await open(port)
  await stopped.stopListening()
  stopped.route([replica])
  await stopped.drain(0)
  expect(await ask()).toBe('ECONNREFUSED')
  stopped.resumeListening!()
  await eventually(async () => (await ask()) === 'replica')
  await stopped.close()

  const started = await open(port)
  expect(await ask()).toBe('ECONNREFUSED')
  started.route([replica])
  await eventually(async () => (await ask()) === 'replica')
  started.route([])
  await started.drain(replica.port)
  expect(await ask()).toBe('no replica is healthy\n')
})

test('stable port - a port that cannot bind leaves the others alone', async () => {
  const threads = watchThreads()
  const a = await openApp('a')
  await expect(openApp('b', a.port)).rejects.toThrow('the port is in use; choose another')
  await expect(openApp('c', 70_000)).rejects.toThrow('cannot listen on')
  await a.serves()
  expect(threads).toHaveLength(1)
})

test('stable port - a new thread reopens all ports of a dead thread', async () => {
  const threads = watchThreads()
  const apps = await Promise.all([openApp('a'), openApp('b')])
  await threads[0]!.terminate()
  await Promise.all(apps.map(app => app.serves()))
  expect(threads).toHaveLength(2)
})

const BUILT = new URL('../../dist/proxy/open-stable-port.js', import.meta.url)

/** Prints whether WebAssembly works, and the answer that the port forwards. `fetch` itself needs WebAssembly. */
const FORWARD_ONCE = `
  const [built, port, replicaPort] = process.argv.slice(1)
  try { new WebAssembly.Memory({ initial: 1 }) } catch { console.log('no WebAssembly') }
  import(built).then(async ({ openStablePort }) => {
    const stablePort = await openStablePort({ port: Number(port) }, { log: console.error }, () => {})
    stablePort.route([{ host: '${host}', port: Number(replicaPort) }])
    await stablePort.drain(1)
    require('node:http').get({ host: '${host}', port }, response =>
      response.on('end', () => stablePort.close()).pipe(process.stdout))
  })`

const RESTRICTIONS = [
  // With this flag, no ES module of Node.js 22 can import `node:http`.
  { name: '--jitless', words: [process.execPath, '--jitless'], works: !process.version.startsWith('v22.') },
  {
    name: 'ulimit -v',
    words: ['sh', '-c', 'ulimit -v 6000000 && exec "$@"', 'sh', process.execPath],
    // Recent versions of Node.js can run WebAssembly within this limit.
    works: process.platform === 'linux' && Number.parseInt(process.versions.node) <= 22,
  },
]

test.each(RESTRICTIONS.filter(({ works }) => works))(
  'stable port - forwards requests under $name',
  async ({ words }) => {
    const [command = '', ...flags] = words
    const { replicaPort } = await openApp('answer')
    const args = [...flags, '-e', FORWARD_ONCE, BUILT.href, `${await freePort()}`, `${replicaPort}`]
    const { stdout, stderr } = await promisify(execFile)(command, args)
    expect(stdout).toBe('no WebAssembly\nanswer')
    expect(stderr.match(/warn the port uses a slower HTTP parser/g)).toHaveLength(1)
  },
)

test('stable port - warns of a 503 only if it is not part of a successful start', async () => {
  const { replicaPort } = await openApp('a')
  const port = await freePort()
  const lines: unknown[] = []
  const stablePort = await openStablePort({ port }, { log: (...line) => void lines.push(line) }, () => {})
  onTestFinished(() => stablePort.close())
  const status = async (): Promise<number> => (await fetch(`http://${host}:${port}/`)).status
  expect([await status(), await status()]).toEqual([503, 503])
  stablePort.route([{ host, port: replicaPort }])
  stablePort.route([])
  await stablePort.drain(replicaPort)
  expect(await status()).toBe(503)
  await stablePort.close()
  expect(lines).toEqual([
    ['info', 'requests got a 503 before the first replica was ready', { count: 2 }],
    ['warn', 'requests to the port fail', { reason: 'no replica is healthy', count: 1 }],
  ])
})
