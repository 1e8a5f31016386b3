import type { RequestListener, ServerResponse } from 'node:http'
import { NOT_LEADER_HEADER } from '../../../discovery/src/errors.ts'
import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { outcomesOfPort, sumOutcomes } from '../../src/machines/outcomes.ts'
import { Backends } from '../../src/proxy/backends.ts'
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

test('counting - shed requests, aborts and stalled uploads are no responses', async () => {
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

const GET = 'GET / HTTP/1.1\nHost: a\n\n'
const untilOutcomes = ({ counts }: Rig, count: number, failures: number) =>
  eventually(() =>
    expect(sumOutcomes(counts.map(outcomesOfPort)).tallies).toEqual({ requests: { count, failures } }),
  )

/** Each replica holds its responses, except for `/now`. */
async function holding(replicas: number, options = {}) {
  const held = Array.from({ length: replicas }, (): ServerResponse[] => [])
  const handlers = held.map(
    (own, index): RequestListener =>
      ({ url }, response) =>
        url === '/now' ? response.end(String(index)) : own.push(response),
  )
  const rig = await proxyTo(handlers, options)
  const now = async () => (await fetch(`http://${host}:${rig.port}/now`)).text()
  return { ...rig, held, now }
}

test('outcomes - a shed request has failed, unless it is a check', async () => {
  const rig = await holding(1, { maxPendingRequests: 1 })
  rig.open(GET)
  await eventually(() => rig.held[0]!.length === 1)
  Object.assign(rig.rules, { uncountedPaths: ['/health'] })
  await get('/health', '/page')(rig)
  await untilOutcomes(rig, 1, 1)
})

test('outcomes - an overdue request fails while it waits, and does not count again when it ends', async () => {
  const rig = await holding(1)
  Object.assign(rig.rules, { waitLimits: { overdueMs: 0, abandonedMs: Infinity } })
  const answer = rig.ask()
  await untilOutcomes(rig, 1, 1)
  await eventually(() => rig.held[0]!.length === 1)
  rig.held[0]![0]!.end()
  await answer
  Object.assign(rig.rules, { waitLimits: { overdueMs: Infinity, abandonedMs: Infinity } })
  await rig.now()
  await untilOutcomes(rig, 2, 1)
})

test('outcomes - an upload and a stream do not wait', async () => {
  const rig = await holding(1)
  const stream = rig.open(GET)
  await eventually(() => rig.held[0]!.length === 1)
  rig.held[0]![0]!.write('begun')
  await stream.until('begun')
  Object.assign(rig.rules, { waitLimits: { overdueMs: 0, abandonedMs: 0 } })
  const upload = rig.open('POST / HTTP/1.1\nHost: a\nContent-Length: 8\n\nhalf')
  await eventually(() => rig.held[0]!.length === 2)
  rig.open(GET)
  await untilOutcomes(rig, 1, 1)
  upload.socket.write('rest')
  await untilOutcomes(rig, 2, 2)
})

test.each([
  [0, 2, 1],
  [Infinity, 1, 0],
])('outcomes - a client gives up, with a limit of %d ms', async (abandonedMs, count, failures) => {
  const rig = await holding(1, { maxPendingRequests: 1 })
  Object.assign(rig.rules, { waitLimits: { overdueMs: Infinity, abandonedMs } })
  const { socket } = rig.open(GET)
  await eventually(() => rig.held[0]!.length === 1)
  socket.resetAndDestroy()
  await eventually(() => rig.backends.pick([]) !== undefined)
  await rig.now()
  await untilOutcomes(rig, count, failures)
})

test('restriction - a restricted replica gets requests only while the others are full', async () => {
  const rig = await holding(2, { maxPendingRequests: 1 })
  const endpoints = rig.ports.map(port => ({ host, port }))
  rig.backends.route(endpoints, undefined, { ports: [rig.ports[1]!], samplesPerSecond: 0 })
  expect([await rig.now(), await rig.now(), await rig.now()]).toEqual(['0', '0', '0'])
  rig.open(GET)
  await eventually(() => rig.held[0]!.length === 1)
  expect(await rig.now()).toBe('1')
})

test('restriction - suspects get only their samples, which are counted requests', () => {
  let nowMs = 0
  const backends = new Backends({ maxPending: 9, onEvent: () => {}, now: () => nowMs })
  backends.route(
    [0, 1].map(port => ({ host, port })),
    undefined,
    { ports: [1], samplesPerSecond: 2 },
  )
  const pick = (atMs: number, isCounted = true): number => {
    nowMs = atMs
    return backends.pick([], isCounted)!.endpoint.port
  }
  expect([pick(0, false), ...[0, 0, 0, 999, 1_000, 1_001, 1_002].map(atMs => pick(atMs))]).toEqual([
    0, 1, 1, 0, 0, 1, 1, 0,
  ])
})
