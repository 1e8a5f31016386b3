import { writeFileSync } from 'node:fs'
import { connectCluster } from '@conclave/cluster'
import { startGateway, type Gateway } from '@conclave/gateway'
import { eventually } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { TaskCluster } from '../cluster/support/task-cluster.ts'

const NODE = { tasks: new URL('./support/queue-tasks.js', import.meta.url), slots: 4, threads: 1 }

let scene: TaskCluster
let gateway: Gateway

beforeAll(async () => {
  scene = await TaskCluster.start(NODE)
  gateway = await startGateway(scene.cluster)
})

afterAll(async () => {
  await gateway.close()
  await scene[Symbol.asyncDispose]()
})

function clientOf(urlOf: () => string) {
  return async (method: string, path: string, value?: unknown) => {
    const init = { method, ...(value !== undefined && { body: JSON.stringify(value) }) }
    const response = await fetch(`${urlOf()}/api/v1${path}`, init)
    const text = await response.text()
    const isJson = response.headers.get('Content-Type')?.includes('json') === true
    return { status: response.status, headers: response.headers, text, body: isJson ? JSON.parse(text) : {} }
  }
}

const ask = clientOf(() => gateway.url)
const read = async (path: string) => (await ask('GET', path)).body
const add = async (queue: string, task: object): Promise<string> =>
  (await ask('POST', `/queues/${queue}/tasks`, task)).body.id

test('a task is added, and has a result', async () => {
  const added = await ask('POST', '/queues/plain/tasks', { task: 'echo', input: { n: 1 } })
  const { id } = added.body
  expect([added.status, added.body]).toEqual([201, { id, isDuplicate: false }])
  expect(await read(`/tasks/${id}/result`)).toEqual({ id, status: 'succeeded', value: { n: 1 } })
  expect(await read(`/tasks/${id}`)).toMatchObject({ queue: 'plain', task: 'echo', state: 'succeeded' })
  expect(await read('/queues/plain')).toMatchObject({ added: 1, succeeded: 1, tasks: [{ task: 'echo' }] })
  expect(await ask('POST', `/tasks/${id}/cancel`)).toMatchObject({
    status: 409,
    body: { detail: `task ${id} has already ended` },
  })
})

test.each(['2999-01-31T09:00Z', '2999-01-31 10:00:00+0100', Date.UTC(2999, 0, 31, 9)])(
  'a task can start at %j',
  async at => {
    const id = await add('times', { task: 'echo', at })
    expect(await read(`/tasks/${id}`)).toMatchObject({ state: 'delayed', dueAtMs: Date.UTC(2999, 0, 31, 9) })
  },
)

test('the options of a task arrive, and a delayed task can be cancelled', async () => {
  const at = '2999-01-31T09:00:00+01:00'
  const task = { task: 'echo', at, orderKey: 'o', key: 'k', dedupKey: 'd', dedupMs: '1m', priority: null }
  const id = await add('options', {
    ...task,
    attempts: 8,
    maxLosses: 2,
    backoff: { delayMs: '1s' },
    timeoutMs: 5,
    needs: ['a'],
  })
  const expected = { state: 'delayed', dueAtMs: Date.parse(at), orderKey: 'o', key: 'k', input: null }
  expect(await read(`/tasks/${id}`)).toMatchObject(expected)
  expect((await ask('POST', '/queues/options/tasks', task)).body).toEqual({ id, isDuplicate: true })
  expect(await read(`/tasks/${id}/result?waitMs=100`)).toEqual({ id, status: 'pending' })
  expect((await ask('POST', `/tasks/${id}/cancel`)).status).toBe(204)
  expect(await read(`/tasks/${id}/result`)).toEqual({ id, status: 'cancelled' })
  expect(await read(`/tasks/${id}`)).toMatchObject({ options: { attempts: 8, maxLosses: 2 } })
})

test('a task can expire', async () => {
  const expiresAt = '2999-01-31T09:00Z'
  const later = await add('codes', { task: 'echo', delayMs: '1h', expiresAt })
  expect(await read(`/tasks/${later}`)).toMatchObject({ expiresAtMs: Date.parse(expiresAt) })
  const id = await add('codes', { task: 'nobody', expiresInMs: '1ms' })
  expect(await read(`/tasks/${id}/result`)).toMatchObject({
    status: 'failed',
    error: { code: 'TASK_EXPIRED' },
  })
  expect(await read('/queues/codes')).toMatchObject({ expired: 1, dead: 0 })
})

test('a queue gets a failure task', async () => {
  const failureTask = { task: 'echo', queue: 'alerts' }
  await ask('PATCH', '/queues/watched/settings', { failureTask })
  expect(await read('/queues/watched')).toMatchObject({ settings: { failureTask } })
  const bad = await ask('PATCH', '/queues/watched/settings', { failureTask: { task: 'echo', queue: 'a/b' } })
  expect(bad.status).toBe(400)
  await ask('PATCH', '/queues/watched/settings', { failureTask: null })
  expect((await read('/queues/watched')).settings.failureTask).toBeUndefined()
})

test('a paused queue lists its tasks in pages, and null restores a setting', async () => {
  const path = `/queues/${encodeURIComponent('100% <b>?#')}`
  await ask('POST', `${path}/pause`)
  await ask('PATCH', `${path}/settings`, { concurrency: 2, rateLimit: { max: 900, durationMs: '1s' } })
  const tasks = [0, 1, 2].map(input => ({ task: 'echo', input }))
  const { body: added } = await ask('POST', `${path}/tasks/bulk`, tasks)
  const first = await read(`${path}/tasks?limit=2`)
  expect(first.tasks).toMatchObject([{ id: added[0].id, input: 0, state: 'waiting' }, { input: 1 }])
  expect(await read(`${path}/tasks?after=${first.next}`)).toEqual({
    tasks: [expect.objectContaining({ input: 2 })],
  })
  await ask('PATCH', `${path}/settings`, { concurrency: null })
  const { settings } = await read(path)
  expect(settings).toMatchObject({ isPaused: true, rateLimit: { max: 900, durationMs: 1_000 } })
  expect(settings).not.toHaveProperty('concurrency')
  await ask('POST', `${path}/resume`)
  expect(await read(`/tasks/${added[2].id}/result`)).toMatchObject({ value: 2 })
})

test('rich values are shown as plain data', async () => {
  const input = { at: new Date(5), big: 2n ** 70n, tags: new Set(['a']) }
  const plain = { at: '1970-01-01T00:00:00.005Z', big: String(2n ** 70n), tags: ['a'] }
  const queue = scene.cluster.queue('rich')
  await queue.pause()
  const { id } = await queue.add('echo', input, { encoding: 'rich' })
  expect((await read('/queues/rich/tasks')).tasks[0].input).toEqual(plain)
  await queue.resume()
  expect((await read(`/tasks/${id}/result`)).value).toEqual(plain)
  expect((await read(`/tasks/${id}`)).result).toEqual(plain)
})

test('a full queue answers 429, and a bulk add names the tasks that did fit', async () => {
  const task = { task: 'echo', input: 'x'.repeat(1_000) }
  await ask('PATCH', '/queues/roomy/settings', { isPaused: true, maxBytes: 1_500 })
  await ask('PATCH', '/queues/full/settings', { isPaused: true, maxBytes: 1_500 })
  await ask('POST', '/queues/full/tasks/bulk', [task, task])
  // `waitMs` also limits the first commit. A short wait would end with 504 whenever the disk is slow.
  const [bulk, one] = await Promise.all([
    ask('POST', '/queues/roomy/tasks/bulk', [task, task, task, task]),
    ask('POST', '/queues/full/tasks', task),
  ])
  expect(bulk).toMatchObject({ status: 507, body: { code: 'PARTLY_ADDED' } })
  expect(bulk.body.added).toHaveLength(2)
  const ids = (tasks: { id: string }[]) => tasks.map(({ id }) => id)
  expect(ids(bulk.body.added)).toEqual(ids((await read('/queues/roomy/tasks')).tasks))
  expect(one).toMatchObject({ status: 429, body: { code: 'QUEUE_FULL', outcome: 'not-applied' } })
  expect(one.headers.get('Retry-After')).toBe('1')
})

test('a request does not wait behind a more patient add', async () => {
  const queue = scene.cluster.queue('crowded', { waitMs: 600_000 })
  await queue.configure({ isPaused: true, maxBytes: 1_500 })
  const task = { task: 'echo', input: 'x'.repeat(1_000) }
  const ending = new AbortController()
  const patient = queue.addMany([task, task, task, task], { signal: ending.signal }).catch(() => {})
  // The short wait below leaves no time to find out that the queue is full.
  await eventually(async () => (await queue.stats()).waiting > 0)
  const refused = await ask('POST', '/queues/crowded/tasks?waitMs=100', task)
  ending.abort()
  await patient
  expect(refused).toMatchObject({ status: 429, body: { code: 'QUEUE_FULL', outcome: 'not-applied' } })
})

test('dead letters keep input and error, and are retried or discarded', async () => {
  const input = scene.path('missing')
  const tasks = Array.from({ length: 4 }, () => ({ task: 'needsFile', input, attempts: 1 }))
  const ids: string[] = (await ask('POST', '/queues/dead/tasks/bulk', tasks)).body.map(
    ({ id }: { id: string }) => id,
  )
  const results = () => Promise.all(ids.map(id => read(`/tasks/${id}/result`)))
  expect((await results())[0]).toMatchObject({ status: 'failed', error: { code: 'MISSING' } })
  const letter = { state: 'dead', input, attempts: 1, error: { message: 'no file' } }
  expect((await read('/queues/dead/tasks?state=dead')).tasks).toMatchObject(tasks.map(() => letter))
  expect((await ask('POST', '/queues/dead/dead-letters/retry')).body).toEqual({ count: 4 })
  await results()
  writeFileSync(input, '')
  await ask('POST', `/tasks/${ids[0]}/retry`)
  expect(await read(`/tasks/${ids[0]}/result`)).toMatchObject({ value: 'found' })
  expect((await ask('POST', `/tasks/${ids[0]}/retry`)).status).toBe(409)
  expect((await ask('POST', `/tasks/${ids[1]}/discard`)).status).toBe(204)
  expect((await ask('POST', '/queues/dead/dead-letters/discard')).body).toEqual({ count: 2 })
})

test('a task shows its steps and children, and gets an event', async () => {
  const input = { photos: ['a', 'b'], embargoMs: 1 }
  const { id } = (await ask('POST', '/queues/flows/tasks?encoding=rich', { task: 'publish', input })).body
  expect((await ask('POST', `/tasks/${id}/events`, { event: 'approved', value: 'ann' })).status).toBe(204)
  expect(await read(`/tasks/${id}/result`)).toMatchObject({ value: 'approved by ann' })
  const { steps } = await read(`/tasks/${id}`)
  expect(steps).toMatchObject([
    { name: 'create', kind: 'step', state: 'succeeded', value: { album: 7, at: '1970-01-01T00:00:00.000Z' } },
    { name: 'resize a', kind: 'child', subject: 'resize', value: 'small a' },
    { name: 'resize b', kind: 'child' },
    { name: 'approved', kind: 'event', value: 'ann' },
    { name: 'embargo', kind: 'sleep' },
  ])
  expect(await read(`/tasks/${steps[1].childId}`)).toMatchObject({ parentId: id, result: 'small a' })
})

test('failures arrive as server-sent events', async () => {
  const response = await fetch(`${gateway.url}/api/v1/queue-failures?queue=followed`)
  const task = { task: 'needsFile', input: scene.path('never'), attempts: 2 }
  await read(`/tasks/${await add('unfollowed', task)}/result`)
  const id = await add('followed', task)
  let text = ''
  const failures = () =>
    [...text.matchAll(/event: failure\ndata: (.*)\n\n/g)].map(([, data]) => JSON.parse(data!))
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk
    if (failures().length >= 2) break
  }
  expect(failures()).toMatchObject([
    { id, attempt: 1, retryAtMs: expect.any(Number), error: { code: 'MISSING' } },
    { id, attempt: 2 },
  ])
})

test('metrics and troubles show dead letters and stalled tasks', async () => {
  await read(`/tasks/${await add('watched', { task: 'needsFile', input: scene.path('never') })}/result`)
  await add('watched', { task: 'echo', needs: ['gpu'] })
  const lines = [
    'conclave_queues_up 1',
    'conclave_queue_tasks{queue="watched",task="needsFile",state="dead"} 1',
    'conclave_queue_retries_total{queue="watched",task="needsFile"} 2',
    'conclave_queue_run_seconds_count{queue="watched",task="needsFile"} 3',
    'conclave_queue_stalled{queue="watched",task="echo"} 1',
    'conclave_troubles{kind="queueStalled"} 1',
  ]
  await eventually(async () => {
    expect((await ask('GET', '/metrics')).text.split('\n')).toEqual(expect.arrayContaining(lines))
    return true
  })
  expect((await read('/cluster')).troubles).toContainEqual(expect.objectContaining({ kind: 'deadLetters' }))
})

test.each([
  ['POST', '/queues/q/tasks', { task: 'echo', orderkey: 'a' }, 400, "'orderKey'"],
  [
    'POST',
    '/queues/q/tasks',
    { task: 'echo', at: '2030-01-31T09:00' },
    400,
    'at: must be a time with a zone',
  ],
  ['POST', '/queues/q/tasks', { task: 'echo', at: 1_896_080_400 }, 400, 'not seconds'],
  ['POST', '/queues/q/tasks', { task: 'echo', at: 1_896_080_400.25 }, 400, 'not seconds'],
  ['POST', '/queues/q/tasks/bulk', [{ task: 'echo', at: 1_896_080_400e6 }], 400, 'or microseconds'],
  ['POST', '/queues/q/tasks', { task: 'echo', at: 5, delayMs: 5 }, 400, 'either at or delayMs'],
  ['POST', '/queues/q/tasks', { task: 'echo', backoff: { delay: 5 } }, 400, 'backoff'],
  ['POST', '/queues/q/tasks?waitMs=1h', { task: 'echo' }, 400, 'waitMs'],
  ['POST', '/queues/q/tasks/bulk', [{ task: 'echo' }, { task: './a.js#b' }], 400, 'task 1'],
  ['POST', '/queues/a%2Fb/pause', undefined, 400, 'cannot be the name of a queue'],
  ['PATCH', '/queues/q/settings', { concurrency: 0 }, 400, 'concurrency'],
  ['GET', '/queues/q', undefined, 404, "nobody has used a queue 'q'"],
  ['GET', '/tasks/nonsense', undefined, 404, 'is not the id of a task'],
  ['GET', '/tasks/999-1/result', undefined, 404, "there is no task '999-1'"],
  ['POST', '/tasks/999-1/events', { event: 'go' }, 404, "there is no task '999-1'"],
])('%s %s refuses %j', async (method, path, body, status, detail) => {
  expect(await ask(method, path, body)).toMatchObject({
    status,
    body: { detail: expect.stringContaining(detail) },
  })
})

describe('a cluster without nodes', () => {
  async function open(name: string) {
    const cluster = await connectCluster({ connect: scene.connect, cluster: name })
    const own = await startGateway(cluster)
    const close = () => own.close().then(() => cluster.close())
    return { cluster, ask: clientOf(() => own.url), [Symbol.asyncDispose]: close }
  }

  test('reading creates no queues', async () => {
    await using empty = await open('empty')
    expect((await empty.ask('GET', '/metrics')).text).toContain('conclave_queues_up 1\n')
    expect((await empty.ask('GET', '/queues')).body).toEqual([])
    expect((await empty.ask('GET', '/queues/q/tasks')).body).toEqual({ tasks: [] })
    for (const path of ['/queues/q', '/tasks/1-1', '/tasks/1-1/result'])
      expect((await empty.ask('GET', path)).status).toBe(404)
    expect(await empty.cluster.queues.exist()).toBe(false)
  })

  test('adding works, and a scrape says that no leader answers', async () => {
    await using idle = await open('idle')
    expect((await idle.ask('POST', '/queues/q/tasks', { task: 'echo' })).status).toBe(201)
    const [metrics, queues] = await Promise.all([
      idle.ask('GET', '/metrics'),
      idle.ask('GET', '/queues?waitMs=300'),
    ])
    expect([metrics.status, metrics.text]).toEqual([200, expect.stringContaining('conclave_queues_up 0\n')])
    expect(queues).toMatchObject({ status: 503, body: { code: 'NO_QUEUE_LEADER' } })
  })
})

test('the logs of a task stream until its end', async () => {
  const id = await add('told', { task: 'tells', input: 'hello', delayMs: 50 })
  const lines = (await (await fetch(`${gateway.url}/api/v1/tasks/${id}/logs`)).text()).trim().split('\n')
  expect(lines.map(line => JSON.parse(line))).toMatchObject([
    { type: 'progress', value: { done: 1 }, attempt: 1 },
    { type: 'log', text: 'hello' },
  ])
  expect((await ask('GET', '/tasks/999-1/logs')).status).toBe(404)
})

test('a page of jobs has several queues and states, with options, starts and progress', async () => {
  await read(`/tasks/${await add('page-a', { task: 'echo' })}/result`)
  const events = await fetch(`${gateway.url}/api/v1/queues/page-a/events?results=true&progress=true`)
  const backoff = { delayMs: 5, jitter: false }
  await read(`/tasks/${await add('page-a', { task: 'tells', input: 'x', id: '42', backoff })}/result`)
  await read(`/tasks/${await add('page-a', { task: 'echo', input: 'back' })}/result`)
  await add('page-b', { task: 'echo', key: '42', delayMs: '1h' })
  const query = 'queues=page-a/page-b&states=delayed,succeeded&key=42'
  expect((await read(`/queue-tasks?${query}`)).tasks).toMatchObject([
    { options: { backoff }, startedAtMs: expect.any(Number), progress: { done: 1 } },
    { queue: 'page-b' },
  ])
  expect(await read(`/queue-task-count?${query}&matchOwnIds=false`)).toEqual({ count: 1 })
  let text = ''
  for await (const chunk of events.body!)
    if ((text += Buffer.from(chunk).toString()).includes('"result":"back"')) break
  expect(text).toContain('"ownId":"42","progress":{"done":1}')
})

test('a day in a filter is no number of milliseconds, and an impossible state is refused', async () => {
  await read(`/tasks/${await add('days', { task: 'resize', input: 'broken', attempts: 1 })}/result`)
  const discard = (filter: object) => ask('POST', '/queues/days/tasks/discard', { filter })
  for (const since of ['20990131', 20990131, '2099-01-31'])
    expect((await discard({ since })).body).toEqual({ count: 0 })
  for (const since of ['2099', '20990231']) expect((await discard({ since })).status).toBe(400)
  expect(await discard({ state: 'succeeded' })).toMatchObject({
    status: 400,
    body: { detail: expect.stringContaining('cannot apply to succeeded') },
  })
  expect((await discard({ until: '20990131' })).body).toEqual({ count: 1 })
})
