// @module-tag ci

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { connectCluster, type Cluster } from '@conclave/cluster'
import { UsageError } from '@conclave/core'
import { startGateway } from '@conclave/gateway'
import { EmbeddedServerProcess, eventually, TemporaryFolder, TestProcess } from '@conclave/testing'
import { EmbeddedEngine } from 'conclave'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { BIN } from '../support/conclave.ts'

const example = fileURLToPath(new URL('../../examples/dist/search/main.js', import.meta.url))
const tasks = fileURLToPath(new URL('../cluster/support/tasks.js', import.meta.url))

const OTHER_USER = 54_321
/** Only root can act as another user. */
const asRoot = { tags: ['root'] }
const ON_A_TERMINAL = ['--import', 'data:text/javascript,process.stdout.isTTY = process.stderr.isTTY = true']

const folder = new TemporaryFolder()
let server: EmbeddedServerProcess
let cluster: Cluster

beforeAll(async () => {
  chmodSync(folder.path, 0o755)
  server = await EmbeddedServerProcess.start()
  cluster = await connectCluster({ connect: server.connectString })
})

afterAll(async () => {
  await cluster.close()
  await server.close()
  await folder.remove()
})

/** Returns the statuses of a read and of a write. It also runs in other processes, so it uses nothing of this file. */
async function readAndWrite(url: string, token?: string): Promise<number[]> {
  const headers = token === undefined ? {} : { Authorization: `Bearer ${token}` }
  const api = `${new URL(url).origin}/api/v1`
  const read = await fetch(`${api}/cluster`, { headers })
  const write = await fetch(`${api}/fleet/drained/nobody`, { method: 'DELETE', headers })
  return [read.status, write.status]
}

/** Runs a function in a process of another user, and returns its result. */
async function asOtherUser<Args extends unknown[]>(run: (...args: Args) => unknown, ...args: Args) {
  const script = `Promise.resolve((${String(run)})(...${JSON.stringify(args)}))
    .then(result => console.log(JSON.stringify(result ?? null)))`
  const child = spawn(process.execPath, ['-e', script], { uid: OTHER_USER, gid: OTHER_USER, cwd: '/' })
  const [said, complaint] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  expect(complaint).toBe('')
  return JSON.parse(said) as unknown
}

function start(args: readonly string[], env: Record<string, string> = {}): TestProcess {
  const started = new TestProcess(process.execPath, args, { env: { TMPDIR: folder.path, ...env } })
  onTestFinished(async () => void (await started.terminate()))
  return started
}

async function printed(by: TestProcess, pattern: RegExp): Promise<string> {
  await eventually(() => pattern.test(by.stdout + by.stderr), { what: String(pattern), timeoutMs: 120_000 })
  return pattern.exec(by.stdout + by.stderr)![1]!
}

const [READ, WRITE] = ['Hn5cR8tYw2LqZ7vKx4MbP9dS', 'Jq7xT2mWv9KpL4zRb8NcY5hD']
const ALLOWED = [200, 204]
const READS = [200, 403]
const REFUSED = [401, 401]

describe('startGateway', () => {
  test('no token - the owner needs none, and another user needs the random one', asRoot, async () => {
    for (const host of ['127.0.0.1', '127.0.0.2']) {
      await using gateway = await startGateway(cluster, { host })
      expect(await readAndWrite(gateway.url)).toEqual(ALLOWED)
      expect(await asOtherUser(readAndWrite, gateway.url)).toEqual(REFUSED)
      expect(await asOtherUser(readAndWrite, gateway.url, gateway.token)).toEqual(ALLOWED)
    }
  })

  test('no token - every operation but the probes refuses another user', asRoot, async () => {
    await using gateway = await startGateway(cluster)
    const { paths } = (await (await fetch(`${gateway.url}/api/v1/openapi.json`)).json()) as { paths: object }
    const requests = Object.entries(paths).flatMap(([path, methods]: [string, object]) =>
      Object.keys(methods).map(method => ({
        url: `${gateway.url}/api/v1${path}`,
        method: method.toUpperCase(),
      })),
    )
    const statuses = await asOtherUser(
      all => Promise.all(all.map(async ({ url, method }) => (await fetch(url, { method })).status)),
      requests,
    )
    expect(requests.length).toBeGreaterThan(40)
    expect(statuses).toEqual(requests.map(({ url }) => (url.includes('/health/') ? 204 : 401)))
  })

  test.each([
    { tokens: { read: READ }, expected: { none: REFUSED, r: READS, w: REFUSED } },
    { tokens: { write: WRITE }, expected: { none: REFUSED, r: REFUSED, w: ALLOWED } },
    { tokens: { read: READ, write: '' }, expected: { none: REFUSED, r: READS, w: REFUSED } },
    { tokens: { read: READ, write: WRITE }, expected: { none: REFUSED, r: READS, w: ALLOWED } },
    { tokens: { read: READ }, admitOwner: true, expected: { none: ALLOWED, r: READS, w: REFUSED } },
    { tokens: { write: WRITE }, readOnly: true, expected: { none: REFUSED, r: REFUSED, w: READS } },
    { admitOwner: false, expected: { none: REFUSED, r: REFUSED, w: REFUSED } },
  ])('half set - %j', async ({ expected, ...options }) => {
    await using gateway = await startGateway(cluster, options)
    const [none, r, w] = await Promise.all([undefined, READ, WRITE].map(t => readAndWrite(gateway.url, t)))
    expect({ none, r, w }).toEqual(expected)
  })

  test('half set - an empty token does not open an address that others can reach', async () => {
    const starting = startGateway(cluster, { host: '0.0.0.0', tokens: { write: '' } })
    await expect(starting).rejects.toThrow(UsageError)
  })

  test('browser - the address with the token sets a cookie that works, whatever the token contains', async () => {
    await using gateway = await startGateway(cluster, { tokens: { write: `${WRITE}a+b/c= ;%41` } })
    const [cookie] = (await fetch(gateway.urlWithToken, { redirect: 'manual' })).headers.getSetCookie()
    const answer = await fetch(`${gateway.url}/api/v1/access`, {
      headers: { cookie: cookie!.split(';')[0]! },
    })
    expect(await answer.json()).toEqual({ mayWrite: true })
  })
})

describe('commands', () => {
  const ADDRESS = /The dashboard is at (\S+)\n/

  test('up - another user gets in nowhere, except with the token of the environment', asRoot, async () => {
    const data = join(folder.path, 'data')
    onTestFinished(() => new EmbeddedEngine(data).stop())
    const args = [BIN, 'up', '--nodes', '1', '--slots', '1', '--tasks', tasks, '--data-dir', data]
    const up = start(args, { CONCLAVE_DASHBOARD_TOKEN: WRITE })
    const url = await printed(up, ADDRESS)
    expect(await readAndWrite(url)).toEqual(ALLOWED)
    expect(await asOtherUser(readAndWrite, url)).toEqual(REFUSED)
    expect(await asOtherUser(readAndWrite, url, WRITE)).toEqual(ALLOWED)
    expect(up.stderr).not.toContain(WRITE)

    const nodePid = Number(await printed(up, /is up \(pid (\d+)/))
    const { pid } = JSON.parse(readFileSync(join(data, 'conclave-server.json'), 'utf8')) as { pid: number }
    expect(listenersOf(pid)).toEqual([])
    const reports = listenersOf(up.pid).filter(address => address !== new URL(url).host)
    // The replica's link, and the control port.
    expect(reports).toEqual(Array(2).fill(expect.stringMatching(/^127\.0\.0\.1:/)))
    for (const address of reports)
      for (const text of ['{"type":"alive"}\n', '{"type":"down"}\n', 'x'.repeat(4_097)])
        expect(await asOtherUser(tryReport, address, text)).toBe('refused')
    const links = listenersOf(nodePid)
    expect(links).toEqual([expect.stringMatching(/^127\.0\.0\.1:/)])
    expect(await asOtherUser(tryLink, links[0]!)).toBe('refused')
  })

  test('up - refuses a weak token before it starts anything', async () => {
    const args = [BIN, 'up', '--connect', server.connectString, '--', process.execPath, '-p', '"started"']
    const up = start(args, { CONCLAVE_DASHBOARD_TOKEN: 'abc' })
    expect((await up.ended).code).toBe(2)
    expect([up.stdout, up.stderr]).toEqual(['', expect.stringContaining('the write token is weak')])
  })

  test('dashboard - a terminal shows the token for other users, and a log does not', asRoot, async () => {
    const args = [BIN, 'dashboard', '--connect', server.connectString]
    const [logged, shown] = [
      start(args, { CONCLAVE_DASHBOARD_TOKEN: '' }),
      start([...ON_A_TERMINAL, ...args]),
    ]
    const url = await printed(logged, ADDRESS)
    expect(await printed(logged, /need a token: (.*)\n/)).toBe('set it in CONCLAVE_DASHBOARD_TOKEN')
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/(#znodes)?$/)
    expect(await readAndWrite(url)).toEqual(ALLOWED)
    expect(await asOtherUser(readAndWrite, url)).toEqual(REFUSED)
    const shared = new URL(await printed(shown, /need a token: (\S+)\n/))
    expect(await asOtherUser(readAndWrite, shared.href, shared.searchParams.get('token')!)).toEqual(ALLOWED)
  })

  test('dashboard - with only a read token, writes need the token that it prints', async () => {
    const args = [BIN, 'dashboard', '--connect', server.connectString]
    const url = await printed(start(args, { CONCLAVE_DASHBOARD_READ_TOKEN: READ }), ADDRESS)
    expect(await readAndWrite(url)).toEqual(REFUSED)
    expect(await readAndWrite(url, READ)).toEqual(READS)
    expect(await readAndWrite(url, new URL(url).searchParams.get('token')!)).toEqual(ALLOWED)
  })

  test('npm start - the dashboard refuses another user', asRoot, async () => {
    const notes = join(folder.path, 'notes')
    mkdirSync(notes)
    writeFileSync(join(notes, 'note.md'), 'leader election')
    const search = start([...ON_A_TERMINAL, example, '--dir', notes, '--nodes', '1'])
    const url = await printed(search, /in your browser: (\S+)\n/)
    expect(await readAndWrite(url)).toEqual(ALLOWED)
    expect(await asOtherUser(readAndWrite, url)).toEqual(REFUSED)
  })
})

/** Writes to the port on which a copy reports to its agent. The agent never closes a link that it accepts. */
function tryReport(address: string, text: string): Promise<string> {
  const socket = process.getBuiltinModule('node:net').connect(Number(address.split(':')[1]), '127.0.0.1')
  socket.on('error', () => {}).write(text)
  return new Promise(resolve =>
    socket.on('data', () => resolve('answered')).on('close', () => resolve('refused')),
  )
}

/** The TCP addresses on which a process listens. Those of IPv6 stay hexadecimal. */
function listenersOf(pid: number): string[] {
  const files = readdirSync(`/proc/${pid}/fd`).map(fd => targetOf(`/proc/${pid}/fd/${fd}`))
  return ['tcp', 'tcp6']
    .flatMap(table => readFileSync(`/proc/${pid}/net/${table}`, 'utf8').split('\n'))
    .map(line => line.trim().split(/\s+/))
    .filter(row => row[3] === '0A' && files.includes(`socket:[${row[9]}]`))
    .map(row => row[1]!.replace('0100007F', '127.0.0.1').replace(/\w+$/, hex => String(parseInt(hex, 16))))
}

/** The process may have closed the file meanwhile. */
function targetOf(link: string): string | undefined {
  try {
    return readlinkSync(link)
  } catch {
    return undefined
  }
}

/** Connects to a node like another node, but without the cluster's secret. */
function tryLink(address: string): Promise<string> {
  const [host, port] = address.split(':')
  const pskCallback = () => ({ identity: 'conclave', psk: Buffer.alloc(32) })
  return new Promise(resolve => {
    const socket = process.getBuiltinModule('node:tls').connect({ host, port: Number(port), pskCallback })
    socket.on('error', () => resolve('refused'))
    socket.on('secureConnect', () => {
      resolve('accepted')
      socket.destroy()
    })
  })
}
