import { once } from 'node:events'
import { createSecureServer, createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { TLSSocket } from 'node:tls'
import type { CheckStatus } from '@conclave/discovery'
import { eventually, testCertificates } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { AllowedAddresses } from '../src/checks/allowed-addresses.ts'
import { runProbe } from '../src/checks/probes.ts'
import { Streak } from '../src/checks/streak.ts'
import { consulFixture } from './consul/consul-fixture.ts'
import { webServer } from './serving.ts'

/** A health service in which the name of a service chooses the answer. */
async function healthServer(useTls = false) {
  const server = useTls ? createSecureServer(testCertificates().server) : createServer()
  const late = new AbortController()
  const state = { isServing: true, serverName: '' as unknown, late: late.signal }
  const answer = async (stream: ServerHttp2Stream) => {
    stream.on('error', () => {})
    state.serverName = (stream.session!.socket as TLSSocket).servername
    const name = String((await buffer(stream.iterator({ destroyOnReturn: false }))).subarray(7))
    if (name === 'silent') return late.abort(new Error('too late'))
    if (name === 'unknown')
      return stream.respond({ 'grpc-status': 5, 'grpc-message': 'secret' }, { endStream: true })
    stream.respond({}, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }))
    stream.end(
      name === 'large' ? Buffer.alloc(1_025) : Uint8Array.of(0, 0, 0, 0, 2, 8, state.isServing ? 1 : 2),
    )
  }
  server.on('stream', stream => void answer(stream))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return Object.assign(state, { port: (server.address() as AddressInfo).port })
}

const run = (port: number, more = {}, signal = new AbortController().signal, allowed = 'loopback') =>
  runProbe(
    { kind: 'tcp', host: 'localhost', port, grpcService: '', intervalMs: 1, timeoutMs: 1, ...more },
    new AllowedAddresses([allowed]),
    signal,
  )

test('gRPC checks - only SERVING passes, and the rules of other checks apply', async () => {
  const { port, late } = await healthServer()
  expect(await run(port)).toEqual({ status: 'passing', output: `gRPC check localhost:${port}: Success` })
  for (const [grpcService, reason] of [
    ['unknown', 'the health service does not know this name'],
    ['large', 'the answer is too large'],
    ['silent', 'too late'],
  ])
    expect(await run(port, { grpcService }, late)).toEqual({
      status: 'critical',
      output: `gRPC check localhost:${port}/${grpcService}: ${reason}`,
    })
  expect((await run(port, {}, undefined, 'none')).output).toContain('checks may not call')
  expect((await run(port, { useTls: true })).status).toBe('critical')
  expect((await run((await webServer((_, response) => response.end())).port)).status).toBe('critical')
})

test('gRPC checks - a client of Consul registers one with TLS and thresholds', { tags: ['ci'] }, async () => {
  const server = await healthServer(true)
  expect((await run(server.port, { useTls: true })).output).toContain('certificate')
  const consul = await (await consulFixture())()
  const Check = {
    GRPC: `127.0.0.1:${server.port}/shop.Orders`,
    GRPCUseTLS: true,
    TLSSkipVerify: true,
    TLSServerName: 'orders.test',
    Interval: '1s',
    FailuresBeforeWarning: 1,
    FailuresBeforeCritical: 1_000,
  }
  await consul.put('agent/service/register', { Name: 'orders', Check })
  const check = async () => (await consul.get('health/checks/orders')).json[0]
  await eventually(async () => (await check()).Status === 'passing')
  server.isServing = false
  await eventually(async () => (await check()).Status === 'warning')
  expect(await check()).toMatchObject({ Type: 'grpc', Output: expect.stringContaining('NOT_SERVING') })
  expect(server.serverName).toBe('orders.test')
})

test.each([
  [{}, 'pcwp', 'pcwp'],
  [{ failuresBeforeCritical: 3 }, 'pccpccc', 'ppppppc'],
  [{ failuresBeforeWarning: 2, failuresBeforeCritical: 3 }, 'pcccp', 'ppwcp'],
  [{ successesBeforePassing: 2, failuresBeforeWarning: 1, failuresBeforeCritical: 2 }, 'cpcwp', 'ccccp'],
])('thresholds - with %j, the results %s give the statuses %s', (thresholds, results, statuses) => {
  const names: Record<string, CheckStatus> = { p: 'passing', w: 'warning', c: 'critical' }
  const streak = new Streak(thresholds)
  let stored = { status: names['c']!, output: '' }
  const next = (letter: string) =>
    (stored = { status: streak.add(names[letter]!, stored) ?? stored.status, output: 'ran' }).status[0]!
  expect(results.replace(/./g, next)).toBe(statuses)
})
