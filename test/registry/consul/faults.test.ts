import { ApacheEnsemble, EmbeddedServerProcess, eventually } from '@conclave/testing'
import { test } from 'vitest'
import { BIN } from '../../support/conclave.ts'
import { consulApi, run } from './support.ts'

const TTL_MS = 10_000

/** ZooKeeper's servers, and the part of them without which there is no quorum. */
const SETUPS = [
  {
    name: 'the embedded server',
    tags: [],
    start: () => EmbeddedServerProcess.start().then(servers => ({ servers, majority: [servers] })),
  },
  {
    name: 'an ensemble',
    tags: ['apache-zookeeper'],
    start: () => ApacheEnsemble.start().then(servers => ({ servers, majority: servers.servers.slice(1) })),
  },
]

async function servingProcess(connectString: string) {
  const flags = ['--connect', connectString, '--consul', '0', '--json']
  const child = run(process.execPath, [BIN, 'services', 'serve', ...flags])
  const address: string = await child.line(line => JSON.parse(line).endpoints.consul)
  return { ...consulApi(Number(address.split(':')[1])), [Symbol.asyncDispose]: child[Symbol.asyncDispose] }
}

for (const { name, tags, start } of SETUPS) {
  test.concurrent(
    `consul - a lock outlasts its serving process and a long loss of the quorum, on ${name}`,
    { tags },
    async ({ expect }) => {
      const { servers, majority } = await start()
      await using _servers = servers
      await using doomed = await servingProcess(servers.connectString)
      await using api = await servingProcess(servers.connectString)
      await doomed.put('agent/service/register', { Name: 'web' })
      const { ID: holder } = (await doomed.put('session/create', { TTL: `${TTL_MS}ms` })).json
      expect((await doomed.put(`kv/lock?acquire=${holder}`, 'held')).json).toBe(true)
      await doomed[Symbol.asyncDispose]()
      expect((await api.get('kv/lock')).json[0].Session).toBe(holder)
      await eventually(async () => (await api.passing('web')).length === 1)
      expect((await api.put(`session/renew/${holder}`)).status).toBe(200)

      await Promise.all(majority.map(server => server.kill()))
      await eventually(async () => (await api.get('status/leader')).json === '')
      for (const path of ['kv/lock', 'health/service/web', 'session/list']) {
        const { json, headers } = await api.get(path)
        expect([json.length, headers.get('x-consul-knownleader')], path).toEqual([1, 'false'])
      }
      const refused = await Promise.all([
        api.put('kv/lost', 'v'),
        api.put(`session/renew/${holder}`),
        api.put('agent/service/register', { Name: 'lost' }),
        api.get('kv/lock?consistent'),
        api.get('health/service/web?consistent'),
      ])
      for (const reply of refused)
        expect(reply).toMatchObject({ status: 500, text: expect.stringContaining('quorum') })
      const outageMs = async () => Number((await api.get('kv/lock')).headers.get('x-consul-lastcontact'))
      await eventually(async () => (await outageMs()) > 2 * TTL_MS, { everyMs: 200 })

      await Promise.all(majority.map(server => server.restart()))
      await eventually(async () => (await api.get('status/leader')).json !== '')
      // A wrong expiry would come with the first confirmations of the quorum, and would end this query.
      const index = (await api.get('kv/lock')).headers.get('x-consul-index')
      expect((await api.get(`kv/lock?consistent&index=${index}&wait=2s`)).json[0].Session).toBe(holder)
      expect((await api.put(`session/renew/${holder}`)).status).toBe(200)
      expect((await api.get('kv/?keys')).json).toEqual(['lock'])
    },
  )
}
