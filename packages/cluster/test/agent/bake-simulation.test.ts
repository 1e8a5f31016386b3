// @module-tag ci

import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { comparisonOf, whyUnproven } from '../../src/operations/fleet/restart-bake.ts'
import { trafficWarningOf } from '../../src/operations/fleet/traffic.ts'
import { forEachSeed } from '../support/seeds.ts'
import { BAD_UNDER_TRAFFIC, runRandomly } from '../support/supervisor/faults.ts'
import { World, type Restart, type WorldOptions } from '../support/supervisor/world.ts'

const OPTIONS = { settings: { failOpen: true, rollback: true }, hasTraffic: true }
const BAKE_MS = 30_000
/** A rule that is only nearly always right needs fixed seeds. */
const SEEDS = [1, 2, 3]

const six = (folder: string): string[] => Array(6).fill(folder)
const agentsOf = (world: World) => world.hosts.map(host => host.describe())

function open(seed: number, options: WorldOptions = OPTIONS): World {
  const random = seededRandom(seed)
  const world = new World(() => random.float(), options)
  world.run(30_000)
  return world
}

function bake(world: World, folder: string, meanwhile = (): void => {}): Restart {
  const restart = world.deploy(folder, world.hosts, BAKE_MS)
  world.run(600_000, () => (restart.outcome ?? restart.bakeEndsAtMs) !== undefined)
  meanwhile()
  world.settle()
  return restart
}

test.each(BAD_UNDER_TRAFFIC)('bake - rolls back a release that passes its trial: %s', folder => {
  for (const seed of SEEDS) {
    const world = open(seed)
    const { outcome, failure } = bake(world, folder)
    expect([outcome, world.serving]).toEqual(['failed', six('v1')])
    expect(failure).toMatch(
      folder === 'crashes' ? 'exit code 1' : /have failed, against 0 % \(0 of \d+\) before/,
    )
    expect(world.traffic.failedRequests).toBeLessThanOrEqual(folder === 'broken' ? 30 : Infinity)
  }
})

test.each(['flaky', 'broken'])('bake - commits a release that is no worse than a %s one', before => {
  for (const seed of SEEDS) {
    const world = open(seed)
    world.deploy(before)
    world.run(90_000)
    expect(trafficWarningOf(agentsOf(world))).toEqual(
      before === 'broken' ? expect.stringMatching(/^100 %/) : undefined,
    )
    const next = before === 'flaky' ? 'flaky-2' : 'v2'
    expect([bake(world, next).outcome, world.serving]).toEqual(['committed', six(next)])
    expect(trafficWarningOf(agentsOf(world))).toBeUndefined()
    // The failures of the earlier release excuse nothing.
    expect([bake(world, 'quarter').outcome, world.serving]).toEqual(['failed', six(next)])
  }
})

test('bake - commits a good release while one task keeps failing, and the lead moves', () =>
  forEachSeed(random => {
    const world = new World(random, OPTIONS)
    world.traffic.hasBadTask = true
    const moveLead = (): void => world.election.leave(world.election.leader!)
    expect([bake(world, 'v2', moveLead).outcome, world.serving]).toEqual(['committed', six('v2')])
    expect(trafficWarningOf(agentsOf(world))).toBeUndefined()
  }, 5))

test('bake - commits a release without traffic only after its time, and with a note', () => {
  const world = open(1, { ...OPTIONS, hasTraffic: false })
  const restart = bake(world, 'broken', () => {
    world.run(BAKE_MS - 1)
    expect(world.request).toBeDefined()
  })
  expect(restart.outcome).toBe('committed')
  expect(whyUnproven(comparisonOf(agentsOf(world), restart.id))).toMatch('too little traffic')
})

test.each(['throws', 'late'])(
  "bake - finds a release that fails as leader if the leader's host goes before its turn: %s",
  folder => {
    const world = open(1)
    const restart = world.deploy(folder, world.hosts, BAKE_MS)
    world.run(
      600_000,
      () => restart.asked.length === 2 && restart.asked[1]!.published!.answer?.id === restart.id,
    )
    world.election.leader!.host.reboot(120_000)
    world.disturb()
    world.settle()
    expect([restart.asked.length, restart.outcome, world.serving]).toEqual([2, 'failed', six('v1')])
  },
)

test('bake - a rejected release does not raise the baseline of the next', () => {
  const world = open(1)
  for (const folder of ['broken-1', 'broken-2', 'quarter'])
    expect(bake(world, folder).failure).toMatch('against 0 %')
})

test.each(['exits', 'hangs', 'crashes', 'broken'])(
  'boot - a host that reboots between the link and the restart ends on the good release: %s',
  folder =>
    forEachSeed(random => {
      const world = new World(random, OPTIONS)
      for (const host of world.hosts) host.link = folder
      world.hosts[Math.floor(3 * random())]!.reboot()
      world.run(90_000)
      expect(world.serving).toHaveLength(6)
      expect(world.problems).not.toEqual([])
      expect([bake(world, folder).outcome, world.serving]).toEqual(['failed', six('v1')])
      for (const host of world.hosts) host.reboot()
      world.run(30_000)
      expect(world.serving).toEqual(six('v1'))
    }, 5),
)

test('boot - a host that has missed a failed restart does not start its release', () => {
  const world = open(1)
  world.hosts[0]!.reboot(200_000)
  world.run(15_000)
  expect(world.deploy('broken', world.hosts, BAKE_MS)).toBeDefined()
  world.run(240_000)
  expect([world.serving, world.problems]).toEqual([six('v1'), []])
})

test('bake - keeps the invariants under random faults, and a good release follows', () =>
  forEachSeed(random => {
    const world = new World(random, OPTIONS)
    runRandomly(world)
    expect([bake(world, 'final').outcome, world.serving]).toEqual(['committed', six('final')])
  }, 5))
