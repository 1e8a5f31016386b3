// @module-tag apache-zookeeper

import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { checkRestorable } from '@conclave/hub'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, onTestFailed, test } from 'vitest'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { conclave, start } from './support/command.ts'
import { expectData, storeData, takeTokens } from './support/lasting-data.ts'

const PATIENCE = { timeoutMs: 180_000, everyMs: 500 }
const OPTIONS = { timeout: 600_000 }

function storelessHubs() {
  const hubs = new ThreeHubs()
  Object.assign(hubs.env, QUICK_JAVA)
  delete hubs.env['CONCLAVE_STORE_URL']
  onTestFailed(() => void process.stderr.write(hubs.logs))
  return hubs
}

const permit = (hubs: ThreeHubs, hub: number) =>
  conclave(['hub', 'init', '--data', hubs.pathOf(hub)], hubs.env)

test('founding - empty hubs without a store need a permission or a backup', OPTIONS, async () => {
  await using hubs = storelessHubs()
  const hasPermission = () => readdirSync(hubs.pathOf(2)).includes('conclave-server.found')
  for (const hub of HUBS)
    hubs.start(hub, hub === 1 ? { CONCLAVE_HUB_RESTORE: hubs.pathOf('mistyped.backup') } : {})
  await hubs.processes[1].ended
  expect(hubs.processes[1].stderr).toContain('mistyped.backup')
  hubs.start(1)
  for (const hub of HUBS) await hubs.untilSaid(hub, 'to restore a backup, pass --restore')
  expect((await conclave(['status', '--connect', hubs.url])).stderr).toContain('--restore')
  expect((await permit(hubs, 2)).stderr).toContain('may create one cluster')
  for (const hub of HUBS) await hubs.untilSaid(hub)
  await eventually(() => !hasPermission())
  await permit(hubs, 2)
  expect(hasPermission()).toBe(false)

  await storeData(hubs.url)
  const backup = hubs.pathOf('saved.backup')
  expect((await conclave(['backup', backup, '--connect', hubs.env['CONCLAVE_OPERATOR']!])).code).toBe(0)
  const tokens = await takeTokens(hubs.url)
  await Promise.all(HUBS.map(hub => hubs.wipe(hub)))
  // A backup outranks a permission.
  await permit(hubs, 0)
  for (const hub of HUBS) hubs.start(hub, hub === 1 ? { CONCLAVE_HUB_RESTORE: backup } : {})
  for (const hub of HUBS) await hubs.untilSaid(hub)
  await expectData(hubs.url, { indexes: {}, tokens })
})

test(
  'founding - a grown hub leaves its default store, takes a later --store, and keeps that without the flag',
  OPTIONS,
  async () => {
    await using hubs = storelessHubs()
    const { CONCLAVE_HUB_PEERS: _, CONCLAVE_HUB_SECRET: __, ...ofSingle } = hubs.env
    const place = ['--data', hubs.pathOf(0), '--host', hubs.hosts[0]!, '--dashboard-port', '0']
    hubs.processes[0] = start(['hub', ...place], ofSingle)
    await hubs.untilSaid(0)
    await using cluster = await connectCluster({ connect: hubs.env['CONCLAVE_OPERATOR']! })
    const add = () => cluster.queue('q').add('size', randomBytes(500_000).toString('hex'))
    const untilStore = (expected: object) =>
      eventually(async () => expect(await cluster.store.get()).toMatchObject(expected), PATIENCE)
    const tasks = [await add()]
    await untilStore({ state: 'open', objects: { values: 1 } })
    expect((await permit(hubs, 0)).stderr).toContain('may move its data')
    await hubs.processes[0].terminate()
    hubs.start(0, { CONCLAVE_HUB_BACKUPS: hubs.pathOf('backups') })
    await hubs.untilSaid(0, 'still serves alone')
    tasks.push(await add())
    await hubs.serve([1, 2])
    await untilStore({ state: 'none' })
    const newestBackup = () =>
      hubs.pathOf(
        `backups/${readdirSync(hubs.pathOf('backups'))
          .sort()
          .findLast(name => name.endsWith('.backup'))}`,
      )
    await eventually(() => checkRestorable(newestBackup(), { source: 'it', hasStore: false }), PATIENCE)

    for (const env of [{ CONCLAVE_STORE_URL: hubs.pathOf('store') }, {}]) {
      await Promise.all(hubs.processes.map(hub => hub.terminate()))
      for (const hub of HUBS) hubs.start(hub, env)
      await untilStore({ state: 'open', url: hubs.pathOf('store') })
      tasks.push(await add())
      await untilStore({ objects: { values: tasks.length } })
    }
    await cluster.queue('q').work({ size: text => text.length })
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual(Array(4).fill(1_000_000))
  },
)
