/* oxlint-disable import/no-cycle -- The parts of the model refer to each other. */
import { choose } from '../seeds.ts'
import type { Host } from './host.ts'
import type { SimulatedProcess } from './process.ts'
import type { World } from './world.ts'

const INTERVAL_MS = 1_000
const REQUESTS_PER_INTERVAL = 10

/**
 * Sends requests to each host's port, and tasks to its replicas. The start of a folder's name says what fails: a `broken` release fails
 * all requests, `quarter` one route, and `flaky` 5 %. `misleads` fails the third of all requests that need the leader, while it leads.
 * `drops` throws in each task.
 */
export class Traffic {
  failedRequests = 0
  /** One task fails again and again. */
  hasBadTask = false
  readonly #world: World

  constructor(world: World) {
    this.#world = world
  }

  start(): void {
    for (const host of this.#world.hosts) this.#send(host)
    this.#world.after(INTERVAL_MS, () => this.start(), true)
  }

  #send(host: Host): void {
    const { random, nowMs } = this.#world
    const { routed } = host
    if (routed.length === 0) return
    const chosen = Array.from({ length: REQUESTS_PER_INTERVAL }, () => choose(random, routed))
    for (const process of new Set(chosen)) {
      const own = chosen.filter(each => each === process)
      const failures = own.filter(() => random() < this.#failureRateOf(process)).length
      this.failedRequests += failures
      host.step({ type: 'answered', id: process.replica.id, failures, latencies: { 20: own.length } })
    }
    const { replica, folder } = choose(random, routed)
    const fails = folder.startsWith('drops')
    const counts = {
      count: 1,
      failures: Number(fails),
      hasSucceeded: !fails,
      hasFailedAgain: this.hasBadTask,
    }
    const report = { type: 'attempts', queue: 'mail', ...counts, atMs: nowMs } as const
    host.step({ type: 'replica', id: replica.id, event: { type: 'reported', report, sender: 'main' } })
  }

  #failureRateOf({ folder }: SimulatedProcess): number {
    if (this.#world.election.leader?.folder.startsWith('misleads')) return 1 / 3
    return { broken: 1, quarter: 0.25, flaky: 0.05 }[folder.split('-')[0]!] ?? 0
  }
}
