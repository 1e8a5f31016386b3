import type { RequestListener } from 'node:http'
import { NOT_LEADER_HEADER } from '../../../discovery/src/errors.ts'
import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { host, proxyTo } from './rig.ts'

/** Returns the failures among the requests before a last, successful one. A replica's reports keep their order. */
async function countsOf(handler: RequestListener, act: (rig: Rig) => Promise<unknown>, options = {}) {
  const rig = await proxyTo(
    [(request, response) => (request.url === '/last' ? response.end() : handler(request, response))],
    options,
  )
  await act(rig)
  const { length } = rig.counts
  await fetch(`http://${host}:${rig.port}/last`)
  await eventually(() => rig.counts.length > length)
  const count = rig.counts
    .flatMap(({ latencies }) => Object.values(latencies))
    .reduce((sum, each) => sum + each)
  return { count: count - 1, failures: rig.counts.reduce((sum, { failures }) => sum + failures, 0) }
}
type Rig = Awaited<ReturnType<typeof proxyTo>>

const byPath: RequestListener = ({ url }, response) =>
  response.writeHead(Number(/\d+/.exec(url!)?.[0] ?? 500)).end()
const get =
  (...paths: string[]) =>
  async ({ port }: Rig) => {
    for (const path of paths) await fetch(`http://${host}:${port}${path}`)
  }

test('counting - only a 5xx is a failure', async () => {
  expect(await countsOf(byPath, get('/200', '/404', '/499', '/500', '/599'))).toEqual({
    count: 5,
    failures: 2,
  })
})

test('counting - leaves out the paths of checks, but no longer path', async () => {
  const options = { uncountedPaths: ['/health'], connectedPath: '/connected' }
  const paths = get('/health', '/health?full', '/connected', '/healthy')
  expect(await countsOf(byPath, paths, options)).toEqual({ count: 1, failures: 1 })
})

test('counting - leaves out the answer that the lead has moved', async () => {
  const moved: RequestListener = (_, response) =>
    response.writeHead(503, { [NOT_LEADER_HEADER]: 'shop' }).end()
  expect(await countsOf(moved, get('/'))).toEqual({ count: 0, failures: 0 })
})

test('counting - a replica that drops a request, or never answers, has failed', async () => {
  const post = ({ ask }: Rig) => ask({ method: 'POST' })
  expect(await countsOf(request => request.socket.destroy(), post)).toEqual({ count: 1, failures: 1 })
  expect(await countsOf(() => {}, post, { idleTimeoutMs: 1_000 })).toEqual({ count: 1, failures: 1 })
})

test('counting - leaves out shed requests, aborts and stalled uploads', async () => {
  const arrived = deferred()
  const act = async ({ open, ask, backends }: Rig): Promise<void> => {
    const waiting = open('GET / HTTP/1.1\nHost: a\n\n')
    await arrived.promise
    expect((await ask()).status).toBe(503)
    waiting.socket.resetAndDestroy()
    await eventually(() => backends.pick([]) !== undefined)
  }
  expect(await countsOf(() => arrived.resolve(), act, { maxPendingRequests: 1 })).toEqual({
    count: 0,
    failures: 0,
  })
  const stall = ({ open }: Rig) => open('POST / HTTP/1.1\nHost: a\nContent-Length: 9\n\nhalf').closed
  expect(await countsOf(() => {}, stall, { idleTimeoutMs: 1_000 })).toEqual({ count: 0, failures: 0 })
})
