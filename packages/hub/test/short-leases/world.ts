import { closeSession, ZooKeeper, type ConnectOptions } from '@conclave/client'
import { silentLogger, type Clock } from '@conclave/core'
import { Lock, type Lease } from '@conclave/recipes'
import { apachePassword } from '@conclave/server'
import {
  SimulatedServer,
  type RequestHooks,
  type SimulatedFollower,
  type SimulatedProcess,
} from '@conclave/testing'
import { EAGER_SESSION } from '../../src/ensemble/quorum-watch.ts'
import { superDigestOf, superuserOf } from '../../src/server/superuser.ts'
import { HOLD_OFF_MS } from '../../src/short-leases/expiry-machine.ts'
import { LeaseExpiry } from '../../src/short-leases/lease-expiry.ts'

/** So long that only a hub can end a session in time. */
export const SESSION_MS = 30_000
const PASSWORD = 'word'

/** The clocks of suspended machines. Nothing may ask such a client for its deadline, because it would notice only tiny suspensions. */
export const suspended = new WeakSet<Clock>()

export interface Client {
  readonly zk: ZooKeeper
  readonly process: SimulatedProcess
}

export interface Hub extends Client {
  readonly expiry: LeaseExpiry
}

export interface WorldOptions {
  readonly seed?: number
  /** The other hubs are of 0.9.0: they relay requests, and time nothing. */
  readonly newHubs?: number
  readonly permits?: number
  readonly hubHooks?: RequestHooks
}

/** Three followers in virtual time, each with the short leases' part of a hub. */
export class World implements AsyncDisposable {
  readonly simulated: SimulatedServer
  readonly followers: readonly SimulatedFollower[]
  readonly hubs: Hub[] = []
  /** The sessions that hubs have asked to close. */
  readonly closed: bigint[] = []
  hasQuorum = true
  readonly #clients: Client[] = []
  readonly #leases = new Map<Lease, ZooKeeper>()

  private constructor(simulated: SimulatedServer) {
    this.simulated = simulated
    this.followers = [0, 1, 2].map(() => simulated.follower())
  }

  static async start({ seed = 1, newHubs = 3, permits = 100, hubHooks }: WorldOptions = {}): Promise<World> {
    const options = { seed, apachePasswords: true, superDigest: superDigestOf(PASSWORD) }
    const world = new World(await SimulatedServer.start(options))
    for (let hub = 0; hub < newHubs; hub++) await world.#startHub(hub, permits, hubHooks)
    await world.pass(HOLD_OFF_MS)
    return world
  }

  async #startHub(hub: number, permits: number, hooks: RequestHooks | undefined): Promise<void> {
    const { connectString } = this.followers[hub]!
    const options = { ...EAGER_SESSION, shortLease: false, auth: [superuserOf(PASSWORD)] }
    const { zk, process } = await this.connect(options, hooks, connectString)
    const expiry = new LeaseExpiry({
      zk,
      logger: silentLogger,
      permits,
      hasQuorum: () => this.hasQuorum,
      closeSession: (sessionId, signal) => {
        this.closed.push(sessionId)
        const credentials = { sessionId, sessionPassword: apachePassword(sessionId) }
        return closeSession(connectString, credentials, { platform: process.platform, signal })
      },
    })
    expiry.start()
    this.hubs.push({ zk, process, expiry })
  }

  async connect(
    options: ConnectOptions = {},
    hooks?: RequestHooks,
    target = this.followers.map(each => each.connectString).join(),
  ): Promise<Client> {
    const process = this.simulated.process(hooks)
    const usual = { platform: process.platform, sessionTimeoutMs: SESSION_MS, shortLease: true }
    this.#clients.push({ process, zk: await ZooKeeper.connect(target, { ...usual, ...options }) })
    return this.#clients.at(-1)!
  }

  /** Begins to wait for the one lock that `pass` checks. */
  contend({ zk }: Client): { lease?: Lease } {
    const contender: { lease?: Lease } = {}
    new Lock(zk, '/right').acquire().then(
      lease => this.#leases.set((contender.lease = lease), zk),
      () => {},
    )
    return contender
  }

  /** Throws if the lock has two holders at any step. A frozen holder counts too, because it may thaw at any time. */
  pass(forMs: number): Promise<void> {
    return this.simulated.clock.advance(forMs, () => {
      // `isHeld` would make a frozen holder release its lock. This check also leaves out the margin.
      const holders = [...this.#leases].filter(
        ([{ signal }, zk]) =>
          !signal.aborted &&
          !suspended.has(zk.platform.clock) &&
          zk.platform.clock.nowMs() < zk.sessionDeadlineMs,
      )
      const describe = ([{ path }, zk]: [Lease, ZooKeeper]): string =>
        `${path} (${zk.state}, short: ${zk.hasShortLease}, ${zk.sessionDeadlineMs - zk.platform.clock.nowMs()} ms left)`
      if (holders.length > 1) throw new Error(`the lock has two holders: ${holders.map(describe).join(', ')}`)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { expiry } of this.hubs) expiry.close()
    const closing = this.#clients.map(({ zk, process }) => (process.thaw(), process.heal(), zk.close()))
    await Promise.all([...closing, this.simulated.clock.advance(3_000)])
    await this.simulated.close()
  }
}
