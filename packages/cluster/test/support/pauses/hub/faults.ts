import { onNextTurn } from '@conclave/core'
import type { Application } from './application.ts'
import type { HubWorld } from './hub-world.ts'
import type { SimulatedHub } from './simulated-hub.ts'

export interface Fault {
  readonly target: string
  readonly kind: keyof typeof OF_WORKERS | keyof typeof OF_HUBS
  /** How long it lasts. A hub starts again after this time. */
  readonly forMs: number
}

/** Each function begins its fault at once, and resolves when the fault is over. `passing` waits for `forMs`. */
type Cause<Target> = (target: Target, passing: () => Promise<void>) => unknown

/** Signals and closed streams reach a process only between its callbacks. */
const nextTurn = () => new Promise<void>(onNextTurn)

const OF_BOTH = {
  freeze: async (target, passing) => (target.freeze(), await passing(), target.thaw('timers')),
  /** After this freeze, the process reads its sockets before it runs its timers. */
  pause: async (target, passing) => (target.freeze(), await passing(), target.thaw('bytes')),
  cutOff: async (target, passing) => (target.cutOff(), await passing(), target.reconnect()),
} satisfies Record<string, Cause<Application | SimulatedHub>>

export const OF_WORKERS = {
  ...OF_BOTH,
  suspend: (worker, passing) => worker.host.suspend(passing),
  kill: worker => worker.kill(),
  /** Its host loses power, so no connection closes. */
  vanish: worker => (worker.cutOff(), worker.kill()),
  breakLink: async worker => (await nextTurn(), worker.breakLink()),
  breakTunnel: worker => worker.breakTunnel(),
} satisfies Record<string, Cause<Application>>

const restart = async (hub: SimulatedHub) => void (hub.host.state === 'dead' && (await hub.start()))

export const OF_HUBS = {
  ...OF_BOTH,
  stop: async (hub, passing) => {
    await nextTurn()
    if (hub.host.state === 'running') await hub.stop()
    await passing()
    await restart(hub)
  },
  crash: async (hub, passing) => (hub.crash(), await passing(), restart(hub)),
  vanish: async (hub, passing) => (hub.cutOff(), hub.crash(), await passing(), hub.reconnect(), restart(hub)),
  holdWrites: async (hub, passing) => (hub.holdWrites(), await passing(), hub.releaseWrites()),
  /** The writes wait, and are then lost with the hub. */
  loseWrites: async (hub, passing) => (hub.holdWrites(), await passing(), hub.crash(), restart(hub)),
} satisfies Record<string, Cause<SimulatedHub>>

export function isHub(process: string): boolean {
  return process.startsWith('hub')
}

export async function cause(world: HubWorld, { target, kind, forMs }: Fault): Promise<void> {
  const [causes, processes] = isHub(target) ? [OF_HUBS, world.hubs] : [OF_WORKERS, world.applications]
  const process = processes.find(({ name }) => name === target)!
  world.loggerOf(process.host).log('info', `fault: ${kind}`, { forMs })
  await causes[kind](process, () => world.sleep(forMs))
}
