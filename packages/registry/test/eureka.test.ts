// @module-tag linux

import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { FAILING, serving, web } from './serving.ts'

/** As Spring Cloud sends it. */
const spring = (more = {}) => ({
  instance: {
    instanceId: 'host:Orders:8080',
    app: 'ORDERS',
    hostName: 'host',
    ipAddr: '10.0.0.1',
    vipAddress: 'Orders',
    status: 'UP',
    overriddenStatus: 'UNKNOWN',
    port: { $: 8080, '@enabled': 'true' },
    securePort: { $: 443, '@enabled': 'false' },
    dataCenterInfo: { '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo', name: 'MyOwn' },
    leaseInfo: { renewalIntervalInSecs: 30, durationInSecs: 900 },
    metadata: { 'management.port': '8080' },
    lastDirtyTimestamp: '1000',
    ...more,
  },
})
const PATH = 'apps/ORDERS/host%3AOrders%3A8080'

test(
  'eureka - an instance registers, renews and leaves, and providers see it',
  { tags: ['ci'] },
  async () => {
    const { eureka, native } = await serving()
    const json = async (path: string) => (await eureka('GET', path)).json()
    expect(await json('apps/')).toEqual({
      applications: { versions__delta: '1', apps__hashcode: '', application: [] },
    })
    expect((await eureka('PUT', PATH)).status).toBe(404)
    expect((await eureka('POST', 'apps/ORDERS', spring())).status).toBe(204)
    for (const path of [PATH, `v2/${PATH}`, 'instances/host:Orders:8080'])
      expect(await json(path)).toMatchObject(spring())
    const application = { name: 'ORDERS', instance: [spring().instance] }
    expect(await json('apps/orders')).toMatchObject({ application })
    for (const path of ['apps', 'vips/orders'])
      expect(await json(path)).toMatchObject({ applications: { application: [application] } })
    expect(await native.list('Orders')).toMatchObject([
      { address: '10.0.0.1', port: 8080, sslPort: null, status: 'up' },
    ])
    expect((await eureka('PUT', `${PATH}?status=UP&lastDirtyTimestamp=1000`)).status).toBe(200)
    expect((await eureka('PUT', `${PATH}?status=UP&lastDirtyTimestamp=1001`)).status).toBe(404)
    await eureka('PUT', `${PATH}/metadata?canary=yes`)
    expect(await json(PATH)).toMatchObject(spring({ metadata: { 'management.port': '8080', canary: 'yes' } }))
    expect((await eureka('DELETE', PATH)).status).toBe(200)
    expect((await eureka('GET', 'apps/ORDERS')).status).toBe(404)
  },
)

test('eureka - an override outlasts registrations, and only an instance that is UP is in service', async () => {
  const { eureka, native } = await serving()
  const seen = async () => {
    const { instance } = (await (await eureka('GET', PATH)).json()) as ReturnType<typeof spring>
    return [instance.status, instance.overriddenStatus, (await native.list('Orders'))[0]!.status]
  }
  await eureka('POST', 'apps/ORDERS', spring({ status: 'STARTING' }))
  expect(await seen()).toEqual(['STARTING', 'UNKNOWN', 'outOfService'])
  await eureka('PUT', `${PATH}/status?value=OUT_OF_SERVICE`)
  await eureka('POST', 'apps/ORDERS', spring())
  expect(await seen()).toEqual(['OUT_OF_SERVICE', 'OUT_OF_SERVICE', 'outOfService'])
  await eureka('DELETE', `${PATH}/status`)
  expect(await seen()).toEqual(['UNKNOWN', 'UNKNOWN', 'outOfService'])
  expect((await eureka('PUT', `${PATH}?status=UP`)).status).toBe(404)
  await eureka('POST', 'apps/ORDERS', spring())
  expect(await seen()).toEqual(['UP', 'UNKNOWN', 'up'])
})

test.each([
  ['POST UP, POST OUT_OF_SERVICE', 'UP'],
  ['POST OUT_OF_SERVICE, POST UP', 'OUT_OF_SERVICE'],
  ['POST OUT_OF_SERVICE, POST DOWN, POST UP', 'UP'],
  ['POST DOWN, PUT DOWN, POST UP', 'UP'],
  ['POST DOWN, DELETE UP', 'DOWN'],
  ['POST DOWN, PUT UP, POST DOWN, POST OUT_OF_SERVICE', 'UP'],
  ['POST DOWN, PUT UP, DELETE DOWN', 'DOWN'],
  ['POST UP, PUT OUT_OF_SERVICE, POST DOWN', 'DOWN'],
  ['POST UP, PUT OUT_OF_SERVICE, DELETE UP', 'UP'],
])(
  "eureka - after %s, the status is %s, as in Netflix's server",
  { tags: ['ci'] },
  async (steps, expected) => {
    const { eureka, native } = await serving()
    for (const [method, status] of steps.split(', ').map(step => step.split(' ')))
      await (method === 'POST'
        ? eureka(method, 'apps/ORDERS', spring({ status }))
        : eureka(method!, `${PATH}/status?value=${status}`))
    expect((await (await eureka('GET', PATH)).json()).instance.status).toBe(expected)
    expect(await native.list('Orders')).toMatchObject([{ status: expected === 'UP' ? 'up' : 'outOfService' }])
  },
)

test.each(['overriddenStatus', 'overriddenstatus'])(
  'eureka - a registration can bring its %s',
  async field => {
    const { eureka } = await serving()
    const register = async (status: string) => {
      await eureka('POST', 'apps/ORDERS', spring({ overriddenStatus: undefined, [field]: status }))
      return ((await (await eureka('GET', PATH)).json()) as ReturnType<typeof spring>).instance
    }
    expect(await register('UNKNOWN')).toMatchObject({ status: 'UP' })
    // As in Eureka, the first override stays.
    for (const status of ['OUT_OF_SERVICE', 'DOWN', 'UNKNOWN'])
      expect(await register(status)).toMatchObject({
        status: 'OUT_OF_SERVICE',
        overriddenStatus: 'OUT_OF_SERVICE',
      })
  },
)

test('eureka - the newest registration wins, in whichever order and through whichever process they arrive', async () => {
  const a = await serving()
  const b = await serving({}, a.engine)
  const register = (through: typeof a, n: number) => {
    const own = {
      lastDirtyTimestamp: String(n),
      port: n,
      ipAddr: `10.0.0.${n}`,
      status: n === 9 ? 'UP' : 'DOWN',
    }
    return through.eureka('POST', 'apps/ORDERS', spring(own))
  }
  const replies = await Promise.all([5, 9, 7, 1, 8].map((n, at) => register(at % 2 === 0 ? a : b, n)))
  expect([...replies, await register(a, 2)].map(({ status }) => status)).toEqual(Array(6).fill(204))
  await Promise.all([a.eureka('PUT', `${PATH}/metadata?a=1`), b.eureka('PUT', `${PATH}/metadata?b=2`)])
  await a.catalog.sync()
  expect(a.catalog.service('orders').instances).toMatchObject([
    { address: '10.0.0.9', port: 9, health: 'passing', meta: { a: '1', b: '2' } },
  ])
})

test('eureka - a delta has the changes, the hash code of the whole registry, and a new version', async () => {
  const { eureka } = await serving()
  const delta = async () => (await eureka('GET', 'apps/delta', undefined, { accept: '*/*' })).text()
  const fields = (xml: string, name: string) =>
    [...xml.matchAll(new RegExp(`<${name}>([^<]*)`, 'g'))].map(([, text]) => text)
  for (const instanceId of ['a', 'b']) await eureka('POST', 'apps/ORDERS', spring({ instanceId }))
  const before = await delta()
  await eureka('DELETE', 'apps/ORDERS/a')
  await eureka('PUT', 'apps/ORDERS/b/metadata?k=v')
  await eureka('POST', 'apps/ORDERS', spring({ instanceId: 'c' }))
  const after = await delta()
  expect(fields(after, 'instanceId')).toEqual(['b', 'c', 'a'])
  expect(fields(after, 'actionType')).toEqual(['MODIFIED', 'ADDED', 'DELETED'])
  expect(fields(before + after, 'apps__hashcode')).toEqual(['UP_2_', 'UP_2_'])
  expect(fields(after, 'versions__delta')).not.toEqual(fields(before, 'versions__delta'))
  expect(await (await eureka('GET', 'apps/delta')).json()).toMatchObject({
    applications: { application: [{ name: 'ORDERS', instance: [{}, {}, { actionType: 'DELETED' }] }] },
  })
})

test("eureka - every value fits the type that Java's clients have for it", async () => {
  const { eureka, zk, catalog } = await serving()
  const served = async (more: object) => {
    expect((await eureka('POST', 'apps/ORDERS', spring(more))).status).toBe(204)
    return (await (await eureka('GET', PATH)).json()).instance
  }
  for (const [name, expected] of Object.entries({
    dc1: 'MyOwn',
    amazon: 'MyOwn',
    Netflix: 'Netflix',
    Amazon: 'Amazon',
  }))
    expect((await served({ dataCenterInfo: { name } })).dataCenterInfo.name).toBe(expected)
  for (const renewalIntervalInSecs of [2 ** 31 - 1, 2 ** 31])
    expect((await served({ leaseInfo: { renewalIntervalInSecs } })).leaseInfo.renewalIntervalInSecs).toBe(
      2 ** 31 - 1,
    )
  const longest = 'k'.repeat(1_000)
  await served({ metadata: { [longest]: '', [`${longest}k`]: '' } })
  await eureka('PUT', `${PATH}/metadata?@class=x`)
  expect((await (await eureka('GET', PATH)).json()).instance.metadata).toEqual({ [longest]: '' })
  await zk.create('/services/Orders/x', '{"name":"Orders","id":"x","address":"h","registrationTimeUTC":1e30}')
  await catalog.sync()
  expect((await (await eureka('GET', 'instances/x')).json()).instance.lastDirtyTimestamp).toMatch(
    /^\d{1,18}$/,
  )
})

test('eureka - a lease ends without renewals', { tags: ['ci'] }, async () => {
  const { eureka, catalog } = await serving()
  expect((await eureka('POST', 'apps/ORDERS', spring({ leaseInfo: { durationInSecs: 1 } }))).status).toBe(204)
  await eventually(() => catalog.size === 0)
})

test('eureka - instances of other interfaces appear, and XML keeps their texts as text', async () => {
  const { eureka, native, durable } = await serving()
  await native.register(
    web('a', { zone: 'eu', payload: { version: '<1>\u0001', 'no name': 'x', '@at': 'y' } }),
  )
  await durable.register(web('pg/p1', FAILING))
  const xml = await (await eureka('GET', 'apps', undefined, { accept: '*/*' })).text()
  expect(xml).toContain(
    '<apps__hashcode>DOWN_1_UP_1_</apps__hashcode><application><name>WEB</name><instance>',
  )
  expect(xml).toContain('<vipAddress>web</vipAddress>')
  expect(xml).toContain('<overriddenstatus>UNKNOWN</overriddenstatus><port enabled="true">80</port>')
  expect(xml).toContain('<metadata><zone>eu</zone><version>&#60;1&#62;\uFFFD</version></metadata>')
  expect((await eureka('PUT', 'apps/WEB/a/status?value=OUT_OF_SERVICE')).status).toBe(200)
  expect(await native.list('web', ['a'])).toMatchObject([{ status: 'outOfService' }])
  expect((await eureka('DELETE', 'apps/WEB/pg/p1')).status).toBe(200)
})

test("eureka - a refusal on which Java's clients act has no body that they would parse", async () => {
  const { eureka } = await serving()
  const cases = [
    ['PUT', `${PATH}?status=UP`, 404, 'no current registration'],
    ['GET', 'apps/ORDERS', 404, 'has no instances'],
    ['GET', PATH, 404, 'there is no instance'],
  ] as const
  for (const [method, path, status, message] of cases) {
    const toJava = await eureka(method, path, undefined, { accept: 'application/json, application/*+json' })
    expect([toJava.status, await toJava.text()]).toEqual([status, ''])
    const toCurl = await eureka(method, path, undefined, { accept: '*/*' })
    expect([toCurl.status, await toCurl.text()]).toEqual([status, expect.stringContaining(message)])
  }
})

test('eureka - what is wrong or not supported gets one sentence', async () => {
  const { eureka, catalog } = await serving()
  const cases: [string, string, unknown, number, string][] = [
    ['GET', 'apps?regions=eu', undefined, 400, 'the parameter regions'],
    ['PUT', 'asg/x/status', undefined, 404, 'does not support PUT /eureka/asg/x/status'],
    ['GET', 'apps/%E0', undefined, 400, 'invalid escape'],
    ['POST', 'apps/ORDERS', '{"instance":', 400, 'the body'],
    ['POST', 'apps/ORDERS', spring({ hostName: null }), 400, 'needs a hostName'],
    ['POST', 'apps/ORDERS', spring({ instanceId: '\ud800' }), 400, 'half of a surrogate pair'],
    ['POST', 'apps/OTHER', spring(), 400, 'names the app ORDERS'],
    ['POST', 'apps/ORDERS', spring({ port: 70_000 }), 400, 'port must be at most 65535'],
    ['POST', 'apps/ORDERS', spring({ status: 'FINE' }), 400, 'status must be one of'],
  ]
  for (const [method, path, body, status, message] of cases) {
    const response = await eureka(method, path, body)
    expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(message)])
  }
  expect(catalog.size).toBe(0)
})
