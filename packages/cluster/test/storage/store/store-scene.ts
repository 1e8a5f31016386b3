import type { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import type { ClusterStore } from '../../../src/storage/store/cluster-store.ts'
import { storeControlOf, type StoreControl } from '../../../src/connect/store-control.ts'
import { TermStore, type TermStoreOptions } from '../../../src/storage/store/term-store.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'
import { sourceOf } from '../../support/stored-jobs.ts'

const OFFICE = '/office'

/** Terms of leaders with a store in memory, in virtual time. */
export class StoreScene implements AsyncDisposable {
  readonly coordination: SimulatedCoordination
  readonly memory: MemoryStore
  readonly zk: ZooKeeper
  readonly control: StoreControl
  /** Why terms have ended. */
  readonly failures: unknown[] = []
  readonly #terms: TermStore[] = []

  private constructor(coordination: SimulatedCoordination, zk: ZooKeeper) {
    this.coordination = coordination
    this.memory = new MemoryStore(coordination.simulated.clock)
    this.zk = zk
    this.control = storeControlOf(
      { ...sourceOf(zk, coordination.layout), store: this.connect() },
      this.memory.open,
    )
  }

  static async start(url?: string): Promise<StoreScene> {
    const coordination = await SimulatedCoordination.start()
    const { zk } = await coordination.connect()
    await Promise.all([zk.create(OFFICE), zk.create(coordination.layout.election)])
    const scene = new StoreScene(coordination, zk)
    if (url !== undefined) await scene.passing(scene.control.set(url))
    return scene
  }

  connect(layout = this.coordination.layout): ClusterStore {
    return this.memory.connect({ zk: this.zk, layout, platform: this.zk.platform })
  }

  /** Deposes the present leader, who does not notice. */
  async lead(options: Partial<TermStoreOptions> = {}): Promise<TermStore> {
    const { zk } = this
    const { layout = this.coordination.layout } = options
    const { version } = await zk.setData(OFFICE, null)
    const term = new TermStore({
      zk,
      layout,
      platform: zk.platform,
      logger: silentLogger,
      nodeId: 'leader',
      lease: {
        fencingToken: BigInt(version),
        path: OFFICE,
        check: { op: 'check', path: OFFICE, expectedVersion: version },
        signal: new AbortController().signal,
        isHeld: () => true,
      },
      onFailure: error => this.failures.push(error),
      firstTicket: version * 100,
      store: this.connect(layout),
      ...options,
    })
    this.#terms.push(term)
    await this.passing(term.start())
    return term
  }

  passing<T>(promise: Promise<T>): Promise<T> {
    return this.coordination.passing(promise)
  }

  until(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
    return this.coordination.until(condition, what)
  }

  /** Advances in steps, so that sessions survive. */
  async advance(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= 500) await this.coordination.advance(Math.min(leftMs, 500))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const term of this.#terms) term.close()
    await this.coordination[Symbol.asyncDispose]()
  }
}
