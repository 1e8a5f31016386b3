import { isTransient, type ZooKeeper } from '@conclave/client'
import { Backoff, processName, sleep } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { LeaseEndedError } from '../errors.ts'
import type { Lease } from '../lease.ts'
import { Lock } from '../lock.ts'
import { keepUntilReturned } from '../while-held.ts'
import type { Assignment } from './assign.ts'

/** A partition that this member owns. */
export interface OwnedPartition {
  /** From 0. */
  readonly partition: number
  /** Nobody else owns the partition while the lease lasts. */
  readonly lease: Lease
  /** Aborts when the lease ends, or when the partition moves to another member. */
  readonly signal: AbortSignal
}

/** @internal */
export interface PartitionMemberOptions {
  /** The member's name in the assignment. */
  readonly name: string
  /** See `PartitionerOptions`. */
  readonly work: (owned: OwnedPartition) => unknown
  readonly drainTimeoutMs: number | undefined
  readonly onFailed?: (failure: { readonly partition: number; readonly error: unknown }) => void
  readonly onRefused: (error: Error) => void
}

/** The right to write the assignment. @internal */
export interface Writer {
  /** Aborts when the right ends. */
  readonly signal: AbortSignal
  /** Writes nothing if both are equal. */
  readonly write: (before: Assignment, after: Assignment) => Promise<void>
}

/** @internal */
export function uniqueMemberName({ platform }: ZooKeeper): string {
  return `${processName()}-${Buffer.from(platform.random.bytes(4)).toString('hex')}`
}

/**
 * Holds the locks of one member's partitions, and competes for the lock of the assignment's writer. `Partitioner` and the shards
 * of a service add their own membership and their own assignment rule.
 *
 * @internal
 */
export class PartitionMember {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #options: PartitionMemberOptions
  readonly #closing = new AbortController()
  /** One controller per assigned partition. Aborting it stops the wait for the partition, or gives the partition up. */
  readonly #assigned = new Map<number, AbortController>()
  readonly #owned = new Map<number, Lease>()
  readonly #working = new Set<Promise<void>>()

  constructor(zk: ZooKeeper, path: string, options: PartitionMemberOptions) {
    this.#zk = zk
    this.#path = path
    this.#options = options
  }

  /** The partitions whose locks this member holds. */
  get owned(): ReadonlyMap<number, Lease> {
    return this.#owned
  }

  /** Gives up the partitions that have moved, and asks for the locks of the new partitions. */
  obey(assignment: Assignment): void {
    if (this.#closing.signal.aborted) return
    const { name } = this.#options
    for (const [partition, controller] of this.#assigned) {
      if (assignment[partition] === name) continue
      controller.abort()
      this.#assigned.delete(partition)
    }
    assignment.forEach((member, partition) => {
      if (member !== name || this.#assigned.has(partition)) return
      const controller = new AbortController()
      this.#assigned.set(partition, controller)
      this.#track(this.#repeat(controller.signal, () => this.#own(partition, controller.signal)))
    })
  }

  /** Calls the function again and again until `close`, with backoff after a failure. */
  keepRunning(action: (closing: AbortSignal) => Promise<void>): void {
    const { signal } = this.#closing
    this.#track(this.#repeat(signal, () => action(signal).then(() => 'ended')))
  }

  /** Calls the function whenever this member becomes the writer. One member at a time is the writer. */
  whileWriter(distribute: (writer: Writer) => Promise<void>): void {
    this.keepRunning(async closing => {
      await using lease = await this.#lockAt(childPath(this.#path, 'lock')).acquire({ signal: closing })
      const write = async (before: Assignment, after: Assignment): Promise<void> => {
        const data = JSON.stringify(after)
        if (data === JSON.stringify(before)) return
        await this.#zk.multi([lease.check, { op: 'setData', path: this.#path, data }])
      }
      await distribute({ signal: AbortSignal.any([lease.signal, closing]), write })
    })
  }

  /** Aborts the signals of all partitions, and waits for their work. */
  async close(): Promise<void> {
    this.#stop()
    await Promise.all(this.#working)
  }

  #stop(): void {
    this.#closing.abort()
    for (const controller of this.#assigned.values()) controller.abort()
  }

  #lockAt(path: string): Lock {
    return new Lock(this.#zk, path, { owner: this.#options.name })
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
        if (!isOver() && !isLeaseOver && !isTransient(error)) this.#options.onRefused(error as Error)
        return 'failed'
      })
      if (result === 'ended') backoff.reset()
      else await sleep(clock, backoff.nextDelayMs(), signal).catch(() => {})
    }
  }

  /** Owns the partition until the signal aborts or the lease ends. */
  async #own(partition: number, assigned: AbortSignal): Promise<'ended' | 'failed'> {
    const path = childPath(childPath(this.#path, 'partitions'), String(partition))
    await using lease = await this.#lockAt(path).acquire({ signal: assigned })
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
        this.#options.onFailed?.({ partition, error })
        return 'failed'
      }
    } finally {
      this.#owned.delete(partition)
    }
    return 'ended'
  }
}
