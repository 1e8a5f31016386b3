// `transport: 'http'` with other people's code. `calls.test.ts` runs this file with several releases of Node.js.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, get } from 'node:http'
import { createRequire } from 'node:module'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { brotliCompressSync, gzipSync } from 'node:zlib'
import { listen, serviceAt } from './scene.mjs'

const librariesOf = name => createRequire(new URL(`../../../.cache/programs/${name}/`, import.meta.url))
const [frameworks, tracing] = [librariesOf('frameworks'), librariesOf('opentelemetry-http')]
const LARGE = 'x'.repeat(300_000)

const FRONTS = {
  // Hono comes first, because it replaces the global `Response` before the transport's first use.
  async Hono(context, relay) {
    const app = new (frameworks('hono').Hono)()
    app.use('/changed', async ({ header }, next) => next().then(() => header('x-late', '1')))
    app.get('*', ({ req }) => relay(req.path))
    return listen(context, frameworks('@hono/node-server').createAdaptorServer(app))
  },
  async Fastify(context, relay) {
    const app = frameworks('fastify')().get('*', ({ url }) => relay(url))
    await app.ready()
    return listen(context, app.server)
  },
}

for (const [name, startFront] of Object.entries(FRONTS)) {
  void test(`a handler of ${name} can return the response`, async context => {
    const server = createServer(({ url }, response) =>
      response
        .writeHead(url === '/empty' ? 204 : 201, { 'x-url': url })
        .end(url === '/large' ? LARGE : 'small'),
    )
    let shop
    const port = await startFront(context, path => shop.fetch(path))
    shop = (await serviceAt(context, { port: await listen(context, server) })).shop
    for (const [path, status, body] of [
      ['/small', 201, 'small'],
      ['/changed', 201, 'small'],
      ['/large', 201, LARGE],
      ['/empty', 204, ''],
    ]) {
      const [response] = await once(get({ host: '127.0.0.1', port, path }), 'response')
      assert.deepEqual(
        [response.statusCode, response.headers['x-url'], await text(response)],
        [status, path, body],
      )
    }
  })
}

for (const [name, startFront] of Object.entries(FRONTS)) {
  for (const transport of ['fetch', 'http']) {
    void test(`a handler of ${name} can return a compressed response of ${transport}`, async context => {
      const server = createServer(({ url }, response) => {
        const [coding, compress] = url === '/br' ? ['br', brotliCompressSync] : ['gzip', gzipSync]
        const content = compress(url === '/large' ? LARGE : 'small')
        response.setHeader('content-encoding', coding)
        if (url === '/chunked') response.flushHeaders()
        response.end(content)
      })
      let shop
      const port = await startFront(context, path => shop.fetch(path))
      shop = (await serviceAt(context, { port: await listen(context, server) }, transport)).shop
      for (const path of ['/small', '/changed', '/large', '/chunked', '/br']) {
        const response = await fetch(`http://127.0.0.1:${port}${path}`)
        assert.deepEqual([path, await response.text()], [path, path === '/large' ? LARGE : 'small'])
      }
    })
  }
}

void test("OpenTelemetry's context reaches the other replica with either instrumentation", async context => {
  new (tracing('@opentelemetry/sdk-trace-node').NodeTracerProvider)().register()
  const tracer = tracing('@opentelemetry/api').trace.getTracer('test')
  const server = createServer(({ headers }, response) => response.end(headers.traceparent))
  const { shop } = await serviceAt(context, { port: await listen(context, server) })
  const { mock } = context.mock.method(globalThis, 'fetch')
  const expectTraces = async () => {
    for (const call of ['fetch', 'fetchLeader', 'fetch'])
      await tracer.startActiveSpan(call, async span =>
        assert.match(await (await shop[call]('/')).text(), new RegExp(`^00-${span.spanContext().traceId}-`)),
      )
  }
  const undici = new (tracing('@opentelemetry/instrumentation-undici').UndiciInstrumentation)()
  await expectTraces()
  assert.equal(mock.callCount(), 3)
  new (tracing('@opentelemetry/instrumentation-http').HttpInstrumentation)().enable()
  // The instrumentation patches the module when the program or its framework loads it.
  tracing('http')
  await expectTraces()
  undici.disable()
  await expectTraces()
  assert.equal(mock.callCount(), 3)
})
