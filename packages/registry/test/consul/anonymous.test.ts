import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { consulFixture } from './consul-fixture.ts'

const tokens = { write: 'k3Jx9vQ2mW7pL5tR8zN4bY6c' }

test('consul - without a token, lists are empty and reveal nothing, and the log names the client once', async () => {
  const warnings: unknown[] = []
  const logger = {
    log: (level: string, _: string, fields?: object) => void (level === 'warn' && warnings.push(fields)),
  }
  const consul = await (await consulFixture())({ tokens, logger })
  await consul.put('agent/service/register', { Name: 'web', Check: { TTL: '1h' } })
  for (const [path, text, index] of [
    ['status/leader', '"conclave:8300"', 0],
    ['status/leader?token=', '"conclave:8300"', 0],
    ['catalog/services?dc=other', '{}', 1],
    ['health/checks/web', '[]', 1],
    ['health/service/web?passing', '[]', 1],
  ] as const) {
    expect(await consul.get(path, {})).toMatchObject({ status: 200, text, index })
    expect((await consul.get(path, { 'X-Consul-Token': 'wrong' })).status).toBe(403)
    expect((await consul.get(path, { origin: 'http://other.example' })).status).toBe(403)
  }
  expect(warnings).toEqual(
    ['status/leader', 'catalog/services', 'health/checks', 'health/service'].map(path => ({
      address: '127.0.0.1',
      request: `GET /v1/${path}`,
    })),
  )
  for (const path of ['agent/self', 'agent/service/web', 'catalog/datacenters', 'kv/a', 'session/list'])
    expect((await consul.get(path, {})).status).toBe(403)
  expect((await consul.put('agent/service/deregister/web', '', {})).status).toBe(403)
})

test('consul - a watch without a token blocks, ignores changes, and takes no place of other clients', async () => {
  const consul = await (await consulFixture())({ tokens, maxWaiting: 1 })
  const statuses: number[] = []
  const watches = [1, 2].map(async () =>
    statuses.push((await consul.get('catalog/services?index=1', {})).status),
  )
  await Promise.race(watches)
  const allowed = consul.get(`catalog/services?index=${(await consul.get('catalog/services')).index}`)
  await eventually(() => consul.server.waitingQueries === 1)
  await consul.put('agent/service/register', { Name: 'web' })
  expect([(await allowed).status, statuses]).toEqual([200, [429]])
  await consul.server.close()
  await Promise.all(watches)
  expect(statuses).toEqual([429, 200])
})
