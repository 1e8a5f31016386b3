// @module-tag ci

import { join } from 'node:path'
import { inspect } from 'node:util'
import { askServer, HubDialer } from '@conclave/client'
import { nodeClock } from '@conclave/core'
import { changeAccess, pinsOf, prepareKey, revokeSecret, rotateKey } from '@conclave/hub'
import { eventually } from '@conclave/testing'
import { actingAs, AuthFailedError, ZooKeeper } from 'conclave'
import { expect, test } from 'vitest'
import { Link } from '../../packages/cluster/dist/base/link/link.js'
import { hubScene } from './support/scene.ts'

const ROOT = '/conclave/default'
const codeOf = async act => {
  try {
    await act()
    return 'allowed'
  } catch (error) {
    return error.code
  }
}

test("hub - an application reaches none of the cluster's records, and its later requests stay in order", async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  const { zk } = cluster
  await using watch = await zk.watch('/', { recursive: true })
  await cluster.queue('q').add('run')
  const leader = `${ROOT}/election/${(await zk.getChildren(`${ROOT}/election`)).children[0]}`
  const acts = [
    () => zk.getData(`${ROOT}/secret`),
    () => zk.getData('/conclave-hub'),
    () => zk.getChildren(`${ROOT}/queues/log`),
    () => zk.setData(`${ROOT}/store`, 'elsewhere'),
    () => zk.setData(ROOT, ''),
    () => zk.delete(leader),
    () => zk.create(`${ROOT}/election/`, null, { mode: 'ephemeralSequential' }),
    () => zk.create(`${ROOT}/agents/lasting`),
    () => zk.create('/conclave/other'),
    () => zk.create('/zookeeper/quota/conclave'),
    () => zk.setAcl('/', zk.acl),
    () =>
      zk.multi([
        { op: 'create', path: '/half' },
        { op: 'delete', path: leader },
      ]),
  ]
  expect(await Promise.all([...acts, () => zk.create('/own')].map(codeOf))).toEqual([
    ...acts.map(() => 'NO_AUTH'),
    'allowed',
  ])
  for await (const { path } of watch) {
    if (path === '/own') break
    expect(path).not.toMatch(/queues|counter|half/)
  }
  expect(await askServer(zk.platform, zk.endpoint!, 'dump')).toBe('')
  expect(await askServer(zk.platform, zk.endpoint!, 'ruok')).toBe('imok')
})

test('hub - each scope allows its own acts', { tags: ['quick'] }, async () => {
  await using scene = await hubScene()
  const done = await (await scene.connect()).queue('mails').add('send')
  await done.cancel()
  const allowed = {}
  for (const scope of ['add', 'figures', 'read', 'work', 'operate']) {
    const cluster = await scene.connectAs(scope, scope === 'add' ? ['mails'] : undefined)
    const acts = {
      add: () => cluster.queue('mails').add('send', 'x'.repeat(300_000)),
      stats: () => cluster.queue('mails').stats(),
      list: () => cluster.queue('mails').list(),
      result: () => cluster.task(done.id).result(),
      readZnode: () => cluster.zk.exists('/config'),
      addElsewhere: () => cluster.queue('other').add('send'),
      pause: () => cluster.queue('mails').pause(),
      work: () => cluster.queue('idle').work(() => {}),
      submit: () => cluster.submit('send', [1]),
      writeZnode: () => cluster.zk.create(`/${scope}`),
      store: () => cluster.store.keep({ forMs: 1 }),
      rotate: () => cluster.rotateSecret(),
      backup: () => cluster.backup(join(scene.folder, 'backup')),
      secrets: () => changeAccess(cluster.zk, prepareKey),
    }
    allowed[scope] = []
    for (const [name, act] of Object.entries(acts)) {
      const code = await codeOf(act)
      if (code === 'allowed' || code === 'TASK_CANCELLED') allowed[scope].push(name)
      else expect(code, `${scope} ${name}`).toMatch(/FORBIDDEN|NO_AUTH/)
    }
  }
  const read = ['stats', 'list', 'result', 'readZnode']
  const work = ['add', ...read, 'addElsewhere', 'pause', 'work', 'submit', 'writeZnode']
  expect(allowed).toEqual({
    add: ['add'],
    figures: ['stats'],
    read,
    work,
    operate: [...work, 'store', 'rotate', 'backup', 'secrets'],
  })
})

test('hub - the scope figures sees no key among the waits of a queue', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('mails')
  for (const delayMs of [3_600_000, 0]) await queue.add('send', null, { orderKey: 'ada', delayMs })
  for (const [scope, key] of [
    ['figures', 'hidden'],
    ['read', 'ada'],
  ])
    expect(await (await scene.connectAs(scope)).queues.list()).toMatchObject([
      { waits: [{ reason: 'orderKey', key }] },
    ])
})

test('hub - enforces the scopes also against a client that does not check them', async () => {
  await using scene = await hubScene()
  await (await scene.connect()).queue('mails').add('send')
  const narrow = await scene.hub.addSecret({ name: 'shop', scope: 'add', queues: ['mails'] })
  const answersTo = (url, ...messages) =>
    new Promise(resolve => {
      const types: string[] = []
      const link = new Link(new HubDialer(url).open('link'), nodeClock, {
        onConnect: () => messages.forEach(message => link.send(message)),
        onMessage: ({ type }) => type === 'ready' || (types.push(type), link.destroy()),
        onClose: () => resolve(types),
      })
      link.start()
    })
  const use = { type: 'use', service: 'queues' }
  const stats = { type: 'request', number: 1, request: { type: 'stats' } }
  expect(await answersTo(scene.url, use, stats)).toEqual(['answer'])
  expect(await answersTo(narrow, use, stats)).toEqual([])
  expect(
    await answersTo(narrow, use, { type: 'frame', frame: { kinds: [{ queue: 'other' }], items: [] } }),
  ).toEqual([])
  expect(await answersTo(narrow, { type: 'offer', workerId: 'w' })).toEqual([])
  expect(await answersTo(scene.url, { type: 'identify' })).toEqual([])
  expect(await answersTo(scene.url, { type: 'dialed', ticket: 9 }, { type: 'identify' })).toEqual([])
  expect(await answersTo(scene.url, { ...use, service: 'values', nodeId: 'hub' })).toEqual([])
})

test('hub - audit lines name the secret, and nothing shows it', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  await actingAs('ann', () => cluster.queue('q').pause())
  await actingAs('ann', () => cluster.schedule('nightly', '0 3 * * *', 'run'))
  for (const action of ['queue.pause', 'schedule.set'])
    expect((await eventually(() => scene.log.find(line => line.action === action))).by).toBe('app (ann)')
  const { password } = new URL(scene.url)
  const mistakes = [
    scene.url.replace('app:', 'ape:'),
    scene.url.replace('conclave:', 'conclav:'),
    scene.url.replace('@', ''),
    `"${scene.url}`,
    `${scene.url}x`,
  ]
  const errors = await Promise.all(mistakes.map(url => ZooKeeper.connect(url).catch(error => error)))
  expect(errors.map(({ code }) => code)).toEqual(['AUTH_FAILED', 'USAGE', 'USAGE', 'USAGE', 'USAGE'])
  const shown = [errors, scene.log, scene.hub.access, cluster, cluster.zk.platform, await cluster.status()]
  expect(inspect(shown, { depth: 12 })).not.toContain(password)
})

test('hub - a revoked secret ends its workers, waits and sessions, and no others', async () => {
  await using scene = await hubScene()
  const [app, operator] = [await scene.connect(), await scene.connectAs('operate')]
  const worker = await app.queue('idle').work(() => {})
  const failed = new Promise(resolve => worker.on('error', resolve))
  const waiting = (await app.queue('q').add('run')).result().catch(error => error)
  await changeAccess(operator.zk, record => revokeSecret(record, 'app'))
  expect(await failed).toMatchObject({ code: 'AUTH_FAILED' })
  expect(await waiting).toBeInstanceOf(AuthFailedError)
  await expect(app.queue('q').add('run')).rejects.toThrow('may be revoked')
  await eventually(() => app.zk.state === 'closed')
  expect(await operator.queue('q').count()).toBe(1)
})

test('hub - a URL with both pins survives the rotation of the key', async () => {
  await using scene = await hubScene()
  const { zk } = scene.hub.service.cluster
  const pins = pinsOf(await changeAccess(zk, prepareKey))
  const cluster = await scene.connect({ connect: `${scene.url},${pins[1]}` })
  await changeAccess(zk, rotateKey)
  await eventually(() => scene.hub.access.nextKey === undefined)
  scene.proxy.cut()
  await cluster.queue('q').add('run')
  await expect(scene.connect()).rejects.toMatchObject({ code: 'WRONG_HUB_KEY' })
  expect(scene.log.filter(({ message }) => message === 'a client is refused')).toEqual([])
})
