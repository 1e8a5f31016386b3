// @module-tag ci

import { risenSources } from '@conclave/supervisor'
import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { comparisonOf, whyUnproven } from '../../../src/fleet/control/restart-bake.ts'
import { trafficOf, trafficWarningOf } from '../../../src/fleet/control/traffic.ts'
import { forEachSeed } from '../../support/seeds.ts'
import { BAD_UNDER_TRAFFIC, runRandomly } from '../../support/supervisor/faults.ts'
import type { Traffic } from '../../support/supervisor/traffic.ts'
import { World, type Restart, type WorldOptions } from '../../support/supervisor/world.ts'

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

test.each<[string, string, Partial<Traffic>, boolean]>([
  ['is slower, and fills the port', 'slow', { maxPending: 6 }, false],
  ['hangs on one route', 'stuck', {}, true],
  ['hangs on every route, and clients give up', 'deaf', { patienceMs: 2_000 }, true],
  ['adds a long poll', 'polls', {}, true],
  ['fails in two seconds of five', 'blinks', {}, false],
  [
    'fails all its requests, which come every five seconds',
    'broken',
    { hasRequests: second => second % 5 === 0 },
    false,
  ],
  ['fails one task in five seconds', 'drops', { hasTask: second => second % 5 === 0 }, false],
])('bake - rolls back a release that %s', (_, folder, traffic, namesFlag) => {
  for (const seed of SEEDS) {
    const world = open(seed)
    Object.assign(world.traffic, traffic)
    const { outcome, failure } = bake(world, folder)
    expect([outcome, world.serving, failure?.includes('--allow-long-polls')]).toEqual([
      'failed',
      six('v1'),
      namesFlag,
    ])
  }
})

test.each<[string, Partial<Traffic>]>([
  ['one second in ten is bad', { burstShare: second => Number(second % 10 === 0) }],
  ['one client sends 30 broken bodies', { burstShare: second => Number(second === 110) }],
  ['the database is away for 6 s', { burstShare: second => Number(second >= 105 && second < 111) }],
  ['the baseline has long polls too', { hasLongPolls: true }],
])('bake - commits a good release although %s', (_, traffic) => {
  for (const seed of SEEDS) {
    const world = open(seed)
    Object.assign(world.traffic, traffic)
    world.run(60_000)
    expect([bake(world, 'v2').outcome, world.serving]).toEqual(['committed', six('v2')])
    expect(trafficWarningOf(agentsOf(world))).toBeUndefined()
  }
})

test('bake - commits a new long poll with the flag, and expects it from then on', () => {
  const world = open(1)
  const restart = Object.assign(world.deploy('polls', world.hosts, BAKE_MS), { allowLongPolls: true })
  world.settle()
  expect([restart.outcome, bake(world, 'polls-2').outcome]).toEqual(['committed', 'committed'])
})

test('bake - says that nine failed tasks without a baseline are bad evidence', () => {
  const world = open(1, { ...OPTIONS, hasTraffic: false })
  const restart = bake(world, 'drops', () => {
    let tasks = 9
    Object.assign(world.traffic, { hasRequests: () => false, hasTask: () => tasks-- > 0 }).start()
  })
  expect([restart.outcome, whyUnproven(comparisonOf(agentsOf(world), restart.id))]).toEqual([
    'committed',
    expect.stringMatching(/may fail more often, .* 100 % \(9 of 9\) of the tasks/),
  ])
})

test('bake - rejects failures that only the sum of all hosts shows', () => {
  const world = open(1, { ...OPTIONS, hasTraffic: false })
  const { failure } = bake(world, 'drops', () => {
    let tasks = 12
    Object.assign(world.traffic, { hasRequests: () => false, hasTask: () => tasks-- > 0 }).start()
  })
  expect([failure, world.serving]).toEqual([expect.stringContaining('100 % (12 of 12)'), six('v1')])
})

test('bake - commits a burst that only the sum of all hosts shows', () => {
  const world = open(1)
  world.run(300_000)
  // The old replicas take all requests until the bake begins.
  world.traffic.hasRequests = () => false
  const restart = bake(world, 'v2', () => {
    const first = Math.ceil(world.nowMs / 1_000) + 1
    world.traffic.hasRequests = second => second >= first && second < first + 10
    world.traffic.burstShare = second => (second === first + 9 ? 0.7 : 0)
  })
  expect([restart.outcome, whyUnproven(comparisonOf(agentsOf(world), restart.id))]).toEqual([
    'committed',
    expect.stringContaining('may fail more often'),
  ])
  expect(risenSources(comparisonOf(agentsOf(world), restart.id))).toEqual(['requests'])
})

test('bake - names the flag for long polls that only the sum of all hosts shows', () => {
  const world = open(1, { ...OPTIONS, hasTraffic: false })
  const { failure } = bake(world, 'polls', () => {
    for (const host of world.hosts)
      host.step({
        type: 'answered',
        id: host.routed[0]!.replica.id,
        failures: 0,
        latencies: {},
        unanswered: 4,
      })
  })
  expect(failure).toMatch(/100 % \(12 of 12\).* --allow-long-polls/)
})

test('traffic - the views show a release that hangs, although it sends no 5xx', () => {
  const world = open(1)
  world.traffic.patienceMs = 2_000
  world.deploy('deaf')
  world.run(90_000)
  expect([trafficOf(agentsOf(world)), trafficWarningOf(agentsOf(world))]).toEqual([
    { requestsPerSecond: 0, failureRatio: 1, shedPerSecond: 0, unansweredPerSecond: expect.closeTo(30, -1) },
    expect.stringMatching(/^100 %/),
  ])
})

test.each([
  ['long polls', 'broken', { hasLongPolls: true }],
  ['hanging requests', 'stuck', {}],
])('rollback - takes all rejected replicas out of service at once, despite %s', (_, folder, traffic) => {
  const world = open(1)
  Object.assign(world.traffic, traffic)
  world.run(60_000)
  const restart = world.deploy(folder, world.hosts, BAKE_MS)
  // Without requests, the release reaches all hosts.
  world.traffic.hasRequests = () => restart.bakeEndsAtMs !== undefined
  world.run(600_000, () => restart.outcome !== undefined)
  world.run(3_000)
  expect([restart.outcome, world.serving]).toEqual(['failed', six('v1')])
  expect(world.processes.filter(process => process.folder === folder).length).toBeGreaterThan(3)
})

test('rollback - is retried until the old release starts again', () => {
  const world = open(1)
  const restart = world.deploy('v2', world.hosts, BAKE_MS)
  world.run(600_000, () => restart.bakeEndsAtMs !== undefined)
  // An outage of the database fails all requests, and each start.
  world.traffic.burstShare = () => 1
  for (const host of world.hosts) host.brokenFolders.add('v1')
  world.run(20_000)
  expect([restart.outcome, world.serving, world.problems.length]).toEqual(['failed', six('v2'), 3])
  world.traffic.burstShare = () => 0
  for (const host of world.hosts) host.brokenFolders.clear()
  world.run(30_000)
  expect([world.serving, world.problems]).toEqual([six('v1'), []])
})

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
