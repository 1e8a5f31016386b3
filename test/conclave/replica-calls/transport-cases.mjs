// The connections, limits and fallbacks of `transport: 'http'`. `calls.test.ts` runs this file with several releases of Node.js.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTcpServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { inspect, promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { eventually } from '@conclave/testing'
import { listen, serviceAt } from './scene.mjs'

const POST = { method: 'POST', body: 'order' }

/** `sockets` has the server's side of each connection, and `urls` each request. */
async function scene(context, handle = (_request, response) => response.end('ok')) {
  const [sockets, urls] = [[], []]
  const server = createServer({ keepAliveTimeout: 600_000 }, handle)
  server.on('connection', socket => sockets.push(socket)).on('request', ({ url }) => urls.push(url))
  return { ...(await serviceAt(context, { port: await listen(context, server) })), server, sockets, urls }
}

/** The server never reads that request. Node.js 26 would notice an earlier close, and open another connection. */
function closeAtNextRequest(socket) {
  subscribe('http.client.request.start', function close() {
    unsubscribe('http.client.request.start', close)
    socket.destroy()
  })
}

const untilCollected = condition => eventually(() => (globalThis.gc(), condition()), { timeoutMs: 60_000 })

void test('only a call with an option of fetch uses the global fetch', async context => {
  const { shop } = await scene(context)
  const { mock } = context.mock.method(globalThis, 'fetch')
  const plain = [
    undefined,
    { ...POST, headers: new Headers({ a: '1' }), signal: new AbortController().signal, cache: undefined },
    { key: 'a', isIdempotent: true, timeoutMs: 60_000, attemptTimeoutMs: 60_000, redirect: 'error' },
  ]
  for (const init of plain) {
    await shop.fetch('/', init)
    await shop.fetchLeader('/', init)
    await shop.fetchAll('/', init)
  }
  assert.equal(mock.callCount(), 0)
  const others = [
    { cache: 'no-store' },
    { next: { revalidate: 1 } },
    { method: 'PROPFIND' },
    { headers: { range: 'bytes=0-1' } },
    { ...POST, body: new FormData() },
    { ...POST, body: new Blob(['a']).stream(), duplex: 'half' },
  ]
  for (const init of others) assert.equal(await (await shop.fetch('/', init)).text(), 'ok')
  assert.equal(mock.callCount(), others.length)
})

for (const call of ['fetch', 'fetchLeader']) {
  void test(`${call} never repeats a POST on a connection that the server has just closed`, async context => {
    const { shop, sockets, urls } = await scene(context)
    await shop[call]('/first')
    closeAtNextRequest(sockets[0])
    await assert.rejects(shop[call]('/lost', POST), { code: 'SERVICE_UNAVAILABLE', outcome: 'unknown' })
    await shop[call]('/second')
    if (call === 'fetchLeader') {
      closeAtNextRequest(sockets[1])
      await shop[call]('/repeated')
    }
    assert.deepEqual(urls, ['/first', '/second', ...(call === 'fetchLeader' ? ['/repeated'] : [])])
  })

  void test(`${call} tells the truth about a POST at each turn after the server's close`, async context => {
    const { shop, sockets, urls } = await scene(context)
    let outcome
    for (let turns = 0; turns < 8; turns++) {
      await shop[call]('/')
      sockets.at(-1).end()
      for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate)
      outcome = await shop[call](`/${turns}`, POST).then(
        () => 'applied',
        error => error.outcome,
      )
      await shop[call]('/')
      const deliveries = urls.filter(url => url === `/${turns}`).length
      assert.ok({ applied: [1], unknown: [0, 1], 'not-applied': [0] }[outcome].includes(deliveries))
    }
    assert.equal(outcome, 'applied')
  })
}

void test('a connection with unrequested data is not reused', async context => {
  const { shop, sockets } = await scene(context)
  await shop.fetch('/')
  sockets[0].write('HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nwrong')
  await once(sockets[0], 'close')
  assert.equal(await (await shop.fetch('/', POST)).text(), 'ok')
})

void test('small unread responses share one connection, which closes with the cluster', async context => {
  const { shop, cluster, sockets } = await scene(context)
  const responses = []
  for (const method of ['GET', 'POST', 'GET']) responses.push(await shop.fetch('/', { method }))
  assert.equal(sockets.length, 1)
  await Promise.all([cluster.close(), once(sockets[0], 'close')])
  assert.equal(await responses[0].text(), 'ok')
})

void test('an unfinished response closes its connection once nobody can read it', async context => {
  const { shop, sockets } = await scene(context, ({ url }, response) => {
    if (url === '/gzip') response.setHeader('content-encoding', 'gzip')
    response.write(
      { '/large': Buffer.alloc(1e6), '/gzip': gzipSync(Buffer.alloc(1e6)).subarray(0, -20) }[url] ?? 'a',
    )
  })
  const { signal } = new AbortController()
  const drop = async () => {
    for (const path of ['/quiet', '/large', '/gzip']) {
      await shop.fetch(path, { signal })
      await (await shop.fetch(path)).body.getReader().read()
    }
  }
  await drop()
  await untilCollected(() => sockets.every(({ destroyed }) => destroyed))
  assert.equal(sockets.length, 6)
})

void test('a body outlives its response, and still obeys the signal', async context => {
  const { shop, sockets } = await scene(context, (_request, response) => response.flushHeaders())
  const stop = new AbortController()
  const start = async () => {
    const response = await shop.fetch('/', { signal: stop.signal })
    return [new WeakRef(response), response.body.getReader()]
  }
  const [response, reader] = await start()
  await untilCollected(() => response.deref() === undefined)
  sockets[0].write('1\r\na\r\n')
  assert.deepEqual((await reader.read()).value, Uint8Array.of(97))
  stop.abort('enough')
  await assert.rejects(reader.read(), reason => reason === 'enough')
  await eventually(() => sockets[0].destroyed)
})

void test('a pending read survives a garbage collection', async context => {
  const open = []
  const { shop } = await scene(
    context,
    (_request, response) => (open.push(response), response.flushHeaders()),
  )
  let collected = 0
  const responses = new FinalizationRegistry(() => collected++)
  const start = async read => {
    const response = await shop.fetch('/')
    responses.register(response)
    return { reading: read(response) }
  }
  const reads = [await start(response => response.text()), await start(({ body }) => text(body))]
  await untilCollected(() => collected === reads.length)
  await shop.fetch('/')
  for (const response of open) response.end('whole')
  for (const { reading } of reads) assert.equal(await reading, 'whole')
})

void test('20 redirects and 5 content encodings are the limits', async context => {
  const { shop } = await scene(context, ({ url }, response) => {
    const [, kind, count] = url.split('/')
    if (kind === 'hops' && count > 0) return response.writeHead(302, { location: `/hops/${count - 1}` }).end()
    const codings = Array(Number(count)).fill('gzip')
    response
      .writeHead(200, { 'content-encoding': codings.join() })
      .end(codings.reduce(body => gzipSync(body), 'ok'))
  })
  for (const path of ['/hops/20', '/codings/5']) assert.equal(await (await shop.fetch(path)).text(), 'ok')
  await assert.rejects(shop.fetch('/hops/21'), /rejects the response: redirect count exceeded/)
  await assert.rejects(shop.fetch('/codings/6'), /rejects the response: .* at most 5/)
})

void test('odd responses neither hang nor lose anything', async context => {
  const replies = {
    '/upgrade': 'HTTP/1.1 101 Go\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n',
    '/corrupt': 'HTTP/1.1 200 OK\r\ncontent-encoding: gzip\r\ncontent-length: 12\r\n\r\nno gzip here',
    '/short': 'HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 12\r\n\r\npart',
    '/old': `HTTP/1.0 200 OK\r\n${'a:1\r\n'.repeat(2_500)}last: 1\r\n\r\nuntil the end`,
  }
  const server = createTcpServer(socket =>
    socket.once('data', head => socket.end(replies[String(head).split(' ')[1]])),
  )
  const { shop } = await serviceAt(context, { port: await listen(context, server) })
  await assert.rejects(shop.fetch('/upgrade', POST), { code: 'SERVICE_UNAVAILABLE', outcome: 'unknown' })
  for (const path of ['/corrupt', '/short'])
    await assert.rejects((await shop.fetch(path)).text(), { name: 'TypeError', message: 'terminated' })
  const old = await shop.fetch('/old')
  assert.match(inspect(old), /status: 200/)
  assert.deepEqual([old.headers.get('last'), await old.text()], ['1', 'until the end'])
  await assert.rejects(async () => Response.prototype.text.call(old), TypeError)
})

void test('a script reaches a trusted HTTPS instance, and ends by itself', async context => {
  const script = `
    import { createServer } from 'node:https'
    import { connectCluster } from 'conclave'
    const cluster = await connectCluster()
    const shop = cluster.service('secure', { transport: 'http' })
    const server = createServer(JSON.parse(process.env.CERTIFICATE), (request, response) =>
      response.end(String(request.socket.remotePort)))
    await shop.register(server.listen(0, '127.0.0.1'), { noticeMs: 0 })
    globalThis.fetch = undefined
    const portOfCall = async () => (await shop.fetch('/', { method: 'POST' })).text()
    console.log(await portOfCall() === await portOfCall())
    await cluster.close()`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], {
    cwd: import.meta.dirname,
    env: { ...process.env, NODE_EXTRA_CA_CERTS: process.env.AUTHORITY_FILE },
    signal: context.signal,
  })
  assert.equal(stdout, 'true\n')
})
