// What shops need when they plug Conclave in as their job queue, event bus, scheduler and locks. Each story uses only
// the public API, with an application's secret.

import { once } from 'node:events'
import { startGateway } from '@conclave/gateway'
import { eventually } from '@conclave/testing'
import { TaskNotFoundError, TtlLocks, type Cluster } from 'conclave'
import { beforeAll, expect, test } from 'vitest'
import { conclave, start } from './support/command.ts'
import { hubScene } from './support/scene.ts'

const HOUR = 3_600_000
const LARGE = 'x'.repeat(300 * 1024)

let scene: Awaited<ReturnType<typeof hubScene>>
/** A process that never works. */
let web: Cluster

beforeAll(async () => {
  scene = await hubScene()
  web = await scene.connect()
  return () => scene[Symbol.asyncDispose]()
})

test('page of jobs - one list has the options, the start and the progress, and only a begun task runs', async () => {
  const [images, mails] = [web.queue('images'), web.queue('mails')]
  await mails.add('send', 'later', { delayMs: HOUR, attempts: 2 })
  await images.addMany(['quick', 'slow', 'behind'].map(input => ({ task: 'resize', input, attempts: 5 })))
  await (await scene.connect()).queue('images').work((input, { progress, signal }) => {
    progress(`${input}: 40 %`)
    return input === 'quick' || once(signal, 'abort')
  })
  await eventually(async () => (await images.list({ state: 'running' })).tasks[0]?.progress === 'slow: 40 %')

  const filter = {
    queues: ['images', 'mails'],
    state: ['waiting', 'delayed', 'running', 'succeeded'],
  } as const
  const first = await web.queues.tasks({ ...filter, limit: 3 })
  const rows = [...first.tasks, ...(await web.queues.tasks({ ...filter, after: first.next })).tasks]
  expect((await web.queues.tasks({ ...filter, offset: 1, limit: 2 })).tasks).toEqual(rows.slice(1, 3))
  expect(await web.queues.count(filter)).toBe(rows.length)
  expect(
    Object.fromEntries(
      rows.map(row => [row.state, [row.options?.attempts, row.startedAtMs !== undefined, row.progress]]),
    ),
  ).toEqual({
    delayed: [2, false, undefined],
    succeeded: [5, true, 'quick: 40 %'],
    running: [5, true, 'slow: 40 %'],
    waiting: [5, false, undefined],
  })
  for (const row of rows)
    for (const task of [web.task(row.id), web.queue(row.queue).task(row.id)]) {
      const { state, options, progress } = await task.info()
      expect([state, options, progress]).toEqual([row.state, row.options, row.progress])
    }
})

test('page of jobs - the command line follows own ids, and on request results and progress', async () => {
  const env = { CONCLAVE_CONNECT: scene.url }
  await using plain = start(['queues', 'events', 'reports'], env)
  await using full = start(['queues', 'events', 'reports', '--results', '--progress'], env)
  await using json = start(['queues', 'events', 'reports', '--results', '--json'], env)
  const commands = [plain, full, json]
  await eventually(() => commands.every(({ stderr }) => stderr.includes('Following')))
  await (await scene.connect()).queue('reports').work((input, { progress }) => (progress(0.5), input))
  await (await web.queue('reports').add('render', 'may.pdf', { id: 'may' })).result()
  await web.queue('reports').add('render', LARGE, { id: 'year' })
  await eventually(() =>
    commands.every(({ stdout }) => /succeeded.*year.*\n|year.*succeeded.*\n/.test(stdout)),
  )

  expect(plain.stdout).toContain('succeeded  may\n')
  expect(plain.stdout).not.toContain('progress')
  expect(full.stdout).toMatch(
    /progress +may +0.5\n.*succeeded +may +"may.pdf"\n.*succeeded +year +\(300 KiB\)/s,
  )
  const events = json.stdout
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  expect(events.filter(({ type }) => type === 'succeeded')).toMatchObject([
    { ownId: 'may', result: 'may.pdf' },
    { ownId: 'year', resultBytes: LARGE.length + 2 },
  ])
})

test('page of jobs - the command line says that an action cannot apply to a state', async () => {
  await web.queue('kept').add('send')
  const args = ['queues', 'cancel', '--all', 'kept', '--state', 'succeeded']
  expect((await conclave(args, { CONCLAVE_CONNECT: scene.url })).stderr).toMatch(/succeeded.*waiting/)
})

test('job queue - the death of a worker uses no attempt, but an error does', async () => {
  await using own = await hubScene({ workerTimeoutMs: 4_000 })
  const queue = (await own.connect()).queue('q', { defaults: { attempts: 1, maxLosses: 3 } })
  const task = await queue.add('run', { name: 'it', file: `${own.folder}/never` })
  const worker = await own.worker()
  await eventually(async () => (await task.info()).state === 'running')
  await worker.kill()
  await queue.work(() => Promise.reject(new Error('out of stock')))
  await expect(task.result()).rejects.toThrow('out of stock')
  expect((await task.info()).history).toMatchObject([{ state: 'lost' }, { state: 'failed' }])
})

test('job queue - a handler tells a cancellation from a shutdown by a code', async () => {
  const queue = (await scene.connect()).queue('exports')
  const codes = new Map()
  const run = (name, { signal }) => {
    codes.set(name, undefined)
    return once(signal, 'abort').then(() => codes.set(name, signal.reason.abortCode).size)
  }
  const worker = await queue.work(run, { concurrency: 2 })
  const [task] = await queue.addMany(['cancelled', 'shut down'].map(input => ({ task: 'export', input })))
  await eventually(() => codes.size === 2)
  await web.task(task.id).cancel()
  await eventually(() => codes.get('cancelled'))
  await worker.close({ timeoutMs: 0 })
  await eventually(() => codes.get('shut down'))
  expect(Object.fromEntries(codes)).toEqual({ cancelled: 'TASK_CANCELLED', 'shut down': 'WORKER_CLOSING' })
})

test('job queue - one call removes the settled jobs before a time, and frees their ids', async () => {
  const queue = (await scene.connect()).queue('settled')
  await queue.work({ pass: input => input, fail: () => Promise.reject(new Error('no')) })
  const ids = ['pass', 'fail', 'cancelled', 'open']
  const [passed, failed, cancelled] = await queue.addMany(ids.map(id => ({ task: id, id, input: 1 })))
  await Promise.allSettled([passed.result(), failed.result(), cancelled.cancel()])
  const state = ['succeeded', 'dead', 'cancelled'] as const
  expect(await queue.removeAll({ state, until: '2020-01-31' })).toBe(0)
  expect(await queue.removeAll({ state, until: new Date(Date.now() + HOUR) })).toBe(3)
  expect((await queue.list({ state: [...state, 'waiting'] })).tasks).toMatchObject([{ ownId: 'open' }])
  expect(await (await queue.add('pass', 2, { id: 'pass' })).result()).toBe(2)
})

test('event bus - with no worker, a staged group is read whole and dropped, and a namesake stays', async () => {
  const staged = web.queue('staged', { defaults: { delayMs: HOUR } })
  await staged.addMany(['small', LARGE].map(input => ({ task: 'order.placed', input, key: '42' })))
  const namesake = await staged.add('order.placed', null, { id: '42' })
  const group = { key: '42', matchOwnIds: false }
  const { tasks } = await staged.list(group)
  expect(await Promise.all(tasks.map(({ id }) => staged.task(id).input()))).toEqual(['small', LARGE])
  expect(await staged.cancelAll(group)).toBe(2)
  expect((await namesake.info()).state).toBe('delayed')
})

test('task.input - needs the scope read, and ends with the task unless the input is kept', async () => {
  const queue = (await scene.connect()).queue('inputs')
  await queue.configure({ keepDetails: true })
  await queue.work({ pass: () => {}, fail: () => Promise.reject(new Error('no')) })
  const small = await queue.add('pass', new Date(0), { encoding: 'rich' })
  const [large, dead] = [await queue.add('pass', LARGE), await queue.add('fail', LARGE)]
  await Promise.allSettled([small, large, dead].map(task => task.result()))
  const reader = await scene.connectAs('read')
  expect(await reader.task(small.id).input()).toEqual(new Date(0))
  expect(await reader.task(dead.id).input()).toBe(LARGE)
  await expect(large.input()).rejects.toThrow(TaskNotFoundError)
  await expect(dead.input({ timeout: 1 })).rejects.toThrow(/timeout/)
  await expect((await scene.connectAs('figures')).task(dead.id).input()).rejects.toThrow(/scope/)

  await using gateway = await startGateway(web)
  const ask = ({ id }) => fetch(`${gateway.url}/api/v1/tasks/${id}/input`)
  expect(await (await ask(dead)).json()).toEqual({ id: dead.id, input: LARGE })
  expect((await ask(large)).status).toBe(404)
})

test("scheduler - a run by hand has the schedule's input and options", async () => {
  await web.schedule('clean', '0 3 29 2 *', 'clean', 'all', {
    queue: 'scheduled',
    orderKey: 'clean',
    attempts: 1,
  })
  const { taskId } = await web.schedules.runNow('clean')
  expect(await web.task(taskId!).info()).toMatchObject({
    input: 'all',
    orderKey: 'clean',
    options: { attempts: 1 },
  })
})

test("locks - other processes see, extend and release an owner's locks, and a waiter follows", async () => {
  const [names, owner] = [['cart', 'sku'], 'checkout-1']
  const first = await scene.connect()
  const { fencingToken } = await new TtlLocks(first.zk, '/shop').acquire(names, { owner, ttlMs: HOUR })
  await first.close()
  const locks = new TtlLocks(web.zk, '/shop')
  expect(await locks.tryAcquire('sku', { owner: 'other', ttlMs: HOUR })).toBeNull()
  const next = locks.withLock(names, held => held.fencingToken, { ttlMs: HOUR })
  expect(await locks.extend(names, { owner, ttlMs: 2 * HOUR })).toMatchObject({ fencingToken })
  const env = { CONCLAVE_CONNECT: scene.url }
  expect((await conclave(['locks', '/shop'], env)).stdout).toContain(`held by ${owner}`)
  expect((await conclave(['locks', 'release-all', '/shop', '--owner', owner], env)).output).toContain(
    '2 locks',
  )
  expect(await next).toBeGreaterThan(fencingToken)
})
