import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { consulFixture } from './consul-fixture.ts'

test('consul - a watch of one instance blocks on its hash until the instance changes or goes', async () => {
  const consul = await (await consulFixture())()
  const register = (Port: number) =>
    consul.put('agent/service/register', { Name: 'web', Port, Check: { TTL: '1h' } })
  const watchDuring = async (change: () => Promise<unknown>) => {
    const { json, headers } = await consul.get('agent/service/web?hash=outdated')
    expect(headers.get('x-consul-contenthash')).toBe(json.ContentHash)
    const watch = consul.get(`agent/service/web?hash=${json.ContentHash}`)
    await eventually(() => consul.server.waitingQueries === 1)
    await consul.put('agent/check/pass/service:web')
    await change()
    return watch
  }
  await register(1)
  expect((await watchDuring(() => register(2))).json.Port).toBe(2)
  expect((await watchDuring(() => consul.put('agent/service/deregister/web'))).status).toBe(404)
})
