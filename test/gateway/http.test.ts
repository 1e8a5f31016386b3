// @module-tag ci

import { connect } from 'node:net'
import { connectCluster, joinCluster, type Cluster, type ClusterNode } from '@conclave/cluster'
import { ServiceRegistry } from '@conclave/discovery'
import {
  startGateway,
  type ClusterView,
  type Gateway,
  type JobFailures,
  type Locks,
  type Problem,
} from '@conclave/gateway'
import { Config, Lock } from '@conclave/recipes'
import { cron } from 'conclave'
import { EmbeddedServerProcess, eventually } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { CommandRunner } from '../docs/command-runner.ts'
import { commandsIn } from '../docs/commands.ts'
import { withLocalSchemas } from '../support/local-schemas.ts'

const tasks = new URL('../cluster/support/tasks.js', import.meta.url)

let server: EmbeddedServerProcess
let node: ClusterNode
let cluster: Cluster
let gateway: Gateway

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  node = await joinCluster({ connect: server.connectString, tasks, slots: 1 })
  cluster = await connectCluster({ connect: server.connectString, cron })
  gateway = await startGateway(cluster)
  const leads = `conclave_leader{node="${node.id}"} 1\n`
  await eventually(async () => (await (await api('/metrics')).text()).includes(leads), { what: 'a leader' })
})

afterAll(async () => {
  await gateway.close()
  await cluster.close()
  await node.close()
  await server.close()
})

function api(path: string, options: RequestInit = {}): Promise<Response> {
  return fetch(`${gateway.url}/api/v1${path}`, options)
}

const json = (body: unknown): RequestInit => ({ body: JSON.stringify(body) })

test('cluster - it shows the node that leads', { tags: ['quick'] }, async () => {
  await eventually(async () => {
    const { nodes } = (await (await api('/cluster')).json()) as ClusterView
    expect(nodes).toMatchObject([{ id: node.id, role: 'leader', state: 'up', place: 1 }])
    return true
  })
})

describe('jobs', () => {
  test('jobs - each line is a task, and the outcomes can be followed and read again', async () => {
    const submitted = await api('/jobs?task=double', { method: 'POST', body: '1\n2\n\n3' })
    expect(submitted.status).toBe(201)
    const { id } = (await submitted.json()) as { id: string }
    const outcomes = await (await api(`/jobs/${id}/outcomes?ordered=true`)).text()
    const values = outcomes
      .trim()
      .split('\n')
      .map(line => (JSON.parse(line) as { value: unknown }).value)
    expect(values).toEqual([2, 4, 6])
    expect(await (await api(`/jobs/${id}`)).json()).toMatchObject({
      state: 'finished',
      end: { succeeded: 3, failed: 0 },
    })
    expect((await api(`/jobs/${id}`, { method: 'DELETE' })).status).toBe(204)
    expect((await api(`/jobs/${id}`)).status).toBe(404)
  })

  test('jobs - failures are counted by their kind', async () => {
    const { id } = (await (
      await api('/jobs?task=fails&attempts=1', { method: 'POST', body: '1\n2' })
    ).json()) as {
      id: string
    }
    await (await api(`/jobs/${id}/outcomes`)).text()
    await eventually(async () => {
      const { kinds, indexes } = (await (await api(`/jobs/${id}/failures`)).json()) as JobFailures
      return kinds[0]?.count === 2 && kinds[0].name === 'RangeError' && indexes.length === 2
    })
    await api(`/jobs/${id}`, { method: 'DELETE' })
  })

  test('jobs - a wrong line refuses the whole job, and names the line', async () => {
    const response = await api('/jobs?task=double', { method: 'POST', body: '1\nnot JSON\n3' })
    expect([response.status, ((await response.json()) as Problem).detail]).toEqual([
      400,
      expect.stringContaining('line 2'),
    ])
    expect(await (await api('/jobs')).json()).toEqual([])
  })
})

test('calls - the answer is what the task returns', async () => {
  const call = (task: string, input: unknown): Promise<Response> =>
    api(`/calls/${task}`, { method: 'POST', ...json(input) })
  expect(await (await call('tasks%23double', 21)).json()).toBe(42)
  const failed = await call('fails', 1)
  expect([failed.status, ((await failed.json()) as Problem).code]).toEqual([502, 'CALL_FAILED'])
  expect((await call('missing', 1)).status).toBe(503)
  expect((await call('double?attempts=0', 1)).status).toBe(400)
})

test('schedules - one adds to a queue', async () => {
  const schedule = { times: '0 3 * * *', task: 'double', orderKey: 'k', maxLosses: 1 }
  const put = (body: object): Promise<Response> => api('/schedules/queued', { method: 'PUT', ...json(body) })
  expect((await put(schedule)).status).toBe(400)
  expect((await put({ ...schedule, queue: 'reports' })).status).toBe(204)
  expect(await (await api('/schedules')).json()).toMatchObject([
    { queue: 'reports', keys: { orderKey: 'k', maxLosses: 1 } },
  ])
  await api('/schedules/queued', { method: 'DELETE' })
})

test('schedules - they can be paused and resumed, and errors name the schedule', async () => {
  const change = (path: string, method = 'POST'): Promise<Response> => api(`/schedules/${path}`, { method })
  const nightly = { times: '0 3 * * *', timeZone: 'UTC', task: 'double', input: 21 }
  const options = { attempts: 5, rateMax: 2, needs: 'gpu' }
  const body = json({ ...nightly, ...options })
  expect((await api('/schedules/nightly', { method: 'PUT', ...body })).status).toBe(204)
  expect((await change('nightly/pause')).status).toBe(204)
  expect(await (await api('/schedules')).json()).toEqual([
    {
      ...nightly,
      name: 'nightly',
      options: {
        attempts: 5,
        rateLimit: { max: 2, durationMs: 1_000 },
        needs: ['gpu'],
        retentionMs: 3_600_000,
      },
      maxMissed: 1,
      isPaused: true,
    },
  ])
  expect((await change('nightly/resume')).status).toBe(204)
  expect((await change('nightly', 'DELETE')).status).toBe(204)
  expect((await change('nightly/pause')).status).toBe(404)
  const wrong = { ...nightly, times: 'at night' }
  expect((await api('/schedules/nightly', { method: 'PUT', ...json(wrong) })).status).toBe(400)
})

test('znodes - they can be created, read, written with a version, listed by page and deleted', async () => {
  const at = (path: string): string => `/znodes?path=${encodeURIComponent(path)}`
  expect((await api(at('/api'), { method: 'POST', ...json({}) })).status).toBe(201)
  for (const name of ['c', 'a', 'b']) {
    expect((await api(at(`/api/${name}`), { method: 'POST', ...json({ data: name }) })).status).toBe(201)
  }
  const page = await api(`/znodes/children?path=/api&after=a&limit=1`)
  expect(await page.json()).toMatchObject({ total: 3, children: [{ name: 'b', stat: { version: 0 } }] })
  const write = (expectedVersion: number): Promise<Response> =>
    api(at('/api/a'), { method: 'PUT', ...json({ data: '/wA=', encoding: 'base64', expectedVersion }) })
  expect([(await write(0)).status, (await write(0)).status]).toEqual([200, 409])
  expect(await (await api(at('/api/a'))).json()).toMatchObject({ data: '/wA=', encoding: 'base64' })
  // Whoever has the key of a cluster can run code on its nodes.
  const secret = await (await api(at('/conclave/default/secret'))).json()
  expect(secret).toMatchObject({ data: null, isSecret: true, stat: { dataLength: 32 } })
  expect((await api('/secret/rotation', { method: 'POST' })).status).toBe(204)
  expect(await (await api('/znodes/export?path=/conclave/default')).text()).not.toContain('"/secret"')
  expect((await api(at('/api'), { method: 'DELETE' })).status).toBe(409)
  expect((await api(`${at('/api')}&recursive=true`, { method: 'DELETE' })).status).toBe(204)
})

test('services - they come page by page, with what is in maintenance', async () => {
  const registry = new ServiceRegistry(cluster.zk, '/services')
  await registry.register({ serviceName: 'web', id: 'b', address: '10.0.0.2', port: 80, weight: 2 })
  await registry.register({ serviceName: 'web', id: 'a', address: '10.0.0.1', port: 80 })
  await registry.register({ serviceName: 'mail', id: 'c', address: '10.0.0.3' })
  const setStatus = async (id: string, status: string): Promise<number> =>
    (await api(`/services/web/instances/${id}/status`, { method: 'PUT', ...json({ status }) })).status
  expect([await setStatus('a', 'outOfService'), await setStatus('c', 'outOfService')]).toEqual([204, 404])
  expect(await setStatus('a', 'broken')).toBe(400)
  expect(await (await api('/services?after=mail&limit=1')).json()).toEqual({
    total: 2,
    services: [
      {
        name: 'web',
        instanceCount: 2,
        instances: [
          expect.objectContaining({ id: 'a', status: 'outOfService', weight: 1 }),
          expect.objectContaining({ id: 'b', status: 'up', weight: 2 }),
        ],
      },
    ],
  })
})

test('locks - the holder and the queue in its order', async () => {
  const owners = ['ann', 'bob', 'eve']
  const contenders = owners.map(owner => new Lock(cluster.zk, '/locks/report', { owner }))
  const lease = await contenders[0]!.acquire()
  const stopping = new AbortController()
  const waits = []
  for (const [i, lock] of contenders.slice(1).entries()) {
    waits.push(lock.acquire({ signal: stopping.signal }).catch(() => {}))
    await eventually(async () => (await locksAt('/locks'))[0]!.waiters.length === i + 1)
  }
  expect(await locksAt('/')).toMatchObject([
    { path: '/locks/report', holders: [{ owner: 'ann' }], waiters: [{ owner: 'bob' }, { owner: 'eve' }] },
  ])
  stopping.abort()
  await Promise.all([lease.release(), ...waits])
  await eventually(async () => (await locksAt('/')).length === 0)
})

async function locksAt(path: string): Promise<Locks['locks']> {
  return ((await (await api(`/locks?path=${path}`)).json()) as Locks).locks
}

test('configuration - the value, and who has changed what', async () => {
  const config = new Config(cluster.zk, 'app/limits', { author: 'ann' })
  await config.set({ maxUsers: 100 })
  await config.set({ maxUsers: 200 })
  expect(await (await api('/config')).json()).toMatchObject({ configs: [{ name: 'app/limits' }] })
  const value = { value: { maxUsers: 200 }, author: 'ann' }
  expect(await (await api('/config/value?name=app/limits')).json()).toMatchObject(value)
  const write = (body: object): Promise<Response> =>
    api('/config/value?name=app/limits', { method: 'PUT', ...json(body) })
  expect((await write({ value: 1, expectedVersion: '0x1' })).status).toBe(409)
  expect((await write({ value: { maxUsers: 300 } })).status).toBe(200)
  const rolledBack = await api('/config/rollback?name=app/limits', { method: 'POST' })
  expect(await rolledBack.json()).toMatchObject({
    value: { maxUsers: 200 },
    author: expect.stringContaining('dashboard@') as string,
  })
  await config.delete()
  expect((await api('/config/value?name=app/limits')).status).toBe(404)
  expect(await (await api('/config/history?name=app/limits')).json()).toMatchObject([
    { changes: ['{"maxUsers":200} -> removed'] },
    { changes: ['maxUsers: 300 -> 200'] },
    { changes: ['maxUsers: 200 -> 300'] },
    { ...value, changes: ['maxUsers: 100 -> 200'] },
    { value: { maxUsers: 100 } },
  ])
  await cluster.zk.create('/config/motd', 'not JSON')
  expect((await api('/config/value?name=motd')).status).toBe(422)
})

test('servers - their load, and the sessions as far as the server tells', async () => {
  expect(await (await api('/servers')).json()).toMatchObject({
    servers: [{ address: server.connectString, state: 'serving', role: 'standalone', refusedWords: [] }],
  })
  // This server listens on a port, so it does not tell everybody who its clients are.
  expect(await (await api('/sessions')).json()).toMatchObject({
    sessions: [],
    refused: [{ server: server.connectString, words: ['cons', 'dump', 'wchc'] }],
  })
})

test('read-only - the gateway says so, and refuses every change', async () => {
  await using readOnly = await startGateway(cluster, { readOnly: true })
  const ask = (path: string, options?: RequestInit): Promise<Response> =>
    fetch(`${readOnly.url}/api/v1${path}`, options)
  expect(await (await api('/access')).json()).toEqual({ mayWrite: true })
  expect(await (await ask('/access')).json()).toEqual({ mayWrite: false })
  expect((await ask('/znodes?path=/')).status).toBe(200)
  const document = (await (await ask('/openapi.json')).json()) as { paths: Record<string, object> }
  const writes = Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.keys(operations).flatMap(method =>
      method === 'get' ? [] : [[method.toUpperCase(), path] as const],
    ),
  )
  const statuses = await Promise.all(
    writes.map(async ([method, path]) => (await ask(path, { method })).status),
  )
  expect(new Set(statuses)).toEqual(new Set([403]))
})

test('errors - a wrong parameter is named in one line', async () => {
  const response = await api('/jobs?task=double&attempts=0', { method: 'POST', body: '1' })
  expect(await response.json()).toMatchObject({
    detail: 'attempts: must be at least 1',
  })
})

const documented = ['docs/guides/http-api.md', 'docs/reference/rules/http-api.md'].flatMap(commandsIn)

test.each(documented)('docs - the commands at $document:$line', async example => {
  await using runner = new CommandRunner()
  await runner.run(example, { API: `${gateway.url}/api/v1` })
})

test.each([
  ['GET', '/znodes?path=none', undefined, 400],
  ['GET', '/znodes', undefined, 400],
  ['GET', '/nothing', undefined, 404],
  ['GET', '/services?limit=101', undefined, 400],
  ['GET', '/locks?path=none', undefined, 400],
  ['GET', '/config/history?name=/', undefined, 400],
  ['GET', '/jobs/nothing', undefined, 404],
  ['POST', '/znodes?path=/a', '{', 400],
  ['POST', '/znodes?path=/a', `"${'x'.repeat(2 ** 23)}"`, 413],
  ['POST', '/jobs?task=double&attempts=0', '1', 400],
  ['POST', '/jobs?task=double&maxBackoffMs=1000', '1', 400],
  ['PATCH', '/jobs', undefined, 404],
] as const)('errors - %s %s: a problem document with status %4$i', async (method, path, body, status) => {
  const response = await api(path, { method, ...(body === undefined ? {} : { body }) })
  expect(response.headers.get('Content-Type')).toBe('application/problem+json')
  expect([response.status, await response.json()]).toEqual([status, expect.objectContaining({ status })])
})

type JsonSchema = Parameters<typeof z.fromJSONSchema>[0]

interface ApiDocument {
  readonly paths: Readonly<Record<string, { readonly get?: Operation }>>
}

interface Operation {
  readonly parameters?: readonly { readonly required: boolean }[]
  readonly responses: {
    readonly 200?: { readonly content: Readonly<Record<string, { readonly schema: JsonSchema }>> }
  }
}

test('description - each reference leads to a schema, counted from the root of the document', async () => {
  const text = await (await api('/openapi.json')).text()
  const names = Object.keys((JSON.parse(text) as { components: { schemas: object } }).components.schemas)
  const references = new Set([...text.matchAll(/"\$ref":"(.*?)"/g)].map(([, reference]) => reference))
  expect(references).toEqual(new Set(names.map(name => `#/components/schemas/${name}`)))
  expect(names).toEqual(expect.arrayContaining(['Problem', 'NewTask', 'TaskError']))
})

test('description - the replies match its schemas', async () => {
  const { paths } = withLocalSchemas<ApiDocument>(await (await api('/openapi.json')).text())
  const reads = Object.entries(paths).flatMap(([path, { get }]) => {
    const schema = get?.responses[200]?.content['application/json']?.schema
    const needsMore = path.includes('{') || get?.parameters?.some(({ required }) => required)
    return schema === undefined || needsMore === true ? [] : [{ path, schema }]
  })
  expect(reads.map(({ path }) => path)).toEqual(expect.arrayContaining(['/cluster', '/figures', '/servers']))
  for (const { path, schema } of reads) {
    const { error } = z.fromJSONSchema(schema).safeParse(await (await api(path)).json())
    expect([path, error]).toEqual([path, undefined])
  }
})

test('probes and metrics - serve Kubernetes and Prometheus', async () => {
  expect([(await api('/health/live')).status, (await api('/health/ready')).status]).toEqual([204, 204])
  expect(await (await api('/metrics')).text()).toContain(`conclave_leader{node="${node.id}"} 1\n`)
})

test('metrics - a job has a label that Prometheus does not rename', async () => {
  const job = await cluster.submit('double', [1])
  const sample = `conclave_job_tasks{job="${job.id}",job_id="${job.id}",task="double"} 1\n`
  await eventually(async () => (await (await api('/metrics')).text()).includes(sample), { what: sample })
  await job.remove()
})

test('proxy - nginx is told not to buffer streams', async () => {
  const job = await cluster.submit('double', [1])
  const settings = []
  for (const path of ['/events', `/jobs/${job.id}/outcomes`, `/jobs/${job.id}/events`, '/cluster']) {
    const { headers, body } = await api(path)
    settings.push(headers.get('X-Accel-Buffering'))
    await body!.cancel()
  }
  expect(settings).toEqual(['no', 'no', 'no', null])
  await job.remove()
})

test('events - a thousand clients follow the cluster, and nothing is left when they go', async () => {
  const { host, port } = gateway.endpoint
  let heard = 0
  const clients = Array.from({ length: 1_000 }, () => {
    const socket = connect(port, host)
    socket.write(`GET /api/v1/events HTTP/1.1\r\nHost: ${host}:${port}\r\n\r\n`)
    let figures = 0
    socket.setEncoding('utf8').on('data', (chunk: string) => {
      const isDone = figures >= 3
      figures += chunk.split('event: figures').length - 1
      // The first ones come at once, and the others once per second.
      if (!isDone && figures >= 3) heard++
    })
    return socket
  })
  await eventually(() => heard === 1_000)
  expect(gateway.eventClients).toBe(1_000)
  for (const socket of clients) socket.destroy()
  await eventually(() => gateway.eventClients === 0)
})
