/* oxlint-disable import/no-cycle -- The parts of the model refer to each other. */
import { bucketOf } from '../../../../supervisor/src/machines/latencies.ts'
import type { PortCounts } from '../../../../supervisor/src/machines/outcomes.ts'
import { choose } from '../seeds.ts'
import type { Host } from './host.ts'
import type { SimulatedProcess } from './process.ts'
import type { World } from './world.ts'

const INTERVAL_MS = 1_000
const REQUESTS_PER_INTERVAL = 10
const FAST_MS = 3
const LONG_POLL_MS = 15_000

/** A request that waits for its response. */
interface Waiting {
  readonly process: SimulatedProcess
  readonly sinceMs: number
  readonly latencyMs: number
  isUnanswered: boolean
}

/**
 * Sends requests to each host's port, and tasks to its replicas. The start of a folder's name says what fails: a `broken` release fails
 * all requests, `quarter` one route, `flaky` 5 %, and `blinks` two seconds of five. `misleads` fails the third of all requests that need
 * the leader, while it leads. `drops` throws in each task. A `slow` release needs 3 s for each request, `stuck` hangs on one route,
 * `deaf` hangs on all, and `polls` adds a long poll.
 */
export class Traffic {
  /** The requests that got a 5xx from a replica. */
  failedRequests = 0
  /** One task fails again and again. */
  hasBadTask = false
  /** Every release has a long poll. */
  hasLongPolls = false
  maxPending = 256
  /** Clients, or their load balancer, give up after this time. */
  patienceMs = 50_000
  /** Whether a host gets requests, and a task, in this second. */
  hasRequests = (_second: number): boolean => true
  hasTask = (_second: number): boolean => true
  /** The share of a host's requests that fail in this second, whatever the release. */
  burstShare = (_second: number): number => 0
  readonly #world: World
  #waiting: readonly Waiting[] = []

  constructor(world: World) {
    this.#world = world
  }

  start(): void {
    this.#waiting = this.#waiting.filter(request => request.process.isAlive && this.#keepsWaiting(request))
    for (const host of this.#world.hosts) if (host.routed.length > 0) this.#serve(host)
    this.#world.after(INTERVAL_MS, () => this.start(), true)
  }

  pendingAt(process: SimulatedProcess | undefined): number {
    return this.#waiting.filter(request => request.process === process).length
  }

  get #second(): number {
    return Math.floor(this.#world.nowMs / INTERVAL_MS)
  }

  #serve(host: Host): void {
    if (this.hasRequests(this.#second)) this.#sendRequests(host)
    if (this.hasTask(this.#second)) this.#sendTask(host)
  }

  #sendRequests(host: Host): void {
    const { random, nowMs } = this.#world
    const answers: { process: SimulatedProcess; hasFailed: boolean }[] = []
    for (let index = 0; index < REQUESTS_PER_INTERVAL; index++) {
      const process = this.#pick(host, index)
      const latencyMs = process && this.#latencyOf(process)
      if (process === undefined) this.#count(choose(random, host.routed), { shed: 1 })
      else if (latencyMs === FAST_MS)
        answers.push({ process, hasFailed: random() < this.#failureRateOf(process) })
      else
        this.#waiting = [
          ...this.#waiting,
          { process, sinceMs: nowMs, latencyMs: latencyMs!, isUnanswered: false },
        ]
    }
    for (const process of new Set(answers.map(answer => answer.process))) {
      const own = answers.filter(answer => answer.process === process)
      const failures = own.filter(({ hasFailed }) => hasFailed).length
      this.failedRequests += failures
      this.#count(process, { failures, latencies: { [bucketOf(FAST_MS)]: own.length } })
    }
  }

  /** The rules of `Backends.pick`, but at random instead of by load. */
  #pick({ routed, restriction }: Host, index: number): SimulatedProcess | undefined {
    const free = routed.filter(process => this.pendingAt(process) < this.maxPending)
    const wantsRestricted = index < (restriction?.samplesPerSecond ?? 0)
    const preferred = free.filter(
      ({ replica }) => (restriction?.ports.includes(replica.id) === true) === wantsRestricted,
    )
    return choose(this.#world.random, preferred.length > 0 ? preferred : free)
  }

  /** The rules of `ForwardedRequest`. */
  #keepsWaiting(request: Waiting): boolean {
    const { process, sinceMs, latencyMs } = request
    const { overdueMs, abandonedMs } = process.host.waitLimits
    const waitedMs = this.#world.nowMs - sinceMs
    if (waitedMs >= latencyMs) {
      const late = { count: Number(request.isUnanswered), failures: 0 }
      this.#count(process, { latencies: { [bucketOf(latencyMs)]: 1 }, late })
      return false
    }
    const givesUp = waitedMs >= this.patienceMs
    if (!request.isUnanswered && waitedMs > (givesUp ? abandonedMs : overdueMs)) {
      request.isUnanswered = true
      this.#count(process, { unanswered: 1 })
    }
    return !givesUp
  }

  #count({ host, replica }: SimulatedProcess, counts: Partial<PortCounts>): void {
    host.step({ type: 'answered', id: replica.id, failures: 0, latencies: {}, ...counts })
  }

  #sendTask(host: Host): void {
    const { replica, folder } = choose(this.#world.random, host.routed)
    const fails = folder.startsWith('drops')
    const counts = {
      count: 1,
      failures: Number(fails),
      hasSucceeded: !fails,
      hasFailedAgain: this.hasBadTask,
    }
    const report = { type: 'attempts', queue: 'mail', ...counts, atMs: this.#world.nowMs } as const
    host.step({ type: 'replica', id: replica.id, event: { type: 'reported', report, sender: 'main' } })
  }

  #latencyOf({ folder }: SimulatedProcess): number {
    const { random } = this.#world
    const [kind] = folder.split('-')
    if (kind === 'slow') return 3_000
    if (kind === 'deaf' || (kind === 'stuck' && random() < 0.3)) return Infinity
    return (kind === 'polls' || this.hasLongPolls) && random() < 0.3 ? LONG_POLL_MS : FAST_MS
  }

  #failureRateOf({ folder }: SimulatedProcess): number {
    if (this.#world.election.leader?.folder.startsWith('misleads')) return 1 / 3
    const blinks = Number(this.#second % 5 < 2)
    const own = { broken: 1, quarter: 0.25, flaky: 0.05, blinks }[folder.split('-')[0]!] ?? 0
    return Math.max(own, this.burstShare(this.#second))
  }
}
