// 0.7.0 programs that register before they pass `--check`.

import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { printed, programsOf, Stage } from '../stage.ts'

const program = programsOf('0.7.0')
const POST = { method: 'POST' }

/** Logs each call, and passes its check once `isWarm` holds. Replica 1 hangs at `/hang` and fails at `/fail`. */
const shop = (isWarm: string, options: string): string => `
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout } from 'node:timers/promises'
import { connectCluster, ServiceRegistry } from 'conclave'
const replica = process.env.CONCLAVE_COPY
let health = 503
const server = createServer(({ method, url }, response) => {
  if (url === '/health') return response.writeHead(health).end()
  console.log(replica, method, url)
  if (replica + url !== '1/hang') response.writeHead(replica + url === '1/fail' ? 500 : 200).end()
}).listen(process.env.PORT, '127.0.0.1')
const cluster = await connectCluster({ closeOnSignal: true })
const [shop, registry] = [cluster.service('shop'), new ServiceRegistry(cluster.zk, '/services')]
const [cache, provider] = [registry.instances('shop'), registry.provider('shop')]
await Promise.all([cache.start(), provider.start()])
const { id } = (await shop.register(server, { noticeMs: 0, ${options} })).instance
const hasSelf = instances => instances.some(instance => instance.id === id)
console.log(replica, 'registered')
while (!(${isWarm})) await setTimeout(50)
health = 200`

async function startShop(stage: Stage, isWarm: string, options: string = '') {
  await stage.server()
  const warnings: unknown[] = []
  const cluster = await stage.connect({
    logger: { log: (level, _, fields) => level === 'warn' && warnings.push(fields) },
  })
  stage.write('app.js', shop(isWarm, options))
  const up = stage.conclave(
    'up -n 1 --check http://127.0.0.1:$PORT/health --check-interval 500ms -- node app.js',
  )
  await printed(up, 'Ctrl-C ends it')
  return { cluster, up, warnings, service: cluster.service('shop') }
}

/** Replica 0 is ready, and replica 1 waits for the file `warm`. */
async function startWarming(stage: Stage, options?: string) {
  const started = await startShop(stage, "replica === '0' || existsSync('warm')", options)
  await started.cluster.scale(2)
  await printed(started.up, '1 registered')
  return started
}

program(
  'invalidates the cache of a replica that has not passed its check',
  { both: undefined },
  async stage => {
    const { service, up } = await startWarming(stage)
    await service.fetchAll('/invalidate', POST)
    await printed(up, '1 POST /invalidate')
  },
)

program('invalidates that cache from a script that exits at once', { both: undefined }, async stage => {
  const { up } = await startWarming(stage)
  stage.script(
    `await (await conclave.connectCluster()).service('shop').fetchAll('/invalidate', { method: 'POST' }); process.exit()`,
  )
  await printed(up, '1 POST /invalidate')
})

program('sends awaited writes to that replica in order', { both: '012345'.split('') }, async stage => {
  const { service, up } = await startWarming(stage)
  for (const price of '012345') await service.fetchAll(`/${price}`, { method: 'PUT' })
  const prices = () => (up.stdout + up.stderr).match(/(?<=1 PUT \/)\d/g)
  await eventually(() => prices()?.length === 6)
  return prices()
})

test(
  'fetchAll - an unready replica gets each write once, and no part in the result',
  { tags: ['ci'] },
  async () => {
    await using stage = new Stage()
    const { cluster, service, up, warnings } = await startWarming(stage)
    const count = async (path: string, init = {}): Promise<number> =>
      (await service.fetchAll(path, init)).length
    expect((await cluster.zk.getChildren('/services/shop')).children).toHaveLength(1)
    await Promise.all([1, 2].map(() => service.fetch('/avoided', POST)))
    expect([
      await count('/avoided'),
      await count('/avoided', { ...POST, includeUnready: false }),
      await count('/hang', { ...POST, timeoutMs: 3_600_000 }),
      await count('/fail', POST),
      await count('/asked', { includeUnready: true }),
    ]).toEqual([1, 1, 1, 1, 2])
    await eventually(() => expect(warnings).toMatchObject([{ service: 'shop', reason: 'status 500' }]))
    await expect(count('/', { includeUnready: 'yes' })).rejects.toThrow(
      'includeUnready must be true or false',
    )

    stage.write('warm')
    let writes = 1
    while ((await count('/write', POST)) === 1) writes++
    await eventually(() => expect(up.stdout.match(/1 POST \/write/g)).toHaveLength(writes))
    expect(up.stdout).not.toMatch(/1 \w+ \/avoided/)
  },
)

test('fetchAll - leaves out a replica that also fails the check of register', async () => {
  await using stage = new Stage()
  const { service } = await startWarming(
    stage,
    "health: { intervalMs: 50, check: () => replica === '0' || existsSync('fit') }",
  )
  const ask = (): Promise<unknown[]> => service.fetchAll('/', { includeUnready: true })
  expect(await ask()).toHaveLength(1)
  stage.write('fit')
  await eventually(async () => (await ask()).length === 2)
})

program('restarts although it waits to see itself listed', { both: 0 }, async stage => {
  await startShop(
    stage,
    `[await registry.list('shop'), cache.current, provider.current].every(hasSelf) &&
      (await registry.instanceIds('shop')).includes(id) &&
      hasSelf((await shop.fetchAll('/', { includeUnready: true })).map(({ instance }) => instance))`,
  )
  return (await stage.conclave('restart --trial 0').ended).code
})

test("fetchAll - a starting replica's write reaches that replica in the background", async () => {
  await using stage = new Stage()
  const { cluster, up } = await startShop(
    stage,
    "replica === '0' || !console.log('responses:', String((await shop.fetchAll('/hang', { method: 'POST' })).length))",
  )
  await cluster.scale(2)
  await printed(up, 'responses: 1')
  await printed(up, '1 POST /hang')
})

test('register - a starting replica fetches only from ready replicas', async () => {
  await using stage = new Stage()
  const { cluster, up } = await startShop(stage, "replica === '0' || !(await shop.fetch('/copy'))")
  await cluster.scale(2)
  await eventually(() => up.stdout.split('/copy').length > 4)
  expect(up.stdout).not.toContain('1 GET /copy')
})

test('register - with listWhileStarting, other processes see a replica before it passes its check', async () => {
  await using stage = new Stage()
  const { cluster } = await startWarming(stage, 'listWhileStarting: true')
  expect((await cluster.zk.getChildren('/services/shop')).children).toHaveLength(2)
})
