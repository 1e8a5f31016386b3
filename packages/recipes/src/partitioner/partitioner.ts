import { checkDuration, isTransient, type Watcher, type ZooKeeper } from '@conclave/client'
import {
  Backoff,
  checkOptions,
  Lifecycle,
  orAborted,
  processName,
  sleep,
  TypedEmitter,
  type OptionNames,
} from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { LeaseEndedError } from '../errors.ts'
import { follow } from '../follow.ts'
import type { Lease } from '../lease.ts'
import { Lock } from '../lock.ts'
import { decodeRecord } from '../record-format.ts'
import { PersistentNode } from '../persistent-node.ts'
import type { WaitOptions } from '../wait.ts'
import { keepUntilReturned } from '../while-held.ts'
import { assign, type Assignment } from './assign.ts'

/** A partition that this member owns. */
export interface OwnedPartition {
  /** From 0. */
  readonly partition: number
  /** Nobody else owns the partition while the lease lasts. */
  readonly lease: Lease
  /** Aborts when the lease ends, or when the partition moves to another member. */
  readonly signal: AbortSignal
}

export interface PartitionerOptions {
  /** The number of partitions. */
  readonly partitions: number
  /**
   * Called for each partition that this member gets. The member keeps the partition until `signal` aborts, even if the function
   * returns earlier. The next owner waits until the function has returned.
   */
  readonly work: (owned: OwnedPartition) => unknown
  /** The name of this member, unique among all members. Default: a random one with the host and the process id. */
  readonly member?: string | undefined
  /**
   * How long `work` may take to return after `close`, or when its partition moves, in milliseconds. After that, the next owner
   * begins anyway. Default: no limit, but a closing client waits only for its own `drainTimeoutMs`.
   */
  readonly drainTimeoutMs?: number | undefined
}

/** The events of a `Partitioner`. */
export interface PartitionerEvents {
  /** `work` has thrown. It is called again after a delay. */
  failed: { readonly partition: number; readonly error: unknown }
  /** The server has refused a request, for example for a missing permission. The request is retried automatically. */
  refused: Error
}

/** Members often join or leave together, so rebalancing is delayed by this time. */
const SETTLE_MS = 500

const OPTIONS: OptionNames<PartitionerOptions> = {
  partitions: true,
  work: true,
  member: true,
  drainTimeoutMs: true,
}

/**
 * Distributes partitions among the members that have started.
 *
 * Guarantees: each partition has at most one owner with a valid lease, and soon exactly one. The members' shares differ
 * by at most one partition. When members join or leave, as few partitions as possible move. An owner finishes its work
 * before the next one begins. A partition that moves wakes only its next owner.
 *
 * Suspended: an owner goes on until its leases end, shortly before the session could expire.
 *
 * Session lost: the signals of all partitions abort. The member joins again in the next session.
 *
 * Znodes: `<path>` contains the assignment as JSON. `<path>/members/<member>` is ephemeral. `<path>/partitions/<number>` is a
 * `Lock`, and so is `<path>/lock`, whose holder writes the assignment. `SetPartitioner` of kazoo has other znodes.
 */
export class Partitioner implements AsyncDisposable {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #options: PartitionerOptions
  readonly #member: string
  readonly #membership: PersistentNode
  readonly #events = new TypedEmitter<PartitionerEvents>()
  readonly #lifecycle: Lifecycle
  readonly #closing = new AbortController()
  /** One controller per assigned partition. Aborting it stops the wait for the partition, or gives the partition up. */
  readonly #assigned = new Map<number, AbortController>()
  readonly #owned = new Map<number, Lease>()
  readonly #working = new Set<Promise<void>>()

  constructor(zk: ZooKeeper, path: string, options: PartitionerOptions) {
    checkOptions('Partitioner', options, OPTIONS)
    checkDuration('drainTimeoutMs', options.drainTimeoutMs)
    this.#zk = zk
    this.#path = path
    this.#options = options
    const unique = Buffer.from(zk.platform.random.bytes(4)).toString('hex')
    this.#member = options.member ?? `${processName()}-${unique}`
    this.#membership = new PersistentNode(zk, childPath(this.#members, this.#member))
    this.#lifecycle = new Lifecycle(`the partitioner ${path}`)
  }

  get #members(): string {
    return childPath(this.#path, 'members')
  }

  /** The partitions that this member owns now, with their leases. */
  get owned(): ReadonlyMap<number, Lease> {
    return this.#owned
  }

  /** Calls the listener at each event of that name. The returned function removes the listener. */
  on<Name extends keyof PartitionerEvents>(
    name: Name,
    listener: (event: PartitionerEvents[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener)
  }

  /** Resolves when the other members can see this member. Its partitions are assigned later. */
  async start(options: WaitOptions = {}): Promise<void> {
    this.#lifecycle.start()
    await this.#membership.start(options)
    this.#track(this.#repeat(this.#closing.signal, () => this.#followAssignment()))
    this.#track(this.#repeat(this.#closing.signal, () => this.#shareOut()))
  }

  /** Aborts the signals of all partitions, waits for their work, and leaves the partitions to the other members. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#stop()
      await Promise.all([this.#membership.close(), ...this.#working])
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #stop(): void {
    this.#closing.abort()
    for (const controller of this.#assigned.values()) controller.abort()
  }

  /** Lets `close` wait for this work. */
  #track(work: Promise<void>): void {
    this.#working.add(work)
    void work.finally(() => this.#working.delete(work))
  }

  /** Calls the function again and again until the signal aborts. Waits before the next call if it has failed. */
  async #repeat(signal: AbortSignal, action: () => Promise<'ended' | 'failed'>): Promise<void> {
    const { clock, random } = this.#zk.platform
    const backoff = new Backoff(random)
    const isOver = (): boolean => signal.aborted || this.#zk.state === 'closed'
    while (!isOver()) {
      const result = await action().catch((error: unknown) => {
        const isLeaseOver = error instanceof LeaseEndedError && error.reason !== 'failed'
        if (!isOver() && !isLeaseOver && !isTransient(error)) this.#events.emit('refused', error as Error)
        return 'failed'
      })
      if (result === 'ended') backoff.reset()
      else await sleep(clock, backoff.nextDelayMs(), signal).catch(() => {})
    }
  }

  async #followAssignment(): Promise<'ended'> {
    const state = { read: (watch: Watcher) => this.#readAssignment(watch), isSame: () => false }
    for await (const assignment of follow(this.#zk, this.#closing.signal, state)) {
      if (this.#closing.signal.aborted) break
      for (const [partition, controller] of this.#assigned) {
        if (assignment[partition] === this.#member) continue
        controller.abort()
        this.#assigned.delete(partition)
      }
      assignment.forEach((member, partition) => {
        if (member !== this.#member || this.#assigned.has(partition)) return
        const controller = new AbortController()
        this.#assigned.set(partition, controller)
        this.#track(this.#repeat(controller.signal, () => this.#own(partition, controller.signal)))
      })
    }
    return 'ended'
  }

  async #readAssignment(watch?: Watcher): Promise<Assignment> {
    const { data } = await this.#zk.getData(this.#path, { watch })
    // Format version 1 is a bare list. A newer version is an object that names its version.
    const json = decodeRecord(data, this.#path)
    return Array.isArray(json) ? (json as Assignment) : []
  }

  /** Owns the partition until the signal aborts or the lease ends. */
  async #own(partition: number, assigned: AbortSignal): Promise<'ended' | 'failed'> {
    const path = childPath(childPath(this.#path, 'partitions'), String(partition))
    await using lease = await new Lock(this.#zk, path, { owner: this.#member }).acquire({ signal: assigned })
    const signal = AbortSignal.any([assigned, lease.signal])
    this.#owned.set(partition, lease)
    try {
      await keepUntilReturned(this.#zk, lease, {
        work: () => this.#options.work({ partition, lease, signal }),
        onClose: () => this.#stop(),
        stopping: assigned,
        drainTimeoutMs: this.#options.drainTimeoutMs,
      })
      if (!signal.aborted) await new Promise(resolve => signal.addEventListener('abort', resolve))
    } catch (error) {
      // A function may end with an error when its signal aborts.
      if (!signal.aborted) {
        this.#events.emit('failed', { partition, error })
        return 'failed'
      }
    } finally {
      this.#owned.delete(partition)
    }
    return 'ended'
  }

  /** Writes the assignment whenever the members change. One member at a time does this. */
  async #shareOut(): Promise<'ended'> {
    const lock = new Lock(this.#zk, childPath(this.#path, 'lock'), { owner: this.#member })
    await using lease = await lock.acquire({ signal: this.#closing.signal })
    const signal = AbortSignal.any([lease.signal, this.#closing.signal])
    const isSame = (before: readonly string[], now: readonly string[]): boolean =>
      before.toSorted().join('/') === now.toSorted().join('/')
    for await (const _ of follow(this.#zk, signal, { read: watch => this.#readMembers(watch), isSame })) {
      await sleep(this.#zk.platform.clock, SETTLE_MS, signal)
      await orAborted(this.#reassign(lease), signal)
    }
    return 'ended'
  }

  async #reassign(lease: Lease): Promise<void> {
    const before = await this.#readAssignment()
    const data = JSON.stringify(assign(before, await this.#readMembers(), this.#options.partitions))
    if (data === JSON.stringify(before)) return
    await this.#zk.multi([lease.check, { op: 'setData', path: this.#path, data }])
  }

  async #readMembers(watch?: Watcher): Promise<readonly string[]> {
    return (await this.#zk.getChildren(this.#members, { watch })).children
  }
}
