import { eventually, FaultProxy, freePort, TemporaryFolder } from '@conclave/testing'
import Consul from 'consul'
import { readFile, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { describeEachEngine } from '../../support/engines.ts'
import { program } from '../../support/programs.ts'
import { run, serveConsul, webServer, type ConsulApi } from './support.ts'

const TOKEN = 'Jq7xT2mWv9KpL4zRb8NcY5hD'

function consulCommand({ address }: ConsulApi, ...args: string[]) {
  return run(program('consul'), args, { env: { CONSUL_HTTP_ADDR: address, CHECKPOINT_DISABLE: '1' } })
}

function register(api: ConsulApi, id: string, port: number) {
  const check = { TTL: '1h', Status: 'passing' }
  return api.put('agent/service/register', {
    Name: 'web',
    ID: id,
    Port: port,
    Meta: { own: id },
    Check: check,
  })
}

describeEachEngine('clients of Consul', fixture => {
  test("npm's consul - registers with a token, and its watch follows a time to live", async () => {
    await using a = await serveConsul(fixture.connectString, { tokens: { write: TOKEN } })
    await using b = await serveConsul(fixture.connectString, { tokens: { write: TOKEN } })
    const clientOf = ({ port }: ConsulApi, token = TOKEN) =>
      new Consul({ host: '127.0.0.1', port, defaults: { token } })
    const [owner, reader] = [clientOf(a), clientOf(b)]
    await expect(clientOf(a, 'wrong').agent.service.register('web')).rejects.toMatchObject({
      statusCode: 403,
    })

    const seen: string[] = []
    const watch = reader.watch({ method: reader.health.service, options: { service: 'web' } })
    watch.on('change', entries => seen.push(entries[0]?.Checks[1].Status ?? 'none'))
    watch.on('error', error => seen.push(error.message))
    const sees = (status: string) => eventually(() => seen.at(-1) === status, { what: status })
    try {
      await sees('none')
      await owner.agent.service.register({ name: 'web', id: 'web:1', port: 80, check: { ttl: '2s' } })
      await sees('critical')
      // Renews as a real instance does, so the check passes until the watch has seen it.
      await eventually(() => owner.agent.check.pass('service:web:1').then(() => seen.includes('passing')))
      await sees('critical')
      expect(await reader.catalog.service.nodes('web')).toMatchObject([
        { ServiceID: 'web:1', ServicePort: 80 },
      ])
      expect(await reader.health.checks('web')).toMatchObject([{ CheckID: 'service:web:1' }])
      await owner.agent.service.deregister('web:1')
      await sees('none')
    } finally {
      watch.end()
    }

    const [first, second] = [await owner.session.create({ ttl: '1h' }), await reader.session.create()]
    expect(await owner.kv.set({ key: 'leader', value: 'first', acquire: first.ID })).toBe(true)
    // This client turns `false` into `undefined`.
    expect(await reader.kv.set({ key: 'leader', value: 'second', acquire: second.ID })).toBeFalsy()
    expect(await reader.kv.get('leader')).toMatchObject({ Value: 'first', Session: first.ID })
  })

  test("npm's consul - the server runs its HTTP and TCP checks", async () => {
    await using api = await serveConsul(fixture.connectString)
    await using web = await webServer('web')
    const client = new Consul({ host: '127.0.0.1', port: api.port })
    const checks = [
      { http: `http://127.0.0.1:${web.port}/health`, interval: '1s' },
      { tcp: `127.0.0.1:${web.port}`, interval: '1s' },
    ]
    await client.agent.service.register({ name: 'web', port: web.port, checks })
    const shows = (expected: string) =>
      eventually(
        async () => (await client.health.checks('web')).map(check => check.Status).join() === expected,
        {
          what: expected,
        },
      )
    await shows('passing,passing')
    web.status = 429
    await shows('warning,passing')
    await web.close()
    await shows('critical,critical')
    expect(await api.passing('web')).toEqual([])
  })

  test('consul - its command line manages services and keys', { tags: ['consul'] }, async () => {
    await using api = await serveConsul(fixture.connectString)
    const consul = async (line: string) => {
      const command = consulCommand(api, ...line.split(' '))
      expect({ ...(await command.ended), stderr: command.stderr }, line).toMatchObject({
        code: 0,
        stderr: '',
      })
      return command.stdout
    }
    await consul('services register -name web -id web/1 -port 80 -tag blue -meta v=1')
    expect(await consul('catalog services -tags')).toMatch(/^web +blue$/m)
    expect(await consul('catalog nodes -service web')).toMatch(/^127\.0\.0\.1 .* dc1$/m)
    expect(await consul('members')).toMatch(/^conclave .* alive /m)
    await consul('maint -enable -service web/1 -reason disk')
    expect(await consul('maint')).toMatch(/web\/1\s+Reason: +disk/)
    expect(JSON.parse(await consul('watch -type service -service web -passingonly true'))).toEqual([])
    await consul('services deregister -id web/1')
    expect(await api.get('catalog/services')).toMatchObject({ text: '{}' })
    await consul('kv put -flags 18446744073709551615 app/size 3')
    expect(await consul('kv export app')).toMatch(/"flags": 18446744073709551615,\s+"value": "Mw=="/)
    await consul('kv delete -recurse app')
    expect((await api.get('kv/app/size')).status).toBe(404)
  })

  test('consul lock - commands take turns, through two serving processes', { tags: ['consul'] }, async () => {
    await using a = await serveConsul(fixture.connectString)
    await using b = await serveConsul(fixture.connectString)
    await using folder = new TemporaryFolder()
    const journal = join(folder.path, 'journal')
    const script = 'echo in >> "$0"; sleep 0.2; echo out >> "$0"'
    const contenders = [a, b, a, b].map(api =>
      consulCommand(api, 'lock', '-shell=false', 'job', 'sh', '-c', script, journal),
    )
    expect(await Promise.all(contenders.map(({ ended }) => ended))).toMatchObject(Array(4).fill({ code: 0 }))
    expect(await readFile(journal, 'utf8')).toBe('in\nout\n'.repeat(4))
  })

  test(
    'consul lock - a holder that is cut off stops while its session still holds the lock',
    { tags: ['consul'] },
    async () => {
      await using proxy = await FaultProxy.start(fixture.server.endpoint)
      await using cutOff = await serveConsul(fixture.connectString.replace(/^[^/]+/, proxy.connectString))
      await using other = await serveConsul(fixture.connectString)
      await using holder = consulCommand(
        cutOff,
        'lock',
        '-verbose',
        '-monitor-retry=0',
        '-shell=false',
        'job',
        'sleep',
        '300',
      )
      await eventually(() => holder.stdout.includes('Starting handler') && cutOff.server.waitingQueries === 1)
      proxy.hold()
      try {
        await eventually(() => holder.stdout.includes('Child terminated'))
        expect((await other.get('kv/job/.lock')).json[0].Session).toBeDefined()
      } finally {
        proxy.heal()
      }
    },
  )

  test('traefik - routes to the instances that pass', { tags: ['traefik'] }, async () => {
    await using api = await serveConsul(fixture.connectString)
    await using one = await webServer('one')
    await using two = await webServer('two')
    await register(api, 'one', one.port)
    const port = await freePort()
    await using _traefik = run(program('traefik'), [
      '--global.checknewversion=false',
      '--global.sendanonymoususage=false',
      `--entrypoints.web.address=127.0.0.1:${port}`,
      `--providers.consulcatalog.endpoint.address=${api.address}`,
      '--providers.consulcatalog.watch=true',
      '--providers.providersthrottleduration=100ms',
    ])
    const ask = () =>
      new Promise<string>((resolve, reject) => {
        const options = { host: '127.0.0.1', port, headers: { Host: 'web' }, agent: false }
        get(options, response => resolve(text(response))).on('error', reject)
      })
    await eventually(async () => (await ask()) === 'one', { everyMs: 100 })
    await register(api, 'two', two.port)
    await api.put('agent/check/fail/service:one')
    await eventually(async () => (await ask()) === 'two' && (await ask()) === 'two', { everyMs: 100 })
    expect([await ask(), await ask(), await ask()]).toEqual(['two', 'two', 'two'])
  })

  test('prometheus - finds its targets with consul_sd_configs', { tags: ['prometheus'] }, async () => {
    await using api = await serveConsul(fixture.connectString)
    await using one = await webServer('')
    await using two = await webServer('')
    await using folder = new TemporaryFolder()
    await register(api, 'one', one.port)
    const discovery = { server: api.address, refresh_interval: '1s' }
    const config = { scrape_configs: [{ job_name: 'consul', consul_sd_configs: [discovery] }] }
    await writeFile(join(folder.path, 'prometheus.yml'), JSON.stringify(config))
    const address = `127.0.0.1:${await freePort()}`
    await using _prometheus = run(program('prometheus'), [`--web.listen-address=${address}`], {
      cwd: folder.path,
    })
    const targets = async () => {
      const { data } = await (await fetch(`http://${address}/api/v1/targets`)).json()
      return data.activeTargets.map(
        ({ discoveredLabels: labels }) =>
          `${labels.__meta_consul_service_metadata_own} ${labels.__address__}`,
      )
    }
    await eventually(async () => (await targets()).length > 0, { everyMs: 200 })
    expect(await targets()).toEqual([`one 127.0.0.1:${one.port}`])
    await register(api, 'two', two.port)
    await api.put('agent/service/deregister/one')
    await eventually(async () => (await targets()).join() === `two 127.0.0.1:${two.port}`, { everyMs: 200 })
  })
})
