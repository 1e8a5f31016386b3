import { ClientClosedError, type ZooKeeper } from '@conclave/client'
import { ClosedError, deferred, Lifecycle, orAborted, TypedEmitter } from '@conclave/core'
import { lend, limited, type WaitOptions } from '@conclave/recipes'
import { bytesOf, type CatalogInstance } from './catalog-instance.ts'
import {
  CatalogMachine,
  type CatalogService,
  type CatalogSnapshot,
  type InstanceChange,
} from './catalog-machine.ts'
import { CatalogReader } from './catalog-reader.ts'
import { MultiMap } from './multi-map.ts'
import { withQuorum } from './with-quorum.ts'

export interface IndexWaitOptions extends WaitOptions {
  /** Waits for the index of this service. Default: the index of all services. */
  readonly serviceName?: string | undefined
}

interface Waiter {
  readonly index: number
  /** The index at the start of the wait. It falls only if the servers lose data. */
  readonly startIndex: number
  readonly wake: () => void
}

type Originals = Pick<ServiceCatalog, 'current' | 'service' | 'on'>

const originals = new WeakMap<ServiceCatalog, Originals>()

/** The values of which users get copies. Nobody may modify them. @internal */
export function originalsOf(catalog: ServiceCatalog): Originals {
  return originals.get(catalog)!
}

/**
 * A copy of all services below a path, with an index that rises at each change. Reading it costs no request. Names of
 * services ignore case.
 *
 * Guarantees: a state contains every change up to its index. Indexes are zxids, so all processes arrive at the same index,
 * also after a restart. A removal raises the index, too.
 *
 * Suspended, and session lost: the catalogue keeps its last state, and `isStale` is `true`.
 *
 * Znodes: those of `ServiceRegistry`. The catalogue only reads.
 */
export class ServiceCatalog {
  /** The path of the registry. */
  readonly basePath: string
  readonly #zk: ZooKeeper
  readonly #machine: CatalogMachine
  readonly #reader: CatalogReader
  readonly #lifecycle: Lifecycle
  readonly #events = new TypedEmitter<{ instance: InstanceChange }>()
  readonly #waiters = new Map<string | undefined, Set<Waiter>>()
  readonly #byId = new MultiMap<CatalogInstance>()
  readonly #byCheck = new MultiMap<CatalogInstance>()
  readonly #lend: <T>(value: T) => T = this instanceof CatalogWithoutCopies ? value => value : lend
  #size = 0
  #bytes = 0
  #staleSinceMs: number | undefined
  #stateChanges = 0
  #off: (() => void) | undefined

  /** Sends no requests. */
  constructor(zk: ZooKeeper, basePath: string) {
    this.basePath = basePath
    this.#zk = zk
    this.#machine = new CatalogMachine(basePath)
    this.#reader = new CatalogReader(zk, this.#machine, changes => this.#onRound(changes))
    this.#lifecycle = new Lifecycle(`the catalogue of ${basePath}`)
    const machine = this.#machine
    originals.set(this, {
      get current() {
        return machine.snapshot
      },
      service: name => machine.service(name),
      on: (name, listener) => this.#events.on(name, listener),
    })
  }

  /** All services. */
  get current(): CatalogSnapshot {
    return this.#lend(this.#machine.snapshot)
  }

  /** The index of all services. */
  get index(): number {
    return this.#machine.index
  }

  /** The number of instances. */
  get size(): number {
    return this.#size
  }

  /** The size of all instances, as the servers store them. */
  get bytes(): number {
    return this.#bytes
  }

  /** Whether this is only the last known state, because no server with a quorum lists the services. */
  get isStale(): boolean {
    return (this.#staleSinceMs ?? this.#reader.refusedSinceMs) !== undefined
  }

  /** How long the catalogue has been stale, in milliseconds. Otherwise 0. */
  get staleForMs(): number {
    const sinceMs = this.#staleSinceMs ?? this.#reader.refusedSinceMs
    return sinceMs === undefined ? 0 : this.#zk.platform.clock.nowMs() - sinceMs
  }

  /** An unknown service has no instances, but it has an index. */
  service(name: string): CatalogService {
    return this.#lend(this.#machine.service(name))
  }

  /** The instances with this id, of any service. */
  withId(id: string): readonly CatalogInstance[] {
    return this.#byId.get(id).map(this.#lend)
  }

  /** The instances that have a check with this id. */
  withCheck(checkId: string): readonly CatalogInstance[] {
    return this.#byCheck.get(checkId).map(this.#lend)
  }

  /** Calls the listener when an instance comes, changes or goes. The returned function removes the listener. */
  on(name: 'instance', listener: (change: InstanceChange) => void): () => void {
    return this.#events.on(name, change => listener(this.#lend(change)))
  }

  /** Resolves when the copy is complete. Rejects if the server refuses to list the services. */
  async start(options: WaitOptions = {}): Promise<void> {
    this.#lifecycle.start()
    this.#off = this.#zk.on('state', () => this.#onState())
    try {
      await limited(
        this.#zk.platform.clock,
        `the start of the catalogue of ${this.basePath}`,
        options,
        async signal => {
          await orAborted(this.#reader.catchUp(), signal)
          // If anything has changed during the first round, only the second can vouch for an index.
          await orAborted(this.#reader.catchUp(), signal)
        },
      )
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** Resolves when the copy shows every write that any process has finished. Without a quorum, it rejects with `ConnectionLossError`. */
  sync(): Promise<void> {
    return withQuorum(this.#zk, 'reading the newest state', async signal => {
      await this.#zk.sync(this.basePath, { signal })
      await orAborted(this.#reader.catchUp(), signal)
    })
  }

  /** Resolves when the copy shows the writes of its own session. @internal */
  catchUp(): Promise<void> {
    return this.#reader.catchUp()
  }

  /** Looks something up. After a miss it syncs and looks again, because another process may just have written it. */
  async find<Found>(look: () => Found | undefined): Promise<Found | undefined> {
    const found = look()
    if (found !== undefined) return found
    await this.sync()
    return look()
  }

  /** Resolves when the index is above `index`. It also resolves if the index falls, because the servers have lost data. */
  async waitForIndex(index: number, { serviceName, ...options }: IndexWaitOptions = {}): Promise<void> {
    this.#lifecycle.assertOpen()
    const woken = deferred()
    const cancel = this.onIndexAbove(index, serviceName, woken.resolve)
    const what = `the wait for an index above ${index}`
    const endIfClosed = (): void => {
      if (this.#zk.state === 'closed') woken.reject(new ClientClosedError({ operation: what }))
    }
    const off = this.#zk.on('state', endIfClosed)
    try {
      await limited(this.#zk.platform.clock, what, options, signal => {
        endIfClosed()
        return orAborted(woken.promise, signal)
      })
    } finally {
      off()
      cancel()
    }
    if (this.#lifecycle.state !== 'started') throw new ClosedError(`the catalogue of ${this.basePath}`)
  }

  /** Like `waitForIndex`, with a callback. The returned function cancels the wait. @internal */
  onIndexAbove(index: number, serviceName: string | undefined, wake: () => void): () => void {
    const key = serviceName?.toLowerCase()
    const waiter = { index, startIndex: this.#indexOf(key), wake }
    if (waiter.startIndex > index) {
      wake()
      return () => {}
    }
    const waiters = this.#waiters.get(key) ?? new Set()
    this.#waiters.set(key, waiters.add(waiter))
    return () => {
      if (waiters.delete(waiter) && waiters.size === 0) this.#waiters.delete(key)
    }
  }

  /** Ends the updates and all waits. The last state stays readable. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#off?.()
      this.#reader.close()
      for (const waiters of this.#waiters.values()) for (const { wake } of waiters) wake()
      this.#waiters.clear()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #indexOf(serviceName: string | undefined): number {
    return serviceName === undefined ? this.index : this.service(serviceName).index
  }

  #onRound(changes: readonly InstanceChange[]): void {
    for (const { before, after } of changes) {
      if (before !== undefined) this.#reindex(before, 'delete')
      if (after !== undefined) this.#reindex(after, 'add')
    }
    for (const [key, waiters] of this.#waiters) {
      const index = this.#indexOf(key)
      for (const waiter of waiters) {
        if (index <= waiter.index && index >= waiter.startIndex) continue
        waiters.delete(waiter)
        waiter.wake()
      }
      if (waiters.size === 0) this.#waiters.delete(key)
    }
    for (const change of changes) this.#events.emit('instance', change)
  }

  #reindex(instance: CatalogInstance, how: 'add' | 'delete'): void {
    const sign = how === 'add' ? 1 : -1
    this.#size += sign
    this.#bytes += sign * bytesOf(instance)
    this.#byId[how](instance.id, instance)
    for (const { id } of instance.checks) this.#byCheck[how](id, instance)
  }

  /** After a reconnect, the copy is stale until it has caught up. */
  #onState(): void {
    const change = ++this.#stateChanges
    this.#staleSinceMs ??= this.#zk.platform.clock.nowMs()
    if (this.#zk.state !== 'connected') return
    this.sync().then(
      () => {
        if (change === this.#stateChanges) this.#staleSinceMs = undefined
      },
      // The connection is lost again, and the next one starts another sync.
      () => {},
    )
  }
}

/** A catalogue for a server that modifies none of its values. @internal */
export class CatalogWithoutCopies extends ServiceCatalog {}
