// Each seed describes a request, the server's replies, and a way to read the result. Both transports must then show the server
// the same requests, and the caller the same result. `calls.test.ts` runs this file with several releases of Node.js.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { subscribe } from 'node:diagnostics_channel'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { brotliCompressSync, constants, deflateRawSync, deflateSync, gzipSync } from 'node:zlib'
import { seededRandom } from '@conclave/testing'
import { listen, serviceAt } from './scene.mjs'

const SEEDS = process.env.SEEDS.split(',').map(Number)
const ABORT_REASON = new DOMException('enough', 'AbortError')
const digest = bytes => createHash('sha1').update(new Uint8Array(bytes)).digest('hex')

/** Each client manages its own connections. `fetch` also adds two cache headers when it repeats a request after status 421. */
const IGNORED_HEADERS = ['connection', 'keep-alive', 'cache-control', 'pragma']
const comparable = headers => headers.filter(([name]) => !IGNORED_HEADERS.includes(name))

const PATHS = ['/', '/a/../b?c=d e#f', '/caf\u00e9?\u20ac', '//x', '/%zz', '/a\\b']
const METHODS = [undefined, 'GET', 'get', 'HEAD', 'POST', 'POST', 'post', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']
const HEADERS = [
  ['Authorization', 'Bearer 1'],
  ['cookie', 'a=1'],
  ['Content-Type', 'application/json'],
  ['content-language', 'en'],
  ['accept', 'text/html'],
  ['accept-encoding', 'br'],
  ['user-agent', 'shop'],
  ['x-padded', ' a\tb '],
  ['x-empty', ''],
  ['Idempotency-Key', '1'],
  ['constructor', 'x'],
]
const RARE_HEADERS = [
  ['x-latin', '\u00e9'],
  ['x-number', 1],
  ['COOKIE', 'b=2'],
  ['range', 'bytes=0-1'],
  ['if-none-match', '"a"'],
  ['host', 'other'],
  ['bad name', '1'],
  ['x-bad', 'a\r\nb: c'],
]
const HEADER_FORMS = [Object.fromEntries, pairs => pairs, pairs => new Map(pairs)]
const BODIES = [
  () => undefined,
  () => null,
  () => '',
  () => '{"caf\u00e9":"\ud800"}',
  () => 'x'.repeat(200_000),
  () => new URLSearchParams({ a: '\u00e9 b' }),
  () => new Blob(['blob'], { type: 'text/x' }),
]
/** The `fetch` of Node.js 20 fails when it must send these a second time. */
const BINARY_BODIES = [
  () => Buffer.from([0, 255, 128]),
  () => new Uint16Array([1, 2, 3]).subarray(1),
  () => new Uint8Array([1, 2]).buffer,
]

const STATUSES = [200, 200, 200, 200, 200, 200, 201, 204, 304, 404, 500, 503, 599, 999, 407, 300, 302]
const REDIRECTS = [301, 302, 303, 307, 308]
const CONTENTS = [
  '',
  '{"a":"\u20ac"}',
  '\ufeff[1]',
  'a=1&b=2',
  [0xff, 0xc3],
  `"${'\u20ac'.repeat(60_000)}"`,
].map(each => Buffer.from(each))
const brotli = bytes => brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 1 } })
const CODINGS = [
  ['gzip', gzipSync],
  ['X-Gzip', gzipSync],
  ['deflate', deflateSync],
  ['deflate', deflateRawSync],
  ['br', brotli],
  ['gzip, br', bytes => brotli(gzipSync(bytes))],
  ['gzip', bytes => gzipSync(bytes).subarray(0, -8)],
  ['gzip', () => Buffer.alloc(0)],
  ['unknown, gzip', gzipSync],
  ['identity', bytes => bytes],
]
const REPLY_HEADERS = [
  ['Set-Cookie', 'a=1'],
  ['set-cookie', 'b=2, c'],
  ['X-Twice', '1'],
  ['x-twice', '2'],
  ['x-latin', '\u00e9'],
  ['x-empty', ''],
  ['connection', 'close'],
  ['content-type', 'application/x-www-form-urlencoded'],
]

async function readByob(stream) {
  const [reader, parts] = [stream.getReader({ mode: 'byob' }), []]
  for (let part; !(part = await reader.read(new Uint8Array(5_000))).done;) parts.push(part.value)
  return Buffer.concat(parts)
}

const WHOLE_READS = {
  text: async response => digest(Buffer.from(await response.text(), 'utf16le')),
  json: response => response.json(),
  arrayBuffer: async response => digest(await response.arrayBuffer()),
  bytes: async response => digest(await response.bytes()),
  blob: async response => response.blob().then(async blob => [blob.type, digest(await blob.arrayBuffer())]),
  stream: async ({ body }) => body && digest(await buffer(body)),
  byob: async ({ body }) => body && digest(await readByob(body)),
  rewrapped: async ({ body }) => digest(await new Response(body).arrayBuffer()),
}
const READS = {
  ...WHOLE_READS,
  formData: async response => [...(await response.formData())].length,
  peeked: async response => [response.body?.locked, response.bodyUsed, await WHOLE_READS.text(response)],
  locked: response => (response.body?.getReader(), response.text()),
  cancelled: async response => response.body?.cancel(),
  async cloned(response) {
    const copy = response.clone()
    return [headOf(copy), await Promise.all([WHOLE_READS.text(copy), WHOLE_READS.stream(response)])]
  },
}

function scenarioOf(seed, otherOrigin) {
  const random = seededRandom(seed)
  const chance = share => random.float() < share
  const pick = items => items[Math.floor(random.float() * items.length)]
  const some = (items, share) => items.filter(() => chance(share))
  const method = pick(METHODS)
  const [pairs, form] = [[...some(HEADERS, 0.2), ...some(RARE_HEADERS, 0.02)], pick(HEADER_FORMS)]
  const redirect = pick([undefined, undefined, 'follow', 'follow', 'follow', 'manual', 'error'])
  const locations = ['/next?a#b', 'next', '/caf\u00c3\u00a9', `${otherOrigin}/far`, `${otherOrigin}/far`]
  const badLocations = ['ftp://127.0.0.1/', 'http://[', otherOrigin.replace('//', '//user:secret@')]
  // With `redirect: 'error'`, `fetch` fails to repeat a request with a body after status 421.
  const detourStatuses = redirect === 'error' ? REDIRECTS : [...REDIRECTS, 421]
  const detours = Array.from({ length: pick([0, 0, 0, 1, 1, 2, 3]) }, () => ({
    status: pick(detourStatuses),
    headers: [['location', pick(chance(0.1) ? badLocations : locations)]],
    content: CONTENTS[1],
  }))
  const bodies = detours.length === 0 ? [...BODIES, ...BINARY_BODIES] : BODIES
  const body = /^(p|d|o)/i.test(method ?? '') || chance(0.05) ? pick(bodies) : BODIES[0]
  const [coding, encode] = chance(0.4) ? pick(CODINGS) : [undefined, bytes => bytes]
  const fault = chance(0.2) ? pick(['hang up', 'garbage', 'abort early', 'abort late', 'cut']) : undefined
  const isUnfinished = fault === 'abort late' || fault === 'cut'
  const last = {
    status: isUnfinished ? 200 : pick(STATUSES),
    headers: [...some(REPLY_HEADERS, 0.3), ...(coding ? [['content-encoding', coding]] : [])],
    content: encode(pick(CONTENTS)),
    isChunked: isUnfinished || chance(0.5),
    hasHints: chance(0.1),
    fault,
  }
  // At the end of a response with `Connection: close`, `fetch` overlooks a missing last chunk.
  if (isUnfinished) last.headers = last.headers.filter(([name]) => name !== 'connection')
  // `fetch` closes the connection of a redirect, even without a location. It then loses a body that has not arrived yet.
  if (last.status === 302 && redirect !== 'manual') last.content = encode(CONTENTS[1])
  return {
    call: pick(['fetch', 'fetchLeader']),
    path: pick(PATHS),
    init: () => ({ method, headers: form(pairs), body: body(), redirect }),
    replies: [...detours, last],
    read: pick(Object.keys(isUnfinished ? WHOLE_READS : READS)),
    fault,
  }
}

function reply(response, { status, headers, content, isChunked, hasHints, fault }, run) {
  if (fault === 'hang up') return response.socket.destroy()
  if (fault === 'garbage') return response.socket.end('not HTTP\r\n\r\n')
  if (fault === 'abort early') return run.stop.abort(ABORT_REASON)
  if (hasHints) response.writeEarlyHints({ link: '</a.css>; rel=preload' })
  const hasLength = !isChunked && status !== 204 && status !== 304
  response.sendDate = false
  response.writeHead(
    status,
    'Some Text',
    [...headers, ...(hasLength ? [['content-length', content.length]] : [])].flat(),
  )
  response.write(content.subarray(0, 5))
  if (fault === undefined) return response.end(content.subarray(5))
  response.flushHeaders()
  run.interrupt = fault === 'cut' ? () => response.destroy() : () => run.stop.abort(ABORT_REASON)
  if (response.req.method === 'HEAD') response.end()
}

function headOf(response) {
  const { status, statusText, ok, type, url, redirected, headers, bodyUsed } = response
  const kind = [response instanceof Response, Object.prototype.toString.call(response)]
  return { kind, status, statusText, ok, type, url, redirected, bodyUsed, headers: comparable([...headers]) }
}

/** The reason after the colon comes from Node.js. */
function failureOf({ name, code, outcome, message, cause }) {
  const text = code === 'SERVICE_UNAVAILABLE' ? message.replace(/shop-[\d-]+|:.*/g, '') : undefined
  return {
    name,
    code: typeof code === 'string' && !code.startsWith('ERR_') ? code : undefined,
    outcome,
    text,
    cause: text && cause?.message,
  }
}

void test('both transports send the same requests, and return the same results', async context => {
  let run
  const handle = async (request, response) => {
    const { method, url, headers } = request
    run.seen.push({
      method,
      url,
      headers: Object.fromEntries(comparable(Object.entries(headers))),
      body: digest(await buffer(request)),
    })
    const { replies } = run.scenario
    reply(response, replies[Math.min(run.seen.length, replies.length) - 1], run)
  }
  const serve = () =>
    listen(
      context,
      createServer({ keepAliveTimeout: 600_000 }, (...given) => void handle(...given)),
    )
  const [port, otherPort] = [await serve(), await serve()]
  const shops = [await serviceAt(context, { port }, 'fetch'), await serviceAt(context, { port }, 'http')]
  let httpRequests = 0
  subscribe('http.client.request.start', () => httpRequests++)

  async function observe({ shop }, scenario) {
    run = { scenario, seen: [], stop: new AbortController() }
    const { seen, stop } = run
    const signal = scenario.fault?.startsWith('abort') ? stop.signal : undefined
    const response = await shop[scenario.call](scenario.path, { ...scenario.init(), signal }).catch(
      error => error,
    )
    if (response instanceof Error) return { seen, failure: failureOf(response) }
    const head = headOf(response)
    const reading = (async () => READS[scenario.read](response))().catch(({ name }) => name)
    run.interrupt?.()
    const content = await reading
    const after = { bodyUsed: response.bodyUsed, locked: response.body?.locked }
    const again = run.interrupt ? undefined : await response.text().catch(({ name }) => name)
    return { seen, head, content, after, again }
  }

  for (const seed of SEEDS) {
    const scenario = scenarioOf(seed, `http://127.0.0.1:${otherPort}`)
    const [expected, actual] = [await observe(shops[0], scenario), await observe(shops[1], scenario)]
    assert.deepEqual({ seed, read: scenario.read, ...actual }, { seed, read: scenario.read, ...expected })
  }
  assert.ok(httpRequests >= SEEDS.length / 2, 'most calls must not fall back to fetch')
})
