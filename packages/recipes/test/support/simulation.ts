import { ZooKeeper } from '@conclave/client'
import { SimulatedServer } from '@conclave/testing'
import { afterEach, beforeEach } from 'vitest'

/** A simulated server for each test of a file, with clients in processes of their own. */
export class Simulation {
  #simulated!: SimulatedServer
  #clients: ZooKeeper[] = []

  constructor() {
    beforeEach(async () => {
      this.#simulated = await SimulatedServer.start()
    })
    afterEach(async () => {
      await Promise.all(this.#clients.splice(0).map(zk => zk.close()))
      await this.#simulated.close()
    })
  }

  async connect(): Promise<ZooKeeper> {
    const { platform } = this.#simulated.process()
    const zk = await ZooKeeper.connect(this.#simulated.connectString, { platform })
    this.#clients.push(zk)
    return zk
  }

  /** Lets all messages arrive. No time passes. */
  settle(): Promise<void> {
    return this.#simulated.clock.advance(0)
  }

  pass(forMs: number): Promise<void> {
    return this.#simulated.clock.advance(forMs)
  }

  /** Breaks the newest connection once its client has received this many more bytes. */
  cutAfter(bytes: number): void {
    ;[...this.#simulated.network.connections].at(-1)!.cutAfter('toClient', bytes)
  }

  /** Expires the client's session on the server. */
  expire({ session }: ZooKeeper): void {
    this.#simulated.server.expireSession(session.sessionId)
  }
}

/** Notes the name when the promise resolves. */
export function noting<Name, T>(names: Name[], name: Name, promise: Promise<T>): Promise<T> {
  const noted = promise.then(value => (names.push(name), value))
  // The client is closed at the end of the test.
  noted.catch(() => {})
  return noted
}
