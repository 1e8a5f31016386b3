import type { HubService } from '@conclave/cluster'
import type { Clock, Logger, Timer } from '@conclave/core'
import type { HubServer } from '../server/hub-server.ts'
import type { Facts, HubPeers } from './facts.ts'
import { HealthMachine, type Health } from './health-machine.ts'

const TICK_MS = 250

/** The parts of a hub. Each is absent until it has started. */
export interface HealthSources extends Pick<Facts, 'name' | 'kind' | 'phase'> {
  readonly server: Pick<HubServer, 'hasQuorum' | 'shortage'> | undefined
  readonly service: HubService | undefined
  readonly peers?: HubPeers | undefined
  readonly disk?: Facts['disk']
}

/** Feeds the `HealthMachine`, and passes its result on to the log, the peers, the applications and the cluster's status. */
export class HealthMonitor {
  readonly #machine = new HealthMachine()
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #sources: () => HealthSources
  #last: { readonly urgent: string; readonly health: Health } | undefined
  /** This time is a sum of ticks, so that a stall of the hub itself does not count. */
  #nowMs = 0
  #peersWithoutStore = 0
  #timer: Timer | undefined

  constructor(clock: Clock, logger: Logger, sources: () => HealthSources) {
    this.#clock = clock
    this.#logger = logger
    this.#sources = sources
  }

  /** A change of the server counts at once: a burst can fill the memory between two ticks. */
  get current(): Health {
    const sources = this.#sources()
    return this.#last?.urgent === urgentOf(sources) ? this.#last.health : this.#look(sources)
  }

  get isReady(): boolean {
    return this.#sources().phase === 'open' && this.#look(this.#sources()).state === 'serving'
  }

  start(): void {
    this.#timer = this.#clock.setTimer(TICK_MS, () => {
      this.#nowMs += TICK_MS
      this.start()
    })
    this.#look(this.#sources())
  }

  close(): void {
    this.#timer?.cancel()
  }

  #look(sources: HealthSources): Health {
    const { name, kind, phase, server, service, peers, disk } = sources
    const facts: Facts = {
      name,
      kind,
      phase,
      hasQuorum: server?.hasQuorum === true,
      disk: server?.shortage === 'disk' ? 'full' : disk,
      isMemoryFull: server?.shortage === 'memory',
      node: service?.facts,
      server: peers?.server,
      peers: peers?.others ?? [],
      hasTwin: peers?.hasTwin === true,
    }
    const { health, lines, resigns } = this.#machine.step(facts, this.#nowMs)
    this.#last = { urgent: urgentOf(sources), health }
    for (const { level, message, fields } of lines) this.#logger.log(level, message, fields)
    const { whyFull, view, ...report } = health
    if (peers !== undefined) peers.report = report
    if (service === undefined) return health
    if (resigns) service.resign()
    service.trouble = whyFull
    service.hubs = view
    const { length } = facts.peers.filter(({ report }) =>
      report?.problems.some(({ check }) => check === 'store'),
    )
    if (length > this.#peersWithoutStore) service.doubtStore()
    this.#peersWithoutStore = length
    return health
  }
}

function urgentOf({ server, phase }: HealthSources): string {
  return `${phase} ${server?.hasQuorum} ${server?.shortage}`
}
