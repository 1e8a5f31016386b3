import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, temporaryFolder, TestProcess } from '@conclave/testing'
import { startAgent } from 'conclave'
import { expect, test } from 'vitest'
import { conclave, start } from './support/command.ts'
import { hubScene, TASKS } from './support/scene.ts'

function warnings() {
  const messages: string[] = []
  return { messages, logger: { log: (level, message) => void (level === 'warn' && messages.push(message)) } }
}

test('hub - each option that cannot work warns once, and the others do not', async () => {
  await using scene = await hubScene()
  const namesOf = async use => {
    const { messages, logger } = warnings()
    await use(logger)
    return messages.map(message => /^the option (\w+) has no effect .*: ./.exec(message)?.[1] ?? message)
  }
  const { folder } = scene
  const valueStore = { put: async () => {}, get: async () => undefined, delete: async () => {} }
  const connection = { lead: true, store: folder, storeFolder: folder, valueStore, cron: () => {}, tls: {} }
  expect(await namesOf(logger => scene.connect({ ...connection, logger }))).toEqual(Object.keys(connection))
  const place = { host: '127.0.0.1', advertisedHost: '127.0.0.1', port: 1, valuesFolder: folder }
  const node = { priority: 1, ...place }
  expect(await namesOf(logger => scene.join({ ...node, logger }))).toEqual(Object.keys(node))
  const work = options => async logger => {
    const cluster = await scene.connect({ logger, lead: false })
    for (const queue of ['a', 'b']) await cluster.queue(queue).work(String, options)
  }
  expect(await namesOf(work(place))).toEqual(Object.keys(place))
  expect(await namesOf(work({ host: '127.0.0.1', healthPort: 0, port: 0 }))).toEqual([])
  const direct = logger =>
    scene.connect({ connect: `embedded:${join(folder, 'direct')}`, outageMs: 9, logger })
  expect(await namesOf(direct)).toEqual(['outageMs'])
  const agent = { connect: scene.url, nodes: 0, command: ['true'], store: folder }
  await expect(startAgent(agent)).rejects.toThrow('the option store has no effect on an agent')
})

test('hub - a node says once that it never leads, but only to a program that asks', async () => {
  await using scene = await hubScene()
  for (const ask of [node => node.on('role', () => {}), node => node.role]) {
    const { messages, logger } = warnings()
    const node = await scene.join({ logger })
    expect(() => node.on('leader', () => {})).toThrow("a node has no event 'leader'")
    expect(messages).toEqual([])
    ask(node)
    ask(node)
    expect(messages).toEqual([expect.stringMatching(/no node gets the role leader.*LeaderElection/)])
  }
})

test('hot reload - work warns only if an open worker runs the same tasks with other code', async () => {
  await using scene = await hubScene()
  const { messages, logger } = warnings()
  const cluster = await scene.connect({ logger })
  const queue = cluster.queue('q')
  const send = () => 'old'
  const closing = (await queue.work({ send: () => 'closed' })).close()
  await Promise.all([queue.work({ send }), queue.work({ send }), closing])
  await queue.work({ print: () => 'another task' })
  await queue.work({ send: () => 'other labels' }, { labels: ['gpu'] })
  await cluster.queue('other').work(() => 'another queue')
  expect(messages).toEqual([])
  for (let reload = 0; reload < 2; reload++) await queue.work({ send: () => 'new' })
  expect(messages).toEqual([expect.stringMatching(/queue 'q' already.*hot reload/)])
  await (await scene.connect({ logger })).queue('other').work(() => 'a new connection')
  expect(messages.slice(1)).toEqual([expect.stringContaining("queue 'other' already")])
})

test('hot reload - a program without a logger hears of it, also on the embedded server', async () => {
  await using folder = temporaryFolder()
  const program = `
    import { connectCluster, EmbeddedEngine } from 'conclave'
    const clusters = [await connectCluster(), await connectCluster()]
    for (const cluster of clusters) await cluster.queue('q').work(() => {})
    for (const cluster of clusters) await cluster.close()
    await new EmbeddedEngine(${JSON.stringify(folder.path)}).stop()`
  const child = new TestProcess(process.execPath, ['--input-type=module', '-e', program], {
    env: { CONCLAVE_CONNECT: `embedded:${folder.path}`, CONCLAVE_CLUSTER: 'shop' },
    cwd: import.meta.dirname,
  })
  expect((await child.ended).code).toBe(0)
  expect(child.stderr.match(/(?<=ConclaveWarning: )[^:]*/g)).toEqual([
    'CONCLAVE_CLUSTER has no effect outside of an agent',
    expect.stringContaining("queue 'q' already"),
  ])
})

test('hub - names the settings that it does not use, and still starts', async () => {
  await using scene = await hubScene()
  const [backup, config] = ['old.backup', 'client.json'].map(name => join(scene.folder, name))
  await scene.hub.service.backup(backup!, {})
  await scene.hub.close()
  writeFileSync(config!, '{ "connect": "127.0.0.1:1" }')
  await using hub = start(
    ['hub', '--port', '0', '--data', join(scene.folder, 'data'), '--restore', backup!],
    {
      CONCLAVE_HUB_CLIENT_CONFIG: config,
      CONCLAVE_HUB_BACKUP: 'saved',
      CONCLAVE_HUB_STORE: 'store',
      CONCLAVE_HUB_SECRET: 'hunter2',
      CONCLAVE_DASHBOARD_TOKEN: 'token',
      CONCLAVE_HUB_SERVICE_HOST: '127.0.0.1',
    },
  )
  await eventually(() => hub.stderr.includes('The hub serves'))
  expect(hub.stderr.match(/(?<=^Warning: ).*no effect.*(?= \[at 2\d{3}-.*Z]$)/gm)).toEqual([
    'CONCLAVE_HUB_BACKUP has no effect: use CONCLAVE_HUB_BACKUPS',
    'CONCLAVE_HUB_STORE has no effect: use CONCLAVE_STORE_URL',
    'CONCLAVE_HUB_SECRET has no effect without --peers',
    'CONCLAVE_DASHBOARD_TOKEN has no effect on a hub: its secrets open its dashboard',
    'connect in --client-config has no effect on a hub',
    expect.stringMatching(/^--restore has no effect.*empty data folder.*'conclave restore'/),
  ])
})

test.for([
  ['127.0.0.1:7100,127.0.0.2:7100,127.0.0.3:7100', true],
  ['127.0.0.1:7100,127.0.0.2:7100,127.0.0.3', false],
] as const)('hub - --port beside --peers %s warns: %s', async ([peers, warns]) => {
  await using folder = temporaryFolder()
  // The hub then ends, because it has no secret.
  const { stderr } = await conclave(['hub', '--data', folder.path, '--port', '7000', '--peers', peers])
  expect(stderr).toContain('CONCLAVE_HUB_SECRET')
  expect(stderr.includes('--port has no effect')).toBe(warns)
})

test('up - with a hub, each option and each control works, or says once that it cannot', async () => {
  await using scene = await hubScene()
  const flags = ['--priority', '1', '--store', scene.folder, '--host', '127.0.0.1', '--health-port', '0']
  await using up = start(['up', '-n', '2', '--tasks', fileURLToPath(TASKS), ...flags], {
    CONCLAVE_CONNECT: scene.url,
  })
  const nodesUp = () => up.stderr.match(/^\S+(?= is up)/gm) ?? []
  const url = await eventually(() => nodesUp().length === 2 && /dashboard is at (\S+)/.exec(up.stderr)?.[1])
  const ask = (path: string, method = 'GET') => fetch(`${url}api/v1/${path}`, { method })
  const [node] = nodesUp()

  expect(await (await ask('cluster')).json()).toMatchObject({ unavailableControls: ['isolate'] })
  expect(await (await ask(`nodes/${node}/isolate`, 'POST')).json()).toMatchObject({
    status: 400,
    detail: expect.stringContaining('not with a hub'),
  })
  expect(await (await ask('sessions')).json()).toMatchObject({
    refused: [{ words: ['cons', 'dump', 'wchc'] }],
  })
  await ask(`nodes/${node}/kill`, 'POST')
  await eventually(() => nodesUp().length === 3)
  expect(up.stderr.match(/(?<=^Warning: the option )\w+(?= has no effect)/gm)).toEqual(['priority', 'store'])
})
