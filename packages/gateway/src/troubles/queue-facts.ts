import { NoQueueLeaderError, type Queues, type QueueStats } from '@conclave/cluster'
import type { Clock } from '@conclave/core'
import type { Facts } from './facts.ts'
import { Probe } from './probe.ts'

const REST_MS = 2_000
/** A takeover takes less. */
const PATIENCE_MS = 15_000

/** Asks the leader about the queues. While no leader answers, a question stays open, so the first answer comes at once. */
export function probeQueues(
  queues: Queues,
  clock: Clock,
  onAnswer: (stats: readonly QueueStats[]) => void,
): Probe<Facts['queues']> {
  const read = async (): Promise<Facts['queues']> => {
    try {
      const stats = await queues.list({ timeoutMs: PATIENCE_MS })
      onAnswer(stats)
      return stats
    } catch (error) {
      if (error instanceof NoQueueLeaderError) return 'unserved'
      throw error
    }
  }
  return new Probe(clock, readMs => Math.max(0, REST_MS - readMs), read)
}

/** Returns the number of waiting tasks, if it is known. */
export function waitingIn(queues: Facts['queues']): number | undefined {
  return queues === 'unserved' ? undefined : queues?.reduce((sum, { waiting }) => sum + waiting, 0)
}
