import type { AgentVerdict, ReplicaReport } from '@conclave/core'
import { StatusReader } from '../../src/status-reader.ts'
import type { Release } from '../../src/machines/release.ts'
import type { FirstRelease } from '../../src/machines/release-events.ts'
import type { ReplicaEvent } from '../../src/machines/replica-events.ts'
import type { ReplicaView } from '../../src/machines/replica-machine.ts'
import type { Restriction } from '../../src/machines/restriction.ts'
import type { SupervisorSettings } from '../../src/machines/settings.ts'
import {
  SupervisorMachine,
  type SupervisorEffect,
  type SupervisorEvent,
} from '../../src/machines/supervisor-machine.ts'

export const releaseAt = (folder: string, variables = {}): Release => ({
  path: folder,
  variables,
  info: { folder },
})

/** Drives one supervisor by hand. A replica's port and pid are its ID, which counts from 1. */
export class Script {
  readonly machine: SupervisorMachine
  readonly views: StatusReader
  nowMs = 0
  /** What `resolve` finds. */
  disk: Release | string = releaseAt('v1')
  routes: readonly number[] = []
  restriction: Restriction | undefined
  readonly listening = new Set<number>()
  readonly verdicts = new Map<number, AgentVerdict>()
  readonly replicas = new Map<number, ReplicaView>()
  readonly effects: SupervisorEffect[] = []
  /** For each further replica. */
  restartDelayMs: number | undefined
  readonly #hasCheck: boolean
  #log: string[] = []

  constructor({
    hasCheck = true,
    first = { release: releaseAt('v1') },
    ...settings
  }: Partial<SupervisorSettings> & { hasCheck?: boolean; first?: FirstRelease } = {}) {
    const defaults = {
      isCommand: true,
      hasStablePort: true,
      failOpen: false,
      rollback: false,
      maxReplicas: 99,
    }
    this.machine = new SupervisorMachine(
      { ...defaults, ...settings },
      { float: () => 0.5, bytes: () => new Uint8Array() },
    )
    this.views = new StatusReader(this.machine, 'web-')
    this.#hasCheck = hasCheck
    this.step({ type: 'connection', hasServers: true })
    this.step({ type: 'started', ...first, settledId: undefined })
  }

  /** Returns a script whose replicas are ready. */
  static with(count: number, settings: ConstructorParameters<typeof Script>[0] = {}): Script {
    const script = new Script(settings)
    script.scale(count)
    for (let id = 1; id <= count; id++) script.bringUp(id)
    script.take()
    return script
  }

  get states(): readonly string[] {
    return [...this.machine.table.running.values()].map(({ id, state }) => `${id} ${state}`)
  }

  get problem(): string | undefined {
    return this.views.health(this.nowMs).problem
  }

  /** Returns the effects since the last call, without probes, routes and news for views. */
  take(): readonly string[] {
    return this.#log.splice(0)
  }

  step(event: SupervisorEvent): void {
    const effects = this.machine.step({ ...event, nowMs: this.nowMs })
    this.machine.validate()
    this.effects.push(...effects)
    for (const answer of effects.map(effect => this.#note(effect))) answer?.()
  }

  wait(ms: number): void {
    const endMs = this.nowMs + ms
    for (let steps = 0; (this.machine.wakeAtMs ?? Infinity) <= endMs; steps++) {
      if (steps > 100_000) throw new Error('the supervisor wakes without progress')
      this.nowMs = Math.max(this.nowMs, this.machine.wakeAtMs!)
      this.step({ type: 'woke' })
    }
    this.nowMs = endMs
  }

  scale(count: number, vacant: readonly number[] = []): void {
    this.step({ type: 'desired', count, vacant })
  }

  tell(id: number, event: ReplicaEvent): void {
    this.step({ type: 'replica', id, event })
  }

  report(id: number, report: ReplicaReport, sender: unknown = 'main'): void {
    this.tell(id, { type: 'reported', report, sender })
  }

  list(id: number, state: 'waiting' | 'listed' | 'failing' | 'left', port = id): void {
    this.report(id, { type: 'instance', path: `/shop/${port}`, serviceName: 'shop', port, state })
  }

  lead(id: number, isLeading = true): void {
    this.report(id, { type: 'leading', election: '/e', isLeading })
  }

  campaign(id: number): void {
    this.report(id, { type: 'candidate', election: '/e', address: `at ${id}` })
  }

  pass(id: number): void {
    this.tell(id, { type: 'checked', isHealthy: true, problem: undefined })
  }

  fail(id: number, times = 1): void {
    for (let time = 1; time <= times; time++)
      this.tell(id, { type: 'checked', isHealthy: this.replicas.get(id)!.wasUp && time < 3, problem: 'no' })
  }

  /** The replica listens, and passes its check. */
  bringUp(id: number): void {
    this.listening.add(id)
    this.tell(id, { type: 'probed', host: 'here' })
    if (this.#hasCheck) this.pass(id)
    else this.wait(100)
  }

  /** The replica's requests and processes end. */
  end(id: number, code: number | null = 0): void {
    this.listening.delete(id)
    this.tell(id, { type: 'exited', exit: { code, signal: code === null ? 'SIGKILL' : null } })
    this.step({ type: 'released', id })
  }

  measure(megabytes: Record<number, number>): void {
    const memory = new Map(Object.entries(megabytes).map(([id, each]) => [Number(id), each * 2 ** 20]))
    this.step({ type: 'measured', memory })
  }

  /** The stable port reports responses of this replica. */
  answer(id: number | undefined, count: number, failures = 0): void {
    this.step({ type: 'answered', id, failures, latencies: { 20: count } })
  }

  /** The replica has these outcomes in each of several seconds. */
  answerFor(seconds: number, id: number, count: number, failures = 0): void {
    for (let second = 0; second < seconds; second++) {
      this.answer(id, count, failures)
      this.wait(1_000)
    }
  }

  restart(order: Partial<Extract<SupervisorEvent, { type: 'restart' }>> = {}): void {
    this.step({ type: 'restart', id: 'r', trialMs: 0, awaitsCommit: false, isCanary: false, ...order })
  }

  /** Returns the shell's reaction, if it has one. */
  #note(effect: SupervisorEffect): (() => void) | undefined {
    const { id = 0 } = 'replica' in effect ? effect.replica : {}
    switch (effect.type) {
      case 'launch':
        this.replicas.set(id, effect.replica)
        this.#log.push(
          `launch ${id} at ${effect.replica.place}${effect.replica.release ? ` from ${effect.replica.release.path}` : ''}`,
        )
        return () => this.#spawn(effect.replica)
      case 'probe':
        return () => this.tell(id, { type: 'probed', host: this.listening.has(id) ? 'here' : undefined })
      case 'resolve':
        return () => this.step({ type: 'resolved', release: this.disk, warnings: [] })
      case 'route':
        this.routes = effect.endpoints.map(({ port }) => port)
        this.restriction = effect.restriction
        break
      case 'verdict':
        this.verdicts.set(id, effect.verdict)
        break
      case 'answer':
      case 'settled':
        this.#log.push([effect.type, effect.id, effect.failure, ...effect.warnings].filter(Boolean).join(' '))
        break
      case 'remember':
        this.#log.push(
          `remember ${effect.good.path}${effect.rejected ? `, ${effect.mayRetry ? 'retry' : 'not'} ${effect.rejected.path}` : ''}`,
        )
        break
      case 'repairing':
      case 'spared':
        this.#log.push(`${effect.type} ${effect.repair.replica.id}: ${effect.repair.problem}`)
        break
      case 'handOver':
        this.#log.push(`handOver ${id} of ${effect.election} to ${effect.to}`)
        break
      case 'warn':
        this.#log.push(`warn ${effect.warning}`)
        break
      case 'metered':
      case 'limitWaits':
      case 'suspicion':
      case 'rollingBack':
      case 'changed':
      case 'decided':
      case 'ended':
        break
      default:
        this.#log.push(id === 0 ? effect.type : `${effect.type} ${id}`)
    }
    return undefined
  }

  #spawn({ id, release }: ReplicaView): void {
    if (release === undefined) this.step({ type: 'located', id, onDisk: this.disk as Release })
    const check = this.#hasCheck ? { intervalMs: 5_000, maxFailures: 3 } : undefined
    this.tell(id, { type: 'spawned', pid: id, port: id, check, restartDelayMs: this.restartDelayMs })
  }
}
