// @module-tag ci

import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { ServiceRegistry, ZooKeeper } from 'conclave'
import { EmbeddedServer } from 'conclave/server'
import { expect, test } from 'vitest'
import { serveConsul } from '../../registry/consul/support.ts'
import { dataOf } from '../open-data.ts'

test('registry of a778c4c - keeps its keys, its session and its instances', async () => {
  await using folder = temporaryFolder()
  cpSync(join(dataOf('a778c4c'), 'registry'), folder.path, { recursive: true })
  await using server = await EmbeddedServer.start({ dataDir: folder.path, port: 0 })
  await using consul = await serveConsul(server.connectString, { eureka: 0 })
  const [session] = (await consul.get('session/list')).json
  expect(session).toMatchObject({ Name: 'holder' })
  await consul.put('kv/app/new', 'today')
  expect((await consul.get('kv/?recurse')).json).toMatchObject([
    { Key: 'app/colour', Value: btoa('red') },
    { Key: 'app/lock', Session: session.ID, Flags: 7 },
    { Key: 'app/new', Value: btoa('today') },
  ])
  expect(await consul.passing('web', '&consistent')).toEqual(['web'])

  await using zk = await ZooKeeper.connect(server.connectString)
  expect(await new ServiceRegistry(zk, '/services').list('db')).toMatchObject([{ id: 'db', port: 2 }])
  const apps = await fetch(`http://127.0.0.1:${consul.server.endpoints.eureka!.port}/eureka/apps`)
  const text = await apps.text()
  expect(text).toMatch(/<securePort enabled="true">1</)
  // Eureka's Java client cannot parse the name of an unknown data centre.
  expect(text).not.toContain('dc1')
})
