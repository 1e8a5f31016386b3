import { join } from 'node:path'
import { inMemoryServer } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { serveConsul } from '../consul/support.ts'
import { BUILT, program, soon } from './support/programs.ts'

const BLOCKING = [
  { type: 'key', key: 'app/a' },
  { type: 'keyprefix', prefix: 'app/' },
  { type: 'services' },
  { type: 'nodes' },
  { type: 'service', service: 'web', filter: 'Service.Port != 0' },
  { type: 'checks', service: 'web' },
  { type: 'checks', state: 'critical' },
  { type: 'agent_service', service_id: 'web' },
].map(each => JSON.stringify(each))

const REFUSED = [{ type: 'event' }, { type: 'connect_roots' }, { type: 'connect_leaf', service: 'web' }].map(
  each => JSON.stringify(each),
)

test(
  "Consul's Go client - each kind of watch blocks until a change, or is refused",
  { tags: ['go'] },
  async () => {
    const server = await inMemoryServer()
    onTestFinished(() => server.close())
    await using consul = await serveConsul(server.connectString)
    await consul.put('agent/service/register', { Name: 'web', Port: 1 })
    const watches = program(join(BUILT, 'go/watches'), [...BLOCKING, ...REFUSED], {
      CONSUL_HTTP_ADDR: consul.address,
    })
    const outcomesOf = (watch: string) =>
      watches.stdout.split('\n').flatMap(line => (line.startsWith(watch) ? line.slice(watch.length + 1) : []))
    const allWaitAfter = (answers: number) =>
      soon(() => {
        expect(consul.server.waitingQueries).toBe(BLOCKING.length)
        for (const watch of BLOCKING) expect(outcomesOf(watch), watch).toEqual(Array(answers).fill('<nil>'))
        for (const watch of REFUSED) expect(outcomesOf(watch)[0], watch).toContain('501')
      })
    await allWaitAfter(1)
    await consul.put('agent/service/register', { Name: 'web', Port: 2, Check: { TTL: '1h' } })
    await consul.put('kv/app/a', '1')
    await allWaitAfter(2)
  },
)
