// @module-tag ci
// Sends each random exchange directly to a replica, and then through the port. Both ends must see the same. `CONCLAVE_SEED`
// repeats a run, and `CONCLAVE_SEEDS` sets the number of exchanges.

import { Agent, request as sendRequest, type IncomingMessage } from 'node:http'
import type { Writable } from 'node:stream'
import { onNextTurn } from '@conclave/core'
import fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { chunks, cuts, encodeReply, headers, reply, split } from './messages.ts'
import { host, proxyTo } from './rig.ts'

const exchanges = fc.record({
  method: fc.constantFrom('GET', 'GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'PROPFIND'),
  path: fc.constantFrom('/', '//a/../b?c=%20#d', '/caf%C3%A9|{}'),
  headers,
  upload: fc.option(fc.record({ chunks, isChunked: fc.boolean() }), { freq: 2 }),
  isKeepAlive: fc.boolean(),
  reply,
  cuts,
  /** Turns of the event loop between two writes. */
  pause: fc.nat(3),
  /** The replica answers before the client has sent the last byte of its body. */
  isEarly: fc.boolean(),
  /** The replica closes its connection after this fraction of its response. */
  closesAt: fc.oneof({ arbitrary: fc.constant(100), weight: 4 }, fc.nat(99)).map(each => each / 100),
})
type Exchange = typeof exchanges extends fc.Arbitrary<infer Value> ? Value : never

/** Headers that belong to one hop, or that the port adds. */
const OF_A_HOP = /^(connection|keep-alive|transfer-encoding|date|x-forwarded-.*)$/i

/** The length stands apart, because the port may move it or add a length of 0 to a request. */
function endToEnd({ rawHeaders }: IncomingMessage): string[] {
  return rawHeaders.filter((_, index) => {
    const name = rawHeaders[index - (index % 2)]!
    return !OF_A_HOP.test(name) && name !== 'Content-Length'
  })
}

function readBody(message: IncomingMessage): Promise<{ body: string; isComplete: boolean }> {
  let body = ''
  message.on('data', (bytes: Buffer) => (body += bytes.toString('latin1'))).on('error', () => {})
  return new Promise(resolve => message.on('close', () => resolve({ body, isComplete: message.complete })))
}

async function writeSlowly(stream: Writable, pieces: readonly string[], pause: number): Promise<void> {
  for (const piece of pieces) {
    stream.write(Buffer.from(piece, 'latin1'))
    for (let turn = 0; turn < pause; turn++) await new Promise<void>(onNextTurn)
  }
}

function answersEarly({ isEarly, upload }: Exchange): boolean {
  return isEarly && upload !== null && upload.chunks.length > 0
}

/** Plays the replica's part. Returns what the replica has seen. */
async function answer(request: IncomingMessage, exchange: Exchange): Promise<object> {
  const { method, url, socket } = request
  const reading = readBody(request)
  const body = answersEarly(exchange) ? undefined : await reading
  const { bytes } = encodeReply(exchange.reply, exchange.method)
  const sent = bytes.slice(0, Math.floor(exchange.closesAt * bytes.length))
  const closes = sent !== bytes || exchange.reply.framing === 'close' || exchange.reply.version === '1.0'
  await writeSlowly(socket, split(sent, exchange.cuts), exchange.pause)
  if (closes) socket.end()
  return { method, url, headers: endToEnd(request), length: request.headers['content-length'] ?? '0', body }
}

/** Plays the client's part. Returns what the client has seen, or `undefined` without a response from the replica. */
async function ask(port: number, agent: Agent | false, exchange: Exchange): Promise<object | undefined> {
  const { method, path, upload, pause } = exchange
  const pieces = upload?.chunks ?? []
  const content = pieces.join('')
  const framing = upload?.isChunked
    ? ['Transfer-Encoding', 'chunked']
    : ['Content-Length', String(content.length)]
  const connection = ['Connection', exchange.isKeepAlive ? 'keep-alive' : 'close']
  const isFramed = upload !== null || !['GET', 'HEAD', 'DELETE', 'OPTIONS'].includes(method)
  const headers = ['Host', 'a', ...exchange.headers.flat(), ...(isFramed ? framing : []), ...connection]
  const request = sendRequest({ host, port, agent, method, path, headers, maxHeaderSize: 65_536 })
  const seen = new Promise<object | undefined>(resolve => {
    let hasResponse = false
    request.on('error', () => hasResponse || resolve(undefined))
    request.on('response', response => {
      const { statusCode: status, statusMessage: reason } = response
      const head = { status, reason, headers: endToEnd(response), length: response.headers['content-length'] }
      hasResponse = true
      resolve(readBody(response).then(body => (status === 502 ? undefined : { ...head, ...body })))
    })
  })
  if (answersEarly(exchange)) {
    // The empty write sends the head even if the body has only one byte.
    await writeSlowly(request, ['', ...split(content.slice(0, -1), exchange.cuts)], pause)
    return seen.finally(() => request.destroy())
  }
  await writeSlowly(request, pieces, pause)
  request.end()
  return seen
}

test('stable port - random exchanges look the same with and without the port', async () => {
  let current: Exchange
  let atReplica: Promise<object>
  const { port, ports, drain, replicas } = await proxyTo([request => (atReplica = answer(request, current))])
  // The replica writes its own responses, so Node.js must not answer an unfinished upload with a 400.
  replicas[0]!.on('clientError', (_, socket) => socket.end())
  const agent = new Agent({ keepAlive: true })
  onTestFinished(() => agent.destroy())
  const play = async (target: number): Promise<object> => ({
    client: await ask(target, current.isKeepAlive && agent, current),
    replica: await atReplica,
  })
  await fc.assert(
    fc.asyncProperty(exchanges, async exchange => {
      current = exchange
      const direct = await play(ports[0]!)
      expect(await play(port)).toEqual(direct)
    }),
    { endOnFailure: true, numRuns: Number(process.env['CONCLAVE_SEEDS'] ?? 200) },
  )
  // A request that the port has failed to release would block the drain.
  await drain()
})
