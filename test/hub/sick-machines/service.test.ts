// The leading replica of a service keeps its session, but cannot be reached.
// @module-tag root
// @module-tag cc
// @module-tag haproxy
// @module-tag nftables
// @module-tag apache-zookeeper

import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { MACHINES, PATIENCE } from '../../../bench/machines/three-machines.ts'
import { SickSite } from './support/sick-site.ts'

describe('an unreachable leader', { timeout: 900_000 }, () => {
  test("the leader's machine and one other cannot reach each other", async () => {
    await using site = new SickSite()
    const leading = await site.startWith('leading')
    const leaders = await site.leaders()
    await site.suffer(
      "the leader's machine and one other cannot reach each other",
      () => {
        site.hosts.losePackets(0, leading)
        site.hosts.losePackets(leading, 0)
      },
      () => eventually(async () => (await site.hubsHealth()).survivesLoss === false, PATIENCE),
    )
    expect(await site.leaders()).toEqual(leaders)
    for (const machine of MACHINES) site.hosts.deliverPackets(machine)
    await site.untilComplete()
    await site.proveRedundancy(0)
    await site.expectNothingLost()
  })

  test('a firewall blocks the ports of the leading replica', async () => {
    await using site = new SickSite()
    const sick = await site.startWith('leading')
    await site.suffer(
      'a firewall blocks the ports of the leading replica',
      () => site.block(sick, '61000-65535'),
      () => eventually(async () => (await site.leaders()).service !== sick, PATIENCE),
    )
    await site.proveRedundancy(sick)
    await site.expectNothingLost()
  })
})
