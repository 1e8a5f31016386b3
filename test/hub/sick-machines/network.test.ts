// One of three machines loses a part of its network, but still answers ARP, so connections to it time out.
// @module-tag root
// @module-tag cc
// @module-tag haproxy
// @module-tag apache-zookeeper

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { MACHINES } from '../../../bench/machines/three-machines.ts'
import { othersOf, SickSite } from './support/sick-site.ts'

const FAULTS = {
  'hears neither other machine': (sick: number) => othersOf(sick).map(other => [other, sick]),
  'is silent in both directions': (sick: number) =>
    othersOf(sick).flatMap(other => [
      [other, sick],
      [sick, other],
    ]),
}

describe('a sick network', { timeout: 900_000 }, () => {
  test.for(Object.entries(FAULTS))('the leading machine %s', async ([name, lossesOf]) => {
    await using site = new SickSite()
    const sick = await site.startWith('leading')
    await site.suffer(
      `the leading machine ${name}`,
      () => lossesOf(sick).forEach(([from, to]) => site.hosts.losePackets(from!, to!)),
      () => site.untilProblem(sick, /does not answer/),
    )
    await site.untilDeposed(sick)
    // In some runs, the sick server wins the election. Apache logs how long a follower would then dial it.
    for (const machine of othersOf(sick)) expect(site.serverLog(machine)).not.toMatch(/init limit=\d{5}/)
    for (const machine of MACHINES) site.hosts.deliverPackets(machine)
    await site.untilComplete()
    await site.proveRedundancy(sick)
    await site.expectNothingLost()
  })

  test.for(Object.entries(FAULTS))('the following machine %s', async ([name, lossesOf]) => {
    await using site = new SickSite()
    const sick = await site.startWith('following')
    const leaders = await site.leaders()
    await site.suffer(
      `the following machine ${name}`,
      () => lossesOf(sick).forEach(([from, to]) => site.hosts.losePackets(from!, to!)),
      () => site.untilProblem(sick, /does not answer/),
    )
    for (const machine of MACHINES) site.hosts.deliverPackets(machine)
    await site.untilComplete()
    expect(await site.leaders()).toEqual(leaders)
    await site.proveRedundancy(sick)
    await site.expectNothingLost()
  })

  test("the hubs' log blames a name that does not resolve", async () => {
    await using site = new SickSite()
    await site.start()
    await site.powerOff(0)
    // While its resolver is silent, a hub would use the addresses of its last run.
    rmSync(join(site.diskOf(0), 'data/hub-server/hosts'))
    site.writeNames([0, 1])
    site.boot(0)
    await site.untilSaid(0, 'the name host-3 does not resolve [remedy add that name')
    expect(site.hubs[0]!.stderr).not.toContain('port 7010')
    site.writeNames()
    await site.untilComplete()
  })
})
