import { expect, test } from 'vitest'
import { soon } from './support/programs.ts'
import { answers, get, scene } from './support/scene.ts'

const NO_INSTANCE = expect.stringMatching(/No instances available|Service Instance cannot be null/)

test(
  'Spring Cloud - all three kinds call Node.js and each other with TLS, and avoid maintenance',
  { tags: ['java'] },
  async () => {
    const start = await scene()
    const services = Object.entries({
      orders: await start.spring('consul', 'orders'),
      billing: await start.spring('eureka', 'billing'),
      shipping: await start.spring('zookeeper', 'shipping'),
    })
    const allGet = async (name: string, expected: unknown) => {
      for (const [, caller] of services) await answers(`${caller}/call/${name}`, expected)
    }
    for (const [name, url] of services) {
      await answers(`${await start.node(name)}/call`, name)
      await allGet(name, name)
      for (const [, caller] of services)
        expect(JSON.parse(await get(`${caller}/facts/${name}`))).toMatchObject([url, { zone: 'eu' }])
    }
    await allGet('stock', 'stock')
    for (const [, caller] of services)
      expect(JSON.parse(await get(`${caller}/facts/stock`))[1]).toMatchObject({ version: '7' })
    for (const name of await start.registry.serviceNames()) {
      for (const isOn of [true, false]) {
        for (const id of await start.registry.instanceIds(name))
          await start.registry.setMaintenance(name, id, isOn)
        await allGet(name, isOn ? NO_INSTANCE : name)
      }
    }
  },
)

test(
  'gRPC - services in Go call Node.js and each other, and a failing one leaves',
  { tags: ['go'] },
  async () => {
    const start = await scene()
    const [plain, secure] = [await start.go('plain'), await start.go('secure', true)]
    await answers(`${plain}/rpc/secure?tls`, 'SERVING')
    await answers(`${secure}/rpc/plain`, 'SERVING')
    await answers(`${await start.node('plain')}/call`, 'plain')
    await answers(`${plain}/call/stock`, 'stock')
    expect(await get(`${plain}/local/secure-rpc`)).toBe('1')
    await get(`${secure}/fail`)
    await soon(async () =>
      expect(await start.registry.list('secure-rpc')).toMatchObject([{ isFailing: true }]),
    )
  },
)

test(
  'Spring Cloud and Go - they call each other, but no instance that fails its check',
  { tags: ['java', 'go'] },
  async () => {
    const start = await scene()
    const [go, spring] = [await start.go('prices'), await start.spring('zookeeper', 'shipping')]
    await answers(`${go}/call/shipping`, 'shipping')
    await answers(`${spring}/call/prices`, 'prices')
    await answers(`${spring}/facts/prices-rpc`, expect.stringContaining('"UP"'))
    await get(`${go}/fail`)
    await answers(`${spring}/call/prices-rpc`, NO_INSTANCE)
  },
)
