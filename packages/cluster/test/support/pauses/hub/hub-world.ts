import { formatHubUrl } from '@conclave/client'
import { SimulatedDisk } from '@conclave/testing'
import { pinOfKey } from '../../../../../hub/src/access/hub-key.ts'
import type { HubServiceOptions } from '../../../../src/hub/service/hub-service.ts'
import { Application } from './application.ts'
import { Hosts } from './hosts.ts'
import { ENSEMBLE, Port, SECRET, SimulatedHub, startServer } from './simulated-hub.ts'
import { HUB_KEY, replacePlatform } from './virtual-platform.ts'

/** Longer than all waits of a story together. */
const PATIENCE_MS = 1_800_000
const PINS = [pinOfKey(HUB_KEY.privateKey)]

export interface HubWorldOptions {
  /** Three hubs share one server, which never fails. Default 1. */
  readonly hubs?: 1 | 3
  /** For the random numbers of all processes. */
  readonly seed?: number
  readonly service?: Partial<HubServiceOptions>
}

/** Runs a story of hubs and their applications in virtual time. The hubs serve when it begins. `CONCLAVE_LOGS=1` prints the logs. */
export async function withHub<T>(
  story: (world: HubWorld) => Promise<T>,
  options: HubWorldOptions = {},
): Promise<T> {
  await using world = new HubWorld(options)
  return await world.clock.passing(
    world.start().then(() => story(world)),
    PATIENCE_MS,
  )
}

export class HubWorld extends Hosts implements AsyncDisposable {
  /** `hub`, or `hub1` to `hub3`. They lead in this order. */
  readonly hubs: readonly SimulatedHub[]
  readonly applications: Application[] = []
  /** The delay of each answer of the server. */
  answerMs = 0
  readonly #restorePlatform: () => void

  constructor({ hubs = 1, seed = 0, service }: HubWorldOptions) {
    super(seed)
    const names = hubs === 3 ? ['hub1', 'hub2', 'hub3'] : ['hub']
    this.hubs = names.map(name => new SimulatedHub(this, name, { hasPeers: hubs > 1, ...service }))
    this.wires.delayMsTo = ({ remote }) => (remote.port === Port.server ? this.answerMs : 0)
    this.#restorePlatform = replacePlatform(this.addHost('story'))
  }

  get hasPeers(): boolean {
    return this.hubs.length > 1
  }

  /** The only hub, or the first. */
  get hub(): SimulatedHub {
    return this.hubs[0]!
  }

  async start(): Promise<void> {
    if (this.hasPeers) {
      const host = this.addHost(ENSEMBLE)
      await host.run(() => startServer(host, new SimulatedDisk()))
    }
    for (const hub of this.hubs) {
      await hub.start()
      await this.sleep(100)
    }
  }

  urlOf(hubs: readonly SimulatedHub[] = this.hubs): string {
    const endpoints = hubs.map(hub => ({ host: hub.name, port: Port.applications }))
    return formatHubUrl({ endpoints, name: 'app', secret: SECRET, pins: PINS })
  }

  /** Starts an application on a host of its own. Its URL names these hubs. */
  async connect(name: string, hubs: readonly SimulatedHub[] = this.hubs): Promise<Application> {
    const application = await Application.connect(this, this.addHost(name), this.urlOf(hubs))
    this.applications.push(application)
    return application
  }

  /** The handlers of all tests in a thread share their resources, so each worker must close. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      this.killAll()
      for (const { host } of this.applications) host.bury()
      const closing = this.applications.map(({ cluster }) => cluster.close({ timeoutMs: 0 }))
      await this.clock.passing(Promise.allSettled(closing), PATIENCE_MS)
    } finally {
      this.#restorePlatform()
    }
  }
}
