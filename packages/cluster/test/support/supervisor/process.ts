/* oxlint-disable import/no-cycle -- The parts of the model refer to each other. */
import { ALIVE_MS, type AgentVerdict, type InstanceReport, type ReplicaReport } from '@conclave/core'
import { HealthMachine } from '../../../../discovery/src/health/health-machine.ts'
import type { Readiness } from '../../../../discovery/src/service/handover-machine.ts'
import { readinessOf } from '../../../../discovery/src/service/own-readiness.ts'
import type { ReplicaEvent } from '../../../../supervisor/src/machines/replica-events.ts'
import type { ReplicaView } from '../../../../supervisor/src/machines/replica-machine.ts'
import { between } from '../seeds.ts'
import { ELECTION } from './election.ts'
import type { Host } from './host.ts'

export const CHECK_INTERVAL_MS = 2_000

class Check {
  health: { isHealthy: boolean; problem: string | undefined } = { isHealthy: false, problem: undefined }
  readonly #machine = new HealthMachine()

  get passes(): boolean {
    return this.health.isHealthy && this.health.problem === undefined
  }

  run(hasPassed: boolean, nowMs: number): void {
    this.health = {
      isHealthy: this.#machine.step({ hasPassed, nowMs }),
      problem: hasPassed ? undefined : 'no',
    }
  }
}

/**
 * A web service that registers and campaigns. The start of its folder's name says how it behaves: it `exits`, `hangs`, is `sick` for the
 * agent's check, stays `unlisted` by its own check, `throws` as leader, throws `late` in its trial, or `crashes` after 12 s. `Traffic` knows further names.
 * With `startOffline`, it listens first and then connects, unless it is `lonely`.
 */
export class SimulatedProcess {
  readonly host: Host
  readonly replica: ReplicaView
  readonly folder: string
  verdict: AgentVerdict | undefined
  isListening = false
  isListed = false
  isFrozen = false
  memoryBytes = 50
  /** The check that this process alone fails. */
  fault: 'agent' | 'own' | undefined
  isAlive = true
  readonly #agentCheck = new Check()
  readonly #ownCheck = new Check()
  #failingSinceMs: number | undefined
  #isRegistered = false
  #instance: InstanceReport['state'] | undefined
  #isCampaigning = false
  #isConnecting = false

  constructor(host: Host, replica: ReplicaView, folder: string) {
    const { world } = host
    this.host = host
    this.replica = replica
    this.folder = folder
    this.#failingSinceMs = world.nowMs
    const check = { intervalMs: CHECK_INTERVAL_MS, maxFailures: 3 }
    this.#tell({ type: 'spawned', pid: replica.id, port: replica.id, check })
    this.#repeat(100, () => this.#checkByAgent())
    this.#repeat(ALIVE_MS, () => this.#poll())
    this.#after(between(world.random, 100, 800), () => this.#start())
  }

  get address(): string {
    return `${this.host.name}:${this.replica.id}`
  }

  /** Whether the latest checks have passed, whatever the supervisor has made of them. */
  get isFit(): boolean {
    return this.#agentCheck.passes && this.#instance !== 'failing'
  }

  /** For how long the agent's check has not passed. */
  get hasFailedCheckForMs(): number {
    return this.host.world.nowMs - (this.#failingSinceMs ?? Infinity)
  }

  get readiness(): Readiness {
    return readinessOf(this.#ownCheck.health, CHECK_INTERVAL_MS, this.#verdict)
  }

  get #verdict(): AgentVerdict | undefined {
    return this.host.world.hasMuteReplicas ? undefined : this.verdict
  }

  /** The rules of `Registration`. */
  followRegistry(): void {
    const { world, isConnected, hasSession } = this.host
    if (!hasSession) this.#leave()
    if (this.#isConnecting && isConnected && !this.isFrozen && !this.folder.startsWith('lonely'))
      this.#onConnected()
    if (!this.#isRegistered || this.isFrozen) return
    const isVouched = this.#verdict?.isVouched !== false
    if (isConnected) {
      const hasReadyPeer = (): boolean =>
        world.processes.some(each => each !== this && each.isListed && each.#verdict?.isVouched !== false)
      this.isListed = this.#ownCheck.health.isHealthy && (isVouched || !hasReadyPeer())
    }
    const waitingOrListed = this.isListed && isVouched ? 'listed' : 'waiting'
    const state = this.#ownCheck.passes ? waitingOrListed : 'failing'
    if (state !== this.#instance) {
      this.#instance = state
      this.#reportAsNew({
        type: 'instance',
        path: '/shop',
        serviceName: 'shop',
        port: this.replica.id,
        state,
      })
    }
    if (!this.#isCampaigning || !isConnected || world.election.has(this)) return
    world.election.enter(this)
    this.#reportAsNew({ type: 'candidate', election: ELECTION, address: this.address })
  }

  onLead(isLeading: boolean): void {
    this.#report({ type: 'leading', election: ELECTION, isLeading })
  }

  /** The program catches the rejection of `lead`, and keeps running. */
  onServe(): void {
    if (!/^(throws|late)/.test(this.folder)) return
    this.#after(this.folder.startsWith('late') ? 1_500 : 0, () => {
      this.#isCampaigning = false
      this.host.world.election.leave(this)
      this.#reportAsNew({ type: 'resigned', election: ELECTION, error: 'Error' })
    })
  }

  handOver(to: string): void {
    this.#after(between(this.host.world.random, 1, 300), () => {
      if (this.isFrozen) return
      if (!this.host.isConnected || !this.host.world.election.beginTrial(this, to))
        this.#report({ type: 'handOverFailed', election: ELECTION })
    })
  }

  shutDown(graceMs: number): void {
    if (this.isFrozen) return this.#after(graceMs, () => this.exit(null))
    this.#isRegistered = this.#isConnecting = false
    this.#leave()
    this.#after(between(this.host.world.random, 10, 1_200), () => this.exit(0))
  }

  /** `null`: the process is killed. */
  exit(code: number | null): void {
    if (!this.isAlive) return
    this.#leave()
    this.isAlive = this.isListening = this.#isRegistered = false
    this.host.onExit(this, { code, signal: code === null ? 'SIGKILL' : null })
  }

  #onConnected(): void {
    const process = { pidScope: '', pid: this.replica.id, start: undefined }
    this.#isConnecting = false
    this.#isRegistered = true
    this.#report({ type: 'opened', sessionId: this.address, sessionPassword: '', process })
  }

  #leave(): void {
    this.isListed = false
    this.host.world.election.leave(this)
  }

  #start(): void {
    if (this.folder.startsWith('exits') || this.host.brokenFolders.has(this.folder)) return this.exit(1)
    if (this.folder.startsWith('hangs') || this.replica.ending !== undefined) return
    if (this.folder.startsWith('crashes')) this.#after(12_000, () => this.exit(1))
    this.isListening = this.#isCampaigning = true
    this.#isConnecting = this.host.world.options.settings?.startOffline === true
    this.#isRegistered = !this.#isConnecting
    if (this.#isConnecting) this.#report({ type: 'connecting', isPatient: true })
    const checkItself = (): number => {
      const { hasDatabase, nowMs } = this.host.world
      const hasPassed = hasDatabase && this.fault !== 'own' && !this.folder.startsWith('unlisted')
      if (!hasPassed || !this.#ownCheck.passes) this.host.world.hasChanged = true
      if (!this.isFrozen) this.#ownCheck.run(hasPassed, nowMs)
      return CHECK_INTERVAL_MS
    }
    this.#repeat(checkItself(), checkItself)
  }

  #checkByAgent(): number {
    if (this.replica.ending !== undefined) return CHECK_INTERVAL_MS
    const { hasDatabase, nowMs } = this.host.world
    const isSick = this.isFrozen || this.fault === 'agent' || this.folder.startsWith('sick')
    const hasPassed = this.isListening && hasDatabase && !isSick
    this.#agentCheck.run(hasPassed, nowMs)
    this.#failingSinceMs = hasPassed ? undefined : (this.#failingSinceMs ?? nowMs)
    this.#tell({ type: 'checked', ...this.#agentCheck.health })
    return this.replica.wasUp || this.hasFailedCheckForMs > 2_000 ? CHECK_INTERVAL_MS : 400
  }

  #poll(): number {
    if (this.isListening && !this.isFrozen) this.#report({ type: 'alive' })
    this.#tell({ type: 'polled', isStopped: false })
    return ALIVE_MS
  }

  #reportAsNew(report: ReplicaReport): void {
    if (!this.host.world.hasMuteReplicas) this.#report(report)
  }

  #report(report: ReplicaReport): void {
    this.#tell({ type: 'reported', report, sender: 'main' })
  }

  #tell(event: ReplicaEvent): void {
    if (this.isAlive) this.host.step({ type: 'replica', id: this.replica.id, event })
  }

  #after(delayMs: number, run: () => void): void {
    this.host.world.after(delayMs, () => this.isAlive && run())
  }

  /** `run` returns the next delay. */
  #repeat(delayMs: number, run: () => number): void {
    this.host.world.after(delayMs, () => this.isAlive && this.#repeat(run(), run), true)
  }
}
