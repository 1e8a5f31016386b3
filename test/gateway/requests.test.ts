import { connectCluster, joinCluster, type Cluster, type ClusterNode } from '@conclave/cluster'
import { startGateway, type Gateway, type Problem } from '@conclave/gateway'
import { eventually, InMemoryServer } from '@conclave/testing'
import { cron } from 'conclave'
import fc from 'fast-check'
import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { text as textOf } from 'node:stream/consumers'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { AWKWARD_NAMES, AWKWARD_ZNODE_NAMES } from '../support/awkward-names.ts'

const tasks = new URL('../cluster/support/tasks.js', import.meta.url)
const ZNODE = '{"path":"/","data":"aGk=","acl":[{"perms":31,"scheme":"world","id":"anyone"}]}\n'

let server: InMemoryServer
let node: ClusterNode
let cluster: Cluster
let gateway: Gateway

beforeAll(async () => {
  server = await InMemoryServer.start()
  node = await joinCluster({ connect: server.connectString, tasks, slots: 1, labels: ['gpu', 'ssd'] })
  cluster = await connectCluster({ connect: server.connectString, cron })
  gateway = await startGateway(cluster)
})

// Several tests use the same awkward names for their jobs.
afterEach(async () => {
  for (const { name } of await cluster.schedules.list()) await cluster.schedules.remove(name)
  for (const { id } of (await cluster.status()).jobs) await send('DELETE', `/jobs/${encodeURIComponent(id)}`)
})

afterAll(async () => {
  await gateway.close()
  await cluster.close()
  await node.close()
  await server.close()
})

async function send(method: string, path: string, body?: string | Uint8Array) {
  const response = await fetch(`${gateway.url}/api/v1${path}`, { method, body: body ?? null })
  const text = await response.text()
  const json = /[/+]json/.test(response.headers.get('content-type') ?? '')
  return {
    status: response.status,
    text,
    value: (json ? JSON.parse(text) : undefined) as Problem & Record<string, unknown>,
  }
}

interface Operation {
  readonly parameters?: { name: string; in: string }[]
  readonly requestBody?: unknown
}

async function operations() {
  const paths = (await send('GET', '/openapi.json')).value['paths'] as Record<
    string,
    Record<string, Operation>
  >
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      path,
      method: method.toUpperCase(),
      ...operation,
    })),
  )
}

test('options - every route refuses an unknown one by its name', async () => {
  for (const { method, path } of await operations()) {
    const { status, value } = await send(method, `${path.replace(/\{\w+\}/g, 'a')}?colour=red`)
    expect([status, value.detail], `${method} ${path}`).toEqual([
      400,
      expect.stringContaining("no option 'colour'"),
    ])
  }
})

test.each([
  ['POST', '/jobs?task=double&timeout=5s', '1', "no option 'timeout'; use 'timeoutMs'"],
  ['POST', '/jobs?task=double&timeoutMs=soon', '1', 'timeoutMs: must be milliseconds, or a duration'],
  ['POST', '/jobs?task=double&delayMs=', '1', 'delayMs: must be milliseconds'],
  ['POST', '/jobs?task=double&needs=a&needs=b', '1', "two values for 'needs'"],
  ['POST', '/jobs?task=Jos%E9', '1', '%E9 in the address is not UTF-8'],
  ['POST', '/jobs?task=double', '1\n\n{"id":1234567890123456789}', 'line 3 of the body has a number'],
  ['POST', '/jobs?task=double', Buffer.from('"José"', 'latin1'), 'line 1 of the body is not UTF-8'],
  ['POST', '/jobs?task=double', '['.repeat(100_000) + ']'.repeat(100_000), 'nested deeper than the limit'],
  ['POST', '/calls/double', '1e999', 'that JavaScript would change'],
  ['PUT', '/config/value?name=a', '{"value":{"id":1234567890123456789}}', 'that JavaScript would change'],
  ['PUT', '/config/value?name=a', '{"value":1,"version":"0x1"}', "use 'expectedVersion'"],
  ['PUT', '/schedules/a', '{"times":"0 3 * * *","task":"double","timezone":"UTC"}', "use 'timeZone'"],
  ['PUT', '/fleet/target', '{"min":1,"max":2,"step":1}', "no option 'step'; it takes min, max"],
  ['POST', '/znodes?path=/refused', '{"data":"hello world","encoding":"base64"}', 'not base64'],
  ['POST', '/znodes?path=/refused', '{"data":"\\ud800"}', 'surrogate'],
  ['PUT', '/znodes?path=/', '{"data":"a","expectedVersion":4294967296}', 'expectedVersion'],
  ['DELETE', '/znodes?path=/refused&expectedVersion=', undefined, 'expectedVersion: must be a whole number'],
])('refusals - %s %s (%#)', async (method, path, body, detail) => {
  const before = await send('GET', '/jobs')
  expect((await send(method, path, body)).value).toMatchObject({
    status: 400,
    detail: expect.stringContaining(detail),
  })
  expect((await send('GET', '/jobs')).value).toHaveLength((before.value as unknown as unknown[]).length)
  expect(await cluster.zk.exists('/refused')).toBeNull()
})

test('jobs - durations and lists as people type them, and a body as Windows saves it', async () => {
  const query = 'task=double&timeoutMs=1h30m&deadlineMs=6e4&retentionMs=2+d&needs=gpu,+ssd,'
  const { value } = await send('POST', `/jobs?${query}`, Buffer.from('\ufeff1\r\n\r\n2\r\n', 'utf16le'))
  expect(value).toMatchObject({
    timeoutMs: 5_400_000,
    deadlineMs: 60_000,
    retentionMs: 172_800_000,
    needs: ['gpu', 'ssd'],
  })
  const { text } = await send('GET', `/jobs/${value['id'] as string}/outcomes?ordered=true`)
  expect(text.match(/"value":\d/g)).toEqual(['"value":2', '"value":4'])
})

test('jobs - a line of 2 MB is taken', async () => {
  const { status, value } = await send('POST', '/jobs?task=double', `"${'1'.repeat(2 << 20)}"`)
  expect([status, value['taskCount']]).toEqual([201, 1])
  await send('DELETE', `/jobs/${value['id'] as string}`)
})

test.each([
  ['/jobs?task=double', 65, 'line 1 of the body is larger than the limit of 64 MB'],
  ['/calls/double', 9, 'the body is larger than the limit of 8 MB'],
])('limits - %s refuses %i MB', async (path, megabytes, detail) => {
  expect((await send('POST', path, Buffer.alloc(megabytes << 20, 'a'))).value).toMatchObject({
    status: 413,
    detail,
  })
})

test('limits - a client that never stops sending gets its refusal', async () => {
  const chunk = Buffer.alloc(1 << 16, 'y\n')
  const sending = request(`${gateway.url}/api/v1/jobs?task=double`, { method: 'POST' })
  sending.on('drain', () => sending.write(chunk)).write(chunk)
  const [response] = (await once(sending, 'response')) as [IncomingMessage]
  expect(await textOf(response)).toContain('line 1 of the body is not JSON')
  sending.destroy()
})

test('import - an existing znode gives 409 while the client still sends', async () => {
  await cluster.zk.create('/twice')
  const body = new ReadableStream({ start: controller => controller.enqueue(Buffer.from(ZNODE)) })
  const stop = new AbortController()
  const url = `${gateway.url}/api/v1/znodes/import?path=/twice`
  const response = await fetch(url, { method: 'POST', body, duplex: 'half', signal: stop.signal })
  expect(await response.json()).toMatchObject({
    status: 409,
    detail: expect.stringContaining('changed nothing'),
  })
  stop.abort()
  expect((await send('GET', '/health/ready')).status).toBe(204)
})

test('znodes - what was read can be sent back, and a recursive deletion checks the version', async () => {
  await cluster.zk.ensurePath('/echo/child')
  const { value } = await send('GET', '/znodes?path=/echo')
  expect((await send('PUT', '/znodes?path=/echo', JSON.stringify({ ...value, data: 'b' }))).status).toBe(200)
  expect((await send('DELETE', '/znodes?path=/echo&recursive=true&expectedVersion=0')).status).toBe(409)
  expect((await send('DELETE', '/znodes?path=/echo&recursive=true&expectedVersion=1')).status).toBe(204)
})

test('config - a value says if it lacks digits that another program has stored', async () => {
  await cluster.zk.create('/big', '{"id":1234567890123456789}')
  expect((await send('GET', '/config/value?name=/big')).value['isRounded']).toBe(true)
  await cluster.zk.setData('/big', '{"id":1}')
  expect((await send('GET', '/config/value?name=/big')).value).not.toHaveProperty('isRounded')
})

test('names - each awkward job id finds its job, and passes the check of the origin', async () => {
  for (const id of AWKWARD_ZNODE_NAMES) {
    const path = `/jobs/${encodeURIComponent(id)}`
    expect((await send('POST', `/jobs?task=double&jobId=${encodeURIComponent(id)}`, '1')).value['id']).toBe(
      id,
    )
    expect((await send('GET', path)).value['id']).toBe(id)
    const foreign = await fetch(`${gateway.url}/api/v1${path}`, {
      method: 'DELETE',
      headers: { origin: 'http://other.example' },
    })
    expect(foreign.status, id).toBe(403)
    expect((await send('DELETE', path)).status).toBe(204)
  }
})

test('metrics - labels have only the escapes of Prometheus, and keep their text', async () => {
  const names = AWKWARD_NAMES.filter(name => !name.startsWith('#'))
  const jobs = await Promise.all(names.map(task => cluster.submit(task, [1], { needs: ['none'] })))
  const read = async (): Promise<string[]> => {
    const { text } = await send('GET', '/metrics')
    const labels = [...text.matchAll(/^conclave_job_tasks\{.*?,task="((?:[^"\\\n]|\\["\\n])*)"\} 1$/gms)]
    return labels.map(([, label]) =>
      label!.replace(/\\(.)/g, (_escape, sign: string) => (sign === 'n' ? '\n' : sign)),
    )
  }
  await eventually(async () => {
    expect(await read()).toEqual(expect.arrayContaining(names))
    return true
  })
  await Promise.all(jobs.map(job => job.remove()))
})

test('any request - wrong values are the fault of the client, never of the gateway', async () => {
  const word = fc.constantFrom(
    ...AWKWARD_NAMES,
    '',
    '/',
    '/a',
    '/a/',
    '//',
    '0',
    '-1',
    '1',
    '9'.repeat(15),
    '1e30',
    'true',
    '0x1',
    '\0',
  )
  const field = fc.oneof(word, fc.constantFrom(null, 0, 1, -1, 2 ** 31, 0.5, true, [], {}, '0 3 * * *', 'up'))
  const body = fc.oneof(
    field,
    fc.dictionary(fc.constantFrom('data', 'value', 'expectedVersion', 'status'), field, { maxKeys: 2 }),
    fc.record(
      { times: field, task: field, timeZone: field, timeoutMs: field },
      { requiredKeys: ['times', 'task'] },
    ),
  )
  // These wait for the cluster, or take it apart.
  const excluded =
    /^(GET \/(events|queue-failures|queues\/\{name\}\/events)|POST \/calls|PUT \/fleet\/drained|POST \/secret|DELETE \/znodes|GET \/jobs\/\{id\}\/(outcomes|events))/
  const routes = (await operations()).filter(
    each => !excluded.test(`${each.method} ${each.path}`) && (each.parameters ?? each.requestBody),
  )
  const words = fc.array(fc.option(word, { freq: 2 }), { minLength: 20, maxLength: 20 })
  for (const [route, values, content] of fc.sample(fc.tuple(fc.constantFrom(...routes), words, body), {
    seed: 1,
    numRuns: 400,
  })) {
    const query = (route.parameters ?? []).flatMap(({ name, in: place }, i) =>
      place === 'query' && values[i] !== null && (i < 2 || i > 12 || values[i]!.length < 2)
        ? [[name, values[i]!] as [string, string]]
        : [],
    )
    const path = `${route.path.replace(/\{\w+\}/g, () => encodeURIComponent(values[19] ?? 'a'))}?${String(new URLSearchParams(query))}`
    const { status, text } = await send(
      route.method,
      path,
      route.requestBody ? JSON.stringify(content) : undefined,
    )
    expect(status, `${route.method} ${path} ${JSON.stringify(content)}: ${text}`).toBeLessThan(500)
  }
})
