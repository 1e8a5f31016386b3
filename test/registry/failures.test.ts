import { Resolver } from 'node:dns/promises'
import { ZooKeeper } from '@conclave/client'
import { DurableRegistry, ServiceCatalog } from '@conclave/discovery'
import { ApacheEnsemble, eventually, fourLetterWord } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { describeEachEngine } from '../support/engines.ts'
import { backend, eurekaInstance, serve } from './support/serve.ts'

async function portsInDns(dns: string): Promise<number[]> {
  const resolver = new Resolver()
  resolver.setServers([dns])
  return (await resolver.resolveSrv('web.service.consul')).map(({ port }) => port).toSorted((a, b) => a - b)
}

describeEachEngine('registry with two processes', fixture => {
  test('one is killed - its instances stay, and the other renews, checks and expires them', async () => {
    const start = () => serve(fixture.connectString, ['--session-timeout', '4s'])
    const [killed, surviving] = await Promise.all([start(), start()])
    const zk = await fixture.connect()
    await using catalog = new ServiceCatalog(zk, '/services')
    await catalog.start()
    let status = 200
    const url = `http://127.0.0.1:${await backend((_request, response) => response.writeHead(status).end())}`
    // This registry is not started, so it expires nothing itself.
    const registry = new DurableRegistry(zk, catalog)
    const checks = [
      { id: 'http', probe: { kind: 'http', url, intervalMs: 1_000, timeoutMs: 30_000 } },
    ] as const
    for (let i = 0; i < 16; i++)
      await registry.register({ serviceName: 'api', id: `api-${i}`, address: '127.0.0.1', checks })
    const allAre = (health: string) =>
      eventually(() => catalog.service('api').instances.every(each => each.health === health))
    await allAre('passing')
    await killed.toEureka('apps/WEB', 'POST', eurekaInstance('stays', 1))
    await killed.toEureka(
      'apps/WEB',
      'POST',
      eurekaInstance('expires', 2, { leaseInfo: { durationInSecs: 3 } }),
    )

    await killed.process.kill()
    status = 503
    expect((await surviving.toEureka('apps/WEB/stays', 'PUT')).status).toBe(200)
    await allAre('critical')
    await eventually(async () => String(await portsInDns(surviving.dns)) === '1')
    expect(await surviving.process.terminate()).toMatchObject({ signal: null })
  })
})

test(
  'the quorum is lost - reads give the last state and say so, writes fail, and all resumes',
  { tags: ['apache-zookeeper', 'dig'] },
  async () => {
    const ensemble = await ApacheEnsemble.start({ tickTimeMs: 500 })
    onTestFinished(() => ensemble.close())
    const { toEureka, dig, dns, prometheus } = await serve(ensemble.connectString)
    const register = (id: string, port: number) => toEureka('apps/WEB', 'POST', eurekaInstance(id, port))
    const isStale = async () => (await toEureka('apps')).headers.has('x-conclave-stale-ms')
    await register('a', 1)
    const [first, second, third] = ensemble.servers

    await Promise.all([first!.kill(), second!.kill()])
    // A quorum leader goes on serving until it notices that it is alone.
    await eventually(async () =>
      (await fourLetterWord(third!.endpoint, 'srvr')).includes('not currently serving'),
    )
    await eventually(isStale)
    expect(await (await toEureka('apps')).json()).toMatchObject({ applications: { apps__hashcode: 'UP_1_' } })
    expect(await dig('web.service.consul')).toMatch(/EDE: 3 \(Stale Answer\)[^]*127\.0\.0\.1/)
    expect((await fetch(`http://${prometheus}/targets`)).headers.has('x-conclave-stale-ms')).toBe(true)
    // A 404 would tell the client that its instance is gone.
    for (const refused of await Promise.all([
      register('b', 2),
      toEureka('apps/WEB/a', 'PUT'),
      toEureka('apps/WEB/x', 'PUT'),
    ])) {
      expect([refused.status, await refused.text()]).toEqual([503, expect.stringContaining('quorum')])
    }

    await first!.restart()
    await eventually(async () => !(await isStale()))
    expect((await register('c', 3)).status).toBe(204)
    expect(await portsInDns(dns)).toEqual([1, 3])
    await using zk = await ZooKeeper.connect(ensemble.connectString)
    expect((await zk.getChildren('/services/web', { level: 'fresh' })).children.toSorted()).toEqual([
      'a',
      'c',
    ])
  },
)
