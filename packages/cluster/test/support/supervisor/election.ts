/* oxlint-disable import/no-cycle -- The parts of the model refer to each other. */
import { assert } from '@conclave/core'
import { HandoverMachine } from '../../../../discovery/src/service/handover-machine.ts'
import type { SimulatedProcess } from './process.ts'
import type { World } from './world.ts'

export const ELECTION = '/elections/shop'

/** The election of a service whose candidates use `preferReady`. */
export class Election {
  leader: SimulatedProcess | undefined
  /** Each term in which work has run. */
  readonly terms: { readonly process: SimulatedProcess; readonly sinceMs: number; untilMs?: number }[] = []
  readonly #world: World
  #line: SimulatedProcess[] = []
  #machine = new HandoverMachine()
  #wakeAtMs = 0

  constructor(world: World) {
    this.#world = world
  }

  has(process: SimulatedProcess): boolean {
    return this.leader === process || this.#line.includes(process)
  }

  enter(process: SimulatedProcess): void {
    this.#line.push(process)
  }

  leave(process: SimulatedProcess): void {
    this.#line = this.#line.filter(each => each !== process)
    if (this.leader === process) this.#endTerm()
  }

  longestTermMs(restartId: string): number {
    const terms = this.terms.filter(({ process }) => process.replica.release?.info.restartId === restartId)
    return Math.max(0, ...terms.map(({ sinceMs, untilMs = this.#world.nowMs }) => untilMs - sinceMs))
  }

  /** The old leader goes to the head of the line, as with a priority. Returns whether the candidate has taken over. */
  beginTrial(from: SimulatedProcess, address: string): boolean {
    const to = this.#line.find(process => process.address === address)
    if (this.leader !== from || to === undefined) return false
    this.#endTerm()
    this.#line.unshift(from)
    this.#elect(to, true)
    return true
  }

  react(): void {
    if (this.leader === undefined && this.#line.length > 0) this.#elect(this.#line[0]!, false)
    if (this.leader !== undefined) this.#step('changed')
  }

  #elect(process: SimulatedProcess, wasNamed: boolean): void {
    this.#line = this.#line.filter(each => each !== process)
    this.leader = process
    this.#machine = new HandoverMachine(wasNamed)
    process.onLead(true)
  }

  #endTerm(): void {
    const term = this.terms.at(-1)
    if (term !== undefined) term.untilMs ??= this.#world.nowMs
    const leader = this.leader!
    this.leader = undefined
    leader.onLead(false)
  }

  #step(type: 'changed' | 'drained'): void {
    const { nowMs, options } = this.#world
    const leader = this.leader!
    const ready = this.#line.filter(
      each => options.trustsAllCandidates || (each.isListed && each.readiness.state === 'ready'),
    )
    const readyCandidates = leader.host.isConnected ? ready.map(({ address }) => address) : undefined
    for (const effect of this.#machine.step({ type, nowMs, readiness: leader.readiness, readyCandidates })) {
      if (effect.type === 'serve') {
        this.terms.push({ process: leader, sinceMs: nowMs })
        leader.onServe()
      }
      if (effect.type === 'wakeAt' && effect.atMs !== this.#wakeAtMs)
        this.#world.after((this.#wakeAtMs = effect.atMs) - nowMs, () => {})
      if (effect.type === 'drain') this.#step('drained')
      if (effect.type !== 'handOver' && effect.type !== 'resign') continue
      this.#endTerm()
      this.#line.push(leader)
      const to = effect.type === 'handOver' ? ready.find(({ address }) => address === effect.to)! : undefined
      assert(
        to === undefined || to.hasFailedCheckForMs <= 100,
        'invariant 4: a handover goes to a ready candidate',
      )
      if (to !== undefined) this.#elect(to, true)
    }
  }
}
