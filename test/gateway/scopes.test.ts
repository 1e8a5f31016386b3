// @module-tag ci

import { writeFileSync } from 'node:fs'
import { hashOfToken } from '@conclave/core'
import { startGateway, type Gateway } from '@conclave/gateway'
import { Config } from '@conclave/recipes'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { all, TaskCluster } from '../cluster/support/task-cluster.ts'
import { headersOf, KeptLog, TOKENS, writeTokens, type Holder } from './support/tokens.ts'

const SECRET = 'TOPSECRET'
const tasks = new URL('./support/secret-tasks.js', import.meta.url)
const log = new KeptLog()

let scene: TaskCluster
let gateway: Gateway
/** Each route of the API, with each sensible value for its parameters. */
let requests: { readonly method: string; readonly route: string; readonly path: string }[]

function ask(
  holder: Holder | undefined,
  path: string,
  init: RequestInit = {},
  at = gateway,
): Promise<Response> {
  return fetch(`${at.url}/api/v1${path}`, { ...init, headers: headersOf(holder) })
}

/** Reads a stream of events until it has had each kind. */
async function textOf(response: Response): Promise<string> {
  if (response.headers.get('Content-Type') !== 'text/event-stream') return response.text()
  let text = ''
  for await (const piece of response.body!.pipeThrough(new TextDecoderStream())) {
    text += piece
    if (/event: figures\n.*\n\n[^]*event: figures\n.*\n\n/.test(text)) break
  }
  return text
}

beforeAll(async () => {
  const check = (): never => {
    throw new Error(SECRET)
  }
  scene = await TaskCluster.start({ tasks, slots: 4, threads: 1 })
  await scene.join({ tasks: [], health: { check } })
  const { cluster } = scene
  const queue = cluster.queue('mails')
  const keys = { key: SECRET, orderKey: SECRET, dedupKey: SECRET }
  const [told, dead, flow, delayed] = [
    await queue.add('tells', SECRET),
    await queue.add('fails', SECRET, { attempts: 2 }),
    await queue.add('flow', SECRET),
    await queue.add('tells', SECRET, { ...keys, delayMs: 86_400_000 }),
  ]
  const job = await cluster.submit('fails', [SECRET], { attempts: 1 })
  await Promise.allSettled([told.result(), dead.result(), all(job.outcomes())])
  await eventually(async () => (await flow.info()).steps.length === 4)
  await cluster.zk.create('/data', SECRET)
  await new Config(cluster.zk, 'mails').set(SECRET)
  const schedule = { times: '0 3 1 1 *', timeZone: 'UTC', task: 'tells', input: SECRET }
  await using scheduling = await connectCluster({ connect: scene.connect })
  await scheduling.schedules.set('mails', { ...schedule, queue: 'mails', key: SECRET })
  const controls = {
    kill: () => false,
    freeze: () => false,
    isolate: () => false,
    restart: () => false,
    add() {},
  }
  gateway = await startGateway(cluster, {
    tokensFile: writeTokens(scene.path('tokens.json')),
    controls,
    logger: log,
  })
  const { paths } = (await (await ask('ada', '/openapi.json')).json()) as { paths: Record<string, object> }
  requests = Object.entries(paths).flatMap(([route, operations]) => {
    const ids = route.startsWith('/tasks/{') ? [told, dead, flow, delayed].map(({ id }) => id) : [job.id]
    return Object.keys(operations).flatMap(method =>
      ids.map(id => ({
        method: method.toUpperCase(),
        route,
        path: route.replace('{id}', id).replace(/\{\w+\}/g, 'mails'),
      })),
    )
  })
})

afterAll(async () => {
  await gateway.close()
  await scene[Symbol.asyncDispose]()
})

/** The routes that do not refuse a client. */
async function routesOpenTo(holder: Holder | undefined, list = requests): Promise<string[]> {
  const open = new Set<string>()
  for (const { method, route, path } of list) {
    const response = await ask(holder, path, { method })
    await response.body?.cancel()
    if (response.status !== (holder === undefined ? 401 : 403)) open.add(`${method} ${route}`)
  }
  return [...open].sort()
}

const PROBES = ['GET /health/live', 'GET /health/ready']

test('scopes - without a token, only the probes answer, also to the owner', async () => {
  expect(await routesOpenTo(undefined)).toEqual(PROBES)
  expect((await ask(undefined, '/nothing')).status).toBe(401)
})

test('scopes - add opens only the adds, and only to its queues', async () => {
  expect(await routesOpenTo('shop')).toEqual([
    'GET /access',
    ...PROBES,
    'GET /openapi.json',
    'POST /queues/{name}/tasks',
    'POST /queues/{name}/tasks/bulk',
  ])
  const add = async (queue: string): Promise<number> =>
    (await ask('shop', `/queues/${queue}/tasks`, { method: 'POST', body: '{"task":"tells","input":"a"}' }))
      .status
  const queues = ['mails', 'm%61ils', 'Mails', 'mails2', 'mail', 'mails%2Fx', 'm%2561ils']
  expect(await Promise.all(queues.map(add))).toEqual([201, 201, 403, 403, 403, 403, 403])
  expect(await (await ask('shop', '/access')).json()).toEqual({
    name: 'shop',
    scope: 'add',
    queues: ['mails'],
    mayWrite: false,
    mayReadData: false,
  })
})

test.each(['monitor', 'support'] as const)(
  'scopes - %s can change nothing, and each try is logged',
  async name => {
    const changes = requests.filter(({ method }) => method !== 'GET')
    expect(await routesOpenTo(name, changes)).toEqual([])
    const lines = log.withMessage('audit').filter(({ by }) => by === name)
    expect(lines).toMatchObject(
      changes.map(({ method, path }) => ({ action: method, subject: `/api/v1${path}`, status: 403 })),
    )
  },
)

test('scopes - figures sees no input, result, log, error or znode on any route', async () => {
  await eventually(async () => (await (await ask('support', '/cluster')).text()).includes(SECRET))
  const states = ['dead', 'succeeded', 'failed'].map(state => `/queues/mails/tasks?state=${state}`)
  const paths = [...requests.filter(({ method }) => method === 'GET').map(({ path }) => path), ...states]
  const hidden = new Set<string>()
  for (const path of paths) {
    const response = await ask('monitor', path)
    expect(await textOf(response), path).not.toContain(SECRET)
    expect([200, 204, 403], path).toContain(response.status)
    if (response.status === 200 && (await textOf(await ask('support', path))).includes(SECRET))
      hidden.add(path.replace(/\d+-\d+|\?.*/, ''))
  }
  // These routes had something to hide.
  expect([...hidden]).toEqual(
    expect.arrayContaining(['/cluster', '/events', '/queues/mails/tasks', '/tasks/', '/schedules']),
  )
  expect(await (await ask('monitor', '/metrics')).text()).toContain('queue="mails",task="fails"')
  const figuresOf = async (holder: Holder): Promise<unknown> =>
    (await (await ask(holder, '/queues/mails')).json()) as unknown
  const { dead, settings } = (await figuresOf('support')) as { dead: number; settings: object }
  expect(await figuresOf('monitor')).toMatchObject({ name: 'mails', dead, settings })
})

test.each(['key', 'error', 'errorPattern'])(
  'scopes - figures cannot guess data with the filter %s',
  async name => {
    expect((await ask('monitor', `/queues/mails/tasks?${name}=${SECRET}`)).status).toBe(403)
  },
)

test('scopes - figures cannot guess own ids', async () => {
  await scene.cluster.queue('mails').add('tells', 1, { id: 'ann', delayMs: 86_400_000 })
  const status = async (holder: Holder, id: string): Promise<number> =>
    (await ask(holder, `/tasks/mails%2F${id}`)).status
  expect([await status('support', 'ann'), await status('support', 'bob')]).toEqual([200, 404])
  expect([await status('monitor', 'ann'), await status('monitor', 'bob')]).toEqual([403, 403])
})

test('tokens - a revocation ends the streams of that token, and a broken file changes nothing', async () => {
  const logger = new KeptLog()
  const tokensFile = writeTokens(scene.path('changing.json'))
  await using own = await startGateway(scene.cluster, { tokensFile, logger })
  const status = async (holder: Holder): Promise<number> => (await ask(holder, '/access', {}, own)).status
  const [revoked, narrowed, kept] = await Promise.all([
    ask('support', '/events', {}, own),
    ask('ada', '/queue-failures', {}, own),
    ask('monitor', '/events', {}, own),
  ])
  const endings = Promise.allSettled([revoked.text(), narrowed.text()])
  writeFileSync(tokensFile, '{ "tokens": [')
  await eventually(() => logger.withMessage('the previous tokens stay valid').length > 0)
  expect([await status('support'), own.eventClients]).toEqual([200, 2])

  writeTokens(tokensFile, [TOKENS.monitor, { ...TOKENS.ada, scope: 'figures' }])
  expect(await endings).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])
  await eventually(() => own.eventClients === 1)
  expect(await Promise.all((['support', 'shop', 'ada'] as const).map(status))).toEqual([401, 401, 200])
  expect(
    logger.withMessage('audit').map(({ action, subject }) => `${String(action)} ${String(subject)}`),
  ).toEqual(['token.revoke shop', 'token.revoke support', 'token.revoke ada', 'token.add ada'])
  await kept.body!.cancel()
})

test('tokens - the hash of a weak token admits nobody', async () => {
  const entries = ['', 'abc'].map(token => ({ name: `t${token}`, scope: 'read', sha256: hashOfToken(token) }))
  await using own = await startGateway(scene.cluster, {
    tokensFile: writeTokens(scene.path('weak.json'), entries),
  })
  for (const token of ['', 'abc']) {
    const response = await fetch(`${own.url}/api/v1/access`, {
      headers: { cookie: `conclave_token=${token}` },
    })
    expect(response.status).toBe(401)
  }
})

test.each([
  [{ write: 'abc' }, 'the write token is weak'],
  [{ read: 'abc', write: TOKENS.ada.token }, 'the read token is weak'],
  [{ read: TOKENS.ada.token, write: TOKENS.ada.token }, 'the read token equals the write token'],
])('tokens - weak or equal ones are refused: case %#', async (tokens, problem) => {
  await expect(startGateway(scene.cluster, { tokens })).rejects.toThrow(problem)
})

test('tokens - a token of the file must differ from the write token', async () => {
  const options = { tokens: { write: TOKENS.monitor.token }, tokensFile: scene.path('tokens.json') }
  await expect(startGateway(scene.cluster, options)).rejects.toThrow("the token 'monitor'")
})
