import { assert, messageOf, shuffle, type Random } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { seeds } from '../../../../../test/support/seeds.ts'
import { publicPortOf } from '../../../src/daemon/plan/file-changes.ts'
import type { PlannedApp } from '../../../src/daemon/plan/planned-app.ts'
import { appOf, World, type Command, type Sabotage } from './apply-world.ts'

const NAMES = ['a', 'b', 'c', 'd', 'e']
const PORTS = [1, 2, 3, 4, undefined, undefined]
const COMMANDS_PER_SEED = 12

function choose<T>(random: Random, from: readonly T[]): T {
  return from[Math.floor(random.float() * from.length)]!
}

/** Few names and ports make renames and swaps frequent. */
function randomFile(random: Random, faultRate: number): readonly PlannedApp[] {
  const ports = shuffle(random, [...PORTS])
  return shuffle(random, [...NAMES])
    .slice(0, choose(random, [1, 2, 3, 4]))
    .map((name, index) =>
      appOf({
        name,
        port: ports[index],
        isStable: random.float() < (name < 'c' ? 0.9 : 0.1),
        nodes: choose(random, [1, 2]),
        code:
          random.float() < faultRate
            ? choose(random, ['broken', 'uncreatable', 'unscalable'] as const)
            : 'good',
      }),
    )
}

function runAndCheck(world: World, command: Command, shutsDown: number): void {
  const before = world.serving
  const agents = new Map(world.agents)
  const result = world.run(command, shutsDown)
  world.settle()
  if (world.isClosed) return
  const after = world.serving
  const serverOf = (port: number | undefined) => [...after].find(([, own]) => own === (port ?? 0))?.[0]
  const isInFile = (name: string | undefined) => command.apps.some(app => app.name === name)
  // Without `--prune`, an app that was failing already may wait for a port that the file gives to another app.
  const ports = [...world.agents.values()]
    .filter(({ name }) => after.has(name) || before.has(name) || !agents.has(name))
    .flatMap(app => publicPortOf(app) ?? [])
  assert(new Set(ports).size === ports.length, 'no two agents have one port')
  if (world.hasFinished) {
    for (const app of command.apps)
      assert(
        after.has(app.name) && after.get(app.name) === publicPortOf(app),
        'each app serves after a good apply',
      )
    for (const name of agents.keys())
      assert(
        isInFile(name) || world.agents.has(name) !== command.prunes,
        'a good apply prunes if it is asked to',
      )
    return
  }
  const known = command.apps.filter(({ name }) => agents.has(name))
  const mayHavePruned =
    command.prunes &&
    command.from === 'another host' &&
    command.apps.every(({ name }) => world.final.has(name) || world.passed.has(name))
  if (result === 'passed' && command.prunes && known.length > 0)
    assert([...world.agents.keys()].every(isInFile), 'a good apply prunes if it is asked to')
  const isUntouched = world.final.size === 0 && !mayHavePruned && world.overwritten.size === 0
  for (const [name, port] of before) {
    if (mayHavePruned && !isInFile(name)) continue
    const heir = command.apps.find(app => publicPortOf(app) === (port ?? 0))?.name
    const hasGoodHeir = heir !== undefined && !agents.has(heir) && !isInFile(name) && world.passed.has(heir)
    if (world.overwritten.has(agents.get(name)!) && !hasGoodHeir) continue
    const hasMoved = after.has(name) && !isUntouched
    assert(
      port === undefined || serverOf(port) !== undefined || hasMoved,
      'each port that was served is served',
    )
    const isSucceeded = !isUntouched && isInFile(serverOf(port))
    assert(after.has(name) || isSucceeded, 'nothing is pruned unless everything has passed')
    assert(!isUntouched || after.get(name) === port, 'each app returns to its port')
  }
}

function randomCommand(random: Random): Command {
  return {
    apps: randomFile(random, 0.2),
    prunes: random.float() < 0.7,
    from: choose(random, ['this host', 'this host', 'all hosts', 'another host'] as const),
    vanishes: choose(random, [0, 0, 0.1]),
    skipsRollBack: random.float() < 0.3,
  }
}

function simulate(seed: number, sabotage?: Sabotage): void {
  const random = seededRandom(seed)
  const world = new World(() => random.float(), randomFile(random, 0.1), sabotage)
  try {
    for (let count = 0; count < COMMANDS_PER_SEED && !world.isClosed; count++) {
      if (random.float() < 0.1) world.overwritten.add(choose(random, [...world.agents.values()]))
      const command = randomCommand(random)
      if (command.from !== 'another host' && random.float() < 0.2) world.interfere()
      runAndCheck(world, command, 0.002)
      world.overwritten.clear()
    }
    if (world.isClosed) return
    // The last command meets the unfinished work of its predecessor.
    world.run({ ...randomCommand(random), from: 'this host' })
    const apps = randomFile(random, 0)
    assert(
      world.run({ apps, prunes: true, from: 'this host' }) === 'passed',
      'a good apply follows any faults',
    )
    world.settle()
    expect(world.serving).toEqual(new Map(apps.map(app => [app.name, publicPortOf(app)])))
  } catch (cause) {
    throw new Error(`seed ${seed}: ${messageOf(cause)}\n${world.history.slice(-12).join('\n')}`, { cause })
  }
}

test('apply - keeps its invariants under random edits and faults', { tags: ['ci'] }, () => {
  for (const seed of seeds(1_000)) simulate(seed)
})

test.each<[string, Sabotage, RegExp]>([
  [
    'a removed app never returns',
    (task, { file }) =>
      task.type === 'replace'
        ? { ...task, launch: task.launch.filter(({ name }) => file.some(app => app.name === name)) }
        : task,
    /^seed \d+: .*each port that was served is served/,
  ],
  [
    'a failed added app keeps its agent beside the app that has its port',
    task => (task.type === 'replace' && task.launch.length === 0 ? { ...task, end: [] } : task),
    /^seed \d+: .*no two agents have one port/,
  ],
])('apply - the simulation notices if %s', { tags: ['ci'] }, (_, sabotage, message) => {
  const failures = Array.from({ length: 50 }, (__, seed) => {
    try {
      simulate(seed, sabotage)
      return 'passed'
    } catch (error) {
      return messageOf(error)
    }
  })
  expect(failures).toContainEqual(expect.stringMatching(message))
})
