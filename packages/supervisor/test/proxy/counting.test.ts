import type { RequestListener } from 'node:http'
import { NOT_LEADER_HEADER } from '../../../discovery/src/errors.ts'
import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { host, proxyTo } from './rig.ts'

/** Sends a last, successful request, so that a count of 0 also causes a report. */
async function expectCounts(
  { count, failures },
  handler: RequestListener,
  act: (rig: Rig) => Promise<unknown>,
  options = {},
) {
  const rig = await proxyTo(
    [(request, response) => (request.url === '/last' ? response.end() : handler(request, response))],
    options,
  )
  await act(rig)
  await fetch(`http://${host}:${rig.port}/last`)
  const sum = (values: number[]): number => values.reduce((total, each) => total + each, 0)
  await eventually(() =>
    expect({
      count: sum(rig.counts.flatMap(({ latencies }) => Object.values(latencies))) - 1,
      failures: sum(rig.counts.map(each => each.failures)),
    }).toEqual({ count, failures }),
  )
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
  await expectCounts(
    {
      count: 5,
      failures: 2,
    },
    byPath,
    get('/200', '/404', '/499', '/500', '/599'),
  )
})

test('counting - leaves out the paths of checks, but no longer path', async () => {
  const options = { uncountedPaths: ['/health'], connectedPath: '/connected' }
  const paths = get('/health', '/health?full', '/connected', '/healthy')
  await expectCounts({ count: 1, failures: 1 }, byPath, paths, options)
})

test('counting - leaves out the answer that the lead has moved', async () => {
  const moved: RequestListener = (_, response) =>
    response.writeHead(503, { [NOT_LEADER_HEADER]: 'shop' }).end()
  await expectCounts({ count: 0, failures: 0 }, moved, get('/'))
})

test('counting - a replica that drops a request, or never answers, has failed', async () => {
  const post = ({ ask }: Rig) => ask({ method: 'POST' })
  await expectCounts({ count: 1, failures: 1 }, request => request.socket.destroy(), post)
  await expectCounts({ count: 1, failures: 1 }, () => {}, post, { idleTimeoutMs: 1_000 })
})

test('counting - a response that breaks off has failed, and an event stream counts when it begins', async () => {
  const cut: RequestListener = ({ socket }, response) =>
    response.writeHead(200, { 'Content-Length': 100 }).write('x', () => socket.end())
  const read = ({ open }: Rig) => open('GET / HTTP/1.1\nHost: a\n\n').closed
  await expectCounts({ count: 1, failures: 1 }, cut, read)
  const stream: RequestListener = (_, response) =>
    response.writeHead(200, { 'Content-Type': 'text/event-stream' }).write(':\n')
  await expectCounts({ count: 1, failures: 0 }, stream, get('/'))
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
  await expectCounts(
    {
      count: 0,
      failures: 0,
    },
    () => arrived.resolve(),
    act,
    { maxPendingRequests: 1 },
  )
  const stall = ({ open }: Rig) => open('POST / HTTP/1.1\nHost: a\nContent-Length: 9\n\nhalf').closed
  await expectCounts({ count: 0, failures: 0 }, () => {}, stall, { idleTimeoutMs: 1_000 })
})
