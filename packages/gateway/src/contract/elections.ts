import { z } from 'zod'

const Count = z.int().min(0)

const ElectionCandidate = z
  .object({
    path: z.string().describe("The candidate's znode."),
    id: z
      .string()
      .describe(
        "`host:pid` if known. Otherwise the candidate's data if that is a short text, or else its session.",
      ),
    session: z.string().describe('The session id in hexadecimal.'),
    host: z.string().optional().describe('Only for candidates of `cluster.election` and `cluster.service`.'),
    pid: Count.optional(),
  })
  .meta({ id: 'ElectionCandidate' })

/** An election among the user's programs. */
export const Election = z
  .object({
    path: z.string(),
    leader: ElectionCandidate.nullable(),
    sinceMs: z
      .number()
      .nullable()
      .describe(
        "When the leader took office, by the servers' clock, in milliseconds since the epoch. Apache Curator does not record it.",
      ),
    next: ElectionCandidate.nullable().describe('The candidate that leads next.'),
    candidates: Count.describe('Includes the leader.'),
    leaderChanges: Count.describe('How many changes of leader this gateway has seen.'),
    terms: z
      .array(
        z.object({
          id: z.string().describe("The leader's id."),
          fromMs: z.number().describe('In milliseconds since the epoch.'),
          toMs: z.number().nullable().describe('`null` while the term lasts.'),
          tookOverInMs: z
            .number()
            .nullable()
            .describe(
              "The time from the removal of the previous leader's znode. It excludes a session timeout.",
            ),
        }),
      )
      .describe('At most 20 leaders of the last 10 minutes, the oldest first.'),
  })
  .meta({ id: 'Election' })
export type Election = z.infer<typeof Election>

export const Elections = z
  .object({
    elections: z
      .array(Election)
      .describe('By path. An election stays for 10 minutes after its last candidate.'),
    hasMore: z.boolean().describe('Whether there are more than the 100 listed elections.'),
  })
  .meta({ id: 'Elections' })
