import { env, stdout } from 'node:process'
import { formatWithOptions } from 'node:util'
import { deferred, sleep, TypedEmitter, type Deferred, type Logger } from '@conclave/core'
import { EagerClock } from '../eager-clock.ts'
import type { OnRequest } from '../pausable-process.ts'
import { Host } from './host.ts'
import { Wires } from './wires.ts'

interface HostEvents {
  /** It comes before the change. */
  state: { readonly host: Host; readonly state: Host['state'] }
  /** A hub begins to stop in order. */
  stop: Host
}

/** The time, the network and the processes of one run. */
export class Hosts {
  readonly clock = new EagerClock()
  readonly wires = new Wires(this.clock)
  readonly logs: Record<string, unknown>[] = []
  readonly events = new TypedEmitter<HostEvents>()
  /** Gets the requests of a hub to its server and to other hubs, and the messages in tunnels. */
  onRequest: (process: string) => OnRequest = () => (_request, send) => send()
  readonly #seed: number
  readonly #deaths = new Map<Host, Deferred<void>>()

  constructor(seed: number) {
    this.#seed = seed
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.clock, ms)
  }

  /** Lets time pass until the condition holds. */
  async until(isMet: () => boolean | Promise<boolean>, stepMs = 50): Promise<void> {
    while (!(await isMet())) await this.sleep(stepMs)
  }

  logged(text: string): Record<string, unknown>[] {
    return this.logs.filter(({ message }) => String(message).includes(text))
  }

  /** A restart does not repair the network of its machine. */
  addHost(name: string, predecessor?: Host): Host {
    const host = new Host(name, {
      clock: this.clock,
      wires: this.wires,
      onRequest: process => this.onRequest(process),
      seed: 1_000 * this.#seed + this.#deaths.size,
    })
    const death = deferred<void>()
    host.isCutOff = predecessor?.isCutOff === true
    host.onState = state => {
      this.loggerOf(host).log('info', `the process is ${state}`)
      this.events.emit('state', { host, state })
      if (state === 'dead') death.resolve()
    }
    this.#deaths.set(host, death)
    return host
  }

  deathOf(host: Host): Promise<void> {
    return this.#deaths.get(host)!.promise
  }

  /** Ends the run. No story learns of these deaths. */
  killAll(): void {
    for (const host of this.#deaths.keys()) {
      host.onState = () => {}
      host.kill()
    }
  }

  loggerOf(host: Pick<Host, 'name' | 'state'>): Logger {
    return {
      log: (level, message, fields) => {
        if (host.state === 'dead') return
        const atMs = this.clock.nowMs()
        this.logs.push({ atMs, process: host.name, level, message, ...fields })
        if (env['CONCLAVE_LOGS'] === undefined) return
        const line = formatWithOptions({ breakLength: Infinity }, atMs, host.name, message, fields ?? '')
        stdout.write(`${line.split('\n    ')[0]!.replaceAll('\n', '')}\n`)
      },
    }
  }
}
