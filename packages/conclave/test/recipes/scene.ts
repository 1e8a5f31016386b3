import { ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { ServiceRegistry } from '@conclave/discovery'
import { Config, LeaderElection, type WaitOptions } from '@conclave/recipes'
import { SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { WEB } from './discovery-rows.ts'
import type { Call, Row } from './row.ts'

/** A server with some data, and a client that makes the call of one row. */
export class Scene {
  /** One for each call so far: `pending`, or see `Row`. */
  readonly outcomes: string[] = []
  readonly owned: { close(): unknown }[] = []
  readonly simulated: SimulatedServer
  readonly process: SimulatedProcess
  zk!: ZooKeeper
  #call!: Call
  #revive = (): void => {}

  private constructor(simulated: SimulatedServer) {
    this.simulated = simulated
    this.process = simulated.process()
  }

  static async start(row: Row, { hasServer = true } = {}): Promise<Scene> {
    const scene = new Scene(await SimulatedServer.start())
    await scene.#seed()
    if (!hasServer) scene.killServer()
    const options = { platform: scene.process.platform, waitForServer: hasServer }
    scene.zk = await ZooKeeper.connect(scene.simulated.connectString, options)
    const prepared = row.prepare(scene.zk, recipe => (scene.owned.push(recipe), recipe))
    // Without a server, the preparation is a part of what must wait.
    scene.#call = hasServer ? await prepared : async limits => (await prepared)(limits)
    await scene.pass(0)
    return scene
  }

  /** The session of this data outlasts each test, and sends no heartbeats. */
  async #seed(): Promise<void> {
    const { connectString } = this.simulated
    const zk = await ZooKeeper.connect(connectString, {
      platform: this.simulated.process().platform,
      sessionTimeoutMs: 40_000,
    })
    for (const value of [1, 2]) await new Config(zk, 'seeded').set(value)
    await new LeaderElection(zk, '/seeded').campaign()
    await zk.create('/seeded/dead')
    await new ServiceRegistry(zk, '/services').register({ ...WEB, id: 'seeded' })
    await zk.detach()
  }

  get isPending(): boolean {
    return this.outcomes.includes('pending')
  }

  call(limits: WaitOptions = {}): void {
    const index = this.outcomes.push('pending') - 1
    void (async () => this.#call(limits))().then(
      result => (this.outcomes[index] = result === null || result === false ? String(result) : 'ok'),
      (error: unknown) => (this.outcomes[index] = codeOf(error) ?? String(error)),
    )
  }

  pass(forMs: number): Promise<void> {
    return this.simulated.clock.advance(forMs)
  }

  /** The outcomes when all calls have ended, or after this virtual time. */
  async outcomesWithin(maxMs: number): Promise<string[]> {
    await this.pass(0)
    for (let step = 0; step < 10 && this.isPending; step++) await this.pass(maxMs / 10)
    return this.outcomes
  }

  killServer(): void {
    const { network } = this.simulated
    const accept = network.accepting({ host: 'zk', port: 0 })!
    network.stop('zk')
    this.#revive = () => network.serve('zk', accept)
  }

  heal(): void {
    this.#revive()
    this.process.heal()
  }

  /** The ephemeral znodes of the client, without the proofs of its writes, which stay for the session. */
  async ephemerals(): Promise<string[]> {
    return (await this.zk.getEphemerals('/')).filter(path => !/\/writer(-|s\/)/.test(path))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.zk.detach()
    await this.simulated.close()
  }
}
