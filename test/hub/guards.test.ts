import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { changeAccess, revokeSecret } from '@conclave/hub'
import { eventually, freePort, temporaryFolder } from '@conclave/testing'
import { startAgent } from 'conclave'
import { expect, test } from 'vitest'
import { conclave, start } from './support/command.ts'
import { hubScene } from './support/scene.ts'
import { agentRecord } from '../../packages/cluster/test/support/agent-records.ts'

const tokenOf = (url: string) => /conclave_[\w-]+/.exec(url)![0]
const told = (child, pattern: RegExp) => eventually(() => pattern.exec(child.stderr)?.[1])
const dashboardOf = child => told(child, /(?:is|are) at (http:[^\s?]+\d)/)
const statusOf = async (url: string, headers = {}) =>
  (await fetch(url, { headers, redirect: 'manual' })).status

test("hub - a revoked token gets 401, although its client runs as the hub's user", async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const { url } = scene.hub.dashboard!
  const token = tokenOf(await scene.hub.addSecret({ name: 'guest', scope: 'read' }))
  const signIn = () => fetch(`${url}/?token=${token}`, { redirect: 'manual' })
  await eventually(async () => (await signIn()).status === 303)
  const cookie = (await signIn()).headers.get('set-cookie')!.split(';')[0]!
  const ways = [{ authorization: `Bearer ${token}` }, { cookie }, { cookie: `conclave_token=${token}` }]
  const statuses = (all: object[]) =>
    Promise.all(all.map(headers => statusOf(`${url}/api/v1/queues`, headers)))
  expect(await statuses(ways)).toEqual([200, 200, 200])

  await changeAccess(scene.hub.service.cluster.zk, record => revokeSecret(record, 'guest'))
  await eventually(async () => (await signIn()).status === 401)
  expect(await statuses(ways)).toEqual([401, 401, 401])
  expect(await statuses([{ authorization: 'Bearer' }, { authorization: 'Basic eDp5' }])).toEqual([200, 200])
  expect(await statuses([{ authorization: token }, { authorization: 'Basic eDp5', cookie }])).toEqual([
    401, 401,
  ])
  expect(await statuses([{}, { cookie: 'conclave_token_1=of-another-dashboard' }])).toEqual([200, 200])
})

test('--dashboard-trust nobody - a hub and up demand a token from their own user', async () => {
  const folder = temporaryFolder()
  await using _ = { [Symbol.asyncDispose]: () => folder.remove() }
  const trust = ['--dashboard-trust', 'nobody']
  await using hub = start(['hub', '--data', folder.path, '--port', '0', ...trust])
  const api = `${await dashboardOf(hub)}/api/v1/queues`
  const { stdout: url } = await conclave([
    'hub',
    'secrets',
    'add',
    'me',
    '--scope',
    'operate',
    '--data',
    folder.path,
  ])
  await eventually(async () => (await statusOf(api, { authorization: `Bearer ${tokenOf(url)}` })) === 200)
  expect(await statusOf(api)).toBe(401)
  for (const authorization of ['Bearer', 'Basic eDp5'])
    expect(await statusOf(api, { authorization })).toBe(401)

  await using up = start([
    'up',
    '-n',
    '1',
    '--connect',
    url,
    ...trust,
    '--',
    process.execPath,
    '-e',
    'setInterval(() => {}, 1e3)',
  ])
  expect(await statusOf(`${await dashboardOf(up)}/api/v1/queues`)).toBe(401)
  expect(up.stderr).toContain('the replicas have the rights of an operator')
})

test.for(['CONCLAVE_DASHBOARD_TOKEN', 'CONCLAVE_DASHBOARD_READ_TOKEN'])(
  'dashboard - its log never has the value of %s',
  async name => {
    await using scene = await hubScene()
    const token = 'k7Qp2vXw9LmZ4rT8bNc3YhGd'
    await using dashboard = start(['dashboard'], { CONCLAVE_CONNECT: scene.url, [name]: token })
    expect(await statusOf(`${await dashboardOf(dashboard)}/?token=${token}`)).toBe(303)
    await dashboard.terminate()
    expect(dashboard.stdout + dashboard.stderr).not.toContain(token)
  },
)

test("up - its programs get neither the operator's URL nor the hub's key", async () => {
  await using scene = await hubScene()
  const file = join(scene.folder, 'hub.env')
  const { stdout } = await conclave(['hub', 'init', '--address', `127.0.0.1:${await freePort()}`])
  writeFileSync(file, `${stdout}\nCONCLAVE_HUB_SECRET=s\n`)
  const program =
    "console.error('has', Object.keys(process.env).filter(name => /^CONCLAVE_(HUB|OPER|CONN)/.test(name)).join()); setInterval(() => {}, 1e3)"
  await using up = start(['up', '-n', '1', '--env-file', file, '--', process.execPath, '-e', program], {
    CONCLAVE_CONNECT: scene.url,
  })
  expect(await told(up, /^has (.*)/m)).toBe('CONCLAVE_CONNECT')
  expect(up.stderr).toContain(
    'do not get CONCLAVE_OPERATOR, CONCLAVE_HUB_KEY, CONCLAVE_HUB_ACCESS, CONCLAVE_HUB_SECRET',
  )
})

test('hub - no access list binds the operator, and each binds other applications', async () => {
  await using scene = await hubScene()
  const [{ zk }, operator] = [await scene.connect(), (await scene.connectAs('operate')).zk]
  const acl = [{ scheme: 'digest', id: 'nobody:x', perms: 31 }]
  await zk.create('/made', 'a', { acl })
  await zk.create('/changed', 'a')
  await zk.setAcl('/changed', acl)
  for (const path of ['/made', '/changed']) {
    await expect(zk.getData(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
    await operator.setAcl(path, operator.acl)
    expect(String((await zk.getData(path)).data)).toBe('a')
  }
})

test('hub - invented agents do not take the last copy of a real agent', async () => {
  await using scene = await hubScene()
  const [{ zk }, operator] = [await scene.connect(), await scene.connectAs('operate')]
  await using _ = start(['up', '-n', '1', '--', process.execPath, '-e', 'setInterval(() => {}, 1e3)'], {
    CONCLAVE_CONNECT: scene.url,
  })
  const copies = async () => (await operator.status()).agents.find(({ pid }) => pid !== 1)?.nodes.length
  await operator.scale(2)
  await eventually(async () => (await copies()) === 2)
  const record = JSON.stringify(agentRecord({ host: 'x', capacity: 1e6, nodes: ['a', 'b'] }))
  const invent = (id: string, acl?) =>
    zk.create(`/conclave/default/agents/${id}`, record, { mode: 'ephemeral', acl })
  await invent('hidden', [{ scheme: 'digest', id: 'nobody:x', perms: 31 }])
  for (const id of ['0', '1', '2']) await invent(id)
  await eventually(async () => (await copies()) === 1)
  const plan = async () => JSON.parse(String((await zk.getData('/conclave/default/plan')).data)).agents
  await eventually(async () => '2' in (await plan()))
  const { 0: a, 1: b, 2: c } = await plan()
  expect([a + b + c, await copies()]).toEqual([1, 1])

  const real = (await operator.status()).agents.find(({ pid }) => pid !== 1)!
  const path = `/conclave/default/agents/${real.agentId}`
  const writes = [
    () => zk.delete(path),
    () => zk.setData(path, record),
    () => zk.multi([{ op: 'delete', path }]),
  ]
  for (const write of writes) {
    await Promise.all([zk.exists('/conclave/default/agents/0'), zk.exists(path)])
    await expect(write()).rejects.toMatchObject({ code: 'BAD_VERSION' })
  }
  await zk.delete('/conclave/default/agents/0')
  await operator.zk.delete('/conclave/default/agents/1')
})

test('hub - an agent with a fixed id waits for its earlier session, and says so', async () => {
  await using scene = await hubScene()
  const [earlier, { zk }] = [await scene.connect(), await scene.connect()]
  const path = '/conclave/default/agents/web'
  await earlier.zk.create(path, null, { mode: 'ephemeral' })
  const messages: string[] = []
  const logger = { log: (_, message) => void messages.push(message) }
  const starting = startAgent({ connect: scene.url, agentId: 'web', nodes: 0, command: ['true'], logger })
  await eventually(() => messages.includes('another session has the id of this agent'))
  expect((await zk.exists(path))!.ephemeralOwner).toBe(earlier.zk.session.sessionId)
  await earlier.close()
  await using _ = await starting
  expect(JSON.parse(String((await zk.getData(path)).data)).pid).toBe(process.pid)
})
