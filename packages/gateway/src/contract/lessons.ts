import { z } from 'zod'

const Count = z.int().min(0)

/** The measured effects of a leader's death. */
export const LeaderEnd = z.object({
  notified: Count.describe('Candidates that a watch has woken.'),
  requests: Count.describe('Requests that the candidates then sent.'),
  names: Count.describe('Names of candidates in the replies.'),
  newLeaderAfterMs: z.number().nullable(),
  quietAfterMs: z.number().nullable().describe('When the last request was answered.'),
})
export type LeaderEnd = z.infer<typeof LeaderEnd>

/** One of the two elections. */
export const ElectionView = z.object({
  candidates: Count.describe('The candidates in the election, the leader included.'),
  isQuiet: z.boolean().describe('Whether there is a leader, and all others wait.'),
  lastEnd: LeaderEnd.nullable(),
})
export type ElectionView = z.infer<typeof ElectionView>

/** Two elections with the same number of candidates, keyed by what each candidate watches. */
export const HerdView = z
  .object({
    all: ElectionView.describe('Each candidate watches the list of candidates.'),
    predecessor: ElectionView.describe('Each candidate watches the one before it.'),
  })
  .meta({ id: 'HerdView' })
export type HerdView = z.infer<typeof HerdView>

export const HerdOptions = z.object({
  candidates: z.int().min(3).max(1_000).describe('How many candidates each election has.'),
})
export type HerdOptions = z.infer<typeof HerdOptions>

/** A small cluster that runs a job with one way to distribute its tasks. */
export const WayView = z.object({
  distribution: z.enum(['static', 'fixed-leader', 'elected']),
  state: z
    .enum(['starting', 'running', 'finished', 'failed'])
    .describe('`failed`: the job has stopped before all of its tasks had ended.'),
  nodes: z.array(
    z.object({
      state: z.enum(['starting', 'leader', 'worker', 'dead']),
      isReplacement: z.boolean().describe('Whether another node was here before.'),
    }),
  ),
  tasks: z.array(z.enum(['pending', 'succeeded', 'failed'])),
})
export type WayView = z.infer<typeof WayView>

/** The same job with three ways to distribute its tasks. */
export const DistributionView = z.object({ ways: z.array(WayView) }).meta({ id: 'DistributionView' })
export type DistributionView = z.infer<typeof DistributionView>
