import { checkDuration, type Watcher, type ZooKeeper } from '@conclave/client'
import {
  checkOptions,
  Lifecycle,
  orAborted,
  sleep,
  Turns,
  TypedEmitter,
  type OptionNames,
} from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { follow } from '../follow.ts'
import type { Lease } from '../lease.ts'
import { PersistentNode } from '../persistent-node.ts'
import type { WaitOptions } from '../wait.ts'
import { assign, decodeAssignment, type Assignment } from './assign.ts'
import { PartitionMember, uniqueMemberName, type OwnedPartition, type Writer } from './partition-member.ts'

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
  readonly #partitions: number
  readonly #member: PartitionMember
  readonly #membership: PersistentNode
  readonly #events = new TypedEmitter<PartitionerEvents>()
  readonly #lifecycle: Lifecycle

  constructor(zk: ZooKeeper, path: string, options: PartitionerOptions) {
    checkOptions('Partitioner', options, OPTIONS)
    checkDuration('drainTimeoutMs', options.drainTimeoutMs)
    const name = options.member ?? uniqueMemberName(zk)
    const turns = new Turns()
    this.#zk = zk
    this.#path = path
    this.#partitions = options.partitions
    this.#member = new PartitionMember(zk, path, {
      name,
      // One function starts per turn, because each may compute before its first `await`.
      work: owned => turns.next().then(() => owned.signal.aborted || options.work(owned)),
      drainTimeoutMs: options.drainTimeoutMs,
      onFailed: failure => this.#events.emit('failed', failure),
      onRefused: error => this.#events.emit('refused', error),
    })
    this.#membership = new PersistentNode(zk, childPath(this.#members, name))
    this.#lifecycle = new Lifecycle(`the partitioner ${path}`)
  }

  get #members(): string {
    return childPath(this.#path, 'members')
  }

  /** The partitions that this member owns now, with their leases. */
  get owned(): ReadonlyMap<number, Lease> {
    return this.#member.owned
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
    this.#member.keepRunning(signal => this.#followAssignment(signal))
    this.#member.whileWriter(writer => this.#distribute(writer))
  }

  /** Aborts the signals of all partitions, waits for their work, and leaves the partitions to the other members. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      await Promise.all([this.#member.close(), this.#membership.close()])
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #followAssignment(signal: AbortSignal): Promise<void> {
    const state = { read: (watch: Watcher) => this.#readAssignment(watch), isSame: () => false }
    for await (const assignment of follow(this.#zk, signal, state)) this.#member.obey(assignment)
  }

  async #readAssignment(watch?: Watcher): Promise<Assignment> {
    return decodeAssignment((await this.#zk.getData(this.#path, { watch })).data, this.#path)
  }

  /** Writes the assignment whenever the members change. */
  async #distribute({ signal, write }: Writer): Promise<void> {
    const isSame = (before: readonly string[], now: readonly string[]): boolean =>
      before.toSorted().join('/') === now.toSorted().join('/')
    const reassign = async (): Promise<void> => {
      const before = await this.#readAssignment()
      await write(before, assign(before, await this.#readMembers(), this.#partitions))
    }
    for await (const _ of follow(this.#zk, signal, { read: watch => this.#readMembers(watch), isSame })) {
      await sleep(this.#zk.platform.clock, SETTLE_MS, signal)
      await orAborted(reassign(), signal)
    }
  }

  async #readMembers(watch?: Watcher): Promise<readonly string[]> {
    return (await this.#zk.getChildren(this.#members, { watch })).children
  }
}
