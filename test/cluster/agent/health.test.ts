import { rmSync } from 'node:fs'
import { hostname } from 'node:os'
import { eventually, freePort } from '@conclave/testing'
import { ServiceRegistry } from 'conclave'
import { expect, test } from 'vitest'
import { ask, isRunning, useScenes, web } from './scene.ts'

const open = useScenes()

/** Answers with its pid. `/health` fails while a file `sick-PID` or `sick` exists, and the check of `register` likewise with `off`. */
const shop = (isHealthy = 'true'): string => `
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'
const has = name => [name, name + '-' + process.pid].some(file => existsSync(new URL(file, import.meta.url)))
const server = createServer(({ url }, response) => {
  if (url === '/close') server.close()
  response.writeHead(url === '/health' && (has('sick') || !${isHealthy}) ? 500 : 200, { connection: 'close' })
  response.end(String(process.pid))
}).listen(process.env.PORT, '127.0.0.1')
const cluster = await connectCluster({ closeOnSignal: true })
const check = () => { if (has('off')) throw new Error('password=secret') }
await cluster.service(process.env.CONCLAVE_CLUSTER).register(server, { noticeMs: 0, health: { check, intervalMs: 100 } })
console.log('registered')`

const CHECK = ['--check', 'http://127.0.0.1:$PORT/health', '--check-interval', '200ms']

async function startShop(flags: readonly string[]) {
  const scene = await open({ 'app.mjs': shop() })
  const port = await freePort()
  const up = scene.conclave(['up', '-n', '2', '--listen', String(port), ...flags, '--', 'node', 'app.mjs'])
  const registry = new ServiceRegistry(scene.cluster.zk, '/services')
  const program = async () => (await scene.cluster.status()).programs![0]!
  /** Waits until the registry lists exactly these replicas. */
  const untilListed = (replicas: readonly { readonly port?: number | undefined }[], isFallback?: true) =>
    eventually(async () => {
      const listed = await registry.list(scene.name)
      return expect(new Map(listed.map(each => [each.port, each.isFallback]))).toEqual(
        new Map(replicas.map(each => [each.port, isFallback])),
      )
    })
  const replicas = await scene.untilUp(2)
  await untilListed(replicas)
  return {
    ...scene,
    up,
    port,
    replicas,
    program,
    untilListed,
    untilReady: (count: number) => eventually(async () => (await program()).ready === count, { everyMs: 50 }),
    answering: async () => new Set(await Promise.all([1, 2, 3, 4].map(async () => Number(await ask(port))))),
  }
}

test('health - a replica that never passes the check is never listed', { tags: ['ci'] }, async () => {
  const { cluster, name, up, write, replicas, untilListed } = await startShop(CHECK)
  write('app.mjs', shop('false'))
  const stop = new AbortController()
  const restarting = cluster.restart({ signal: stop.signal }).catch(String)
  await eventually(() => up.stdout.split('registered').length > 3)
  await untilListed(replicas)
  const answers = await cluster.service(name).fetchAll('/')
  expect(
    new Set(await Promise.all(answers.map(async ({ response }) => Number(await response!.text())))),
  ).toEqual(new Set(replicas.map(({ pid }) => pid)))
  stop.abort('enough')
  expect(await restarting).toBe('enough')
})

test('health - the port obeys the check of register, with a fallback', { tags: ['ci'] }, async () => {
  const { write, path, copies, replicas, untilReady, answering } = await startShop([])
  const [first, second] = replicas.map(({ pid }) => pid)
  write(`off-${first}`, '')
  await untilReady(1)
  expect(await answering()).toEqual(new Set([second]))
  expect((await copies())[0]).toMatchObject({
    state: 'up',
    problem: expect.stringMatching(/service shop\d+ fails$/),
  })
  write(`off-${second}`, '')
  await untilReady(0)
  expect(await answering()).toEqual(new Set([first, second]))
  rmSync(path(`off-${first}`))
  await untilReady(1)
  expect(await answering()).toEqual(new Set([first]))
})

test('health - a restart stops at a version that fails the check of register', async () => {
  const { cluster, write, replicas } = await startShop([...CHECK, '--start-timeout', '8s'])
  write('app.mjs', shop().replace("has('off')", 'true'))
  await expect(cluster.restart()).rejects.toThrow(/the health check of the service \w+ fails/)
  expect(replicas.filter(({ pid }) => isRunning(pid))).toHaveLength(2)
})

test('health - with --fail-open, a shared failure stops no replica', { tags: ['ci'] }, async () => {
  const { write, path, copies, replicas, untilListed, untilReady, untilUp, answering } = await startShop([
    ...CHECK,
    '--fail-open',
  ])
  write('sick', '')
  // The successor starts after three failed checks, when both replicas would be stopped without the flag.
  await eventually(async () =>
    expect((await copies()).map(({ state }) => state)).toEqual(['up', 'up', 'starting']),
  )
  expect(await answering()).toEqual(new Set(replicas.map(({ pid }) => pid)))
  await untilListed(
    await eventually(async () => (await copies()).every(({ port }) => port) && copies()),
    true,
  )
  rmSync(path('sick'))
  await untilReady(2)
  await untilListed(await untilUp(2))
})

test('health - with --fail-open, a replica that fails alone is unlisted and replaced', async () => {
  const { write, replicas, untilListed, untilUp } = await startShop([...CHECK, '--fail-open'])
  write(`sick-${replicas[0]!.pid}`, '')
  const after = await untilUp(2, replicas.slice(0, 1))
  // A replica reports its instances only after it is up.
  expect(after[1]).toMatchObject(replicas[1]!)
  await untilListed(after)
})

test('health - a replica whose server has closed is unready and unlisted, and keeps running', async () => {
  const { copies, replicas, untilListed, answering } = await startShop([])
  const [closed, other] = replicas
  await ask(closed!.port, 'close')
  expect(await answering()).toEqual(new Set([other!.pid]))
  await untilListed([other!])
  await eventually(async () =>
    expect((await copies())[0]).toMatchObject({
      pid: closed!.pid,
      problem: expect.stringContaining('refuses'),
    }),
  )
})

test('health - a drained host closes its port, and opens it with its next ready replica', async () => {
  const { agent, cluster, untilUp } = await open()
  const port = await freePort()
  await agent(['node', '-e', web("'ok'")], { listen: { port } })
  await untilUp(1)
  await cluster.drain(hostname())
  await expect(ask(port)).rejects.toThrow('fetch failed')
  await cluster.undrain(hostname())
  expect(await eventually(() => ask(port))).toBe('ok')
})

test('health - a host without a share closes its port', async () => {
  const { agent, cluster, untilUp } = await open()
  const ports = [await freePort(), await freePort()]
  for (const port of ports) await agent(['node', '-e', web("'ok'")], { listen: { port } })
  await untilUp(2)
  await cluster.scale(1)
  await untilUp(1)
  const answers = await Promise.all(ports.map(port => ask(port).catch(() => 'refused')))
  expect(answers.sort()).toEqual(['ok', 'refused'])
})
