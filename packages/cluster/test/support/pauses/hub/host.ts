import { AsyncLocalStorage } from 'node:async_hooks'
import { onNextTurn, type Clock, type Network, type Platform } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import type { OnRequest } from '../pausable-process.ts'
import type { Wires } from './wires.ts'

/** The process whose code runs. Code without a `Platform` finds its clock and its network here. */
export const currentHost = new AsyncLocalStorage<Host>()

export interface Surroundings {
  readonly clock: Clock
  readonly wires: Wires
  readonly onRequest: (process: string) => OnRequest
  readonly seed: number
}

/** A process on a machine of its own. Unlike a `SimulatedProcess`, it can die, and each of its faults ends separately. */
export class Host {
  /** The local address of new tunnels, if it is not the name. */
  movedTo: string | undefined
  readonly name: string
  readonly platform: Pick<Platform, 'clock' | 'network' | 'random'>
  readonly onRequest: OnRequest
  /** Called before `state` changes. */
  onState: (state: Host['state']) => void = () => {}
  state: 'running' | 'frozen' | 'dead' = 'running'
  isCutOff = false
  /** Like `isCutOff`, but only for the bytes to this host, or only for the bytes from it. */
  blocked: 'in' | 'out' | undefined
  /** Like `isCutOff`, but only for the hosts with these names. */
  readonly partedFrom = new Set<string>()
  /** The time that bytes need to or from another host. */
  latencyMs = 1
  readonly #wires: Wires
  /** The timers that became due while the process did not run. */
  readonly #overdue = new Set<() => void>()
  #isBuried = false
  /** How far the monotonic clock has fallen behind during suspensions. */
  #suspendedMs = 0
  #thaws = 0

  constructor(name: string, around: Surroundings) {
    const { clock, wires } = around
    const setTimer: Clock['setTimer'] = (delayMs, callback) => {
      let suspendedMs = this.#suspendedMs
      const arm = (ms: number) => clock.setTimer(ms, () => (this.isAwake ? fire() : this.#overdue.add(fire)))
      const dueMs = clock.nowMs() - suspendedMs + delayMs
      const fire = (): void => {
        if (suspendedMs === this.#suspendedMs) return this.run(callback)
        suspendedMs = this.#suspendedMs
        timer = arm(Math.max(0, dueMs + suspendedMs - clock.nowMs()))
      }
      let timer = arm(delayMs)
      return { cancel: () => (timer.cancel(), void this.#overdue.delete(fire)) }
    }
    const network: Network = {
      connect: endpoint => wires.connect(this, endpoint),
      listen: (endpoint, onConnection) => wires.listen(this, endpoint, onConnection),
      lookup: host => Promise.resolve([host]),
    }
    this.name = name
    this.#wires = wires
    this.onRequest = (request, send) =>
      this.state === 'dead' ? send() : around.onRequest(name)(request, send)
    this.platform = {
      clock: { nowMs: () => clock.nowMs() - this.#suspendedMs, wallMs: () => clock.wallMs(), setTimer },
      network,
      random: seededRandom(around.seed),
    }
  }

  /** Whether its timers fire, and its connections deliver. */
  get isAwake(): boolean {
    return this.state === 'running' || this.#isBuried
  }

  run<T>(code: () => T): T {
    return currentHost.run(this, code)
  }

  /** Returns a view of an object whose methods run in this process. */
  bind<T extends object>(target: T): T {
    return new Proxy(target, {
      get: (_, name) =>
        typeof target[name] === 'function'
          ? (...parameters) => this.run(() => target[name](...parameters))
          : target[name],
    })
  }

  /** The present callback runs to its end, but what it writes from now on leaves only after the thaw. */
  freeze(): void {
    if (this.state === 'running') this.#enter('frozen')
  }

  /** Node.js may have stopped before its timers or before its sockets, so either can come first. */
  thaw(first: 'timers' | 'bytes' = 'timers'): void {
    if (this.state !== 'frozen') return
    this.#thaws++
    this.#enter('running')
    if (first === 'bytes') this.#wires.update()
    this.#catchUp()
    if (first === 'timers') this.#wires.update()
  }

  /** Freezes the whole machine, as a hypervisor does. Its monotonic clock misses that time. */
  async suspend(passing: () => Promise<void>): Promise<void> {
    if (this.state !== 'running') return
    const fromMs = this.#wires.clock.nowMs()
    const thaws = this.#thaws
    this.freeze()
    await passing()
    if (thaws === this.#thaws) this.#suspendedMs += this.#wires.clock.nowMs() - fromMs
    this.thaw('bytes')
  }

  /** Its peers see their connections close, unless the host is cut off. */
  kill(): void {
    if (this.state === 'dead') return
    this.#enter('dead')
    this.#wires.abandon(this)
  }

  /** Nothing passes to or from other hosts, and nobody is told. Like TCP, the connections deliver everything after `reconnect`. */
  cutOff(): void {
    this.isCutOff = true
  }

  reconnect(): void {
    this.isCutOff = false
    this.blocked = undefined
    this.partedFrom.clear()
    this.#wires.update()
  }

  /** Lets the code of a dead process run again without a network, so that it can free what it shares with later tests. */
  bury(): void {
    this.kill()
    this.#isBuried = true
    this.#catchUp()
    this.#wires.update()
  }

  #catchUp(): void {
    for (const fire of this.#overdue)
      onNextTurn(() => void (this.isAwake && this.#overdue.delete(fire) && fire()))
  }

  #enter(state: Host['state']): void {
    this.onState(state)
    this.state = state
  }
}
