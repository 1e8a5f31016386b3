import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { AllowedAddresses } from '../src/checks/allowed-addresses.ts'
import { admitCheck, runProbe } from '../src/checks/probes.ts'
import { settingsOf } from '../src/registry-options.ts'
import { serving, web, webServer } from './serving.ts'

const TIMES = { intervalMs: 1_000, timeoutMs: 60_000 }
const http = (url: string, more = {}) => ({ kind: 'http', url, ...TIMES, ...more }) as const
const tcp = (host: string, port: number) => ({ kind: 'tcp', host, port, ...TIMES }) as const
const run = (
  probe: Parameters<typeof runProbe>[0],
  allowed = ['loopback'],
  signal = new AbortController().signal,
) => runProbe(probe, new AllowedAddresses(allowed), signal)

test('checks - by default they may call private addresses, and loopback only if no other host can register', () => {
  const addresses = [
    '10.1.2.3',
    '::ffff:10.1.2.3',
    'fd12::1',
    '127.0.0.1',
    '::1',
    '0.0.0.0',
    '169.254.0.1',
    'fe80::1',
    'fd00:ec2::1',
    '192.0.2.1',
  ]
  const allowedOn = (host: string) => addresses.filter(each => settingsOf({ dns: 0, host }).allowed.has(each))
  expect(allowedOn('127.0.0.1')).toEqual(addresses.slice(0, 5))
  expect(allowedOn('0.0.0.0')).toEqual(addresses.slice(0, 3))
})

test('checks - an HTTP status decides, and the output has neither the body nor secrets of the URL', async () => {
  const { url } = await webServer((request, response) =>
    response.writeHead(Number(request.url!.slice(1, 4))).end('secret'),
  )
  const results = await Promise.all(
    [204, 429, 503].map(code => run(http(`${url.replace('//', '//u:secret@')}/${code}?secret`))),
  )
  expect(results).toEqual([
    { status: 'passing', output: `HTTP GET ${url}/204: 204` },
    { status: 'warning', output: `HTTP GET ${url}/429: 429` },
    { status: 'critical', output: `HTTP GET ${url}/503: 503` },
  ])
})

test('checks - TCP passes while the port is open, and a silent server fails when the time is over', async () => {
  const late = new AbortController()
  const { port, url, close } = await webServer(() => late.abort(new Error('too late')))
  expect(await run(tcp('localhost', port))).toMatchObject({ status: 'passing' })
  expect(await run(http(url), undefined, late.signal)).toEqual({
    status: 'critical',
    output: `HTTP GET ${url}/: too late`,
  })
  close()
  expect((await run(tcp('127.0.0.1', port))).output).toContain('ECONNREFUSED')
})

test('checks - neither a name nor a redirect leads to a forbidden address', async () => {
  const requests: unknown[] = []
  const inner = await webServer((request, response) =>
    response.end(void requests.push(request.headers['x-key'])),
  )
  const outer = await webServer(
    (request, response) => response.writeHead(302, { location: request.url!.slice(1) }).end(),
    '127.0.0.2',
  )
  const named = `http://localhost:${inner.port}`
  const redirect = http(`${outer.url}/${inner.url}`, { headers: { 'X-Key': ['secret'] } })
  for (const probe of [
    http(inner.url),
    http(named),
    tcp('localhost', inner.port),
    redirect,
    http(`${outer.url}/${named}`),
  ]) {
    expect((await run(probe, ['127.0.0.2'])).output).toContain('checks may not call')
  }
  expect(requests).toEqual([])
  expect(await run(redirect)).toMatchObject({ status: 'passing' })
  expect(requests).toEqual([undefined])
  const admit = (probe: ReturnType<typeof http>) => () =>
    admitCheck({ id: 'c', probe }, new AllowedAddresses(['127.0.0.2']))
  expect(admit(http(inner.url))).toThrow('checks may not call 127.0.0.1')
  expect(admit(http(outer.url, { headers: { a: ['b\nc'] } }))).toThrow('invalid header')
})

test("checks - a check cannot write with the rights of the process's owner", async () => {
  const { urlOf, catalog } = await serving()
  const probe = http(`${urlOf('eureka')}/eureka/apps/WEB`, {
    method: 'POST',
    body: '{"instance":{"hostName":"a"}}',
  })
  expect((await run(probe)).output).toMatch(/: 403$/)
  expect(catalog.size).toBe(0)
})

test(
  'checks - one of two processes runs each check, and the other takes over',
  { tags: ['ci'] },
  async () => {
    const first = await serving()
    const second = await serving({}, first.engine)
    await Promise.all([first.catalog.sync(), second.catalog.sync()])
    const calls: string[] = []
    let status = 200
    const { url } = await webServer((request, response) =>
      response.writeHead(status).end(void calls.push(request.url!)),
    )
    const ids = Array.from({ length: 12 }, (_, i) => `web-${i}`)
    const register = (id: string, intervalMs: number) =>
      first.durable.register(web(id, { checks: [{ id, probe: http(`${url}/${id}`, { intervalMs }) }] }))
    const allAre = (health: string) =>
      eventually(() => first.catalog.service('web').instances.every(each => each.health === health))
    for (const id of ids) await register(id, 3_600_000)
    await allAre('passing')
    expect(calls.toSorted()).toEqual(ids.map(id => `/${id}`).toSorted())
    for (const id of ids) await register(id, 1_000)
    await second.server.close()
    status = 500
    await allAre('critical')
  },
)
