import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deferred } from '@conclave/core'
import { changeAccess, revokeSecret } from '@conclave/hub'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { all, hubScene } from './support/scene.ts'

test('hub - handlers, adds, reads and submissions outlast its restart', { tags: ['quick'] }, async () => {
  await using scene = await hubScene()
  await scene.join({ queues: {} })
  const cluster = await scene.connect()
  const queue = cluster.queue('q')
  const [began, reading, stopped] = [deferred(), deferred(), deferred()]
  const runs: unknown[] = []
  await queue.work(async (name, { signal, attempt }) => {
    began.resolve()
    await stopped.promise
    return runs.push([name, attempt, signal.aborted])
  })
  const first = await queue.add('run', 'first', { attempts: 1, orderKey: 'k' })
  async function* inputs() {
    yield 'a'.repeat(100_000)
    reading.resolve()
    await stopped.promise
    yield 'b'
  }
  const submitting = cluster.submit('twice', inputs())
  await Promise.all([began.promise, reading.promise])
  await scene.hub.close()
  stopped.resolve()
  const waits = Promise.all([
    first.result(),
    queue.add('run', 'second', { orderKey: 'k' }).then(task => task.result()),
    queue.count({ state: 'dead' }),
    cluster.call('twice', 2),
  ])
  await scene.start()
  expect(await waits).toEqual([1, 2, 0, 4])
  expect(runs).toEqual([
    ['first', 1, false],
    ['second', 1, false],
  ])
  const results = await all((await submitting).results({ ordered: true }))
  expect(results.map(({ value }) => value.length)).toEqual([200_000, 2])
})

test('hub - each add happens once, however often the connection breaks', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('q')
  const runs: unknown[] = []
  await queue.work(n => runs.push(n), { concurrency: 5 })
  for (let n = 0; n < 60; n++) {
    if (n % 4 === 0) scene.proxy.cutAfter(n % 8 === 0 ? 'toServer' : 'toClient', 10 * n + 1)
    await queue.add('run', n, { attempts: 1, orderKey: 'k' })
  }
  await queue.drained()
  expect(runs).toEqual(Array.from({ length: 60 }, (_, n) => n))
})

test('hub - one deadline ends all calls, with the reason', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect({ connect: `${scene.url}&outage=2s` })
  await scene.hub.close()
  await eventually(() => cluster.zk.state === 'suspended')
  const queue = cluster.queue('q')
  const calls = [
    queue.add('run'),
    queue.pause(),
    queue.stats(),
    cluster.status(),
    cluster.call('run'),
    cluster.submit('run', [1]),
  ]
  for (const error of await Promise.all(calls.map(call => call.catch(error => error))))
    expect(error.message).toMatch(/(?=.*(2000 ms|2 s))(?=.*the hub .*away)/)
})

test('hub - a worker that is cut off aborts its task before the next one of its key begins', async () => {
  await using scene = await hubScene({ workerTimeoutMs: 3_000 })
  const direct = scene.url.replace(scene.proxy.connectString, `127.0.0.1:${scene.hub.endpoint.port}`)
  const [near, far] = [
    (await scene.connect({ connect: direct })).queue('q'),
    (await scene.connect()).queue('q'),
  ]
  const began = deferred<AbortSignal>()
  const hang = (_, { signal }) => (
    began.resolve(signal),
    new Promise(resolve => signal.addEventListener('abort', resolve))
  )
  ;(await far.work({ hang, later: () => 'back' })).on('warning', () => {})
  await near.add('hang', null, { attempts: 1, orderKey: 'k' })
  const signal = await began.promise
  scene.proxy.hold('toServer', 'toClient')
  await near.work({ next: () => signal.aborted })
  expect(await (await near.add('next', null, { orderKey: 'k' })).result()).toBe(true)
  scene.proxy.heal()
  expect(await (await far.add('later')).result()).toBe('back')
})

test('hub - a worker whose secret is revoked aborts its task before the next one of its key begins', async () => {
  await using scene = await hubScene({ workerTimeoutMs: 3_000 })
  const [operator, revoked] = [await scene.connectAs('operate'), await scene.connect()]
  const began = deferred<AbortSignal>()
  const hang = (_, { signal }) => (began.resolve(signal), new Promise(() => {}))
  ;(await revoked.queue('q').work({ hang })).on('error', () => {})
  const queue = operator.queue('q')
  await queue.add('hang', null, { attempts: 1, orderKey: 'k' })
  const signal = await began.promise
  await queue.work({ next: () => signal.aborted })
  const next = await queue.add('next', null, { orderKey: 'k' })
  await changeAccess(operator.zk, record => revokeSecret(record, 'app'))
  expect(await next.result()).toBe(true)
})

async function blockedWorker(scene, options = {}) {
  const worker = await scene.worker(options)
  const queue = (await scene.connect()).queue('q')
  // Quick tasks make the worker fetch ahead.
  await queue.addMany(Array.from({ length: 500 }, () => ({ task: 'run', input: {} })))
  await queue.drained()
  const file = join(scene.folder, 'go')
  const inputs = [{ name: 'blocker', file }, ...Array.from({ length: 20 }, (_, name) => ({ name }))]
  const [blocker, ...held] = await queue.addMany(inputs.map(input => ({ task: 'run', input })))
  await eventually(() => worker.stdout.includes('began blocker'))
  return { worker, queue, blocker, held, unblock: () => writeFileSync(file, '') }
}

test.each([1, 10])(
  'hub - a blocked worker with %i slots keeps its task through a restart, and gives the others back',
  async concurrency => {
    await using scene = await hubScene({ workerTimeoutMs: 4_000 })
    const healthPort = await freePort()
    const { worker, queue, blocker, held, unblock } = await blockedWorker(scene, { concurrency, healthPort })
    expect(await held.pop().cancel()).toBe(true)
    const other = await queue.work((_, { attempt }) => ({ pid: 0, attempt }))
    for (const task of held) expect(await task.result()).toEqual({ pid: 0, attempt: 1 })
    await scene.hub.close()
    await scene.start()
    await (await queue.add('run', {}, { delayMs: 4_500 })).result()
    expect((await blocker.info()).state).toBe('running')
    expect((await fetch(`http://127.0.0.1:${healthPort}/livez`)).status).toBe(200)
    await other.close()
    unblock()
    expect(await blocker.result()).toEqual({ pid: worker.pid, attempt: 1 })
    await (await queue.add('run', { name: 'last' })).result()
    await eventually(() => worker.stdout.includes('began last'))
    expect(worker.stdout).toBe('ready\nbegan blocker\nbegan last\n')
  },
)

test('hub - a worker loses its task after maxBlockedMs, and works again afterwards', async () => {
  await using scene = await hubScene()
  const { worker, queue, blocker, unblock } = await blockedWorker(scene, { maxBlockedMs: 2_000 })
  const other = await queue.work((_, { attempt }) => ({ pid: 0, attempt }))
  expect(await blocker.result()).toEqual({ pid: 0, attempt: 2 })
  await other.close()
  unblock()
  expect(await (await queue.add('run', {})).result()).toEqual({ pid: worker.pid, attempt: 1 })
})

test('hub - the task of a killed worker on its own host moves without the timeout', async () => {
  await using scene = await hubScene({ workerTimeoutMs: 86_400_000 })
  const worker = await scene.worker()
  const queue = (await scene.connect()).queue('q')
  const task = await queue.add('run', { name: 'it', file: join(scene.folder, 'never') }, { orderKey: 'k' })
  await eventually(() => worker.stdout.includes('began it'))
  await worker.kill()
  await queue.work(() => 'moved')
  expect(await task.result({ timeoutMs: 60_000 })).toBe('moved')
})

test('hub - a scheduled backup brings tasks, key and secrets to a new folder', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('q')
  const task = await queue.add('run', 'x'.repeat(400_000))
  const folder = join(scene.folder, 'backups')
  await scene.hub.close()
  await scene.start({ backups: { folder, everyMs: 1_000, kept: 1 } })
  await eventually(
    () => scene.log.filter(({ message }) => message === 'the scheduled backup is whole').length >= 2,
  )
  await scene.hub.close()
  expect(readdirSync(folder)).toHaveLength(1)
  const elsewhere = { dataDir: join(scene.folder, 'new'), restore: join(folder, readdirSync(folder)[0]!) }
  await scene.start(elsewhere)
  await queue.work(text => text.length)
  expect(await task.result()).toBe(400_000)
  const later = await queue.add('run', 'abc')
  await scene.hub.close()
  await scene.start(elsewhere)
  expect(await later.result()).toBe(3)
})

test('hub - a restore while it runs keeps its workers, and brings no revoked secret back', async () => {
  await using scene = await hubScene()
  const operator = await scene.connectAs('operate')
  const queue = operator.queue('q')
  const task = await queue.add('run', 1)
  const file = join(scene.folder, 'backup')
  await operator.backup(file)
  let runs = 0
  await queue.work(() => ++runs)
  await task.result()
  await changeAccess(operator.zk, record => revokeSecret(record, 'app'))
  await operator.restore(file, { force: true })
  expect([await task.result(), await (await queue.add('run')).result()]).toEqual([2, 3])
  await expect(scene.connect()).rejects.toThrow('may be revoked')
})
