import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { forEachSeed } from '../../support/seeds.ts'
import { BAD_RELEASES, inject, runRandomly } from '../../support/supervisor/faults.ts'
import { CHECK_INTERVAL_MS } from '../../support/supervisor/process.ts'
import { World, type Restart, type WorldOptions } from '../../support/supervisor/world.ts'

const GUIDES = { failOpen: true, rollback: true }
const OFFLINE = { ...GUIDES, startOffline: true }

function open(options: WorldOptions = { settings: GUIDES }, seed = 1): World {
  const random = seededRandom(seed)
  return new World(() => random.float(), options)
}

const six = (folder: string): string[] => Array(6).fill(folder)

test.each([
  GUIDES,
  OFFLINE,
  { startOffline: true },
  {},
  { failOpen: true },
  { rollback: true },
  { ...GUIDES, overlap: false },
])('supervisor - keeps its invariants under random faults with %j', { tags: ['ci'] }, settings =>
  forEachSeed(random => runRandomly(new World(random, { settings })), 25, [358_255, 906_113]),
)

test('supervisor - a good release follows any faults', { tags: ['ci'] }, () =>
  forEachSeed(random => {
    const world = new World(random, { settings: GUIDES })
    runRandomly(world)
    const restart = world.deploy('final')
    world.settle()
    world.run(70_000)
    expect([restart.outcome, world.serving, world.problems]).toEqual(['committed', six('final'), []])
  }, 25),
)

const dropReports =
  (type: string): WorldOptions['sabotage'] =>
  event =>
    event.type === 'replica' && event.event.type === 'reported' && event.event.report.type === type
      ? undefined
      : event

const failEverywhere = (world: World): void => void (world.hasDatabase = false)

test.each<[string, WorldOptions, (world: World) => void, string]>([
  [
    'a replica that ignores verdicts is listed although it never passes its check',
    { hasMuteReplicas: true },
    world => world.deploy('sick'),
    'invariant 1: the registry',
  ],
  [
    'a replica that reports nothing gets requests although it fails the check of register',
    { hasMuteReplicas: true },
    world => (world.processes[0]!.fault = 'own'),
    'invariant 1: the port',
  ],
  [
    'a repair that ignores the other replicas stops the last ready one',
    { expectsFailOpen: true, settings: { maxReplicas: 2 } },
    world => {
      const [first, second] = world.hosts[0]!.replicas
      first!.fault = 'own'
      world.run(CHECK_INTERVAL_MS)
      second!.memoryBytes = 200
    },
    'invariant 2',
  ],
  ['an agent without failOpen stops all replicas', { expectsFailOpen: true }, failEverywhere, 'invariant 3'],
  [
    'a leader trusts every candidate',
    { settings: GUIDES, trustsAllCandidates: true },
    failEverywhere,
    'invariant 4',
  ],
  [
    'an agent does not know who leads',
    { sabotage: dropReports('leading') },
    world => {
      // The last replica of the last host leads, so the restart ends right after the handover.
      while (world.election.leader !== world.hosts[2]!.replicas[1]) {
        world.election.leader!.exit(null)
        world.run(15_000)
      }
      world.deploy('v2')
    },
    'invariant 5',
  ],
  [
    'agents do not compare their releases',
    { sabotage: event => (event.type === 'fleetReleases' ? undefined : event) },
    world => {
      world.hosts[0]!.cutOff(90_000)
      world.run(15_000)
      world.deploy('v2')
    },
    'invariant 6',
  ],
  [
    'a drained host starts a replica offline',
    {
      settings: OFFLINE,
      sabotage: event => (event.type === 'desired' ? { ...event, count: event.count || 1 } : event),
    },
    world => {
      world.hosts[0]!.scale(0)
      world.run(5_000)
      world.hosts[0]!.reboot(60_000)
    },
    'invariant 7',
  ],
])('supervisor - the simulation notices if %s', (_, options, harm, message) => {
  const world = open(options)
  harm(world)
  expect(() => {
    world.run(30_000)
    world.settle()
  }).toThrow(message)
})

/** Runs until the end of the restart and of its rollbacks. Fails if a host lacks a working replica at any time. */
function watch(world: World, restart: Restart): void {
  world.run(600_000, () => {
    expect(world.hosts.every(({ routed }) => routed.length > 0 && routed.every(({ isFit }) => isFit))).toBe(
      true,
    )
    return restart.outcome !== undefined && world.hosts.every(({ isAtRest }) => isAtRest)
  })
}

const lastHostOf = (world: World) => world.election.leader!.host

/** The deployments of the guide, each with the folder that must run afterwards. */
const DEPLOYMENTS: Record<string, readonly [deploy: (world: World) => Restart, folder: string]> = {
  'is good': [world => world.deploy('v2'), 'v2'],
  'changes only a variable': [
    world => {
      for (const host of world.hosts) host.variables = { WORD: 'new' }
      return world.deploy('v1')
    },
    'v1',
  ],
  ...Object.fromEntries(
    BAD_RELEASES.map(bad => [`is bad (${bad})`, [(world: World) => world.deploy(bad), 'v1']]),
  ),
  'exits on the last host only': [
    world => (lastHostOf(world).brokenFolders.add('v2'), world.deploy('v2')),
    'v1',
  ],
}

test.each(Object.entries(DEPLOYMENTS))('deployment - a release that %s', (name, [deploy, folder]) => {
  const world = open()
  const { terms } = world.election
  const [{ process: leader }] = terms.splice(0, terms.length).slice(-1)
  const restart = deploy(world)
  watch(world, restart)
  const isGood = /good|variable/.test(name)
  expect([restart.outcome, world.serving]).toEqual([isGood ? 'committed' : 'failed', six(folder)])
  if (isGood) expect(terms).toHaveLength(1)
  else expect(world.election.leader).toBe(leader)
  world.run(60_000)
  expect(world.problems).toEqual([])
})

const CRASHES = ['loseCaller', 'loseHub', 'crash', 'crashLeader', 'reboot', 'partition'] as const

test.each(Object.entries(DEPLOYMENTS))(
  'deployment - a release that %s, with a crash at every step',
  { tags: ['full'] },
  (name, [deploy]) => {
    for (const fault of CRASHES)
      for (let step = 0, hasStruck = true; hasStruck; step++) {
        const world = open({ settings: GUIDES }, step)
        let steps = 0
        hasStruck = false
        world.onProgress = () =>
          steps++ === step && world.after(0, () => ((hasStruck = true), inject(world, fault)))
        const restart = deploy(world)
        world.run(
          600_000,
          () => restart.outcome !== undefined && world.hosts.every(({ isAtRest }) => isAtRest),
        )
        world.onProgress = () => {}
        world.settle()
        // A host that is away may hold the leader, or be the only one on which the release fails.
        if (fault === 'partition' || name.includes('last host')) continue
        // If the leader's host goes before its turn, only a bake can try the new code as leader.
        const hasMissedHost = restart.outcome === 'committed' && restart.asked.length < world.hosts.length
        if (fault === 'reboot' && hasMissedHost && /throws|late/.test(name)) continue
        const folder = restart.outcome === 'committed' ? world.hosts[0]!.link : 'v1'
        expect([fault, step, world.serving]).toEqual([fault, step, six(folder)])
        if (name.includes('is bad')) expect([fault, step, folder]).toEqual([fault, step, 'v1'])
      }
  },
)

test('deployment - a host that was away catches up, or says why it cannot', () => {
  const world = open()
  const [away, ...present] = world.hosts
  away!.cutOff(90_000)
  world.run(15_000)
  expect(world.deploy('v2', present)).toBe(world.request)
  world.settle()
  expect(world.problems).toEqual([expect.stringContaining('cannot catch up: its folder is v1, not v2')])
  away!.link = 'v2'
  world.run(30_000)
  expect([world.serving, world.problems]).toEqual([six('v2'), []])
})

test('deployment - keeps what works while the old release no longer starts, and retries with a backoff', () => {
  const world = open()
  for (const host of world.hosts) host.brokenFolders.add('v1')
  watch(world, world.deploy('throws'))
  const launches = world.hosts.map(host => host.launches)
  world.run(300_000)
  for (const [index, host] of world.hosts.entries()) expect(host.launches - launches[index]!).toBeLessThan(15)
  expect(world.serving).toHaveLength(6)
  expect(world.problems).toEqual(
    Array(3).fill(expect.stringMatching(/release throws .* the rollback to v1 has failed/)),
  )
})

test('deployment - a rebooted host does not start the rejected folder', () => {
  const world = open()
  watch(world, world.deploy('throws'))
  world.hosts[0]!.reboot()
  world.settle()
  expect(world.serving).toEqual(six('v1'))
})

test('outage - all replicas keep serving without their database, and a problem shows and clears', () => {
  const world = open()
  const before = world.processes
  world.hasDatabase = false
  world.run(60_000)
  expect([world.hosts.flatMap(({ routed }) => routed), world.problems.length]).toEqual([before, 3])
  world.hasDatabase = true
  world.run(20_000)
  expect([world.serving, world.problems]).toEqual([six('v1'), []])
})

test('outage - a leader that loses its database gets no traffic after two check intervals, and the lead moves once', () => {
  const world = open()
  const { leader, terms } = world.election
  const count = terms.length
  leader!.fault = 'agent'
  world.run(2 * CHECK_INTERVAL_MS)
  expect([leader!.isListed, leader!.host.routed.includes(leader!), world.election.leader === leader]).toEqual(
    [false, false, false],
  )
  world.run(60_000)
  expect([terms.length - count, world.serving]).toEqual([1, six('v1')])
})

test.each([OFFLINE, { startOffline: true }])(
  'offline start - with %j, a rebooted host serves without the hub, whose return restarts nothing',
  settings => {
    const world = open({ settings })
    watch(world, world.deploy('v2'))
    world.loseHub(180_000)
    world.hosts[0]!.reboot()
    world.hosts[1]!.replicas[0]!.exit(null)
    world.run(20_000)
    expect(world.serving).toEqual(six('v2'))
    const launches = world.hosts.map(host => host.launches)
    world.run(260_000)
    expect([world.hosts.map(host => host.launches), world.problems]).toEqual([launches, []])
    expect(world.processes.every(({ isListed }) => isListed)).toBe(true)
  },
)

test.each([
  ['v2', 'v2'],
  ['sick', 'v1'],
])(
  'offline start - a host that has missed the release %s serves the old one, and then runs %s',
  (release, folder) => {
    const world = open({ settings: OFFLINE })
    const away = world.hosts[0]!
    away.reboot(120_000)
    world.deploy(release)
    world.run(100_000)
    expect(away.routed.map(process => process.folder)).toEqual(['v1', 'v1'])
    world.run(100_000)
    expect([world.serving, world.problems]).toEqual([six(folder), []])
  },
)

test('offline start - a release that never connects fails on hosts that have started offline', () => {
  const world = open({ settings: OFFLINE })
  for (const host of world.hosts) host.reboot(60_000)
  world.run(61_000)
  const restart = world.deploy('lonely')
  watch(world, restart)
  expect([restart.failure, world.serving]).toEqual([
    expect.stringContaining('it has not connected'),
    six('v1'),
  ])
})
