import { create, exists, multi, OPEN_ACL, ping, setAcl, setWatches } from '@conclave/protocol'
import { EmbeddedServerProcess, eventually, fourLetterWord, freePort, RawSession } from '@conclave/testing'
import { createHash } from 'node:crypto'
import { request, type IncomingHttpHeaders } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'

const SUPER = { authorization: 'digest super:secret' }
const WATCHED = 200_000
const EPHEMERALS = 150_000

let server: EmbeddedServerProcess
let adminPort: number

beforeAll(async () => {
  adminPort = await freePort()
  server = await EmbeddedServerProcess.start({
    settings: {
      'admin.enableServer': 'true',
      'admin.serverPort': adminPort,
      'admin.rateLimiterIntervalInMS': 0,
      // This command is open to everybody, so only the protection against browsers remains.
      '4lw.commands.whitelist': '*',
      'DigestAuthenticationProvider.superDigest': `super:${createHash('sha1').update('super:secret').digest('base64')}`,
    },
  })
})

afterEach(expectWritable)

async function expectWritable(): Promise<void> {
  await using session = await RawSession.connect(server.endpoint)
  const request = { path: `/${crypto.randomUUID()}`, data: null, acl: OPEN_ACL, flags: 0 }
  expect((await session.call(create, request)).errorCode).toBe(0)
}

afterAll(async () => {
  expect(server.process.isRunning).toBe(true)
  expect(server.process.stdout + server.process.stderr).not.toContain('secret')
  await server.close()
})

interface Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

function ask(
  method: string,
  path: string,
  headers: Readonly<Record<string, string>> = {},
  body = '',
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const asking = request({ host: '127.0.0.1', port: adminPort, method, path, headers }, response => {
      text(response).then(
        all => resolve({ status: response.statusCode!, headers: response.headers, body: all }),
        reject,
      )
    })
    asking.on('error', reject)
    asking.end(body)
  })
}

/** What browsers send with the requests of pages, as Chrome 140 and Firefox 140 do. */
const FORM = {
  origin: 'http://localhost:3000',
  'sec-fetch-site': 'same-site',
  'sec-fetch-mode': 'navigate',
  'sec-fetch-dest': 'document',
}
const PAGES: readonly (readonly [string, string, Record<string, string>])[] = [
  ['a form', 'POST', { ...FORM, 'content-type': 'application/x-www-form-urlencoded' }],
  ['a form with a file', 'POST', { ...FORM, 'content-type': 'multipart/form-data; boundary=x' }],
  ['a form of plain text', 'POST', { ...FORM, 'content-type': 'text/plain' }],
  ['a form of a sandboxed frame', 'POST', { ...FORM, origin: 'null', 'sec-fetch-site': 'cross-site' }],
  ['a script', 'POST', { ...FORM, 'sec-fetch-mode': 'no-cors', 'sec-fetch-dest': 'empty' }],
  ['an older browser', 'POST', { origin: 'https://evil.example' }],
  ['a name that leads here', 'POST', { host: 'evil.example', origin: 'http://evil.example' }],
  ['a name that leads here, without its origin', 'POST', { host: 'evil.example' }],
  ['a link', 'GET', { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' }],
  ['an image', 'GET', { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' }],
]

test.each(PAGES)('hostile page - %s changes nothing', async (_what, method, headers) => {
  await using session = await RawSession.connect(server.endpoint)
  await session.call(ping, undefined)
  await session.call(exists, { path: '/', watch: false })
  for (const name of [
    'stat_reset',
    'srst',
    'connection_stat_reset',
    'set_trace_mask?traceMask=1',
    'restore',
  ]) {
    const { status, headers: answered } = await ask(method, `/commands/${name}`, headers, 'x=1')
    expect(status, name).toBeGreaterThanOrEqual(400)
    expect(answered['access-control-allow-origin']).toBeUndefined()
  }
  const { body } = await ask('GET', '/commands/server_stats')
  expect((JSON.parse(body) as { server_stats: object }).server_stats).not.toMatchObject({
    packets_received: 0,
  })
  expect(await fourLetterWord(server.endpoint, 'gtmk')).toBe('306')
})

test("hostile page - a script can neither read answers nor send the superuser's password", async () => {
  const script = { 'sec-fetch-site': 'same-site', 'sec-fetch-mode': 'cors', origin: 'http://localhost:3000' }
  const preflight = {
    ...script,
    'access-control-request-method': 'GET',
    'access-control-request-headers': 'authorization',
  }
  for (const path of ['/commands/dump?callback=steal', '/commands/snapshot', '/commands', '/metrics']) {
    const refused = await ask('OPTIONS', path, preflight)
    expect(refused.status).toBe(405)
    expect(Object.keys(refused.headers).filter(name => name.startsWith('access-control'))).toEqual([])
    expect((await ask('GET', path, { ...script, ...SUPER })).status).toBe(403)
  }
  // A page that makes its own host name point to this address can read the answers without the server's
  // permission.
  for (const path of ['/commands/dump', '/commands/connections', '/commands/snapshot', '/commands']) {
    expect((await ask('GET', path, { host: 'evil.example:8080', ...SUPER })).status).toBe(421)
  }
  expect((await ask('GET', '/metrics', { host: 'zk1.example:8080' })).status).toBe(200)
})

test('hostile client - full access to / does not allow snapshot and restore', async () => {
  await using session = await RawSession.connect(server.endpoint)
  const acl = [{ perms: 31, scheme: 'ip', id: '127.0.0.1' }, ...OPEN_ACL]
  expect((await session.call(setAcl, { path: '/', acl, version: -1 })).errorCode).toBe(0)
  for (const authorization of ['ip', 'digest bob:secret', 'world anyone']) {
    expect((await ask('GET', '/commands/snapshot', { authorization })).status).toBeGreaterThanOrEqual(401)
    expect((await ask('POST', '/commands/restore', { authorization }, 'x')).status).toBeGreaterThanOrEqual(
      401,
    )
  }
  const { status, body } = await ask('GET', '/commands/snapshot', SUPER)
  expect([status, body.slice(0, 4)]).toEqual([200, 'ZKSN'])
})

/**
 * Resolves to the result of some work. A bystander keeps sending requests meanwhile. Their number depends on the scheduler,
 * so the server's `large-answers.test.ts` shows that these answers yield.
 */
async function besideOthers<Result>(work: () => Promise<Result>): Promise<Result> {
  await using bystander = await RawSession.connect(server.endpoint)
  let isDone = false
  const working = work().finally(() => (isDone = true))
  while (!isDone) expect((await bystander.call(ping, undefined)).errorCode).toBe(0)
  return working
}

test('hostile client - admin commands list 200,000 watches and 150,000 ephemeral znodes while other clients are served', async () => {
  const session = await RawSession.connect(server.endpoint, { timeoutMs: 40_000 })
  onTestFinished(() => session.close())
  for (let from = 0; from < WATCHED; from += 10_000) {
    const existWatches = Array.from({ length: 10_000 }, (_, i) => `/missing-${from + i}`)
    const watches = { relativeZxid: 0n, dataWatches: [], existWatches, childWatches: [] }
    expect((await session.call(setWatches, watches)).errorCode).toBe(0)
  }
  for (let from = 0; from < EPHEMERALS; from += 5_000) {
    const ops = Array.from({ length: 5_000 }, (_, i) => {
      return { op: 'create' as const, path: `/e-${from + i}`, data: null, acl: OPEN_ACL, flags: 1 }
    })
    expect((await session.call(multi, { ops })).errorCode).toBe(0)
  }
  const countLines = (answer: string): number => answer.split('\n').length
  for (const [word, count] of [
    ['wchc', WATCHED],
    ['wchp', 2 * WATCHED],
    ['dump', EPHEMERALS],
  ] as const) {
    const answer = await besideOthers(() => fourLetterWord(server.endpoint, word, 60_000))
    expect(countLines(answer)).toBeGreaterThan(count)
  }
  for (const [name, count] of [
    ['watches', WATCHED],
    ['dump', EPHEMERALS],
  ] as const) {
    const { body } = await besideOthers(() => ask('GET', `/commands/${name}`))
    expect(countLines(body)).toBeGreaterThan(count)
    expect(JSON.parse(body)).toMatchObject({ command: name, error: null })
  }
  expect(await fourLetterWord(server.endpoint, 'mntr')).toMatch(/^zk_ephemerals_count\t150000$/m)
})

test('hostile client - hundreds of idle connections do not block monitors', async () => {
  for (let i = 0; i < 300; i++) {
    const socket = connect(adminPort, '127.0.0.1')
    onTestFinished(() => void socket.destroy())
    socket.on('error', () => {})
    await new Promise(resolve => socket.once('connect', resolve))
    if (i % 2 === 0) socket.write('GET /commands/dump HTTP/1.1\r\nX: ')
  }
  expect((await ask('GET', '/metrics')).status).toBe(200)
})

test('hostile client - the server still accepts writes after a refused restore', async () => {
  expect((await ask('POST', '/commands/restore', {}, 'x')).status).toBeGreaterThanOrEqual(401)
  await expectWritable()
})

test('four-letter words - envi is answered under a user id without a name, as in a container', async () => {
  // Under its new user id, a server cannot read its data folder any more, so no other test can share it.
  const port = await freePort()
  await using nameless = await EmbeddedServerProcess.start({
    env: {
      NODE_OPTIONS: `--require=${fileURLToPath(new URL('support/nameless-user.cjs', import.meta.url))}`,
    },
    settings: { 'admin.enableServer': 'true', 'admin.serverPort': port, '4lw.commands.whitelist': '*' },
  })
  process.kill(nameless.pid, 'SIGUSR2')
  await eventually(async () => (await fourLetterWord(nameless.endpoint, 'envi')).includes('user.name=?'))
  const answer = await fetch(`http://127.0.0.1:${port}/commands/environment`)
  expect(await answer.json()).toMatchObject({ 'user.name': '?' })
})
