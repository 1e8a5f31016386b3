import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServer } from '@conclave/server'
import { eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster, joinCluster, startAgent, ZooKeeper } from 'conclave'
import * as client from 'conclave/client'
import { afterEach, expect, test, vi } from 'vitest'
import { conclave, start } from './support/command.ts'
import { hubScene } from './support/scene.ts'

afterEach(() => void vi.unstubAllEnvs())

test('settings - a URL with its quotes leads the library and the commands to the hub', async () => {
  await using scene = await hubScene()
  const CONCLAVE_CONNECT = `'${scene.url}'\r`
  vi.stubEnv('CONCLAVE_CONNECT', CONCLAVE_CONNECT)
  await using cluster = await connectCluster()
  await cluster.queue('q').add('run')
  expect(await (await scene.connect()).queue('q').count()).toBe(1)
  await using zk = await client.ZooKeeper.connect(CONCLAVE_CONNECT)
  await zk.create('/note', 'on the hub')
  expect((await conclave(['zk', 'get', '/note'], { CONCLAVE_CONNECT })).stdout).toBe('on the hub')
})

test('settings - a program takes servers, credentials and the session timeout from the variables of the commands', async () => {
  await using folder = temporaryFolder()
  await using server = await EmbeddedServer.start({ dataDir: join(folder.path, 'data'), port: 0 })
  const file = join(folder.path, 'client.json')
  const auth = [{ scheme: 'digest', auth: 'ada:secret' }]
  writeFileSync(file, JSON.stringify({ connect: server.connectString, auth }))
  vi.stubEnv('CONCLAVE_CLIENT_CONFIG', `"${file}"`)
  vi.stubEnv('CONCLAVE_SESSION_TIMEOUT', '17s')
  await using zk = await ZooKeeper.connect()
  expect(zk.endpoint!.port).toBe(server.endpoint.port)
  expect(zk.session.negotiatedTimeoutMs).toBe(17_000)
  expect(await zk.whoAmI()).toContainEqual({ authScheme: 'digest', user: 'ada' })
})

test.each([
  ['', 'CONCLAVE_CONNECT is empty'],
  ['conclav://app:hunter2@127.0.0.1:1', 'CONCLAVE_CONNECT is neither'],
])(
  'settings - the library and the commands refuse CONCLAVE_CONNECT=%s in production',
  async (text, problem) => {
    vi.stubEnv('NODE_ENV', 'production')
    vi.stubEnv('CONCLAVE_CONNECT', text)
    const { code, stderr } = await conclave(['status'], { CONCLAVE_CONNECT: text })
    expect([code, stderr]).toEqual([2, expect.stringContaining(problem)])
    const refusal = { code: 'USAGE', message: stderr.replace('conclave: ', '').trim() }
    await expect(ZooKeeper.connect()).rejects.toMatchObject(refusal)
    await expect(connectCluster()).rejects.toMatchObject(refusal)
    await expect(joinCluster({})).rejects.toMatchObject(refusal)
    await expect(startAgent({ nodes: 0, command: ['true'] })).rejects.toMatchObject(refusal)
  },
)

test('settings - the variables of a hub may have quotes', async () => {
  await using folder = temporaryFolder()
  const env = { CONCLAVE_HUB_DATA: '"data"', CONCLAVE_HUB_BACKUPS: "'saved'", CONCLAVE_HUB_PORT: '"0"' }
  await using hub = start(['hub'], env, folder.path)
  await eventually(() => hub.stderr.includes('The hub serves'))
  expect(['data', 'saved'].map(name => existsSync(join(folder.path, name)))).toEqual([true, true])
})

test.for([connectCluster, joinCluster, startAgent])(
  'settings - a URL in place of the options gets a hint, case %#',
  async open => {
    await expect(open('conclave://app:hunter2@127.0.0.1:1' as never)).rejects.toMatchObject({
      code: 'USAGE',
      message: expect.stringMatching(
        /^\w+ takes an object of options, not a string; write \w+\(\{ connect: url \}\)$/,
      ),
    })
  },
)
