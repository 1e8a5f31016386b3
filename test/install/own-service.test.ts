// Follows docs/guides/own-service.md with the tarball, under steady requests.

import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { ApacheZooKeeper, eventually } from '@conclave/testing'
import { connectCluster, defaultDataFolder } from 'conclave'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { SteadyLoad } from '../../bench/service/steady-load.ts'
import { startHubProcess } from '../../bench/support/hub-process.ts'
import { readText, root } from '../architecture/repository.ts'
import { Project, tsc } from './project.ts'

const GUIDE = readText('docs/guides/own-service.md')
const APP = readText('examples/shop/app.ts')
const POST = { method: 'POST' }
const PATIENT = { timeoutMs: 120_000, everyMs: 50 }

/** The example with a journal, and with routes that stay open. All replicas write to one pipe, so its lines are in time order. */
const OBSERVED_APP = APP.replace(
  'await app.listen',
  `const asLeader = shop.asLeader.bind(shop)
shop.asLeader = work => asLeader(async lease => {
  console.log('request in term ' + lease.fencingToken)
  try { return await work(lease) } finally { console.log('request in term ' + lease.fencingToken) }
})
process.on('exit', code => console.log('exit code ' + code))
app.post('/ordinary', () => 'ok')
app.get('/role', () => asLeader(() => 'leader').catch(() => 'follower'))
app.post('/freeze', () => asLeader(({ fencingToken }) => process.kill(process.pid, 'SIGSTOP') && console.log('resumed with token ' + fencingToken)))
app.get('/events', (_, reply) => void reply.hijack().raw.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\\n\\n'))
await app.listen`,
)

const installed = new Project()
beforeAll(async () => {
  cpSync(join(root, 'examples/shop'), installed.folder, { recursive: true })
  await installed.install('--ignore-scripts', await installed.pack())
}, 900_000)
afterAll(() => installed[Symbol.asyncDispose]())

async function startShop(project: Project, connect: string | undefined) {
  Object.assign(project.env, connect && { CONCLAVE_CONNECT: connect })
  cpSync(installed.folder, project.folder, { recursive: true, verbatimSymlinks: true })
  project.write({ 'app.ts': OBSERVED_APP })
  const words = (line: string, ...more: string[]): string[] => {
    expect(GUIDE).toContain(`conclave ${line}`)
    return [join(project.folder, 'node_modules/.bin/conclave'), ...line.split(' '), ...more]
  }
  const up = project.start(words('up -n 3 -- node --import tsx app.ts'))
  // `stdout` keeps only the end of a long output.
  let journal = ''
  up.line(line => void (journal += `${line}\n`)).catch(() => {})
  const numbers = (pattern: RegExp) => [...journal.matchAll(pattern)].map(match => Number(match[1]))
  const leaders = () => numbers(/^(\d+) leads/gm)
  await eventually(() => expect(leaders(), up.stderr).toHaveLength(1), PATIENT)
  const cluster = await connectCluster({
    connect: connect ?? `embedded:${defaultDataFolder(project.folder, project.env)}`,
  })
  const untilReplicas = (count: number) =>
    eventually(async () => (await cluster.zk.exists('/elections/shop'))?.numChildren === count, PATIENT)
  await untilReplicas(3)
  const service = cluster.service('shop')
  const load = (path = '/search/tea') =>
    new SteadyLoad(() => service.fetch(path, POST), { callers: 3, pauseMs: 50 })
  return {
    up,
    words,
    numbers,
    leaders,
    service,
    load,
    untilReplicas,
    [Symbol.asyncDispose]: () => cluster.close(),
  }
}

async function untilMoreCalls({ calls }: SteadyLoad) {
  const { length } = calls
  await eventually(() => calls.length > length + 15, PATIENT)
}

test('own service - the guide shows the whole example, which is strict TypeScript of at most 40 lines', async () => {
  for (const text of [APP, readText('examples/shop/client.ts')]) expect(GUIDE).toContain(text)
  expect(APP.split('\n').length).toBeLessThanOrEqual(40)
  await installed.run([process.execPath, tsc])
})

test(
  'own service - through a hub, it survives restarts, a kill, a freeze and a restart of the hub',
  { timeout: 600_000 },
  async () => {
    await using hub = await startHubProcess([], root)
    await using project = new Project()
    await using shop = await startShop(project, hub.connectString)
    const { service, leaders, numbers } = shop

    await using restarts = shop.load()
    for (let round = 1; round <= 3; round++) {
      const events = (
        await service.fetchLeader('/events', { headers: { accept: 'text/event-stream' } })
      ).text()
      await project.run(shop.words('restart', '--trial', '200ms', '--connect', hub.operatorUrl))
      expect(await events).toBe('data: 1\n\n')
      await untilMoreCalls(restarts)
      expect(leaders()).toHaveLength(1 + round)
    }
    expect(await restarts.stop()).toEqual([])
    expect(numbers(/^exit code (\d+)/gm)).toEqual(Array(9).fill(0))
    const terms = numbers(/ in term (\d+)$/gm)
    expect(terms).toEqual(terms.toSorted((a, b) => a - b))
    await eventually(() => expect(numbers(/searched for tea/g)).toHaveLength(restarts.calls.length))

    await using kill = shop.load()
    await untilMoreCalls(kill)
    const killed = leaders().at(-1)!
    process.kill(killed, 'SIGKILL')
    // The sockets stay open until the last thread has ended, and only then can the agent reap the process.
    await eventually(() => !existsSync(`/proc/${killed}`))
    const deadAtMs = performance.now()
    await untilMoreCalls(kill)
    expect((await kill.stop()).filter(({ sentAtMs }) => sentAtMs > deadAtMs)).toEqual([])
    await shop.untilReplicas(3)

    const frozen = leaders().at(-1)!
    await expect(service.fetchLeader('/freeze', { ...POST, timeoutMs: 120_000 })).rejects.toMatchObject({
      code: 'SERVICE_UNAVAILABLE',
      outcome: 'unknown',
      message: expect.stringContaining('lost before it answered'),
    })
    await eventually(() => leaders().at(-1) !== frozen, PATIENT)
    await eventually(async () => (await service.fetchAll('/version')).length === 2)
    await using freeze = shop.load()
    await untilMoreCalls(freeze)
    process.kill(frozen, 'SIGCONT')
    const lateTerm = await eventually(() => numbers(/^resumed with token (\d+)$/gm)[0], PATIENT)
    expect(lateTerm).toBeLessThan(Number(JSON.parse(freeze.calls[0]!.text).term))
    await shop.untilReplicas(3)
    expect(await freeze.stop()).toEqual([])

    await using ordinary = shop.load('/ordinary')
    let waiting: Promise<Response> | undefined
    await hub.restart(async () => {
      await eventually(
        async () => (await (await service.fetchLeader('/role')).text()) === 'follower',
        PATIENT,
      )
      waiting = service.fetch('/search/tea', POST)
      await untilMoreCalls(ordinary)
    })
    expect((await waiting)!.status).toBe(200)
    await untilMoreCalls(ordinary)
    expect(await ordinary.stop()).toEqual([])
  },
)

test('own service - the commands of the guide work on the embedded server', { timeout: 600_000 }, () =>
  followGuide(undefined),
)

test(
  'own service - they work on Apache ZooKeeper',
  { tags: ['apache-zookeeper'], timeout: 600_000 },
  async () => {
    await using server = await ApacheZooKeeper.start()
    await followGuide(server.connectString)
  },
)

async function followGuide(connect: string | undefined): Promise<void> {
  await using project = new Project()
  await using shop = await startShop(project, connect)
  const { words } = shop
  const pids = async (): Promise<number[]> =>
    JSON.parse((await project.run(words('nodes', '--json'))).join(''))
      .map(({ pid }) => pid)
      .sort((a, b) => a - b)
  const client = async () => {
    const [search, ...versions] = await project.run(['npx', 'tsx', 'client.ts'])
    return [JSON.parse(search!).hits.join(), ...versions]
  }
  expect(await client()).toEqual(['green tea,teapot,black tea', ...Array(3).fill('version 1')])
  expect((await project.run(words('status'))).join('\n')).toMatch(
    new RegExp(`/elections/shop  led by \\S+:${shop.leaders()[0]} for .*, next `),
  )

  await using load = shop.load()
  await project.run(words('config set shop maxHits=2'))
  expect((await project.run(words('config get shop'))).join('')).toContain('"maxHits": 2')
  await project.run(words('scale 4'))
  await shop.untilReplicas(4)
  project.write({ 'app.ts': OBSERVED_APP.replace('version 1', 'version 2') })
  await project.run(words('restart', '--trial', '200ms'))
  expect(await client()).toEqual(['green tea,teapot', ...Array(4).fill('version 2')])
  expect(shop.leaders()).toHaveLength(2)

  const good = await pids()
  project.write({ 'app.ts': APP.replace('connectCluster({', 'conectCluster({') })
  const broken = project.start(words('restart'))
  expect((await broken.ended).code).toBe(1)
  expect(broken.stderr).toMatch(/the new replica \d has failed: it ended with exit code 1/)
  expect(await pids()).toEqual(good)
  expect(await load.stop()).toEqual([])
  expect((await shop.up.terminate(60_000)).code).toBe(0)
}
