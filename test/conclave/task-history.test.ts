import { join } from 'node:path'
import { currentActor, type LogFields } from '@conclave/core'
import { startGateway } from '@conclave/gateway'
import { TemporaryFolder } from '@conclave/testing'
import { connectCluster, joinCluster, type Cluster, type HandlerContext } from 'conclave'
import { inMemoryServer } from 'conclave/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { runConclave } from '../support/conclave.ts'

const tasks = new URL('./support/payment-tasks.js', import.meta.url)
const folder = new TemporaryFolder()
const audits: LogFields[] = []
const ids = { dead: '', paid: '', kept: '', crashed: '' }
let server: Awaited<ReturnType<typeof inMemoryServer>>
let node: Awaited<ReturnType<typeof joinCluster>>
let cluster: Cluster

/** Runs the tasks, and then replaces the only node. So the tests see nothing but what is durable. */
beforeAll(async () => {
  server = await inMemoryServer()
  const connect = server.connectString
  vi.stubEnv('CONCLAVE_CONNECT', connect)
  const logger = {
    log: (_: string, message: string, fields = {}) => message === 'audit' && audits.push(fields),
  }
  const valuesFolder = join(folder.path, 'values')
  const start = () => joinCluster({ connect, tasks, slots: 1, taskOutput: 'log', logger, valuesFolder })
  node = await start()
  cluster = await connectCluster({ connect })
  const run = async (queue: string, task: string, input: object, options = {}) => {
    const added = await cluster.queue(queue).add(task, input, options)
    await added.result().catch(() => {})
    return added.id
  }
  await queues('configure', 'detailed', '--keep-details')
  ids.dead = await run('payments', 'charge', { order: 17 }, { key: 'order-17' })
  ids.paid = await run(
    'payments',
    'charge',
    { order: 18, failures: 0, hasProgress: false },
    { key: 'order-18' },
  )
  ids.crashed = await run('payments', 'crashes', {}, { attempts: 1 })
  ids.kept = await run('detailed', 'charge', { order: 19, failures: 0 })
  await node.close()
  node = await start()
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await cluster.close()
  await node.close()
  await server.close()
  await folder.remove()
})

async function conclave(...words: string[]): Promise<string> {
  const { stdout, stderr } = await runConclave(words)
  return stdout + stderr
}

const queues = (...words: string[]) => conclave('queues', ...words)
const listed = async (...words: string[]): Promise<string[]> =>
  JSON.parse(await queues(...words, '--json')).map(({ id }: { id: string }) => id)

test('queues task - shows each attempt with its error, worker and code', async () => {
  const shown = await queues('task', ids.dead)
  for (const [at, error] of ['500 after charging', 'the connection was reset', '409 duplicate'].entries())
    expect(shown).toMatch(new RegExp(`attempt ${at + 1} failed +\\S+ +${node.codeVersion} +Error: ${error}`))
  expect(await queues('task', ids.paid)).not.toContain('HISTORY')
  expect(await queues('task', ids.kept)).toMatch(/input +\{"order":19.*attempt 1 succeeded/s)
})

test('queues logs - prints the lines of failed attempts after a restart, and of successes on request', async () => {
  const linesOf = (n: number, order: number) =>
    `attempt ${n}: charging ${order}\nattempt ${n}: progress {"attempt":${n}}\n`
  expect(await queues('logs', ids.dead)).toBe([1, 2, 3].map(n => linesOf(n, 17)).join(''))
  expect(await queues('logs', ids.kept, '--follow')).toBe(linesOf(1, 19))
  expect(await queues('logs', ids.paid)).toBe('')
  const lastWords = await queues('logs', ids.crashed)
  expect(lastWords).toContain('attempt 1: last words')
  expect(lastWords).not.toContain('\u001b')
})

test('queues tasks, find and errors - filter and group the tasks', async () => {
  expect(await listed('dead', 'payments', '--newest', '--since', '1h')).toEqual([ids.crashed, ids.dead])
  expect(await listed('tasks', 'payments', '--error', 'AFTER charging')).toEqual([ids.dead])
  expect(await listed('tasks', 'payments', '--task', 'crashes')).toEqual([ids.crashed])
  expect(await listed('tasks', 'payments', '--state', 'succeeded', '--key', 'order-18')).toEqual([ids.paid])
  expect(await listed('dead', 'payments', '--error-pattern', 'Error: 409 duplicate')).toEqual([ids.dead])
  expect(await queues('dead', 'payments', '--until', '2020-01-01T00:00')).toContain(
    'no dead letters that match',
  )
  expect(await queues('dead', 'payments', '--since', '2020')).toContain('a duration ago such as 30m')
  expect(await queues('find', 'order-17')).toMatch(new RegExp(`${ids.dead} +payments +charge +dead`))
  expect(await queues('errors', 'payments')).toMatch(
    new RegExp(`1 +charge .* ${ids.dead} +Error: 409 duplicate`),
  )
})

test('audit - the leader logs a command once, and the history names its caller', async () => {
  const { id } = await cluster.queue('later').add('charge', {}, { delayMs: 3_600_000 })
  await queues('cancel', id)
  const by = currentActor()
  expect(audits.filter(({ subject }) => subject === id)).toMatchObject([{ by, action: 'task.cancel' }])
  expect(await queues('task', id)).toMatch(new RegExp(`cancelled +${by}`))
})

test('history - has the logs of handlers, and each of them once while their node lives', async () => {
  const queue = cluster.queue('handled')
  const handle = (_: unknown, { log, attempt }: HandlerContext) => {
    log('try %d', attempt)
    throw new Error('no')
  }
  await using worker = await queue.work({ handle }, { lead: false, codeVersion: 'v7' })
  const task = await queue.add('handle', null, { attempts: 2 })
  await task.result().catch(() => {})
  const attempts = [1, 2].map(n => ({ workerId: worker.id, codeVersion: 'v7', logs: [{ text: `try ${n}` }] }))
  expect((await task.info()).history).toMatchObject(attempts)
  expect(await queues('logs', task.id)).toBe('attempt 1: try 1\nattempt 2: try 2\n')
})

test('history - comes back with a backup', async () => {
  const file = join(folder.path, 'backup')
  await conclave('backup', file)
  await conclave('restore', file, '--cluster', 'drill')
  const options = { connect: server.connectString, cluster: 'drill' }
  await using _node = await joinCluster({
    ...options,
    tasks,
    slots: 1,
    valuesFolder: join(folder.path, 'drill'),
  })
  await using restored = await connectCluster(options)
  for (const id of Object.values(ids))
    expect((await restored.task(id).info()).history).toEqual((await cluster.task(id).info()).history)
})

test('HTTP - has the history, the filters, the groups, the keys and the events', async () => {
  await using gateway = await startGateway(cluster)
  const get = (path: string) => fetch(`${gateway.url}/api/v1${path}`)
  const read = async (path: string) => (await get(path)).json()
  const dead = { tasks: [{ id: ids.dead }] }
  expect((await read(`/tasks/${ids.dead}`)).history).toEqual((await cluster.task(ids.dead).info()).history)
  expect(await (await get(`/tasks/${ids.dead}/logs`)).text()).toContain('charging 17')
  expect(await read('/tasks?key=order-17')).toMatchObject(dead)
  expect(await read('/queues/payments/tasks?error=reset&order=newest&since=1700000000000')).toMatchObject(
    dead,
  )
  expect(await read('/queues/payments/task-count?until=2020-01-01T00:00Z')).toEqual({ count: 0 })
  expect(await read('/queues/payments/failure-groups?task=charge')).toMatchObject([{ lastId: ids.dead }])
  expect((await get('/queues/payments/tasks?since=yesterday')).status).toBe(400)

  const events = (await get('/queues/followed/events')).body!.pipeThrough(new TextDecoderStream()).getReader()
  const { id } = await cluster.queue('followed').add('charge', {}, { key: 'k', delayMs: 3_600_000 })
  expect(JSON.parse((await events.read()).value!)).toMatchObject({ type: 'added', id, task: 'charge' })
  await events.cancel()
  expect(await read('/queues/followed/keys')).toMatchObject([{ key: 'k', delayed: 1 }])
})

test('a list spans queues and states, and a task shows its start and its options', async () => {
  const both = ['tasks', 'payments', 'detailed', '--state', 'dead,succeeded', '--task', 'charge']
  expect(await listed(...both, '--since', '2020-01-31')).toEqual(expect.arrayContaining([ids.paid, ids.kept]))
  expect(await listed(...both, '--since', '2999-01-31')).toEqual([])
  expect(await queues(...both)).toMatch(/ID +QUEUE +TASK +STATE/)
  expect(await queues('task', ids.paid)).toMatch(/started +\d.*options +.*attempts/s)
  await cluster.queue('own').add('charge', {}, { id: '42', delayMs: 3_600_000 })
  expect(await listed('tasks', 'own', '--key', '42')).toHaveLength(1)
  expect(await listed('tasks', 'own', '--key', '42', '--skip-own-ids')).toEqual([])
})

test('a schedule with an exact backoff runs by hand, also over HTTP', async () => {
  const flags = ['--backoff', '5ms', '--exact-backoff']
  await conclave('schedules', 'set', 'yearly', '0 3 1 1 *', 'charge', '-i', '{"failures":0}', ...flags)
  await using gateway = await startGateway(cluster)
  const run = (name: string) => fetch(`${gateway.url}/api/v1/schedules/${name}/run-now`, { method: 'POST' })
  const jobIds = [
    (await conclave('schedules', 'run-now', 'yearly')).trim(),
    (await (await run('yearly')).json()).jobId,
  ]
  for (const jobId of jobIds) {
    expect((await (await cluster.job(jobId)).results().next()).value).toMatchObject({ value: 'paid' })
    expect(await (await fetch(`${gateway.url}/api/v1/jobs/${jobId}`)).text()).toContain('"jitter":false')
  }
  expect((await run('none')).status).toBe(404)
})
