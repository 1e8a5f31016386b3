import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually, inMemoryServer } from '@conclave/testing'
import { ServiceRegistry, ZooKeeper } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { builtRelease } from '../../scripts/releases.mjs'
import { consulApi, serveConsul, webServer } from './consul/support.ts'
import { eurekaInstance, serve } from './support/serve.ts'

test(
  'release 3a6d54c - its provider gets only healthy instances, and its own instances are served',
  { tags: ['release-0-2-0'] },
  async () => {
    const old = await import(
      pathToFileURL(join(await builtRelease('3a6d54c'), 'packages/conclave/dist/index.js')).href
    )
    const server = await inMemoryServer()
    onTestFinished(() => server.close())
    const { toEureka } = await serve(server.connectString)
    await using zk = await old.ZooKeeper.connect(server.connectString)
    const registry = new old.ServiceRegistry(zk, '/services')
    await registry.register({ serviceName: 'web', id: 'old', address: '127.0.0.1', port: 1 })
    await toEureka('apps/WEB', 'POST', eurekaInstance('up', 2))
    await toEureka('apps/WEB', 'POST', eurekaInstance('down', 3, { status: 'DOWN' }))
    await using provider = registry.provider('web')
    await provider.start()
    expect(provider.current.map(({ id }) => id).toSorted()).toEqual(['old', 'up'])

    await registry.setMaintenance('web', 'up', true)
    await registry.setMaintenance('web', 'down', false)
    await eventually(async () => (await registry.list('web', ['down']))[0].status === 'outOfService')
    const { applications } = await (await toEureka('apps')).json()
    expect(applications.apps__hashcode).toBe('DOWN_1_OUT_OF_SERVICE_1_UP_1_')
  },
)

test(
  'release a778c4c - its store and its instances open, and both releases can serve them together',
  { tags: ['release-0-3-0'] },
  async () => {
    const built = (name: string) =>
      builtRelease('a778c4c').then(
        folder => import(pathToFileURL(join(folder, `packages/${name}/dist/bundle.js`)).href),
      )
    const server = await inMemoryServer()
    onTestFinished(() => server.close())
    const [{ ZooKeeper }, { serveRegistry }] = [await built('client'), await built('registry')]
    await using zk = await ZooKeeper.connect(server.connectString, { sessionTimeoutMs: 40_000 })
    await using oldServer = await serveRegistry(zk, { consul: 0, eureka: 0 })
    const old = consulApi(oldServer.endpoints.consul.port)
    const churn = async (api: typeof old) => {
      for (let n = 0; n < 150; n++) await api.send(n % 2 === 0 ? 'PUT' : 'DELETE', 'kv/app/churn')
    }
    const { ID } = (await old.put('session/create', { TTL: '1h' })).json
    await old.put(`kv/app/lock?acquire=${ID}&flags=7`, 'holder')
    await old.put('kv/app/gone', 'old')
    await old.put('agent/service/register', { Name: 'web', Check: { TTL: '1h', Status: 'passing' } })
    const body = JSON.stringify(
      eurekaInstance('odd', 80, { vipAddress: 'db', dataCenterInfo: { name: 'dc1' } }),
    )
    await fetch(`http://127.0.0.1:${oldServer.endpoints.eureka.port}/eureka/apps/DB`, {
      method: 'POST',
      body,
    })
    await churn(old)

    await using current = await serveConsul(server.connectString, { eureka: 0 })
    for (const path of ['kv/?recurse', 'session/list', 'agent/services', 'agent/checks', 'health/service/db'])
      expect((await current.get(path)).text).toBe((await old.get(path)).text)
    const served = await fetch(`http://127.0.0.1:${current.server.endpoints.eureka!.port}/eureka/apps`)
    expect(await served.text()).not.toContain('dc1')

    const set = (Key: string) => ({ KV: { Verb: 'set', Key, Value: btoa(Key) } })
    await current.put('txn', [
      set('app/a'),
      set('app/b'),
      set('app/c'),
      { KV: { Verb: 'delete', Key: 'app/gone' } },
    ])
    await current.put('agent/service/register', { Name: 'api' })
    await old.send('DELETE', 'kv/app/a')
    for (const api of [old, current]) await churn(api)
    await using restarted = await serveConsul(server.connectString)
    await using oldRestarted = await serveRegistry(zk, { consul: 0 })
    for (const api of [old, current, restarted, consulApi(oldRestarted.endpoints.consul.port)]) {
      expect((await api.get('kv/?recurse')).json).toMatchObject([
        { Key: 'app/b', Value: btoa('app/b') },
        { Key: 'app/c', Value: btoa('app/c') },
        { Key: 'app/lock', Session: ID, Flags: 7 },
      ])
      expect(await api.passing('api', '&consistent')).toEqual(['api'])
    }
  },
)

test(
  "release 701fe708 - it reads and changes instances with Spring's format, gRPC and thresholds",
  { tags: ['release-0-4-0'] },
  async () => {
    const folder = await builtRelease('701fe708')
    const built = (name: string) =>
      import(pathToFileURL(join(folder, `packages/${name}/dist/bundle.js`)).href)
    const server = await inMemoryServer()
    onTestFinished(() => server.close())
    await using web = await webServer('web')
    await using zk = await ZooKeeper.connect(server.connectString)
    await using current = await serveConsul(server.connectString, { format: 'spring' })
    const Check = { GRPC: `127.0.0.1:${web.port}`, Interval: '1h', FailuresBeforeCritical: 3 }
    await current.put('agent/service/register', { Name: 'rpc', Port: 1, Check })
    await current.put('agent/service/register', { Name: 'db', Port: 2, Meta: { secure: 'true' } })
    const instance = { serviceName: 'web', address: '127.0.0.1', port: 3, payload: { version: 7 } }
    await new ServiceRegistry(zk, '/services', { format: 'spring' }).register(instance)

    await using oldZk = await (await built('client')).ZooKeeper.connect(server.connectString)
    const registry = new (await built('discovery')).ServiceRegistry(oldZk, '/services')
    expect(await registry.list('web')).toMatchObject([instance])
    expect(await registry.list('db')).toMatchObject([{ sslPort: 2, status: 'up' }])
    await registry.setMaintenance('db', 'db', true)
    await eventually(async () =>
      String((await zk.getData('/services/db/db')).data).includes('OUT_OF_SERVICE'),
    )
    await using oldServer = await (await built('registry')).serveRegistry(oldZk, { consul: 0 })
    const old = consulApi(oldServer.endpoints.consul.port)
    expect(
      (await old.put('agent/check/register', { Name: 'more', ServiceID: 'rpc', TTL: '1h' })).status,
    ).toBe(200)
    expect((await current.get('health/checks/rpc?consistent')).json).toMatchObject([
      { Type: 'grpc' },
      { Type: 'ttl' },
    ])
  },
)
