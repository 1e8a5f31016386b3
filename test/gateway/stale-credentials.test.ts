// Clients and proxies that send credentials which Conclave has not issued.

import { freePort } from '@conclave/testing'
import { expect } from 'vitest'
import { type Stage, printed, statusOf, test } from '../support/stage.ts'

const STALE = ['Bearer', 'Basic b2xkOnNlY3JldA==', 'Negotiate abc', 'Bearer old']
const statusesOf = (url: string) =>
  Promise.all(STALE.map(authorization => statusOf(url, { headers: { authorization } })))

async function askRegistry(stage: Stage, env = {}): Promise<number[]> {
  await stage.server()
  const ports = [await freePort(), await freePort()]
  await printed(
    stage.conclave(`services serve --consul ${ports[0]} --eureka ${ports[1]} --json`, env),
    String(ports[1]),
  )
  const [consul, eureka] = ports.map(port => `http://127.0.0.1:${port}`)
  return [
    await statusOf(`${consul}/v1/catalog/services?token=old`),
    await statusOf(`${consul}/v1/kv/a`, { method: 'PUT', body: '1', headers: { 'x-consul-token': 'old' } }),
    ...(await statusesOf(`${eureka}/eureka/apps`)),
  ]
}

test('stale credentials - a registry without tokens ignores them', async ({ stage }) => {
  expect(await askRegistry(stage)).toEqual(Array(6).fill(200))
})

test('stale credentials - a registry with a token refuses them', async ({ stage }) => {
  expect(await askRegistry(stage, { CONCLAVE_REGISTRY_TOKEN: 'k7Qp2vXw9LmZ4rT8bNc3YhGd' })).toEqual([
    403, 403, 401, 401, 401, 401,
  ])
})

test('stale credentials - a dashboard without tokens ignores them', async ({ stage }) => {
  await stage.server()
  const port = await freePort()
  await printed(stage.conclave(`dashboard --port ${port}`), 'http://')
  expect([
    ...(await statusesOf(`http://127.0.0.1:${port}/api/v1/cluster`)),
    await statusOf(`http://127.0.0.1:${port}/?token=old`),
  ]).toEqual([200, 200, 200, 200, 303])
})

test("stale credentials - a hub's dashboard refuses only an unknown bearer token", async ({ stage }) => {
  expect(await statusesOf(`${(await stage.hub()).api}/queues`)).toEqual([200, 200, 200, 401])
})
