// The disk of one of three machines is slow, or hangs.
// @module-tag root
// @module-tag cc
// @module-tag haproxy
// @module-tag apache-zookeeper

import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { MACHINES, PATIENCE } from '../../../bench/machines/three-machines.ts'
import { othersOf, ROLES, SickSite } from './support/sick-site.ts'

const FAULTS = [
  { name: 'takes 3 s', delayMs: 3_000, cause: /disk is slow/ },
  { name: 'never returns', delayMs: 86_400_000, cause: /disk hangs/ },
]

describe('a sick disk', { timeout: 900_000 }, () => {
  for (const { name, delayMs, cause } of FAULTS)
    test.for(ROLES)(`each fsync of the %s machine ${name}`, async role => {
      await using site = new SickSite()
      const sick = await site.startWith(role)
      const servers = othersOf(sick).map(machine => site.serverPid(machine))
      await site.suffer(
        `each fsync of the ${role} machine ${name}`,
        () => site.delaySyncs(sick, delayMs),
        async () => {
          expect((await site.untilProblem(sick, cause)).remedy).not.toContain('space')
          await site.untilDeposed(sick)
        },
      )
      const doctor = await site.operate('doctor')
      expect([(await doctor.ended).code, doctor.stdout]).toEqual([1, expect.stringMatching(cause)])
      expect(othersOf(sick).map(machine => site.serverPid(machine))).toEqual(servers)
      site.delaySyncs(sick, 0)
      await site.proveRedundancy(sick)
      await site.expectNothingLost()
    })

  test('each write of the leading machine fails', async () => {
    await using site = new SickSite()
    const sick = await site.startWith('leading')
    await site.suffer(
      'each write of the leading machine fails',
      () => site.breakDisk(sick),
      () => site.untilDeposed(sick),
    )
    expect((await site.untilProblem(sick, /failing or read-only|EIO/)).remedy).not.toContain('space')
    await site.powerOff(sick)
    site.boot(sick)
    await site.proveRedundancy(sick)
    await site.expectNothingLost()
  })

  test('a slow leading server stays while another machine is off', async () => {
    await using site = new SickSite()
    const sick = await site.startWith('leading')
    await site.powerOff(0)
    await site.untilServing()
    const server = site.serverPid(sick)
    // The only quorum needs this disk, and ZooKeeper tolerates this delay on its leader.
    site.delaySyncs(sick, 1_500)
    await site.untilSaid(sick, 'disk is slow')
    await site.untilSaid(sick, 'so it resigns')
    await site.untilWrites(sick, 5)
    expect(site.serverPid(sick)).toBe(server)
    site.delaySyncs(sick, 0)
    await site.untilServing()
    await site.expectNothingLost()
  })

  test('slow disks on all machines move nothing', async () => {
    await using site = new SickSite()
    await site.startWith('leading')
    const servers = MACHINES.map(machine => site.serverPid(machine))
    for (const machine of MACHINES) site.delaySyncs(machine, 1_200)
    for (const machine of MACHINES) await site.untilSaid(machine, 'disk is slow')
    await site.untilWrites(2, 8)
    for (const machine of MACHINES) site.delaySyncs(machine, 0)
    await site.untilRedundant()
    expect(MACHINES.map(machine => site.serverPid(machine))).toEqual(servers)
    expect(site.hubs.filter(({ stderr }) => stderr.includes('so it resigns'))).toEqual([])
    await eventually(() => site.ask('/leader'), PATIENCE)
    await site.expectNothingLost()
  })
})
