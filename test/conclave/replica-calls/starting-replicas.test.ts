// Replicas that register before they pass `--check`.

import { createServer } from 'node:http'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import { type Stage, printed, test } from '../../support/stage.ts'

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

test('starting replica - gets the POST of a fetchAll', async ({ stage }) => {
  const { service, up } = await startWarming(stage)
  await service.fetchAll('/invalidate', POST)
  await printed(up, '1 POST /invalidate')
})

test('starting replica - gets that POST from a script that exits at once', async ({ stage }) => {
  const { up } = await startWarming(stage)
  stage.script(
    `await (await conclave.connectCluster()).service('shop').fetchAll('/invalidate', { method: 'POST' }); process.exit()`,
  )
  await printed(up, '1 POST /invalidate')
})

test('starting replica - gets awaited writes in order', async ({ stage }) => {
  const { service, up } = await startWarming(stage)
  for (const price of '012345') await service.fetchAll(`/${price}`, { method: 'PUT' })
  const prices = () => (up.stdout + up.stderr).match(/(?<=1 PUT \/)\d/g)
  await eventually(() => prices()?.length === 6)
  expect(prices()).toEqual('012345'.split(''))
})

test(
  'fetchAll - an unready replica gets each write once, and no part in the result',
  { tags: ['ci'] },
  async ({ stage }) => {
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

test('fetchAll - leaves out a replica that also fails the check of register', async ({ stage }) => {
  const { service } = await startWarming(
    stage,
    "health: { intervalMs: 50, check: () => replica === '0' || existsSync('fit') }",
  )
  const ask = (): Promise<unknown[]> => service.fetchAll('/', { includeUnready: true })
  expect(await ask()).toHaveLength(1)
  stage.write('fit')
  await eventually(async () => (await ask()).length === 2)
})

test('starting replica - sees itself listed, so a restart that waits for that succeeds', async ({
  stage,
}) => {
  await startShop(
    stage,
    `[await registry.list('shop'), cache.current, provider.current].every(hasSelf) &&
      (await registry.instanceIds('shop')).includes(id) &&
      hasSelf((await shop.fetchAll('/', { includeUnready: true })).map(({ instance }) => instance))`,
  )
  expect((await stage.conclave('restart --trial 0').ended).code).toEqual(0)
})

test("fetchAll - a starting replica's write reaches that replica in the background", async ({ stage }) => {
  const { cluster, up } = await startShop(
    stage,
    "replica === '0' || !console.log('responses:', String((await shop.fetchAll('/hang', { method: 'POST' })).length))",
  )
  await cluster.scale(2)
  await printed(up, 'responses: 1')
  await printed(up, '1 POST /hang')
})

test('register - a starting replica fetches only from ready replicas', async ({ stage }) => {
  const { cluster, up } = await startShop(stage, "replica === '0' || !(await shop.fetch('/copy'))")
  await cluster.scale(2)
  await eventually(() => up.stdout.split('/copy').length > 4)
  expect(up.stdout).not.toContain('1 GET /copy')
})

test('register - with listWhileStarting, other processes see a replica before it passes its check', async ({
  stage,
}) => {
  const { cluster } = await startWarming(stage, 'listWhileStarting: true')
  expect((await cluster.zk.getChildren('/services/shop')).children).toHaveLength(2)
})

/** A second replica runs `warmUp`, and answers no request before that has finished. Returns the result of `warmUp`. */
async function warmUpBesidePeer(stage: Stage, warmUp: string, options: string = '{}'): Promise<unknown> {
  await stage.server()
  stage.write(
    'app.js',
    `import { createServer } from 'node:http'
    import { connectCluster } from 'conclave'
    const replica = process.env.CONCLAVE_COPY
    const shop = (await connectCluster({ closeOnSignal: true })).service('shop', ${options})
    let onWarm
    const warm = new Promise(resolve => (onWarm = resolve))
    const server = createServer((request, response) => warm.then(() => response.end('cache of ' + replica)))
    await shop.register(server.listen(process.env.PORT, '127.0.0.1'), { noticeMs: 0, tags: ['zone-' + replica] })
    const texts = async init =>
      Promise.all((await shop.fetchAll('/cache', { timeoutMs: 5_000, ...init })).map(({ response }) => response?.text() ?? 'none'))
    if (replica === '1') console.log(JSON.stringify(await ${warmUp}), 'is the result')
    onWarm()`,
  )
  const up = stage.conclave('up -n 1 --check http://127.0.0.1:$PORT/ --check-interval 500ms -- node app.js')
  await printed(up, 'Ctrl-C ends it')
  await (await stage.connect()).scale(2)
  await printed(up, 'is the result')
  return JSON.parse(/(\[.*\]) is the result/.exec(up.stdout)![1]!)
}

test("starting replica - reads its peers' cache without waiting for itself", async ({ stage }) => {
  expect(await warmUpBesidePeer(stage, 'texts()')).toEqual(['cache of 0'])
})

test('starting replica - writes to its peers without waiting for itself', async ({ stage }) => {
  expect(await warmUpBesidePeer(stage, "texts({ method: 'POST' })")).toEqual(['cache of 0'])
})

test('starting replica - finds no peer if none has its tag', async ({ stage }) => {
  expect(await warmUpBesidePeer(stage, 'texts()', "{ tags: ['zone-1'] }")).toEqual([])
})

test('starting replica - is in the result of its own fetchAll only with includeUnready', async ({
  stage,
}) => {
  await stage.server()
  const peer = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  await (await stage.connect()).service('shop').register(peer, { noticeMs: 0 })
  stage.write(
    'app.js',
    `import { createServer } from 'node:http'
      import { connectCluster, ServiceRegistry } from 'conclave'
      const cluster = await connectCluster({ closeOnSignal: true })
      const shop = cluster.service('shop')
      const server = createServer((request, response) => response.writeHead(503).end())
      await shop.register(server.listen(process.env.PORT, '127.0.0.1'), { noticeMs: 0 })
      const lists = [await shop.fetchAll('/'), await shop.fetchAll('/', { includeUnready: true }), await new ServiceRegistry(cluster.zk, '/services').list('shop')]
      console.log(lists.map(({ length }) => length).join(' '), 'instances')`,
  )
  const up = stage.conclave('up -n 1 --check http://127.0.0.1:$PORT/ -- node app.js')
  await printed(up, ' instances')
  expect(/(\d \d \d) instances/.exec(up.stdout)![1]).toEqual('1 2 2')
})
