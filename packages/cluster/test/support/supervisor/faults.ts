import { between, choose } from '../seeds.ts'
import type { SimulatedProcess } from './process.ts'
import type { World } from './world.ts'

export const BAD_RELEASES = ['exits', 'hangs', 'sick', 'unlisted', 'throws', 'late'] as const

/** These releases pass their trial. */
export const BAD_UNDER_TRAFFIC = ['broken', 'quarter', 'misleads', 'drops', 'crashes'] as const

function strike(world: World, harm: (process: SimulatedProcess) => void): void {
  const process = choose(world.random, world.processes)
  if (process !== undefined) harm(process)
}

function lastingMs({ random }: World): number {
  return between(random, 1_000, 60_000)
}

export const FAULTS = {
  crash: (world: World) => strike(world, process => process.exit(null)),
  crashLeader: (world: World) => world.election.leader?.exit(null),
  freeze: (world: World) => strike(world, process => (process.isFrozen = true)),
  leak: (world: World) => strike(world, process => (process.memoryBytes = 200)),
  failCheck: (world: World) =>
    strike(world, process => {
      process.fault = choose(world.random, ['agent', 'own'] as const)
      world.after(lastingMs(world), () => (process.fault = undefined))
    }),
  loseDatabase(world: World) {
    world.hasDatabase = false
    world.after(lastingMs(world), () => (world.hasDatabase = true))
  },
  partition: (world: World) => choose(world.random, world.hosts).cutOff(lastingMs(world)),
  reboot: (world: World) => choose(world.random, world.hosts).reboot(),
  rebootWithoutServer: (world: World) => choose(world.random, world.hosts).reboot(lastingMs(world)),
  loseCaller: (world: World) => world.loseCaller(),
  loseHub: (world: World) => world.loseHub(between(world.random, 1_000, 20_000)),
  scale: (world: World) => choose(world.random, world.hosts).scale(between(world.random, 0, 3)),
}

export function inject(world: World, fault: keyof typeof FAULTS): void {
  world.disturb()
  FAULTS[fault](world)
}

function deployRandomly(world: World, round: number): void {
  const { random, hosts, options } = world
  const bad = options.hasTraffic ? [...BAD_RELEASES, ...BAD_UNDER_TRAFFIC] : BAD_RELEASES
  const folder = `${random() < 0.5 ? 'v' : choose(random, bad)}-${round}`
  world.deploy(folder, hosts, options.hasTraffic ? 20_000 : undefined)
}

/** Mixes deployments of all kinds with random faults, and lets the world settle. */
export function runRandomly(world: World): void {
  const { random } = world
  for (let round = 0; round < 14; round++) {
    if (random() < 0.4 && world.request === undefined) deployRandomly(world, round)
    else inject(world, choose(random, Object.keys(FAULTS) as (keyof typeof FAULTS)[]))
    world.run(between(random, 0, random() < 0.5 ? 4_000 : 30_000))
  }
  world.disturb()
  for (const host of world.hosts) host.scale(2)
  world.run(60_000)
  world.settle()
}
