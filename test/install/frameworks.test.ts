import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { EmbeddedServerProcess, eventually, freePort } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { nodePlatform } from 'conclave/core'
import { askServer } from 'conclave/client'
import { afterAll, beforeAll, expect, test, type TestContext } from 'vitest'
import { startPostgres } from '../../bench/support/postgres.ts'
import { root } from '../docs/examples.ts'
import { Project } from './project.ts'

/** A framework needs this long to compile a route on a busy machine. */
const PATIENT = { timeoutMs: 240_000, everyMs: 100 }
/** Each test first installs its framework, like the other tests that run npm. */
const WITH_INSTALL_MS = 900_000

const packer = new Project()
let tarball: string
beforeAll(async () => void (tarball = await packer.pack()), WITH_INSTALL_MS)
afterAll(() => packer[Symbol.asyncDispose]())

/** Copies an example, installs it, and gives it a server. */
async function setUp(example: string, { onTestFinished }: TestContext) {
  const project = new Project()
  const server = await EmbeddedServerProcess.start()
  onTestFinished(async () => {
    await project[Symbol.asyncDispose]()
    await server.close()
  })
  cpSync(join(root, 'examples', example), project.folder, { recursive: true })
  await project.install('--ignore-scripts', tarball)
  Object.assign(project.env, { CONCLAVE_CONNECT: server.connectString })
  return { project, server }
}

test.concurrent(
  'examples - a route of Next.js adds tasks, and a hot reload opens no further connection',
  async context => {
    const { project, server } = await setUp('nextjs', context)
    const port = await freePort()
    // The development server would ask the registry for its latest version.
    project.write({ 'offline.cjs': `globalThis.fetch = () => Promise.reject(new Error('offline'))` })
    const quiet = [
      'env',
      'NEXT_TELEMETRY_DISABLED=1',
      `NODE_OPTIONS=--require=${join(project.folder, 'offline.cjs')}`,
    ]
    project.start([
      ...quiet,
      'node_modules/.bin/next',
      'dev',
      '--hostname',
      '127.0.0.1',
      '--port',
      String(port),
    ])
    const worker = project.start([process.execPath, 'worker.js'])
    const post = async (to: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${port}/api/mails?to=${to}`, { method: 'POST' })
    const connections = async (): Promise<number> =>
      Number(/Connections: (\d+)/.exec(await askServer(nodePlatform, server.endpoint, 'srvr'))![1])
    await eventually(async () => (await post('ada')).status === 202, PATIENT)
    // The worker may print before the answer arrives.
    await eventually(() => worker.stdout.includes('sending to ada\n'))
    const before = await connections()
    const file = join(project.folder, 'queue.js')
    writeFileSync(file, readFileSync(file, 'utf8').replace(`queue('mails')`, `queue('reloaded')`))
    await using cluster = await connectCluster({ connect: server.connectString })
    await eventually(
      async () => (await post('bob'), (await cluster.queue('reloaded').stats()).added > 0),
      PATIENT,
    )
    await cluster.close()
    await eventually(async () => (await connections()) <= before)
  },
  WITH_INSTALL_MS,
)

test.concurrent(
  'examples - the outbox runs a task once if its transaction commits, also when the relay is killed',
  { tags: ['postgres'] },
  async context => {
    await using postgres = await startPostgres()
    const { project, server } = await setUp('outbox', context)
    Object.assign(project.env, { DATABASE_URL: postgres.url })
    const node = (...args: string[]): string[] => [process.execPath, ...args]
    await project.run(node('order.js', 'book'))
    await project.run(node('order.js', 'lamp', '--fail'))
    const { Client } = createRequire(join(project.folder, 'package.json'))('pg')
    const database = new Client(postgres.url)
    await database.connect()
    const waiting = async (): Promise<number> => (await database.query('SELECT FROM outbox')).rowCount
    await using cluster = await connectCluster({ connect: server.connectString })
    const worker = project.start(node('worker.js'))

    // The lock stops the relay between its add and its delete.
    await database.query('BEGIN; LOCK TABLE outbox IN SHARE MODE')
    const relay = project.start(node('relay.js'))
    await worker.line(line => line === 'shipping book' || undefined)
    await cluster.queue('orders').drained()
    await relay.kill()
    await database.query('COMMIT')
    expect(await waiting()).toBe(1)

    const next = project.start(node('relay.js'))
    await project.run(node('order.js', 'pen'))
    await eventually(async () => (await waiting()) === 0)
    await cluster.queue('orders').drained()
    await Promise.all([next.kill(), worker.terminate(), database.end()])
    expect(worker.stdout).toBe('shipping book\nshipping pen\n')
  },
  WITH_INSTALL_MS,
)
