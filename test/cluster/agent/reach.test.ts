// Firewalls and broken links between the replicas of a service. All machines keep their hub.
// @module-tag root
// @module-tag nftables

import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import type { SteadyLoad } from '../../../bench/service/steady-load.ts'
import { builtRelease, PREVIOUS_RELEASE } from '../../../scripts/releases.mjs'
import { addressOf } from '../support/hosts.ts'
import { MACHINES, PATIENCE, ReachSite, replicaIn } from './reach-site.ts'

async function startAll(site: ReachSite, count: number): Promise<void> {
  await site.startHub()
  for (const machine of MACHINES) await site.startAgent(machine, { count })
}

/** Waits until each load has had several new successes in a row, and prints when the last failed call was sent. */
async function untilServing(what: string, loads: readonly SteadyLoad[]): Promise<void> {
  const sinceMs = performance.now()
  const callsOf = ({ calls }: SteadyLoad) => calls.filter(({ sentAtMs }) => sentAtMs > sinceMs)
  await eventually(() => loads.some(load => callsOf(load).some(({ isOk }) => !isOk)), PATIENCE)
  await eventually(
    () =>
      loads.every(
        load =>
          callsOf(load)
            .slice(-8)
            .filter(({ isOk }) => isOk).length === 8,
      ),
    PATIENCE,
  )
  const failed = loads.flatMap(callsOf).filter(({ isOk }) => !isOk)
  report(what, Math.max(...failed.map(({ sentAtMs, tookMs }) => sentAtMs + tookMs)) - sinceMs)
}

function report(what: string, durationMs: number): void {
  process.stderr.write(`${what} after ${(durationMs / 1_000).toFixed(1)} s\n`)
}

const machinesIn = (owners: string): number[] =>
  [...new Set(owners.split(' ').map(each => replicaIn(each).machine))].sort((a, b) => a - b)

test('reach - the lead and the shards leave a replica whose port is blocked', async () => {
  await using site = new ReachSite()
  await startAll(site, 1)
  await eventually(async () => expect(machinesIn(await site.ask(0, '/owners'))).toEqual(MACHINES), PATIENCE)
  expect(await site.records()).toEqual({})
  const loads = MACHINES.flatMap(machine => [site.load(machine, '/search'), site.load(machine, '/owners')])
  const checks = MACHINES.map(machine => site.load(machine, '/connected'))

  const first = replicaIn(await site.ask(0, '/search'))
  await site.drop(first.machine, `tcp dport ${first.port}`)
  await untilServing('a blocked port: the last call failed', loads)
  const second = replicaIn(await site.ask(0, '/search'))
  expect(second.machine).not.toBe(first.machine)
  expect(machinesIn(await site.ask(0, '/owners'))).not.toContain(first.machine)

  await site.repair(first.machine)
  await eventually(async () => expect(machinesIn(await site.ask(0, '/owners'))).toEqual(MACHINES), PATIENCE)
  expect(await site.records()).toEqual({})
  expect(replicaIn(await site.ask(0, '/search'))).toEqual(second)

  await site.drop(second.machine, `tcp dport ${second.port}`)
  await untilServing('a second blocked port: the last call failed', loads)
  expect(replicaIn(await site.ask(0, '/search')).machine).not.toBe(second.machine)
  for (const check of checks) expect(await check.stop()).toEqual([])
})

test('reach - a machine that is cut off from the leader fails its check, and recovers without traffic', async () => {
  await using site = new ReachSite()
  await startAll(site, 2)
  const term = await site.ask(0, '/search')
  const [leader, others] = [replicaIn(term), [0, 2].map(machine => site.load(machine, '/connected'))]
  const searches = site.load(1, '/search')

  const sinceMs = performance.now()
  await site.drop(0, `ip saddr ${addressOf(1)}`)
  await site.drop(1, `ip saddr ${addressOf(0)}`)
  await eventually(async () => expect(await site.checks()).toEqual([200, 503, 200]), PATIENCE)
  report('a broken link: the check failed', performance.now() - sinceMs)
  await searches.stop()
  expect(await eventually(() => site.ask(2, '/search'), PATIENCE)).toBe(term)
  expect(await site.checks()).toEqual([200, 503, 200])

  await Promise.all([site.repair(0), site.repair(1)])
  await eventually(async () => expect(await site.checks()).toEqual([200, 200, 200]), PATIENCE)
  await eventually(async () => expect(await site.records()).toEqual({}), PATIENCE)
  expect(await site.ask(1, '/search')).toBe(term)

  // A fault that all machines share moves nothing, and fails no check.
  const checks = [...others, site.load(1, '/connected')]
  site.load(1, '/search')
  for (const machine of MACHINES) await site.drop(machine, `ip saddr != ${addressOf(3)}`)
  await eventually(async () => {
    const records = await site.records()
    return MACHINES.every(machine => records[machine]?.unreached.length === 4)
  }, PATIENCE)
  for (const machine of MACHINES) await site.repair(machine)
  await eventually(async () => expect(await site.records()).toEqual({}), PATIENCE)
  expect(await site.ask(1, '/search')).toBe(term)

  // A dead leader fails no other machine's check.
  site.hosts.disconnect(leader.machine)
  await eventually(async () => expect(replicaIn(await site.ask(1, '/search')).machine).not.toBe(0), PATIENCE)
  for (const check of checks.slice(1)) expect(await check.stop()).toEqual([])
})

test(
  'reach - works with a hub, an agent and a replica of the previous release',
  { tags: ['previous-release'] },
  async () => {
    const previous = await builtRelease(PREVIOUS_RELEASE)
    await using site = new ReachSite()
    await site.startHub(previous)
    await site.startAgent(0)
    await site.startAgent(1, { agent: previous })
    await site.startAgent(2)
    await site.startAgent(3, { replica: previous })
    await eventually(
      async () => expect(machinesIn(await site.ask(0, '/owners'))).toEqual([0, 1, 2, 3]),
      PATIENCE,
    )
    const loads = [site.load(1, '/search'), site.load(3, '/search'), site.load(3, '/owners')]

    const { machine, port } = replicaIn(await site.ask(0, '/search'))
    await site.drop(machine, `tcp dport ${port}`)
    await untilServing('a blocked port beside the previous release: the last call failed', loads)
    expect(machinesIn(await site.ask(3, '/owners'))).toEqual([1, 2, 3])
  },
)
