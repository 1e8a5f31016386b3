// Three hosts in virtual time. The supervisors, their views, the health thresholds and the handover rule are the real ones.
// The processes, the servers' znodes and the caller of a restart are models.

/* oxlint-disable import/no-cycle -- The parts of the model refer to each other. */
import { assert } from '@conclave/core'
import type { RestartRecord } from '../../../src/fleet/records/restart-record.ts'
import { withRestart } from '../../../src/fleet/control/releases.ts'
import { findSharedRise, hasSuspect } from '../../../src/fleet/control/restart-bake.ts'
import type { SupervisorEvent } from '../../../../supervisor/src/machines/supervisor-machine.ts'
import type { SupervisorSettings } from '../../../../supervisor/src/machines/settings.ts'
import { between } from '../seeds.ts'
import { Election } from './election.ts'
import { Host } from './host.ts'
import type { SimulatedProcess } from './process.ts'
import { Traffic } from './traffic.ts'

export const TRIAL_MS = 2_000

export interface WorldOptions {
  readonly settings?: Partial<SupervisorSettings>
  /** The replicas ignore verdicts, and report neither instances nor candidacies. */
  readonly hasMuteReplicas?: boolean
  /** Changes an event on its way to a supervisor, or drops it. */
  readonly sabotage?: (event: SupervisorEvent) => SupervisorEvent | undefined
  /** Each host gets ten requests and runs one task per second. */
  readonly hasTraffic?: boolean
  /** A leader takes every candidate for ready. */
  readonly trustsAllCandidates?: boolean
  /** Checks the promises of `failOpen`, whatever the settings say. */
  readonly expectsFailOpen?: boolean
}

export interface Restart {
  readonly id: string
  readonly asked: Host[]
  readonly bakeMs?: number | undefined
  allowLongPolls?: boolean
  bakeEndsAtMs?: number
  outcome?: 'committed' | 'failed' | 'lost'
  failure?: string
  /** A fault has struck while it ran. */
  isDisturbed?: boolean
}

export class World {
  nowMs = 0
  readonly random: () => number
  readonly options: WorldOptions
  readonly hosts: readonly Host[]
  readonly election = new Election(this)
  readonly traffic = new Traffic(this)
  hasDatabase = true
  /** The option takes effect after the first start, in which those rules would already break an invariant. */
  hasMuteReplicas = false
  /** The restart whose request exists. */
  request: Restart | undefined
  record: RestartRecord = { hosts: [] }
  /** The holder of the fleet's lock, and those who wait. */
  turns: Host[] = []
  /** Called after each step in which a restart or a rollback has made progress. */
  onProgress = (): void => {}
  /** A routine task sets this if the others must react to it. */
  hasChanged = false
  #tasks: { readonly atMs: number; readonly isRoutine: boolean; readonly run: () => void }[] = []
  #restarts = 0

  constructor(random: () => number, options: WorldOptions = {}) {
    this.random = random
    this.options = options
    this.hosts = ['a', 'b', 'c'].map(name => new Host(this, name))
    this.run(5_000)
    if (options.hasTraffic) this.traffic.start()
    this.hasMuteReplicas = options.hasMuteReplicas === true
  }

  get processes(): readonly SimulatedProcess[] {
    return this.hosts.flatMap(host => [...host.processes.values()])
  }

  get expectsFailOpen(): boolean {
    return this.options.expectsFailOpen ?? this.options.settings?.failOpen === true
  }

  /** The folders of the replicas that get requests. */
  get serving(): readonly string[] {
    return this.hosts.flatMap(host => host.routed.map(({ folder }) => folder))
  }

  get problems(): readonly string[] {
    return this.hosts.flatMap(host => host.describe().health?.problem ?? [])
  }

  after(delayMs: number, run: () => void, isRoutine = false): void {
    const atMs = this.nowMs + delayMs
    this.#tasks.splice(this.#tasks.findLastIndex(task => task.atMs <= atMs) + 1, 0, { atMs, isRoutine, run })
  }

  /** After the latency of a message. */
  soon(run: () => void): void {
    this.after(between(this.random, 1, 20), run)
  }

  run(forMs: number, until: () => boolean = () => false): void {
    const endMs = this.nowMs + forMs
    this.hasChanged = true
    while ((this.#tasks[0]?.atMs ?? Infinity) <= endMs) {
      const { atMs, isRoutine, run } = this.#tasks.shift()!
      this.nowMs = atMs
      run()
      if (isRoutine && !this.hasChanged) continue
      this.hasChanged = false
      this.#react()
      if (until()) return
    }
    this.nowMs = endMs
  }

  /** Call this with each fault. */
  disturb(): void {
    if (this.request !== undefined) this.request.isDisturbed = true
  }

  /** Moves the links, and begins a restart. */
  deploy(folder: string, onHosts = this.hosts, bakeMs?: number): Restart {
    for (const host of onHosts) host.link = folder
    this.request = { id: `restart-${++this.#restarts}`, asked: [], bakeMs }
    this.request.isDisturbed = !this.hasDatabase || !this.hosts.every(host => host.isCalm)
    return this.request
  }

  loseCaller(): void {
    this.#end('lost')
  }

  /** The hub is the caller, so its restart ends too. */
  loseHub(forMs: number): void {
    for (const host of this.hosts) host.cutOff(forMs, { keepsSession: true })
    this.loseCaller()
  }

  #react(): void {
    // The second pass lets fallbacks see an instance that the first has listed.
    const { processes } = this
    for (const process of [...processes, ...processes]) process.followRegistry()
    this.election.react()
    this.#call()
    for (const host of this.hosts) host.followFleet()
    this.#checkTraffic()
  }

  /** The rules of `restartFleet`. */
  #call(): void {
    const restart = this.request
    if (restart === undefined) return
    const present = this.hosts.filter(({ published }) => published !== undefined)
    const last = restart.asked.at(-1)
    const failed = restart.asked.find(
      ({ published }) => published?.answer?.id === restart.id && published.answer.failure,
    )
    restart.failure = failed?.published!.answer!.failure
    if (failed !== undefined || (last !== undefined && !present.includes(last))) return this.#end('failed')
    if (last !== undefined && last.published!.answer?.id !== restart.id) return
    if (last === undefined && present.some(({ published }) => published!.agent.rollout !== undefined)) return
    const passed = present.map(({ published }) => published!.agent)
    if (hasSuspect(passed, restart.id)) return
    const leads = (host: Host): number => Number(host.published!.agent.copies.some(copy => copy.leads))
    const [next] = present.filter(host => !restart.asked.includes(host)).sort((a, b) => leads(a) - leads(b))
    if (next !== undefined) return void restart.asked.push(next)
    if (last === undefined) return this.#end('failed')
    if (restart.bakeEndsAtMs === undefined && restart.bakeMs !== undefined)
      this.after(restart.bakeMs, () => {})
    restart.bakeEndsAtMs ??= this.nowMs + (restart.bakeMs ?? 0)
    if (this.nowMs < restart.bakeEndsAtMs) return
    restart.failure = findSharedRise(passed, restart.id)
    if (restart.failure !== undefined) return this.#end('failed')
    this.record = withRestart(this.record, { id: restart.id, isCanary: false }, passed)
    if (!restart.isDisturbed)
      assert(
        this.election.longestTermMs(restart.id) >= TRIAL_MS,
        'invariant 5: a successful restart has tried the new code as leader',
      )
    this.#end('committed')
  }

  #end(outcome: Restart['outcome']): void {
    if (this.request !== undefined) this.request.outcome = outcome
    this.request = undefined
  }

  #checkTraffic(): void {
    const hasListedReady = this.processes.some(
      process => process.isListed && process.isFit && process.verdict!.isVouched,
    )
    // A process cannot leave the registry while it is frozen or cut off.
    for (const process of this.processes.filter(({ isFrozen, host }) => !isFrozen && host.isConnected))
      assert(
        !(hasListedReady && process.isListed && process.hasFailedCheckForMs > 100),
        'invariant 1: the registry lists no unready replica beside a ready one',
      )
    for (const host of this.hosts) {
      const { routed } = host
      const hasReady = host.replicas.some(process => process.isFit && process.replica.state === 'ready')
      assert(
        !hasReady || routed.every(process => process.isFit || this.#mayPassOnlyAsLeader(process)),
        'invariant 1: the port uses no unready replica beside a ready one',
      )
    }
  }

  /** Without `failOpen`, the check of `register` may need the lead. So the successor in a leader trial may fail that check. */
  #mayPassOnlyAsLeader({ replica, hasFailedCheckForMs }: SimulatedProcess): boolean {
    return !this.expectsFailOpen && replica.state === 'trial' && hasFailedCheckForMs < 0
  }

  /** Waits for the end of all faults and their consequences. */
  settle(): void {
    this.run(600_000, () => this.request === undefined && this.hosts.every(host => host.isAtRest))
    assert(this.request === undefined, 'each restart ends')
    assert(
      this.hosts.every(host => host.isAtRest),
      'each rollback ends',
    )
    this.run(60_000, () => this.hosts.every(host => host.isCalm) && new Set(this.serving).size === 1)
    this.run(300_000, () => this.hosts.every(host => host.isAtRest))
    if (new Set(this.serving).size > 1) this.run(45_000)
    assert(
      new Set(this.serving).size <= 1 || this.problems.length > 0,
      'invariant 6: all hosts run one release, or a problem says why not',
    )
  }
}
