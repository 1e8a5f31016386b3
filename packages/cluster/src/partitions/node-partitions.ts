import type { ZooKeeper } from '@conclave/client'
import { parseJson, UsageError, type Logger, messageOf } from '@conclave/core'
import { Partitioner, type Lease } from '@conclave/recipes'
import type { ClusterLayout } from '../base/znodes/layout.ts'
import type { PartitionTokens } from './partition-tokens.ts'

/** The context that the owner of a partition receives. */
export interface PartitionContext {
  /** Aborts when the partition moves to another node, or when this node can no longer prove that it owns the partition. */
  readonly signal: AbortSignal
  /**
   * Grows with every owner of the partition. Pass it with every write to an external store, and let the store refuse a lower
   * number than it has seen.
   */
  readonly fencingToken: bigint
  /**
   * The lease on the partition. Add its `check` to a transaction, so that only the owner can commit the transaction.
   */
  readonly lease: Lease
  /** The session of the node. */
  readonly zk: ZooKeeper
}

/** Parts of a continuous workload, such as the partitions of a stream. Each part runs on exactly one node. */
export interface PartitionOptions {
  /** The number of partitions, the same on every node. */
  readonly count: number
  /**
   * Called for each partition that this node gets, from 0. The node keeps the partition until the `signal` aborts, even if the
   * function returns earlier. The next owner waits until the function has returned. If it throws, it is called again.
   */
  readonly run: (partition: number, context: PartitionContext) => unknown
}

/** Throws `UsageError` for partitions that can never work. */
export function checkPartitions({ count, run, ...unknown }: PartitionOptions): void {
  for (const name of Object.keys(unknown)) throw new UsageError(`partitions has no option '${name}'`)
  if (!Number.isInteger(count) || count < 1 || count > MAX_PARTITIONS)
    throw new UsageError(`the number of partitions is ${count}; it must be from 1 to ${MAX_PARTITIONS}`)
  if (typeof run !== 'function') throw new UsageError('partitions.run must be a function')
}

/** The znode with the owners must stay far below the limit of the servers. */
const MAX_PARTITIONS = 10_000

/** Creates the partitioner that claims a node's share of the partitions. The caller must call `start`. */
export function partitionerOf(
  zk: ZooKeeper,
  layout: ClusterLayout,
  member: string,
  {
    count,
    run,
    logger,
    tokens,
  }: PartitionOptions & { readonly logger: Logger; readonly tokens: Pick<PartitionTokens, 'take'> },
): Partitioner {
  const partitioner = new Partitioner(zk, layout.partitions, {
    partitions: count,
    member,
    work: async ({ partition, lease, signal }) => {
      const fencingToken = await tokens.take(lease, signal)
      if (fencingToken !== undefined)
        await run(partition, { signal, lease: { ...lease, fencingToken }, fencingToken, zk })
    },
  })
  partitioner.on('failed', ({ partition, error }) => {
    logger.log('error', 'a partition has failed, and starts again', { partition, reason: messageOf(error) })
  })
  partitioner.on('refused', error => {
    logger.log('warn', 'partitions cannot be shared out now', { reason: error.message })
  })
  return partitioner
}

/** Decodes which node each partition is assigned to. Returns an empty list if there are no partitions. */
export function decodeOwners(data: Uint8Array | null): readonly string[] {
  const owners = parseJson(data)
  const isValid = Array.isArray(owners) && owners.every(owner => typeof owner === 'string')
  return isValid ? (owners as readonly string[]) : []
}
