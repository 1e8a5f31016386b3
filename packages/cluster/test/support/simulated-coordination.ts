import { ZooKeeper } from '@conclave/client'
import { eventually, SimulatedServer, type RequestHooks, type SimulatedProcess } from '@conclave/testing'
import { ClusterLayout } from '../../src/base/znodes/layout.ts'

/** The virtual time between two checks of a condition. */
const STEP_MS = 10

export interface SimulatedClient {
  readonly zk: ZooKeeper
  /** Causes faults of this client. */
  readonly process: SimulatedProcess
}

/** A server in virtual time with an empty cluster. It closes its clients at the end. */
export class SimulatedCoordination implements AsyncDisposable {
  readonly layout = new ClusterLayout('test')
  readonly #simulated: SimulatedServer
  readonly #clients: ZooKeeper[] = []

  private constructor(simulated: SimulatedServer) {
    this.#simulated = simulated
  }

  static async start(): Promise<SimulatedCoordination> {
    const coordination = new SimulatedCoordination(await SimulatedServer.start())
    const { zk } = await coordination.connect()
    await zk.ensurePath(coordination.layout.jobs)
    return coordination
  }

  get simulated(): SimulatedServer {
    return this.#simulated
  }

  async connect(hooks?: RequestHooks): Promise<SimulatedClient> {
    const process = this.#simulated.process(hooks)
    const zk = await ZooKeeper.connect(this.#simulated.connectString, { platform: process.platform })
    this.#clients.push(zk)
    return { zk, process }
  }

  advance(ms: number): Promise<void> {
    return this.#simulated.clock.advance(ms)
  }

  /** Lets time pass until a condition holds. */
  async until(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
    const passed = async (): Promise<boolean> => {
      await this.advance(STEP_MS)
      return condition()
    }
    await eventually(passed, { what, everyMs: 0 })
  }

  /** Lets time pass until a promise settles. */
  async passing<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settled = (): boolean => (isSettled = true)
    promise.then(settled, settled)
    await this.until(() => isSettled, 'a promise to settle')
    return promise
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#simulated.clock.run()
    await Promise.all(this.#clients.map(zk => zk.close()))
    await this.#simulated.close()
  }
}
