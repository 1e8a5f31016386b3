/** @module-tag apache-zookeeper */

import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, TestProcess } from '@conclave/testing'
import { expect, onTestFailed, test } from 'vitest'
import { PREVIOUS_RELEASE } from '../../scripts/releases.mjs'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { startNewerPeer } from '../hub/support/newer-peer.ts'
import { BIN } from '../support/conclave.ts'
import { EXPECT_ADDITIONS } from './additions.ts'
import { echo } from './data/flows.mjs'
import { secretOf, SETUP_ACCESS, SHARED_STORE } from './data/hub-access.mjs'
import { connectAs, expectCluster, expectConfiguration } from './expect-cluster.ts'
import { dataOf, recordedSince } from './open-data.ts'

test.for(recordedSince('0.5.0'))('three hubs of %s - open with all their data', async commit => {
  await using hubs = new ThreeHubs()
  onTestFailed(() => void process.stderr.write(hubs.logs))
  const cwd = hubs.pathOf('')
  cpSync(join(dataOf(commit), 'three-hubs'), cwd, { recursive: true })
  // Each run has its own addresses, so that two runs can share a machine.
  for (const file of HUBS.map(hub => hubs.serverFile(hub, 'member')))
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('127.50.0.', hubs.hosts[0]!.slice(0, -1)))
  const addresses = hubs.hosts.map(host => `${host}:17000`)
  const secret = secretOf('three-hubs-0123456789')
  const env = { ...QUICK_JAVA, CONCLAVE_HUB_ACCESS: SETUP_ACCESS, CONCLAVE_HUB_SECRET: secret }
  const serve = (hub: number): Promise<void> => {
    const place = ['--data', hubs.pathOf(hub), '--self', addresses[hub]!, '--peers', addresses.join()]
    const flags = ['--store', SHARED_STORE, '--dashboard-port', '0', '--memory', '2GB']
    hubs.processes[hub] = new TestProcess(process.execPath, [BIN, 'hub', ...place, ...flags], { env, cwd })
    return hubs.untilSaid(hub)
  }
  const expectServed = async (hub: number): Promise<void> => {
    await using cluster = await connectAs('app', [addresses[hub]!])
    const queue = cluster.queue('mixed')
    await queue.work({ echo })
    expect(await (await queue.add('echo', hub)).result()).toBe(hub)
  }

  await Promise.all(HUBS.map(hub => serve(hub)))
  await expectConfiguration(addresses)
  await EXPECT_ADDITIONS[commit]?.(addresses, 'three hubs')
  await expectCluster(addresses)
  await eventually(() => readFileSync(join(cwd, 'store/hubs/default'), 'utf8').includes('"format":1'))

  // The remaining steps do not depend on the data.
  if (commit !== PREVIOUS_RELEASE) return
  // An empty hub starts only after it has understood both peers.
  await hubs.processes[1]!.terminate()
  await hubs.wipe(1)
  await serve(1)
  await expectServed(1)

  await hubs.processes[0]!.terminate()
  await startNewerPeer(hubs.hosts[0]!, secret)
  await hubs.untilSaid(1, `the answer of the hub ${addresses[0]} has format version 2`)
  await expectServed(1)
})
