// @module-tag linux

// Each fact travels from every interface to every other. The Spring clients here read what their Java originals read.

import { Resolver } from 'node:dns/promises'
import { ServiceRegistry } from '@conclave/discovery'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { FAILING, serving, web } from './serving.ts'

const CLASS = 'org.springframework.cloud.zookeeper.discovery.ZookeeperInstance'
const PATH = '/services/web/a'
const [address, port, zone, weight, tags, version] = ['127.0.0.7', 8443, 'eu', 3, ['x', 'y'], '7'] as const
const metadata = { zone, weight: '3', tags: 'x,y', version }

const inMetadata = (found: Record<string, string>) => ({
  zone: found['zone'],
  weight: Number(found['weight']),
  tags: found['tags']?.split(','),
  version: found['version'],
})

async function interfaces() {
  const served = await serving({ consul: 0, format: 'spring' })
  const { zk, server, eureka, urlOf } = served
  const native = new ServiceRegistry(zk, '/services', { format: 'spring' })
  const consul = (method: string, path: string, body?: object) =>
    fetch(`http://127.0.0.1:${server.endpoints.consul!.port}/v1/${path}`, {
      method,
      body: JSON.stringify(body),
    })
  const stored = async () => JSON.parse(String((await zk.getData(PATH)).data))
  const writers: Record<string, (isTls: boolean, isUp: boolean) => Promise<unknown>> = {
    node: (isTls, isUp) =>
      native.register({
        serviceName: 'web',
        id: 'a',
        address,
        [isTls ? 'sslPort' : 'port']: port,
        zone,
        weight,
        tags,
        payload: { version },
        status: isUp ? 'up' : 'outOfService',
      }),
    consul: (isTls, isUp) =>
      consul('PUT', 'agent/service/register', {
        Name: 'web',
        ID: 'a',
        Address: address,
        Port: port,
        Tags: tags,
        Weights: { Passing: weight },
        Meta: { secure: String(isTls), zone, version },
        Check: { TTL: '1h', Status: isUp ? 'passing' : 'critical' },
      }),
    eureka: (isTls, isUp) =>
      eureka('POST', 'apps/WEB', {
        instance: {
          instanceId: 'a',
          hostName: address,
          port,
          securePort: { $: port, '@enabled': isTls },
          metadata,
          status: isUp ? 'UP' : 'DOWN',
        },
      }),
    async spring(isTls, isUp) {
      const payload = { '@class': CLASS, metadata: { ...metadata, instance_status: isUp ? 'UP' : 'DOWN' } }
      await zk.ensurePath('/services/web')
      await zk.create(
        PATH,
        JSON.stringify({ name: 'web', id: 'a', address, port, sslPort: isTls ? port : null, payload }),
        { mode: 'ephemeral' },
      )
    },
  }
  const readers: Record<string, () => Promise<object>> = {
    async node() {
      const { address, port, sslPort, zone, weight, tags, status, meta, payload } = (
        await native.list('web')
      )[0]!
      const { version } = (meta ?? payload) as { version: string }
      return {
        address,
        port: sslPort ?? port,
        isTls: sslPort !== null,
        isUp: status === 'up',
        zone,
        weight,
        tags,
        version,
      }
    },
    async consul() {
      const [{ Service, Checks }] = await (await consul('GET', 'health/service/web')).json()
      const { Address, Port, Meta, Weights, Tags } = Service
      const isUp = Checks.every(({ Status }) => Status === 'passing')
      return {
        ...inMetadata(Meta),
        address: Address,
        port: Port,
        isTls: Meta.secure === 'true',
        isUp,
        weight: Weights.Passing,
        tags: Tags,
      }
    },
    async eureka() {
      const { hostName, port, securePort, status, metadata } = (
        await (await eureka('GET', 'apps/WEB/a')).json()
      ).instance
      const isTls = securePort['@enabled'] === 'true'
      return {
        ...inMetadata(metadata),
        address: hostName,
        port: (isTls ? securePort : port).$,
        isTls,
        isUp: status === 'UP',
      }
    },
    async spring() {
      const { address, port, sslPort, payload } = await stored()
      expect(payload['@class']).toBe(CLASS)
      return {
        ...inMetadata(payload.metadata),
        address,
        port: sslPort ?? port,
        isTls: sslPort !== null,
        isUp: payload.metadata.instance_status === 'UP',
      }
    },
    async prometheus() {
      const [{ targets, labels }] = await (await fetch(`${urlOf('prometheus')}/targets`)).json()
      const [address, port] = targets[0].split(':')
      const label = (name: string): string => labels[`__meta_conclave_${name}`]
      return {
        address,
        port: Number(port),
        isTls: labels.__scheme__ === 'https',
        isUp: label('health') === 'passing',
        zone: label('zone'),
        tags: label('tags').split(',').slice(1, -1),
        version: label('meta_version'),
      }
    },
    async dns() {
      const resolver = new Resolver()
      resolver.setServers([`127.0.0.1:${server.endpoints.dns!.port}`])
      const [found] = await resolver.resolveSrv('y.web.service.consul').catch(() => [])
      if (found === undefined) return { isUp: false }
      return {
        isUp: true,
        address: (await resolver.resolve4(found.name))[0],
        port: found.port,
        weight: found.weight,
      }
    },
  }
  const maintainers = [
    (isOn: boolean) => native.setMaintenance('web', 'a', isOn),
    (isOn: boolean) => consul('PUT', `agent/service/maintenance/a?enable=${isOn}`),
    (isOn: boolean) =>
      eureka(isOn ? 'PUT' : 'DELETE', `apps/WEB/a/status?value=${isOn ? 'OUT_OF_SERVICE' : 'UP'}`),
  ]
  const allRead = async (isTls: boolean, isUp: boolean) => {
    await served.catalog.sync()
    for (const [name, read] of Object.entries(readers))
      expect({ address, port, zone, weight, tags, version, isTls, isUp }, name).toMatchObject(await read())
  }
  return { ...served, native, writers, maintainers, allRead, stored }
}

const WRITERS = ['node', 'consul', 'eureka', 'spring']

test.each(WRITERS)(
  'facts - those of an instance of %s with TLS reach all interfaces, and so does maintenance',
  { tags: ['ci'] },
  async name => {
    const { writers, maintainers, allRead } = await interfaces()
    await writers[name]!(true, true)
    await allRead(true, true)
    for (const [n, begin] of maintainers.entries()) {
      await begin(true)
      await allRead(true, false)
      await maintainers.at(n - 1)!(false)
      await allRead(true, true)
    }
  },
)

test.each(WRITERS)(
  'facts - a plain instance of %s that is down gets no traffic, also after maintenance',
  async name => {
    const { writers, native, allRead } = await interfaces()
    await writers[name]!(false, false)
    await allRead(false, false)
    for (const isOn of [true, false]) await native.setMaintenance('web', 'a', isOn)
    await eventually(async () => (await native.list('web'))[0]!.status === 'outOfService')
    await allRead(false, false)
  },
)

test.each([[null], ['text'], [[1]], [{ id: {}, metadata: 3, '@class': 'Other' }]])(
  "facts - in Spring's format, the payload %j and a missing port stay as they are for Conclave",
  async payload => {
    const { native, stored } = await interfaces()
    await native.importOnce([{ serviceName: 'web', id: 'a', address, payload }])
    expect(await native.list('web')).toMatchObject([{ payload, port: null }])
    const record = await stored()
    expect([record.port, record.payload]).toEqual([
      0,
      { '@class': CLASS, metadata: { instance_status: 'UP' } },
    ])
  },
)

test("facts - a process with Spring's format translates the stored instances, and other processes keep that format", async () => {
  const { durable, zk, engine, catalog } = await serving()
  const stored = async () => JSON.parse(String((await zk.getData(PATH)).data))
  // As release 0.4.0 has stored an instance of Spring Cloud Consul.
  await durable.register(web('a', { ...FAILING, meta: { secure: 'true' }, extras: { consul: {} } }))
  await eventually(async () => (await stored()).sslPort === 80)
  expect((await stored()).payload).toBeNull()
  const other = await serving({ format: 'spring' }, engine)
  await eventually(async () => (await stored()).payload?.metadata.instance_status === 'OUT_OF_SERVICE')
  await other.server.close()
  await durable.setCheck(catalog.withId('a')[0]!, 'alive', 'passing')
  expect(await stored()).toMatchObject({
    payload: { metadata: { instance_status: 'UP' } },
    uriSpec: { parts: [{ value: 'https://127.0.0.1:80' }] },
  })
})
