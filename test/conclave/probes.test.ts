import { execFileSync } from 'node:child_process'
import { connectCluster } from '@conclave/cluster'
import { deferred, type LogFields } from '@conclave/core'
import { startGateway } from '@conclave/gateway'
import { serveRegistry } from '@conclave/registry'
import { eventually, FaultProxy } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { TaskCluster } from '../cluster/support/task-cluster.ts'
import { startConclave } from '../support/conclave.ts'

const SERVES = 'the node serves probes'

/** The answers to `/livez` and `/readyz`. */
function probe(port: unknown): Promise<string[]> {
  const ask = async (name: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${String(port)}/${name}`)
    return `${response.status} ${await response.text()}`
  }
  return Promise.all([ask('livez'), ask('readyz')])
}

const READY = ['200 ok\n', '200 ok\n']
const ONLY_LIVE = ['200 ok\n', '503 not ok\n']

async function until(port: unknown, expected: readonly string[]): Promise<void> {
  await eventually(async () => (expect(await probe(port)).toEqual(expected), true))
}

async function proxyOf({ cluster }: TaskCluster): Promise<FaultProxy> {
  const proxy = await FaultProxy.start(cluster.zk.endpoint!)
  onTestFinished(() => proxy.close())
  return proxy
}

const portIn = ({ logs }: TaskCluster): unknown => logs.find(({ message }) => message === SERVES)?.['port']

function connectApplication(scene: TaskCluster, connect = scene.connect) {
  const log = (_level: string, message: string, fields?: LogFields) =>
    void scene.logs.push({ message, ...fields })
  return connectCluster({ connect, logger: { log }, sessionTimeoutMs: 40_000 })
}

test(
  'probes - a node is live while it waits for the servers, fails a check or drains, but not ready',
  { tags: ['ci'] },
  async () => {
    await using scene = await TaskCluster.start()
    const proxy = await proxyOf(scene)
    let isHealthy = true
    const check = (): void => {
      if (!isHealthy) throw new Error('confidential')
    }
    const shutdown = deferred<void>()
    proxy.hold()
    const joining = scene.join({
      connect: proxy.connectString,
      healthPort: 0,
      health: { check, intervalMs: 10 },
    })
    const port = await eventually(() => portIn(scene))
    expect(await probe(port)).toEqual(ONLY_LIVE)
    proxy.heal()
    const node = await joining
    expect(await probe(port)).toEqual(READY)
    expect((await fetch(`http://127.0.0.1:${String(port)}/metrics`)).status).toBe(404)
    isHealthy = false
    await until(port, ONLY_LIVE)
    isHealthy = true
    await until(port, READY)
    await node.close()
    await expect(probe(port)).rejects.toThrow('fetch failed')

    scene.logs.length = 0
    const started = deferred<void>()
    const run = (): Promise<void> => (started.resolve(), shutdown.promise)
    const draining = await scene.join({
      healthPort: 0,
      partitions: { count: 1, run },
      drainTimeoutMs: 60_000,
    })
    await started.promise
    const closing = draining.close()
    expect(await probe(portIn(scene))).toEqual(ONLY_LIVE)
    shutdown.resolve()
    await closing
  },
)

test('probes - everything stays live without servers, and is ready again when they return', async () => {
  await using scene = await TaskCluster.start()
  const proxy = await proxyOf(scene)
  await scene.join({ connect: proxy.connectString, healthPort: 0 })
  await using application = await connectApplication(scene, proxy.connectString)
  await application.queue('q').work(() => 1, { healthPort: 0, lead: false, valuesFolder: scene.path('') })
  const tokens = { write: 'Jq7xT2mWv9KpL4zRb8NcY5hD' }
  await using gateway = await startGateway(application, { tokens })
  await using registry = await serveRegistry(application.zk, { eureka: 0, tokens })
  const ports = [
    ...scene.logs.filter(({ message }) => message === SERVES).map(({ port }) => port),
    gateway.endpoint.port,
    registry.endpoints.eureka!.port,
  ]
  expect(ports).toHaveLength(4)
  for (const port of ports) await until(port, READY)
  proxy.refuse()
  proxy.cut()
  for (const port of ports) await until(port, ONLY_LIVE)
  proxy.heal()
  for (const port of ports) await until(port, READY)
})

test('probes - an application is not live while its event loop is stuck, and not ready without a worker', async () => {
  await using scene = await TaskCluster.start()
  await using application = await connectApplication(scene)
  const options = { healthPort: 0, maxBlockedMs: 1_000, valuesFolder: scene.path('') }
  const worker = await application.queue('q').work(() => 1, options)
  const port = await eventually(() => portIn(scene))
  await until(port, READY)
  const awaitFailure = `while ((await fetch('http://127.0.0.1:${String(port)}/livez')).ok)
    await new Promise(resolve => setTimeout(resolve, 100))`
  execFileSync(process.execPath, ['--input-type=module', '-e', awaitFailure], { timeout: 30_000 })
  await until(port, READY)
  await worker.close()
  expect(await probe(port)).toEqual(ONLY_LIVE)
})

test('probes - a wrong port and a port in use end the start', async () => {
  await using scene = await TaskCluster.start({ healthPort: 0 })
  await expect(scene.join({ healthPort: 65_536 })).rejects.toThrow('healthPort is 65536')
  await expect(scene.join({ healthPort: portIn(scene) as number })).rejects.toMatchObject({ code: 'LISTEN' })
})

test.each([['join'], ['up', '--nodes', '1']])('probes - conclave %s serves them', async (...words) => {
  await using scene = await TaskCluster.start()
  const flags = ['--connect', scene.connect, '--health-port', '0', '--log-format', 'json']
  const command = startConclave([...words, ...flags])
  onTestFinished(async () => void (await command.kill()))
  await until(await eventually(() => /probes.*"port":(\d+)/.exec(command.stderr)?.[1]), READY)
  await command.terminate()
})
