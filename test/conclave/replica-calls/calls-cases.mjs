// `calls.test.ts` runs this file with several releases of Node.js, because each has its own `fetch`, and with both transports.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { createServer as createTcpServer } from 'node:net'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import * as zlib from 'node:zlib'
import { connectCluster } from 'conclave'
import { ServiceRegistry } from 'conclave/discovery'

const { TRANSPORT } = process.env
const POST = { method: 'POST', body: 'order' }
const PUT = { method: 'PUT', body: 'order' }
const CALLS = ['fetch', 'fetchLeader']
const firstById = instances => instances.toSorted((a, b) => (a.id < b.id ? -1 : 1))[0]
const copyingFetch = (url, init) => fetch(url, { ...init })
const answer = (status, headers) => (_request, response) => response.writeHead(status, headers).end()
const hangUp = request => request.socket.destroy()
let services = 0

/** The first instance leads. An instance is a request handler, or the address of a listing without a server. */
async function scene(context, instances, options) {
  const cluster = await connectCluster()
  context.after(() => cluster.close())
  const name = `shop-${++services}`
  const registry = new ServiceRegistry(cluster.zk, '/services')
  const [seen, servers] = [[], []]
  for (const [index, instance] of instances.entries()) {
    const id = 'abcd'[index]
    const listing = Object.assign({ address: '127.0.0.1', port: null, sslPort: null }, instance)
    if (typeof instance === 'function') {
      const handle = async (request, response) => {
        const body = await text(request).catch(() => 'broken')
        seen.push({ id, method: request.method, url: request.url, headers: request.headers, body })
        instance(request, response, server)
      }
      const server = createServer((request, response) => void handle(request, response))
      listing.port = await listen(context, server)
      servers.push(server)
    }
    await registry.register({ serviceName: name, id, ...listing })
    if (index === 0) await cluster.election(name, { data: JSON.stringify(listing) }).campaign()
  }
  const shop = cluster.service(name, { strategy: firstById, ...(options ?? { transport: TRANSPORT }) })
  return { cluster, registry, shop, seen, servers, ids: () => seen.map(({ id }) => id).join('') }
}

async function listen(context, server) {
  context.after(() => server.close().closeAllConnections?.())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}

async function closedPort(context) {
  const server = createServer()
  const port = await listen(context, server)
  server.close()
  return port
}

/** Listens on one of the ports that the Fetch standard blocks. */
async function blockedPort() {
  for (const port of [6000, 6665, 6666, 6667, 6668, 6669, 10080]) {
    const server = createServer(answer(200)).listen(port, '127.0.0.1').unref()
    if (await once(server, 'listening').catch(() => false)) return port
  }
  throw new Error('all blocked ports are in use')
}

const BLOCKED_PORT = await blockedPort()

const globalKey = ['2', '1']
  .map(version => Symbol.for(`undici.globalDispatcher.${version}`))
  .find(key => Headers && globalThis[key])
const Agent = globalThis[globalKey].constructor

function useGlobalDispatcher(context, dispatcher) {
  const usual = globalThis[globalKey]
  globalThis[globalKey] = dispatcher
  context.after(() => void (globalThis[globalKey] = usual))
}

void test('a long timeout outlasts the limits of undici, and a short one leaves them in force', async context => {
  // These limits stand in for the default of 300 s.
  const dispatcher = new Agent({ headersTimeout: 1, bodyTimeout: 1 })
  useGlobalDispatcher(context, dispatcher)
  const held = []
  const hold = (request, response) => {
    if (request.url === '/body') response.write('wh')
    held.push(() => response.end(request.url === '/body' ? 'ole' : 'whole'))
  }
  const { shop, registry, seen } = await scene(context, [hold])
  const custom = await scene(context, [hold], { fetch: (url, init) => fetch(url, init) })
  const provider = registry.provider(shop.name)
  await provider.start()
  const long = { ...PUT, timeoutMs: 400_000 }
  const calls = [
    shop.fetch('/', long),
    shop.fetch('/body', long),
    shop.fetch('/', { ...long, dispatcher }),
    shop.fetchLeader('/', { ...PUT, timeoutMs: Infinity }),
    shop.fetchAll('/', long).then(([{ response }]) => response),
    provider.fetch('/', { ...PUT, attemptTimeoutMs: 400_000 }),
    custom.shop.fetch('/', long),
  ].map(async call => (await call).text())
  const texts = Promise.all(calls)
  // The second expiry began after all other requests had waited for as long.
  for (const init of [TRANSPORT === 'http' ? { ...POST, dispatcher } : POST, { ...POST, dispatcher }])
    await assert.rejects(shop.fetch('/short', init), { message: /Headers Timeout/, outcome: 'unknown' })
  for (const release of held) release()
  assert.deepEqual(await texts, Array(7).fill('whole'))
  assert.equal(seen.length, 8)
})

void test("a custom fetch keeps its own dispatcher, and the caller's dispatcher is used", async context => {
  let uses = 0
  const agent = new Agent()
  const dispatcher = { dispatch: (options, handler) => (uses++, agent.dispatch(options, handler)) }
  const custom = await scene(context, [answer(200)], {
    fetch: (url, init) => fetch(url, { dispatcher, ...init }),
  })
  const { shop } = await scene(context, [answer(200)])
  for (const timeoutMs of [30_000, 400_000]) {
    await custom.shop.fetch('/', { timeoutMs })
    await shop.fetch('/', { timeoutMs, dispatcher })
  }
  assert.equal(uses, 4)
})

for (const call of [...CALLS, 'fetchAll']) {
  void test(`${call} reads its options at the call, as fetch does`, async context => {
    const { shop, seen } = await scene(context, [answer(200)])
    const [bytes, query, form] = [Buffer.from('old'), new URLSearchParams('a=old'), new FormData()]
    form.set('a', 'old')
    const [record, headers, pairs] = [{ 'x-a': 'old' }, new Headers({ 'x-a': 'old' }), [['x-a', 'old']]]
    const calls = [
      { body: bytes, headers: record },
      { body: new DataView(bytes.buffer, bytes.byteOffset, 3), headers },
      { body: query, headers: pairs },
      { body: form, headers: new Map(pairs).entries() },
    ].map(init => shop[call]('/', { method: 'POST', ...init }))
    bytes.write('new')
    for (const each of [query, form]) each.set('a', 'new')
    headers.set('x-a', 'new')
    record['x-a'] = pairs[0][1] = 'new'
    await Promise.all(calls)
    assert.deepEqual(
      seen.map(each => [each.headers['x-a'], /old/.test(each.body)]),
      Array(4).fill(['old', true]),
    )
  })

  void test(`${call} takes null, inherited options and a Request`, async context => {
    const { shop, seen } = await scene(context, [answer(200)])
    await shop[call]('/', null)
    await shop[call]('/', Object.create(POST))
    await shop[call]('/', new Request('http://127.0.0.1', { method: 'DELETE', headers: { 'x-a': '1' } }))
    assert.deepEqual(
      seen.map(({ method, body, headers }) => [method, headers['x-a'] ?? body].join(' ')),
      ['GET ', 'POST order', 'DELETE 1'],
    )
  })

  void test(`${call} blames no instance for a request that it cannot send`, async context => {
    const { shop, ids } = await scene(context, [answer(200), answer(200)])
    for (const headers of [
      { 'transfer-encoding': 'chunked' },
      { expect: '100-continue' },
      { upgrade: 'h2c' },
    ])
      await assert.rejects(shop[call]('/', { ...PUT, headers }), {
        name: 'TypeError',
        message: /^fetch cannot send the request: .*header/,
        outcome: 'not-applied',
      })
    await assert.rejects(shop[call]('/', { method: 'TRACE' }), TypeError)
    const reason = new DOMException('too late', 'TimeoutError')
    await assert.rejects(shop[call]('/', { signal: AbortSignal.abort(reason) }), error => error === reason)
    await shop.fetch('/')
    assert.equal(ids(), 'a')
  })
}

void test('a body that fails or is too short is no fault of the instance', async context => {
  const { shop, seen } = await scene(context, [answer(200), answer(200)])
  const failing = error =>
    Readable.from(
      (async function* () {
        yield 'part'
        throw error
      })(),
    )
  for (const error of [new Error('no more'), Object.assign(new Error('no more'), { code: 'EIO' })])
    await assert.rejects(shop.fetch('/', { ...PUT, body: failing(error), duplex: 'half' }), {
      name: 'TypeError',
      message: /no more/,
    })
  await assert.rejects(shop.fetch('/', { ...PUT, headers: { 'content-length': '9' } }), TypeError)
  await shop.fetch('/last')
  assert.equal(seen.find(({ url }) => url === '/last').id, 'a')
})

const REJECTED_RESPONSES = {
  'a forbidden redirect': { handler: answer(302, { location: '/next' }), init: { redirect: 'error' } },
  'a redirect loop': { handler: answer(307, { location: '/' }), requests: 21 },
  'a redirect to a blocked port': { handler: answer(307, { location: `http://127.0.0.1:${BLOCKED_PORT}/` }) },
  'an integrity mismatch': {
    handler: (_, response) => response.end('a'),
    init: { integrity: 'sha256-AAAA' },
  },
  'status 407': { handler: answer(407) },
  'oversized headers': { handler: answer(200, { 'x-a': 'a'.repeat(100_000) }) },
}

for (const call of CALLS) {
  for (const [title, { handler, init, requests = 1 }] of Object.entries(REJECTED_RESPONSES)) {
    void test(`${call} does not retry after ${title}`, async context => {
      const { shop, ids } = await scene(context, [handler, handler])
      const expected = { message: /has answered, but fetch rejects the response: \w/, outcome: 'unknown' }
      await assert.rejects(shop[call]('/', { ...PUT, ...init }), expected)
      await assert.rejects(shop[call]('/', { ...PUT, ...init }), expected)
      assert.equal(ids(), 'a'.repeat(2 * requests))
    })
  }

  for (const options of [{ transport: TRANSPORT }, { fetch: copyingFetch }]) {
    void test(`${call} counts a redirect to a closed port, with ${options.fetch ? 'a custom' : 'the usual'} fetch`, async context => {
      const headers = {}
      const { shop, seen } = await scene(context, Array(4).fill(answer(303, headers)), options)
      headers.location = `http://127.0.0.1:${await closedPort(context)}/`
      await assert.rejects(shop[call]('/', PUT), { code: 'SERVICE_UNAVAILABLE', outcome: 'unknown' })
      assert.equal(seen.length, 3)
    })
  }

  void test(`${call} says why it does not use a blocked port`, async context => {
    const { shop } = await scene(context, [{ port: BLOCKED_PORT }])
    for (const init of [PUT, POST])
      await assert.rejects(shop[call]('/', init), {
        message: /^fetch refuses to call .*blocks this port/,
        outcome: 'not-applied',
      })
  })

  void test(`${call} leaves the repeat after status 421 to fetch`, async context => {
    const { shop, ids } = await scene(context, [answer(421), answer(200)])
    assert.equal((await shop[call]('/', POST)).status, 421)
    assert.equal(ids(), 'aa')
  })
}

for (const options of [{ transport: TRANSPORT }, { fetch: copyingFetch }]) {
  void test('a redirect to the same instance, which then closes, is not "not-applied"', async context => {
    const leave = (request, response, server) => {
      server.close()
      answer(303, { location: '/result', connection: 'close' })(request, response)
    }
    const { shop } = await scene(context, [leave], options)
    await assert.rejects(shop.fetch('/', PUT), { outcome: 'unknown' })
  })
}

void test('a POST moves on from every instance that it was not sent to', async context => {
  const sslPort = await listen(context, createTlsServer(JSON.parse(process.env.CERTIFICATE)))
  for (const first of [{ port: await closedPort(context) }, { port: BLOCKED_PORT }, { sslPort }]) {
    const { shop, ids } = await scene(context, [first, answer(200)])
    const results = await shop.fetchAll('/', POST)
    assert.equal(results.find(({ error }) => error).error.outcome, 'not-applied')
    const fresh = await scene(context, [first, answer(200)])
    await fresh.shop.fetch('/', { ...POST, redirect: 'follow' })
    assert.equal(ids() + fresh.ids(), 'bb')
  }
  const { shop } = await scene(context, [{ sslPort }])
  await assert.rejects(shop.fetchLeader('/', POST), {
    message: /refuses.*certificate/,
    outcome: 'not-applied',
  })
})

void test('a timeout says whether the request was sent', async context => {
  const sockets = []
  context.after(() => sockets.forEach(socket => socket.destroy()))
  const sslPort = await listen(
    context,
    createTcpServer(socket => sockets.push(socket)),
  )
  const stalled = await scene(context, [{ sslPort }])
  for (const limit of [{ attemptTimeoutMs: 50 }, { timeoutMs: 50 }])
    await assert.rejects(stalled.shop.fetch('/', { ...POST, ...limit }), { outcome: 'not-applied' })
  const { shop, seen } = await scene(context, [() => {}])
  const error = await shop.fetch('/', { ...POST, attemptTimeoutMs: 200 }).catch(reason => reason)
  assert.equal(error.cause.outcome, error.outcome)
  assert.ok(error.outcome === 'unknown' || seen.length === 0)
})

void test('fetchLeader repeats a POST after a refusal only if no redirect says that it was processed', async context => {
  for (const [status, expected] of [
    [303, ['POST /', 'GET /next']],
    [307, ['POST /', 'POST /next', 'POST /']],
  ]) {
    const replies = [answer(status, { location: '/next' }), answer(503, { 'conclave-not-leader': 'true' })]
    const { shop, seen } = await scene(context, [(...given) => (replies.shift() ?? answer(200))(...given)])
    await shop.fetchLeader('/', { ...POST, redirect: 'follow' })
    assert.deepEqual(
      seen.map(({ method, url }) => [method, url].join(' ')),
      expected,
    )
  }
})

void test('a close between two attempts reports the first attempt, and only to that call', async context => {
  const { shop, cluster } = await scene(context, [
    async (request, _response, server) => {
      server.close()
      const unsent = shop.fetchLeader('/', POST)
      await Promise.all([assert.rejects(unsent, { outcome: 'not-applied' }), cluster.close()])
      hangUp(request)
    },
  ])
  await assert.rejects(shop.fetchLeader('/', PUT), { code: /CLOSED/, outcome: 'unknown', message: /closed/ })
})

void test('a 503 whose body breaks is retried', async context => {
  const broken = (request, response) => response.writeHead(503).write('part', () => hangUp(request))
  const slowFetch = async (url, init) => {
    const response = await fetch(url, init)
    await response
      .clone()
      .text()
      .catch(() => {})
    return response
  }
  const { shop } = await scene(context, [broken, answer(200)], { fetch: slowFetch })
  assert.equal((await shop.fetch('/')).status, 200)
})

void test('the headers of a response describe its decompressed body', async context => {
  const compressors = {
    gzip: zlib.gzipSync,
    br: zlib.brotliCompressSync,
    zstd: zlib.zstdCompressSync,
    unknown: zlib.gzipSync,
  }
  const send = ({ url }, response) => {
    const content = compressors[url.slice(1)]('plain')
    response
      .writeHead(200, { 'content-encoding': url.slice(1), 'content-length': content.length })
      .end(content)
  }
  const { shop } = await scene(context, [send])
  const describe = ({ headers }) => [headers.get('content-encoding'), headers.has('content-length')]
  for (const coding of Object.keys(compressors).filter(name => compressors[name] !== undefined)) {
    const response = await shop.fetch(`/${coding}`)
    const copies = [response.clone(), new Response(response.clone().body, response), response]
    const isDecoded = (await response.text()) === 'plain'
    assert.ok(coding === 'zstd' || isDecoded === (coding !== 'unknown'))
    for (const copy of copies) assert.deepEqual(describe(copy), isDecoded ? [null, false] : [coding, true])
    assert.match(response.url, /^http:/)
    assert.deepEqual(describe(await shop.fetch(`/${coding}`, { method: 'HEAD' })), [coding, true])
  }
})

void test("a stub's compressed response keeps its headers", async context => {
  const fetch = async () => new Response(zlib.gzipSync('plain'), { headers: { 'content-encoding': 'gzip' } })
  const { shop } = await scene(context, [answer(200)], { fetch })
  assert.equal((await shop.fetch('/')).headers.get('content-encoding'), 'gzip')
})
