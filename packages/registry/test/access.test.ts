// @module-tag linux

import { get } from 'node:http'
import { Socket } from 'node:net'
import { nodeClock } from '@conclave/core'
import { expect, test } from 'vitest'
import { WaitingRoom } from '../src/http/waiting-room.ts'
import { checkRegistryOptions } from '../src/registry-options.ts'
import { serving } from './serving.ts'

const BODY = { instance: { hostName: 'a' } }
const basic = (token: string) => ({ authorization: `Basic ${btoa(`anybody:${token}`)}` })

test('access - without a token, other users may look up services but not change them', async () => {
  const { eureka, server } = await serving({ admitOwner: false })
  expect((await eureka('GET', 'apps')).status).toBe(200)
  expect((await eureka('POST', 'apps/WEB', BODY)).status).toBe(401)
  expect((await eureka('POST', 'apps/WEB', BODY, basic(server.token))).status).toBe(204)
})

test('access - with tokens, every request needs one, also from the owner', async () => {
  const tokens = { read: 'Hn5cR8tYw2LqZ7vKx4MbP9dS', write: 'Jq7xT2mWv9KpL4zRb8NcY5hD:x' }
  const { eureka } = await serving({ tokens })
  const statuses = async (headers: Record<string, string>) => [
    (await eureka('GET', 'apps', undefined, headers)).status,
    (await eureka('POST', 'apps/WEB', BODY, headers)).status,
  ]
  expect(await statuses({})).toEqual([401, 401])
  expect(await statuses(basic('wrong'))).toEqual([401, 401])
  expect(await statuses({ authorization: `Bearer ${tokens.read}` })).toEqual([200, 403])
  expect(await statuses(basic(tokens.write))).toEqual([200, 204])
})

test('access - pages of other sites get nothing', async () => {
  const { urlOf } = await serving()
  const statusWith = (headers: Record<string, string>) =>
    new Promise(resolve =>
      get(`${urlOf('prometheus')}/targets`, { headers }, answer => resolve(answer.resume().statusCode)),
    )
  expect(await statusWith({})).toBe(200)
  expect(await statusWith({ origin: 'http://other.example' })).toBe(403)
  expect(await statusWith({ host: 'other.example' })).toBe(403)
})

test('access - a read-only server refuses the owner, too', async () => {
  const { eureka } = await serving({ readOnly: true })
  expect(await (await eureka('POST', 'apps/WEB', BODY)).text()).toContain('read-only')
})

test('limits - bodies and instances', async () => {
  const { eureka } = await serving({ maxBodyBytes: 100, maxInstances: 1 })
  expect((await eureka('POST', 'apps/WEB', ' '.repeat(1 << 20))).status).toBe(413)
  expect((await eureka('POST', 'apps/WEB', BODY)).status).toBe(204)
  const full = await eureka('POST', 'apps/DB', BODY)
  expect([full.status, await full.text()]).toEqual([429, 'the registry has its maximum of 1 instances'])
})

test('limits - a query that has ended leaves room for the next', async () => {
  const room = new WaitingRoom(nodeClock, 1)
  const [first, second] = [new Socket(), new Socket()]
  let subscribers = 0
  const subscribe = () => (subscribers++, () => void subscribers--)
  const waiting = room.hold(first, 600_000, subscribe)
  await expect(room.hold(second, 600_000, subscribe)).rejects.toMatchObject({ status: 429 })
  first.destroy()
  await waiting
  await room.hold(second, 1, subscribe)
  expect([room.size, subscribers]).toEqual([0, 0])
})

test.each([
  [{}, 'at least one protocol'],
  [{ eureka: 0, host: '0.0.0.0' }, 'needs a token'],
  [{ dns: 70_000 }, 'the port of dns'],
  [{ dns: 0, allowChecks: ['intranet'] }, 'cannot be limited to "intranet"'],
  [{ dns: 0, datacenter: 'a.b' }, 'cannot be a data centre'],
])('options - %j are refused', (options, message) => {
  expect(() => checkRegistryOptions(options)).toThrow(message)
})
