import { startGateway, type Gateway } from '@conclave/gateway'
import { testCluster, type TestCluster } from 'conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'

const tasks = new URL('../cluster/support/control-tasks.js', import.meta.url)
let local: TestCluster
let gateway: Gateway

beforeAll(async () => {
  local = await testCluster({ tasks })
  gateway = await startGateway(local.cluster)
})

afterAll(async () => {
  await gateway.close()
  await local.close()
})

async function ask(method: string, path: string, value?: unknown) {
  const init = { method, ...(value !== undefined && { body: JSON.stringify(value) }) }
  const response = await fetch(`${gateway.url}/api/v1${path}`, init)
  const text = await response.text()
  return { status: response.status, body: text === '' ? undefined : JSON.parse(text) }
}

const read = async (path: string) => (await ask('GET', path)).body

test.each(['order-17', '12-345', 'a/b/retry', '..', '%2F 100%', 'ü?#&+😀'])(
  'own id - %s names a task in each route',
  async id => {
    const path = `/tasks/${encodeURIComponent(`orders/${id}`)}`
    const first = (await ask('POST', '/queues/orders/tasks', { task: 'checkout', id })).body
    const again = await ask('POST', '/queues/orders/tasks/bulk', [{ task: 'checkout', id }])
    expect(again.body).toEqual([{ id: first.id, isDuplicate: true }])
    expect(await ask('POST', `${path}/events`, { event: 'paid', value: id })).toEqual({ status: 204 })
    expect(await read(`${path}/result`)).toMatchObject({ status: 'succeeded', value: id })
    expect(await read(path)).toMatchObject({ id: first.id, ownId: id })
  },
)

test('control - changes a task, runs it now, and retries it from a step', async () => {
  const path = '/tasks/one%2Fa'
  await ask('POST', '/queues/one/tasks', { task: 'charge', id: 'a', input: 'first', delayMs: '1d' })
  expect(await ask('PATCH', path, { at: '2100-01-01T00:00Z', priority: 2, delayMs: null })).toEqual({
    status: 204,
  })
  expect(await read(path)).toMatchObject({ dueAtMs: Date.UTC(2100, 0), priority: 2, input: 'first' })
  await ask('PATCH', path, { input: 'bad' })
  expect(await ask('POST', `${path}/run-now`)).toEqual({ status: 204 })
  expect(await read(`${path}/result`)).toMatchObject({ status: 'failed' })
  expect(await ask('POST', `${path}/retry`, { fromStep: 'none' })).toMatchObject({ status: 400 })
  expect(await ask('POST', `${path}/retry`, { input: 'good', fromStep: 'reserve' })).toEqual({ status: 204 })
  expect(await read(`${path}/result`)).toMatchObject({ value: { first: 'good' } })
  for (const [method, rest, body, detail] of [
    ['PATCH', '', { priority: 1 }, 'runs, or has ended'],
    ['POST', '/run-now', undefined, 'is not delayed'],
    ['POST', '/retry', undefined, 'is not a dead letter'],
  ] as const)
    expect(await ask(method, path + rest, body)).toMatchObject({
      status: 409,
      body: { detail: `task one/a ${detail}` },
    })
})

test('control - acts on the tasks that match, and empties and removes a queue', async () => {
  const count = async (operation: string, body?: object) =>
    (await ask('POST', `/queues/many/${operation}`, body)).body.count
  const queue = local.cluster.queue('many')
  await queue.addMany(
    ['bad card', 'bad card', 'bad iban', 'bad name'].map(input => ({ task: 'charge', input })),
  )
  await queue.drained()
  await queue.pause()
  expect(
    await count('tasks/retry', { filter: { error: 'card', since: 1_500_000_000_000 }, dryRun: true }),
  ).toBe(2)
  expect(await count('tasks/retry', { filter: { error: 'card' }, spreadMs: '1d' })).toBe(2)
  expect(await count('tasks/discard', { filter: { error: 'iban' } })).toBe(1)
  expect(await count('tasks/cancel', { filter: { state: 'waiting' } })).toBe(1)
  expect(await count('tasks/run-now', { filter: {} })).toBe(1)
  expect([await count('empty?dryRun=true'), await count('empty'), await count('empty')]).toEqual([2, 2, 0])
  expect(await ask('DELETE', '/queues/many')).toEqual({ status: 200, body: { count: 0 } })
  expect(await ask('GET', '/queues/many')).toMatchObject({ status: 404 })
})

test('control - refuses a filter or a dry run that a route would ignore', async () => {
  const queue = local.cluster.queue('kept')
  await queue.add('charge', 'bad card')
  await queue.drained()
  for (const [method, rest] of [
    ['POST', '/empty'],
    ['DELETE', ''],
    ['POST', '/dead-letters/discard'],
    ['POST', '/dead-letters/retry'],
  ] as const)
    for (const body of [{ dryRun: true }, { filter: { error: 'iban' } }])
      expect(await ask(method, `/queues/kept${rest}`, body)).toMatchObject({
        status: 400,
        body: { detail: expect.stringContaining('takes no body') },
      })
  expect(await queue.stats()).toMatchObject({ dead: 1, failed: 1 })
  expect((await ask('POST', '/queues/kept/empty?dryRun=true', {})).body).toEqual({ count: 1 })
  expect((await ask('POST', '/queues/kept/dead-letters/discard', { note: 'old' })).body).toEqual({ count: 1 })
})

test.each([
  ['POST', '/queues/q/tasks/cancel', {}, 400, 'filter'],
  ['POST', '/queues/q/tasks/cancel', { filter: { eror: 'x' } }, 400, 'eror'],
  ['POST', '/queues/q/tasks/discard', { filter: {}, spreadMs: 5 }, 400, 'spreadMs'],
  ['POST', '/queues/q/tasks', { task: 'echo', id: 17 }, 400, 'id'],
  ['PATCH', '/tasks/q%2Fa', {}, 400, 'change needs at, delayMs, priority or input'],
  ['POST', '/tasks/q%2Fa/retry', { step: 'a' }, 400, 'step'],
  ['POST', '/tasks/q%2Fa/run-now', undefined, 404, "there is no task 'q/a'"],
])('control - %s %s refuses %j', async (method, path, body, status, detail) => {
  await local.cluster.queue('q').pause()
  expect(await ask(method, path, body)).toMatchObject({
    status,
    body: { detail: expect.stringContaining(detail) },
  })
})

test('control - removes tasks, and takes their periods and the limits of their queue', async () => {
  const add = async (options: object) =>
    (await ask('POST', '/queues/brief/tasks', { task: 'charge', id: 'a', input: 'good', ...options })).body
  await add({ delayMs: '1d', retentionMs: '1h', deadLetterMs: 0 })
  expect(await read('/tasks/brief%2Fa')).toMatchObject({
    options: { retentionMs: 3_600_000, deadLetterMs: 0 },
  })
  expect(await ask('DELETE', '/tasks/brief%2Fa')).toEqual({ status: 204 })
  for (const options of [{ retentionMs: 0 }, {}]) {
    expect(await ask('DELETE', '/tasks/brief%2Fa')).toMatchObject({ status: 404 })
    const { id } = await add(options)
    await local.cluster.queue('brief').drained()
    expect(await read(`/tasks/${id}/result`)).toMatchObject({ status: 'succeeded' })
  }
  expect((await ask('POST', '/queues/brief/tasks/remove', { filter: { state: 'succeeded' } })).body).toEqual({
    count: 1,
  })
  const settings = { retentionMs: 0, maxOutcomes: 5, maxDeadLetters: 7 }
  await ask('PATCH', '/queues/brief/settings', settings)
  expect(await read('/queues/brief')).toMatchObject({ settings })
  expect(await ask('PATCH', '/queues/brief/settings', { retentionMs: 999 })).toMatchObject({ status: 400 })
})
