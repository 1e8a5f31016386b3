// The Apache ZooKeeper of one of three machines freezes, gets a broken certificate, or cannot start.
// @module-tag root
// @module-tag cc
// @module-tag haproxy
// @module-tag apache-zookeeper

import { generateKeyPairSync } from 'node:crypto'
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { PATIENCE } from '../../../bench/machines/three-machines.ts'
import { othersOf, ROLES, SickSite } from './support/sick-site.ts'

describe('a sick server', { timeout: 900_000 }, () => {
  test.for(ROLES)('the frozen server of the %s machine is restarted', async role => {
    await using site = new SickSite()
    const sick = await site.startWith(role)
    const servers = othersOf(sick).map(machine => site.serverPid(machine))
    await site.suffer(
      `the server of the ${role} machine freezes`,
      () => process.kill(site.serverPid(sick)!, 'SIGSTOP'),
      async () => expect((await site.untilProblem(sick, /may be frozen/)).remedy).not.toContain('port'),
    )
    await site.untilRedundant()
    expect(othersOf(sick).map(machine => site.serverPid(machine))).toEqual(servers)
    await site.proveRedundancy(sick)
    await site.expectNothingLost()
  })

  test('with another machine off, only the frozen server is restarted, and the quorum returns', async () => {
    await using site = new SickSite()
    const sick = await site.startWith('leading')
    await site.powerOff(0)
    await site.untilServing()
    const healthy = site.serverPid(1)
    await site.suffer(
      'a server freezes while a machine is off',
      () => process.kill(site.serverPid(sick)!, 'SIGSTOP'),
      () => site.untilSaid(sick, 'restarts its server'),
    )
    expect(site.serverPid(1)).toBe(healthy)
    await site.expectNothingLost()
  })

  test('a server whose key does not fit its certificate reloads its files, without a restart', async () => {
    await using site = new SickSite()
    const sick = await site.startWith('following')
    const server = site.serverPid(sick)
    const file = join(site.diskOf(sick), 'data/hub-server/quorum.pem')
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const key = String(privateKey.export({ type: 'pkcs8', format: 'pem' }))
    writeFileSync(`${file}.draft`, readFileSync(file, 'utf8').replace(/-----BEGIN PRIVATE.*/s, key))
    renameSync(`${file}.draft`, file)
    await site.untilSaid(sick, 'fails a TLS handshake')
    await site.proveRedundancy(sick)
    expect(site.serverPid(sick)).toBe(server)
    await site.expectNothingLost()
  })

  test('status gives the cause and the cure of a hub that cannot start', async () => {
    await using site = new SickSite()
    const sick = await site.startWith('following')
    await site.hubs[sick]!.terminate(90_000)
    const folder = join(site.diskOf(sick), 'data/hub-server/data/version-2')
    for (const name of readdirSync(folder).filter(each => each.startsWith('log.'))) {
      const log = readFileSync(join(folder, name))
      writeFileSync(join(folder, name), log.fill(7, 16, 24))
    }
    site.startHub(sick)
    const { remedy } = await site.untilProblem(sick, /ZooKeeper does not start: .*CRC check failed/)
    expect(remedy).toContain('start this hub with an empty folder')
    expect((await site.operate('status')).stdout).toContain('CRC check failed')

    await eventually(() => !site.hubs[sick]!.isRunning, PATIENCE)
    rmSync(join(site.diskOf(sick), 'data'), { recursive: true })
    site.startHub(sick)
    await site.proveRedundancy(sick)
    await site.expectNothingLost()
  })
})
