import { NoQueueLeaderError, type ProblemFacts, type Queues, type QueueStats } from '@conclave/cluster'
import type { Clock } from '@conclave/core'
import { Probe } from './probe.ts'

const REST_MS = 2_000
/** A takeover takes less. */
const PATIENCE_MS = 15_000

/** Asks the leader about the queues. While no leader answers, a question stays open, so the first answer comes at once. */
export function probeQueues(
  queues: Queues,
  clock: Clock,
  onAnswer: (stats: readonly QueueStats[]) => void,
): Probe<ProblemFacts['queues']> {
  const read = async (): Promise<ProblemFacts['queues']> => {
    try {
      const stats = await queues.list({ timeoutMs: PATIENCE_MS })
      onAnswer(stats)
      return stats
    } catch (error) {
      if (error instanceof NoQueueLeaderError) return null
      throw error
    }
  }
  return new Probe(clock, readMs => Math.max(0, REST_MS - readMs), read)
}

/** Returns the number of waiting tasks, if it is known. */
export function waitingIn(queues: ProblemFacts['queues']): number | undefined {
  return queues?.reduce((sum, { waiting }) => sum + waiting, 0)
}
