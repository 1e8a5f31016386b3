import { hostname, userInfo } from 'node:os'
import { inspect } from 'node:util'
import { startGateway } from '@conclave/gateway'
import { Config } from '@conclave/recipes'
import { serveRegistry } from '@conclave/registry'
import { eventually, type TestProcess } from '@conclave/testing'
import { actingAs, connectCluster } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { all, TaskCluster } from '../cluster/support/task-cluster.ts'
import { runConclave, startConclave } from '../support/conclave.ts'
import { headersOf, KeptLog, TOKENS, writeTokens, type Holder } from './support/tokens.ts'

const ME = `${userInfo().username}@${hostname()}`
const NODE = { tasks: new URL('./support/queue-tasks.js', import.meta.url) }

function linesOf(entries: readonly Record<string, unknown>[]): string[] {
  const lines = entries.filter(({ message }) => message === 'audit')
  return lines.map(({ by, action, subject, status }) => [by, action, subject, status].join(' ').trim())
}

async function expectLines({ logs }: TaskCluster, expected: readonly string[]): Promise<void> {
  await eventually(() => linesOf(logs).length >= expected.length)
  expect(linesOf(logs)).toEqual(expected)
}

/** A change before the leader's watch gets no line, so this changes a configuration until one has. */
async function untilConfigsAreFollowed(scene: TaskCluster): Promise<void> {
  const config = new Config<number>(scene.cluster.zk, 'first')
  await eventually(async () => {
    await config.update(value => (value ?? 0) + 1)
    return linesOf(scene.logs).length > 0
  })
  const { version } = await config.update(value => value! + 1)
  await eventually(() => scene.logs.some(entry => entry['version'] === `0x${version.toString(16)}`))
  scene.logs.length = 0
}

test('audit - the next leader logs what code has changed, once', async () => {
  await using scene = await TaskCluster.start()
  await using cluster = await connectCluster({ connect: scene.connect })
  const job = await cluster.submit('echo', ['confidential'], { jobId: 'j', delayMs: 86_400_000 })
  await job.pause()
  await actingAs('ann', async () => {
    await job.resume()
    await (await cluster.job('j')).cancel()
    await cluster.scale(2)
  })
  await job.remove()
  // Programs declare their schedules at each start.
  for (const _ of [1, 2]) await cluster.schedule('s', '0 3 1 1 *', 'echo', 'confidential')
  for (const command of ['pause', 'resume', 'remove'] as const) await cluster.schedules[command]('s')
  await expect(cluster.schedules.pause('none')).rejects.toThrow('no schedule')
  const first = await scene.join(NODE)
  await cluster.drain('host-9')
  await cluster.undrain('host-9')
  const own = await cluster.submit('echo', [1])
  await all(own.results())
  await own.remove()
  await cluster.rotateSecret()
  const expected = [
    `${ME} job.pause j`,
    'ann job.resume j',
    'ann job.cancel j',
    'ann nodes.scale default',
    `${ME} job.remove j`,
    ...['set', 'pause', 'resume', 'remove'].map(command => `${ME} schedule.${command} s`),
    `${ME} node.drain host-9`,
    `${ME} node.undrain host-9`,
    `${ME} secret.rotate default`,
  ]
  await expectLines(scene, expected)
  await eventually(async () => (await cluster.zk.exists('/conclave/default/audit'))!.numChildren === 0)
  await first.close()
  await scene.join(NODE)
  await cluster.scale(null)
  await expectLines(scene, [...expected, `${ME} nodes.scale default`])
  expect(inspect(scene.logs)).not.toContain('confidential')
})

test("audit - the gateway logs each change, and the leader's lines have the token's name", async () => {
  await using scene = await TaskCluster.start(NODE)
  await untilConfigsAreFollowed(scene)
  const logger = new KeptLog()
  await using gateway = await startGateway(scene.cluster, {
    tokensFile: writeTokens(scene.path('t')),
    logger,
  })
  const ask = (holder: Holder | undefined, method: string, path: string, body: string | null = null) =>
    fetch(`${gateway.url}/api/v1${path}`, { method, body, headers: headersOf(holder) })
  await ask('ada', 'GET', '/cluster')
  await ask(undefined, 'DELETE', '/fleet/target')
  await ask('ada', 'DELETE', `/fleet/target?token=${TOKENS.ada.token}`)
  await ask('ada', 'DELETE', '/fleet/target')
  await expectLines(scene, ['ada nodes.scale default'])
  await ask('ada', 'PUT', '/config/value?name=app/limits', '{"value":"confidential"}')
  await new Config(scene.cluster.zk, 'app/limits').delete()
  await ask('shop', 'POST', '/queues/mails/tasks', '{"task":"echo","input":"confidential"}')
  await expectLines(scene, [
    'ada nodes.scale default',
    'ada config.set /config/app/limits',
    `${ME} config.delete /config/app/limits`,
  ])
  expect(linesOf(logger.entries)).toEqual([
    'ada DELETE /api/v1/fleet/target 400',
    'ada DELETE /api/v1/fleet/target 204',
    'ada PUT /api/v1/config/value?name=app/limits 200',
    'shop POST /api/v1/queues/mails/tasks 201',
  ])
  expect(logger.entries[0]).toMatchObject({ level: 'info', address: '127.0.0.1' })
  expect(inspect([logger.entries, scene.logs])).not.toContain('confidential')
})

test('audit - the commands of queues have the name of the token, or of the user', async () => {
  await using scene = await TaskCluster.start(NODE)
  await using gateway = await startGateway(scene.cluster, { tokensFile: writeTokens(scene.path('t')) })
  const post = (path: string) =>
    fetch(`${gateway.url}/api/v1${path}`, { method: 'POST', headers: headersOf('ada') })
  const queue = scene.cluster.queue('q')
  const dead = await queue.add('resize', 'broken', { attempts: 1 })
  const delayed = await queue.add('echo', 1, { delayMs: 86_400_000 })
  await expect(dead.result()).rejects.toThrow('no image')
  await post('/queues/q/pause')
  await post(`/tasks/${delayed.id}/cancel`)
  await post(`/tasks/${dead.id}/retry`)
  await queue.resume()
  await expectLines(scene, [
    'ada queue.pause q',
    `ada task.cancel ${delayed.id}`,
    `ada task.retry ${dead.id}`,
    `${ME} queue.resume q`,
  ])
})

test('audit - the registry logs changes but no heartbeats, and a revocation ends a blocking query', async () => {
  await using scene = await TaskCluster.start()
  const logger = new KeptLog()
  const tokensFile = writeTokens(scene.path('t'))
  await using registry = await serveRegistry(scene.cluster.zk, { consul: 0, eureka: 0, tokensFile, logger })
  const ask = async (holder: Holder, method: string, path: string, value?: unknown): Promise<number> => {
    const { port } = registry.endpoints[path.startsWith('/v1') ? 'consul' : 'eureka']!
    const body = value === undefined ? null : JSON.stringify(value)
    return (await fetch(`http://127.0.0.1:${port}${path}`, { method, body, headers: headersOf(holder) }))
      .status
  }
  const holders = ['shop', 'monitor', 'support', 'ada'] as const
  const reads = await Promise.all(holders.map(holder => ask(holder, 'GET', '/v1/catalog/services')))
  expect(reads).toEqual([403, 403, 200, 200])
  await ask('ada', 'PUT', '/v1/agent/service/register', { Name: 'web', ID: 'w', Check: { TTL: '1h' } })
  expect(await ask('ada', 'PUT', '/v1/agent/check/pass/service:w')).toBe(200)
  await ask('ada', 'PUT', `/v1/agent/service/maintenance/w?enable=true&token=${TOKENS.ada.token}`)
  await ask('ada', 'PUT', '/v1/txn', [{ KV: { Verb: 'set', Key: 'k', Value: btoa('confidential') } }])
  await ask('support', 'DELETE', '/v1/kv/k')
  await ask('ada', 'POST', '/eureka/apps/DB', { instance: { hostName: 'a' } })
  expect(await ask('ada', 'PUT', '/eureka/apps/DB/a')).toBe(200)
  await ask('ada', 'PUT', '/eureka/apps/DB/a/status?value=OUT_OF_SERVICE')
  expect(linesOf(logger.entries)).toEqual([
    'ada PUT /v1/agent/service/register 200',
    'ada PUT /v1/agent/service/maintenance/w?enable=true 200',
    'ada PUT /v1/txn 200',
    'support DELETE /v1/kv/k 403',
    'ada POST /eureka/apps/DB 204',
    'ada PUT /eureka/apps/DB/a/status?value=OUT_OF_SERVICE 200',
  ])
  expect(logger.entries.flatMap(({ target }) => target ?? [])).toEqual(['w', 'put k', 'a'])

  const key = await fetch(`http://127.0.0.1:${registry.endpoints.consul!.port}/v1/kv/k`, {
    headers: headersOf('ada'),
  })
  const waiting = ask('support', 'GET', `/v1/kv/k?index=${key.headers.get('X-Consul-Index')}&wait=10m`)
  await eventually(() => registry.waitingQueries === 1)
  writeTokens(tokensFile, [TOKENS.ada])
  await expect(waiting).rejects.toThrow('fetch failed')
})

test('audit - a leader of the command line prints who has run a command', async () => {
  await using scene = await TaskCluster.start()
  const start = (...words: string[]): TestProcess => startConclave([...words, '--connect', scene.connect])
  const leader = start('join')
  onTestFinished(async () => void (await leader.kill()))
  await eventually(() => leader.stderr.includes('is the leader'))
  expect(await start('scale', '3').ended).toMatchObject({ code: 0 })
  await eventually(() => leader.stderr.includes('Audit: '))
  expect(leader.stderr).toContain(`Z ${ME} nodes.scale default [min 3, max 3]\n`)
})

test('audit - conclave zk leaves a line for each change, without its data', async () => {
  await using scene = await TaskCluster.start()
  await scene.cluster.scale(1)
  const zk = async (...args: string[]): Promise<unknown> =>
    (await runConclave(['zk', ...args, '--connect', scene.connect])).code
  // This line waits for a leader, because the znode is in the cluster.
  expect(await zk('create', '/conclave/default/note', 'confidential')).toBe(0)
  await scene.join(NODE)
  await eventually(() => linesOf(scene.logs).length === 2)
  expect(await zk('create', '/app', 'confidential')).toBe(0)
  expect(await zk('get', '/app')).toBe(0)
  expect(await zk('set', '/none', 'confidential')).not.toBe(0)
  expect(await zk('deleteall', '/app')).toBe(0)
  await expectLines(scene, [
    `${ME} nodes.scale default`,
    `${ME} zk.create /conclave/default/note`,
    `${ME} zk.create /app`,
    `${ME} zk.deleteall /app`,
  ])
  expect(inspect(scene.logs)).not.toContain('confidential')
})
