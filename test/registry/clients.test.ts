import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ServiceRegistry } from '@conclave/discovery'
import { eventually, freePort, temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { compileCurator, startCurator } from '../../bench/recipes/peers.ts'
import { describeEachEngine } from '../support/engines.ts'
import { program } from '../support/programs.ts'
import { backend, eurekaInstance, serve, started } from './support/serve.ts'

const { Eureka } = createRequire(import.meta.url)('eureka-js-client')

describeEachEngine('registry with real clients', fixture => {
  test('eureka-js-client - with a token it registers, finds others, comes back after a removal, and leaves', async () => {
    const served = await serve(fixture.connectString, [], {
      CONCLAVE_REGISTRY_TOKEN: 'Jq7xT2mWv9KpL4zRb8NcY5hD',
    })
    const zk = await fixture.connect()
    const registry = new ServiceRegistry(zk, '/services')
    const db = await registry.register({ serviceName: 'db', address: '127.0.0.1', port: 5432 })
    const client = new Eureka({
      instance: {
        app: 'web',
        hostName: 'localhost',
        ipAddr: '127.0.0.1',
        port: 8080,
        vipAddress: 'web',
        dataCenterInfo: { name: 'MyOwn' },
      },
      eureka: {
        serviceUrls: {
          default: [`http://conclave:Jq7xT2mWv9KpL4zRb8NcY5hD@${served.eureka}/eureka/v2/apps/`],
        },
        fetchMetadata: false,
        heartbeatInterval: 200,
        registryFetchInterval: 200,
      },
      logger: { debug() {}, info() {}, warn() {}, error() {} },
    })
    await promisify(client.start.bind(client))()
    expect(client.getInstancesByAppId('db')).toMatchObject([{ hostName: '127.0.0.1', port: { $: 5432 } }])
    expect(await registry.list('web')).toMatchObject([{ id: 'localhost', port: 8080, status: 'up' }])
    const registeredAgain = new Promise(resolve => client.once('registered', resolve))
    await zk.delete('/services/web/localhost')
    await registeredAgain
    await db.unregister()
    await eventually(() => client.getInstancesByVipAddress('db').length === 0)
    await promisify(client.stop.bind(client))()
    expect(await registry.list('web')).toEqual([])
  })

  test('dig - it reads every kind of answer, over UDP and TCP', { tags: ['dig'] }, async () => {
    const { toEureka, dig } = await serve(fixture.connectString)
    const ports = Array.from({ length: 60 }, (_, i) => 8_000 + i)
    await Promise.all(ports.map(port => toEureka('apps/WEB', 'POST', eurekaInstance(`w${port}`, port))))
    await toEureka('apps/WEB', 'POST', eurekaInstance('six', 80, { ipAddr: '::1' }))
    expect(await dig('+short', 'web.service.consul')).toBe('127.0.0.1\n')
    expect(await dig('+short', '+tcp', 'web.service.consul', 'AAAA')).toBe('::1\n')
    expect(await dig('+ignore', 'web.service.consul', 'SRV')).toMatch(/flags: qr aa tc rd;/)
    const all = await dig('_web._tcp.service.consul', 'SRV')
    expect(all).toMatch(/Truncated, retrying in TCP mode[^]*ANSWER: 61, AUTHORITY: 0, ADDITIONAL: 3/)
    expect(all).toMatch(/^7f000001\.addr\.dc1\.consul\.\s+0\s+IN\s+A\s+127\.0\.0\.1$/m)
    expect(await dig('db.service.consul')).toMatch(/status: NXDOMAIN[^]*SOA/)
    expect(await dig('example.org')).toContain('status: REFUSED')
  })

  test(
    'one registry - an instance of any interface is visible through all others',
    { tags: ['dig'] },
    async () => {
      const [first, second] = await Promise.all([serve(fixture.connectString), serve(fixture.connectString)])
      const registry = new ServiceRegistry(await fixture.connect(), '/services')
      await registry.register({ serviceName: 'web', address: '127.0.0.1', port: 1 })
      await first.toEureka('apps/WEB', 'POST', eurekaInstance('eureka', 2))
      await first.toConsul('agent/service/register', 'PUT', { Name: 'web', ID: 'consul', Port: 3 })
      await first.toConsul('agent/service/register', 'PUT', {
        Name: 'web',
        ID: 'failing',
        Port: 4,
        Check: { TTL: '1h' },
      })
      await using provider = registry.provider('web')
      await provider.start()
      const consul = await (await second.toConsul('health/service/web?passing&consistent')).json()
      const { application } = await (await second.toEureka('apps/WEB')).json()
      const groups = await (await fetch(`http://${second.prometheus}/targets`)).json()
      const seen = [
        consul.map(({ Service }) => Service.Port),
        application.instance.filter(({ status }) => status === 'UP').map(({ port }) => port.$),
        groups
          .filter(({ labels }) => labels.__meta_conclave_health === 'passing')
          .map(({ targets }) => targets[0].split(':')[1]),
        (await second.dig('+short', 'web.service.consul', 'SRV')).match(/\d+(?= 7f)/g),
        provider.current.map(({ port }) => port),
      ]
      expect(
        seen.map(ports =>
          ports
            .map(Number)
            .toSorted((a, b) => a - b)
            .join(),
        ),
      ).toEqual(Array(5).fill('1,2,3'))
    },
  )

  test('HAProxy - it follows the SRV records of a service', { tags: ['haproxy'] }, async () => {
    const { toEureka, dns } = await serve(fixture.connectString)
    const register = async (id: string) =>
      toEureka(
        'apps/WEB',
        'POST',
        eurekaInstance(id, await backend((_request, response) => response.end(id))),
      )
    await Promise.all(['a', 'b'].map(register))
    await using folder = temporaryFolder()
    const port = await freePort()
    const configuration = `
defaults
  mode http
  timeout connect 30s
  timeout client 30s
  timeout server 30s
resolvers conclave
  nameserver first ${dns}
  accepted_payload_size 8192
  timeout resolve 200ms
  hold obsolete 1ms
listen web
  bind 127.0.0.1:${port}
  balance roundrobin
  option redispatch
  server-template web 4 _web._tcp.service.consul resolvers conclave resolve-opts allow-dup-ip init-addr none
`
    writeFileSync(join(folder.path, 'haproxy.cfg'), configuration)
    const haproxy = started(program('haproxy'), ['-db', '-f', join(folder.path, 'haproxy.cfg')])
    const reaches = (ids: string[]) =>
      eventually(
        async () => {
          const answers = new Set<string>()
          for (let i = 0; i < 12; i++) answers.add(await (await fetch(`http://127.0.0.1:${port}`)).text())
          expect([...answers].toSorted(), haproxy.stderr).toEqual(ids)
          return true
        },
        { everyMs: 100 },
      )
    await reaches(['a', 'b'])
    await register('c')
    await toEureka('apps/WEB/a/status?value=OUT_OF_SERVICE', 'PUT')
    await reaches(['b', 'c'])
  })

  test(
    'Curator - its provider offers only healthy instances, and Eureka sees its own',
    { tags: ['curator-and-kazoo'] },
    async () => {
      await using folder = temporaryFolder()
      const [{ toEureka }] = await Promise.all([
        serve(fixture.connectString),
        compileCurator(join(import.meta.dirname, 'support', 'CuratorFinder.java'), folder.path),
      ])
      await toEureka('apps/WEB', 'POST', eurekaInstance('pg/p1', 80, { metadata: { version: '1' } }))
      await toEureka('apps/WEB', 'POST', eurekaInstance('late', 81, { status: 'STARTING' }))
      const curator = startCurator('CuratorFinder', folder.path, [fixture.connectString])
      onTestFinished(async () => void (await curator.kill()))
      const offers = (ids: string) => curator.line(line => (line === `offers ${ids}` ? line : undefined))
      await offers('curator,pg%2Fp1')
      await toEureka('apps/WEB', 'POST', eurekaInstance('late', 81))
      // Curator may print its line before Eureka's answer arrives.
      await Promise.all([offers('curator,late'), toEureka('apps/WEB/pg%2Fp1/status?value=DOWN', 'PUT')])
      expect(await (await toEureka('apps/WEB/curator')).json()).toMatchObject({
        instance: { status: 'UP', port: { $: 1 } },
      })
    },
  )

  test('Prometheus - it scrapes the targets of http_sd and of Eureka', { tags: ['prometheus'] }, async () => {
    const served = await serve(fixture.connectString)
    const metrics = await backend((_request, response) => response.end('requests_total 1\n'))
    const metadata = { version: '<1> & ü', 'no name': 'x' }
    await served.toEureka('apps/WEB', 'POST', eurekaInstance('a', metrics, { metadata }))
    await using folder = temporaryFolder()
    const scrape_configs = [
      { job_name: 'eureka', eureka_sd_configs: [{ server: `http://${served.eureka}/eureka` }] },
      { job_name: 'http', http_sd_configs: [{ url: `http://${served.prometheus}/targets` }] },
    ]
    const file = join(folder.path, 'prometheus.yml')
    writeFileSync(file, JSON.stringify({ global: { scrape_interval: '1s' }, scrape_configs }))
    const address = `127.0.0.1:${await freePort()}`
    const prometheus = started(program('prometheus'), [
      `--config.file=${file}`,
      `--storage.tsdb.path=${folder.path}`,
      `--web.listen-address=${address}`,
    ])
    const scraped = (labels: object) => ({
      health: 'up',
      discoveredLabels: { __address__: `127.0.0.1:${metrics}`, ...labels },
    })
    await eventually(
      async () => {
        const { data } = await (await fetch(`http://${address}/api/v1/targets`)).json()
        expect(data.activeTargets.toSorted((a, b) => a.scrapePool.localeCompare(b.scrapePool))).toMatchObject(
          [
            scraped({ __meta_eureka_app_name: 'WEB', __meta_eureka_app_instance_status: 'UP' }),
            scraped({ __meta_conclave_service: 'web', __meta_conclave_meta_version: metadata.version }),
          ],
        )
        return true
      },
      { everyMs: 200 },
    )
    await prometheus.kill()
  })
})
