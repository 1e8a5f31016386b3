// Healthy machines on busy cores must not look sick.
// @module-tag root
// @module-tag cc
// @module-tag haproxy
// @module-tag apache-zookeeper

import { eventually, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { MACHINES } from '../../../bench/machines/three-machines.ts'
import { SickSite } from './support/sick-site.ts'

const CALM_MS = 60_000 * Number(process.env['CONCLAVE_CALM_MINUTES'] ?? 1)

test(
  'calm - beside two busy loops, one slow write moves no role',
  { timeout: CALM_MS + 600_000 },
  async () => {
    await using site = new SickSite()
    const leading = await site.startWith('leading')
    const roles = async () => ({
      leaders: await site.leaders(),
      servers: MACHINES.map(machine => site.serverPid(machine)),
      term: await site.ask('/leader'),
      hubsTerm: JSON.parse((await site.operate('status', '--json')).stdout).leader.fencingToken,
    })
    const before = await roles()
    const startMs = performance.now()
    const loops = [1, 2].map(() => new TestProcess('sh', ['-c', 'while :; do :; done']))
    try {
      site.delaySyncs(leading, 4_000)
      await site.untilWrites(leading, 2)
      site.delaySyncs(leading, 0)
      await eventually(() => performance.now() > startMs + CALM_MS, {
        timeoutMs: 2 * CALM_MS,
        everyMs: 1_000,
      })
    } finally {
      await Promise.all(loops.map(loop => loop.kill()))
    }
    expect(await roles()).toEqual(before)
    await site.expectNothingLost()
  },
)
