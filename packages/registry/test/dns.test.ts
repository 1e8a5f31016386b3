import { Resolver } from 'node:dns/promises'
import { eventually } from '@conclave/testing'
import { decode, encode, type Packet, type RecordType } from 'dns-packet'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { DnsResolver } from '../src/dns/dns-resolver.ts'
import { FAILING, serving, web } from './serving.ts'

const edns = (udpPayloadSize: number, ednsVersion = 0) =>
  ({ additionals: [{ type: 'OPT', name: '.', udpPayloadSize, ednsVersion }] }) as Packet

async function start() {
  const served = await serving()
  const resolver = new DnsResolver(served.catalog, 'dc1', Math.random)
  const ask = (name: string, type: RecordType = 'A', more: Packet = {}, transport: 'udp' | 'tcp' = 'udp') => {
    const bytes = resolver.respond(
      encode({ id: 7, questions: [{ name, type }], ...more }),
      transport,
      '10.0.0.53',
    )!
    const packet = decode(bytes) as ReturnType<typeof decode> & { rcode: string }
    const data = packet.answers!.map(answer => (answer as { data: unknown }).data)
    return { ...packet, data, bytes: bytes.length }
  }
  return { ...served, resolver, ask }
}

test('dns - it answers the names of Consul with the healthy instances', async () => {
  const { durable, ask } = await start()
  await durable.register(web('a', { address: '10.0.0.1', tags: ['V1.2'], weight: 3 }))
  await durable.register(web('b', { address: 'fd00::1' }))
  await durable.register(web('c', { address: '10.0.0.3', tags: ['old'], ...FAILING }))
  await durable.register(web('d', { serviceName: 'my.db', address: 'db.example' }))
  for (const name of ['web.service.consul', 'WeB.service.DC1.consul', 'v1.2.web.service.consul']) {
    expect(ask(name)).toMatchObject({
      id: 7,
      flag_aa: true,
      flag_ra: false,
      answers: [{ name, ttl: 0, data: '10.0.0.1' }],
    })
  }
  expect(ask('web.service.consul', 'AAAA').data).toEqual(['fd00::1'])
  expect(ask('my.db.service.consul').answers).toMatchObject([{ type: 'CNAME', data: 'db.example' }])
  expect(ask('_web._tcp.service.consul', 'SRV').data).toHaveLength(2)
  const target = '0a000001.addr.dc1.consul'
  expect(ask('v1.2.web.service.consul', 'SRV')).toMatchObject({
    data: [{ port: 80, weight: 3, target }],
    additionals: [{ name: target, type: 'A', data: '10.0.0.1' }],
  })
  expect(ask(target).data).toEqual(['10.0.0.1'])
  expect(ask(`fd00${'0'.repeat(27)}1.addr.dc1.consul`, 'AAAA').data).toEqual(['fd00::1'])
  expect(ask('old.web.service.consul')).toMatchObject({ rcode: 'NXDOMAIN', authorities: [{ type: 'SOA' }] })
  expect(ask('v1.2.web.service.consul', 'AAAA')).toMatchObject({
    rcode: 'NOERROR',
    data: [],
    authorities: [{ type: 'SOA' }],
  })
})

test('dns - an alias of another service comes with the addresses of that service', async () => {
  const { durable, ask } = await start()
  await durable.register(web('a', { address: '10.0.0.1' }))
  await durable.register(web('b', { address: 'fd00::1' }))
  const targets = {
    shop: 'Web.service.dc1.consul.',
    mall: 'shop.service.consul',
    lost: 'gone.service.consul',
    loop: 'loop.service.consul',
  }
  for (const [serviceName, address] of Object.entries(targets))
    await durable.register(web(serviceName, { serviceName, address }))
  const target = 'Web.service.dc1.consul'
  expect(ask('mall.service.consul').answers).toMatchObject([
    { name: 'mall.service.consul', type: 'CNAME', data: 'shop.service.consul' },
    { name: 'shop.service.consul', type: 'CNAME', data: target },
    { name: target, type: 'A', data: '10.0.0.1' },
  ])
  expect(ask('shop.service.consul', 'AAAA').data).toEqual([target, 'fd00::1'])
  expect(ask('shop.service.consul', 'CNAME').data).toEqual([target])
  expect(ask('shop.service.consul', 'SRV').additionals).toMatchObject([{ name: target, data: '10.0.0.1' }])
  expect(ask('lost.service.consul').data).toEqual([targets.lost])
  expect(ask('loop.service.consul').data).toEqual([targets.loop])
})

test('dns - an answer follows eight aliases, and is truncated if they do not fit', async () => {
  const { durable, ask } = await start()
  const service = (link: number) => `${'long'.repeat(15)}${link}`
  const name = (link: number) => `${service(link)}.service.consul`
  for (let link = 0; link <= 9; link++)
    await durable.register(
      web(`i${link}`, { serviceName: service(link), address: link === 0 ? '10.0.0.1' : name(link - 1) }),
    )
  expect(ask(name(8), 'A', {}, 'tcp').data.at(-1)).toBe('10.0.0.1')
  expect(ask(name(9), 'A', {}, 'tcp').data.at(-1)).toBe(name(1))
  expect(ask(name(8))).toMatchObject({ flag_tc: true, data: [7, 6, 5, 4].map(name) })
})

test('dns - the name server of the zone and the nodes have addresses', async () => {
  const { durable, ask } = await start()
  await durable.register(web('a', { address: '10.0.0.1' }))
  await durable.register(web('b', { address: 'Db.example' }))
  expect(ask('consul', 'NS')).toMatchObject({
    flag_aa: true,
    answers: [{ type: 'NS', data: 'ns.consul' }],
    additionals: [{ name: 'ns.consul', data: '10.0.0.53' }],
  })
  const names = ['ns.consul', 'conclave.node.consul', '10.0.0.1.node.dc1.consul', 'db.example.node.consul']
  expect(names.flatMap(name => ask(name).data)).toEqual(['10.0.0.53', '10.0.0.53', '10.0.0.1', 'db.example'])
  expect(ask('10.0.0.2.node.consul').rcode).toBe('NXDOMAIN')
})

test('dns - a resolver that asks label by label reaches every name', async () => {
  const { durable, ask } = await start()
  await durable.register(web('a', { address: '10.0.0.1', tags: ['v1.2.3', 'blue'] }))
  await durable.register(web('b', { serviceName: 'my.own.db' }))
  const services = [
    '_web._tcp',
    '_web._blue',
    '_web._tcp.service',
    '_web._blue.service',
    'v1.2.3.web.service',
  ]
  for (const start of [...services, 'my.own.db.service', '10.0.0.1.node', '0a000001.addr']) {
    for (const name of [`${start}.consul`, `${start}.dc1.consul`]) {
      expect(ask(name, name.startsWith('_') ? 'SRV' : 'A').data, name).toHaveLength(1)
      const parents = name.split('.').map((_, n, labels) => labels.slice(n).join('.'))
      expect(parents.filter(parent => ask(parent, 'NS').rcode !== 'NOERROR')).toEqual([])
    }
  }
  for (const start of ['_db._tcp', '_web._red', '4.web.service', 'n.db.service', '2.node', 'web', 'a.ns'])
    expect(ask(`${start}.consul`).rcode, start).toBe('NXDOMAIN')
})

test("dns - while a check warns, SRV has Consul's weight for that case", async () => {
  const { durable, ask } = await start()
  for (const [status, weight] of [
    ['passing', 9],
    ['warning', 2],
  ] as const) {
    const checks = [{ ...FAILING.checks[0], status }]
    await durable.register(web('a', { weight: 9, checks, extras: { consul: { warningWeight: 2 } } }))
    expect(ask('web.service.consul', 'SRV').data).toMatchObject([{ weight }])
  }
})

test('dns - other questions get an error, and are not forwarded', async () => {
  const { ask } = await start()
  const names = ['example.org', 'a.query.consul', 'web.service.dc2.consul', 'service.consul', 'consul']
  expect(names.map(name => ask(name).rcode)).toEqual(['REFUSED', 'NOTIMP', 'NXDOMAIN', 'NOERROR', 'NOERROR'])
  expect(ask('consul', 'SOA').answers).toMatchObject([{ type: 'SOA' }])
  expect(ask('consul', 'A', { questions: [] }).rcode).toBe('FORMERR')
  expect(ask('consul', 'A', edns(512, 1)).additionals).toMatchObject([{ extendedRcode: 1 }])
})

test(
  'dns - a large answer is shuffled and truncated over UDP, and Node.js gets all of it over TCP',
  { tags: ['ci'] },
  async () => {
    const { durable, ask, server } = await start()
    await Promise.all(
      Array.from({ length: 400 }, (_, i) => durable.register(web(`w${i}`, { port: 1_000 + i }))),
    )
    const plain = ask('web.service.consul', 'SRV')
    expect([plain.flag_tc, plain.data.length, plain.bytes <= 512]).toEqual([true, 10, true])
    expect(ask('web.service.consul', 'SRV').data).not.toEqual(plain.data)
    expect(ask('web.service.consul', 'SRV', edns(1_232)).data).toHaveLength(26)
    expect(ask('web.service.consul').data).toEqual(['127.0.0.1'])
    const resolver = new Resolver()
    resolver.setServers([`127.0.0.1:${server.endpoints.dns!.port}`])
    expect(new Set((await resolver.resolveSrv('web.service.consul')).map(({ port }) => port)).size).toBe(400)
  },
)

test('dns - without a quorum it gives the last answer, and marks it as stale', async () => {
  const { durable, ask, proxy, catalog } = await start()
  await durable.register(web('a'))
  proxy.refuse()
  proxy.cut()
  await eventually(() => catalog.isStale)
  expect(ask('web.service.consul', 'A', edns(1_232))).toMatchObject({
    data: ['127.0.0.1'],
    additionals: [{ options: [{ code: 15 }] }],
  })
})

test('dns - a damaged query gets a valid response or none', { tags: ['ci'] }, async () => {
  const { resolver } = await start()
  const valid = encode({ questions: [{ name: 'web.service.consul', type: 'SRV' }], ...edns(512) })
  const damage = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { maxLength: 4 })
  fc.assert(
    fc.property(damage, fc.nat(2 * valid.length), (changes, length) => {
      const query = Buffer.from(valid)
      for (const [at, byte] of changes) query[at] = byte
      const response = resolver.respond(query.subarray(0, length), 'udp', '::1')
      if (response === undefined) return
      expect(decode(response).type).toBe('response')
      expect(resolver.respond(response, 'udp', '::1')).toBeUndefined()
    }),
    { numRuns: 1_000 },
  )
})
