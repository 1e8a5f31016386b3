// @module-tag ci

import { renameSync, symlinkSync } from 'node:fs'
import { readShardSummaries } from '@conclave/discovery'
import { eventually } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { useScenes } from './scene.ts'

const open = useScenes()
const COUNT = 8
/** One key of each shard. */
const KEYS = '01234567'.split('')

/** Writes a line to `loads` for each load. Shard 3 is corrupt while the file `corrupt` exists. */
const rooms = (version: string, load = ''): string => `
import { appendFileSync, existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'
const rooms = (await connectCluster({ closeOnSignal: true })).service(process.env.CONCLAVE_CLUSTER)
const shards = rooms.shards(${COUNT}, ({ shard }) => {
  if (shard === 3 && existsSync(new URL('../corrupt', import.meta.url))) throw new RangeError('corrupt')
  ${load}
  appendFileSync(new URL('../loads', import.meta.url), '${version} ' + shard + '\\n')
  return '${version}'
})
const server = createServer((request, response) =>
  shards.asOwner(request.url.slice(1), ({ state }) => state).then(
    body => response.end(body),
    error => response.writeHead(error.statusCode, error.headers).end(),
  ),
)
await rooms.register(server.listen(process.env.PORT, '127.0.0.1'), { noticeMs: 200 })
await Promise.all([shards.serve(), rooms.lead()])`

async function start(flags: string, files: Record<string, string> = {}) {
  const scene = await open({
    'v1/app.mjs': rooms('one'),
    'v2/app.mjs': rooms('two'),
    'bad/app.mjs': rooms(
      'bad',
      "if (shard === 5) throw Object.assign(new Error('secret'), { code: 'BOOM' })",
    ),
    ...files,
  })
  vi.stubEnv('XDG_DATA_HOME', scene.path('data'))
  onTestFinished(() => void vi.unstubAllEnvs())
  const link = (release: string): void => {
    symlinkSync(scene.path(release), scene.path('next'))
    renameSync(scene.path('next'), scene.path('current'))
  }
  const summary = async () =>
    (await readShardSummaries(scene.cluster.zk)).find(({ service }) => service === scene.name)
  const ask = async (key: string) =>
    (await scene.cluster.service(scene.name).fetchOwner(key, `/${key}`, { method: 'POST' })).text()
  link('v1')
  scene.conclave(`up --name web -n 2 ${flags} -- node app.mjs`, { cwd: 'current' })
  await scene.untilUp(2)
  await eventually(async () =>
    expect((await summary())!.replicas.map(({ shards }) => shards >= 3)).toEqual([true, true]),
  )
  return {
    ...scene,
    summary,
    versions: async () => [...new Set(await Promise.all(KEYS.map(ask)))],
    async deploy(release: string) {
      link(release)
      const command = scene.conclave('restart --name web --trial 0')
      return { code: (await command.ended).code, text: command.stderr }
    },
  }
}

test('shards - a restart moves each shard once, and a release that cannot load one is rolled back', async () => {
  const { deploy, versions, lines } = await start('--rollback')
  let isOver = false
  const calling = (async () => {
    while (!isOver) for (const version of await versions()) expect(version).toMatch(/^(one|two|bad)$/)
  })()
  expect(await deploy('v2')).toMatchObject({ code: 0 })
  expect(lines('loads').filter(line => line.startsWith('two'))).toHaveLength(COUNT)
  const { code, text } = await deploy('bad')
  expect([code, text]).toEqual([
    1,
    expect.stringMatching(/the load of shard 5 has thrown Error \(BOOM\)\. Now 2 replicas run v2 /),
  ])
  isOver = true
  await calling
  expect(await versions()).toEqual(['two'])
})

test('shards - a shard that is already corrupt does not stop a restart', async () => {
  const { deploy, summary, lines } = await start('--rollback', { corrupt: '' })
  await eventually(async () => (await summary())!.ownerless === 1)
  expect(await deploy('v2')).toMatchObject({ code: 0 })
  expect(lines('loads').filter(line => line.startsWith('two'))).toHaveLength(COUNT - 1)
})

test('shards - without an overlap, a release that cannot load them is rolled back too', async () => {
  const { deploy, versions } = await start('--rollback --no-overlap')
  expect(await deploy('bad')).toMatchObject({ code: 1, text: expect.stringContaining('shard 5') })
  expect(await versions()).toEqual(['one'])
})

test('shards - without an overlap, a release that loads no shard costs one replica', async () => {
  const files = { 'broken/app.mjs': rooms('broken', "throw new Error('broken')") }
  const { deploy, versions } = await start('--no-rollback --no-overlap', files)
  for (let attempt = 0; attempt < 2; attempt++) {
    expect(await deploy('broken')).toMatchObject({ code: 1, text: expect.stringContaining('has thrown') })
    expect(await versions()).toEqual(['one'])
  }
  expect(await deploy('v2')).toMatchObject({ code: 0 })
  expect(await versions()).toEqual(['two'])
})

test('shards - a restart with another count names both counts', async () => {
  const { deploy } = await start('--rollback', {
    'more/app.mjs': rooms('more').replace(`shards(${COUNT}`, 'shards(9'),
  })
  expect(await deploy('more')).toMatchObject({
    code: 1,
    text: expect.stringContaining('has 8 shards, not 9'),
  })
})

test('shards - those of a stopped program are no problem, but those of a lost one are', async () => {
  const { conclave, summary, versions, name, cluster } = await start('--rollback')
  const run = async (words: string) => {
    const command = conclave(words)
    expect((await command.ended).code, command.stderr).toBe(0)
    return command.stdout
  }
  const problems = async () =>
    JSON.parse(await run('status --json')).serviceProblems?.filter(({ service }) => service === name) ?? []
  await run('stop web')
  expect([await summary(), await problems()]).toMatchObject([{ ownerless: 0, replicas: [] }, []])
  await run('start web')
  expect(await versions()).toEqual(['one'])
  process.kill((await cluster.status()).agents[0]!.pid, 'SIGTERM')
  await eventually(async () => (await summary())!.ownerless === COUNT)
  expect(await problems()).toHaveLength(1)
})

/** One replica with 32 shards, whose loads and check share a pool of ten. The file `leak` makes new replicas keep their connections. */
const pooled = (loadMs: number): string => `
import { appendFileSync, existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectCluster } from 'conclave'
const [waiting, leaks] = [[], existsSync('leak')]
let free = 10
const acquire = async () => free-- > 0 || new Promise(resolve => waiting.push(resolve))
const release = () => void (free++, waiting.shift()?.())
const rooms = (await connectCluster({ closeOnSignal: true, drainTimeoutMs: 1_000 })).service(process.env.CONCLAVE_CLUSTER)
const shards = rooms.shards(32, async () => {
  await acquire()
  await sleep(existsSync('slow') ? ${loadMs} : 0)
  if (!leaks) release()
  appendFileSync('loads', process.pid + '\\n')
})
const server = createServer((request, response) =>
  shards.asOwner(request.url.slice(1), () => String(process.pid)).then(
    body => response.end(body),
    error => response.writeHead(error.statusCode, error.headers).end(),
  ),
)
const health = { check: () => acquire().then(release), intervalMs: 200, timeoutMs: 200 }
await rooms.register(server.listen(process.env.PORT, '127.0.0.1'), { noticeMs: 200, health })
await shards.serve()`

async function startPooled(loadMs: number, flags: string, options = {}) {
  const scene = await open({ 'app.mjs': pooled(loadMs) })
  scene.conclave(`up --name web -n 1 ${flags} -- node app.mjs`, options)
  const [first] = await scene.untilUp(1)
  await eventually(() => scene.lines('loads').length === 32)
  const ask = async (key: number) =>
    (await scene.cluster.service(scene.name).fetchOwner(`${key}`, `/${key}`, { method: 'POST' })).text()
  return {
    ...scene,
    firstPid: first!.pid,
    owners: async () =>
      [...new Set(await Promise.all(Array.from({ length: 200 }, (_, key) => ask(key))))].map(Number),
    async restart(marker: string) {
      scene.write(marker, '')
      const command = scene.conclave('restart --name web --trial 0')
      return { code: (await command.ended).code, text: command.stderr }
    },
  }
}

const LONG = { tags: ['full'], timeout: 180_000 }

test('shards - a release whose loads leak their connections fails its restart', LONG, async () => {
  const { restart, owners, firstPid } = await startPooled(0, '--start-timeout 20s')
  expect(await restart('leak')).toMatchObject({
    code: 1,
    text: expect.stringContaining('the new replica 0 has failed'),
  })
  expect(await owners()).toEqual([firstPid])
})

test('shards - loads that make progress may take longer than the start timeout', LONG, async () => {
  const { restart, owners, firstPid, lines } = await startPooled(4_000, '--start-timeout 12s')
  expect(await restart('slow')).toMatchObject({ code: 0 })
  expect([await owners(), lines('loads').length]).toEqual([[expect.not.toBeOneOf([firstPid])], 64])
})
