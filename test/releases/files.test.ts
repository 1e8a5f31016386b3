// @module-tag ci

import { cpSync, existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@conclave/testing'
import { Config, connectCluster } from 'conclave'
import { describe, expect, onTestFailed, test } from 'vitest'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { PeerFolder } from '../../packages/hub/dist/peers/peer-folder.js'
import { runConclave } from '../support/conclave.ts'
import { WRITTEN_ROOT } from './25b5bb7/shop.mjs'
import { echo } from './data/flows.mjs'
import { AS_WRITER, HUB_KEY, secretOf, SETUP_ACCESS, urlOf } from './data/hub-access.mjs'
import { dataOf, recordedSince } from './open-data.ts'
import { outputOf, printed, Stage } from '../support/stage.ts'
import { LARGE, OFFLINE_UP as UP_OF_090 } from './118ab70/values.mjs'
import { OFFLINE_UP } from './5672282/values.mjs'

async function variablesOfToken(data: string): Promise<Record<string, string>> {
  const { stdout } = await runConclave(['hub', 'join'], {
    input: readFileSync(join(data, 'join-token'), 'utf8'),
  })
  return Object.fromEntries(
    [...stdout.matchAll(/^(\w+)='?([^'\n]*)/gm)].map(([, name, value]) => [name, value]),
  )
}

function withAgentFiles(data: string): Stage {
  const stage = new Stage()
  const folder = stage.path('home/conclave/.agents')
  cpSync(join(data, 'offline-agent'), folder, { recursive: true })
  const entry = join(
    folder,
    readdirSync(folder).find(name => name.endsWith('.apps'))!,
    'web.json',
  )
  const root = realpathSync(stage.path(''))
  const moved = readFileSync(entry, 'utf8').replaceAll(WRITTEN_ROOT, root)
  writeFileSync(entry, moved.replaceAll(`${root}/current`, root))
  stage.env['NODE_OPTIONS'] = AS_WRITER
  return stage
}

describe.each(recordedSince('0.9.0'))('files of %s', release => {
  const data = dataOf(release)

  test('join token - has the peers, their secret, the key and the presets', async () => {
    expect(await variablesOfToken(data)).toEqual({
      CONCLAVE_HUB_PEERS: '127.50.0.1:17000,127.50.0.2:17000,127.50.0.3:17000',
      CONCLAVE_HUB_SECRET: secretOf('three-hubs-0123456789'),
      CONCLAVE_HUB_KEY: HUB_KEY,
      CONCLAVE_HUB_ACCESS: SETUP_ACCESS,
    })
  })

  test('markers - a hub keeps its permission to found a cluster', () => {
    expect(new PeerFolder(join(data, 'markers/permitted')).hasPermission).toBe(true)
  })

  test.each([
    ['restores a staged backup', 'staged', 'conclave-server.restore'],
    ['takes its data back from an unfinished migration', 'adopted', 'hub-server'],
  ])('markers - a hub %s', async (_, folder, marker) => {
    await using stage = new Stage()
    cpSync(join(data, 'markers', folder), stage.path('hub'), { recursive: true })
    expect(existsSync(stage.path(`hub/${marker}`))).toBe(true)
    await stage.hub()
    const { zk } = await stage.connect()
    expect(await new Config(zk, 'limits').history()).toMatchObject([{ value: { max: 1 }, author: 'ann' }])
    expect(existsSync(stage.path(`hub/${marker}`))).toBe(false)
  })

  test('backup - names the program that was stopped', async () => {
    await using stage = new Stage()
    cpSync(join(data, 'hub.backup'), stage.path('hub.backup'))
    expect((await stage.hub('--restore hub.backup')).stderr).toMatch(/stopped.*programs web/)
  })

  test('saved plan - starts its two replicas without a hub', async () => {
    await using stage = withAgentFiles(data)
    stage.write('app.cjs', "console.log('runs offline'); setInterval(() => {}, 1000)")
    const connect = urlOf('setup', [`127.0.0.1:${await freePort()}`])
    const up = release === '118ab70' ? UP_OF_090 : OFFLINE_UP
    await printed(stage.conclave(up.join(' '), { CONCLAVE_CONNECT: connect }), 'web.1 | runs offline')
  })

  test('saved log - appears without an agent', async () => {
    await using stage = withAgentFiles(data)
    expect(await outputOf(stage.conclave('logs web'))).toMatch(/^\S+Z: web\.1 \| the good release runs$/m)
  })

  test(
    'storeless hubs - two of them serve each large value, with the variables of their token',
    { tags: ['full', 'apache-zookeeper'] },
    async () => {
      await using hubs = new ThreeHubs()
      onTestFailed(() => void process.stderr.write(hubs.logs))
      cpSync(join(data, 'storeless-hubs'), hubs.pathOf(''), { recursive: true })
      // Each run has its own addresses, so that two runs can share a machine.
      const relocate = (text: string): string => text.replaceAll('127.50.0.', hubs.hosts[0]!.slice(0, -1))
      for (const file of HUBS.map(hub => hubs.serverFile(hub, 'member')))
        writeFileSync(file, relocate(readFileSync(file, 'utf8')))
      for (const [name, value] of Object.entries(await variablesOfToken(data)))
        hubs.env[name] = relocate(value)
      delete hubs.env['CONCLAVE_STORE_URL']
      Object.assign(hubs.env, QUICK_JAVA)

      await hubs.serve([1, 2])
      const addresses = hubs.hosts.slice(1).map(host => `${host}:17000`)
      await using cluster = await connectCluster({ connect: urlOf('setup', addresses), outageMs: 150_000 })
      const queue = cluster.queue('large')
      await queue.work({ echo })
      expect((await queue.task('finished').result()) === LARGE).toBe(true)
      expect((await queue.task('waiting').result()) === `${LARGE}!`).toBe(true)
    },
  )
})
