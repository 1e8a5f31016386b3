import { z } from 'zod'

/** The kinds of trouble. Later releases add more. */
export const TroubleKind = z.enum([
  'quorumLost',
  'serversUnreachable',
  'noLeader',
  'serverDown',
  'standIn',
  'deadlock',
  'nodeDead',
  'nodeFrozen',
  'nodeUnreachable',
  'nodeSick',
  'nodeUnhealthy',
  'loadError',
  'mixedCode',
  'version',
  'damage',
  'storeUnavailable',
  'storeForeign',
  'queuesUnserved',
  'queueFull',
  'queueStalled',
  'jobStalled',
  'deadLetters',
  'tasksFailed',
  'hubUnhealthy',
  'noSpareHub',
  'programFailing',
  'serviceLeaderless',
  'serviceUnreachable',
  'tokensFell',
  'shardsOwnerless',
  'mostlyFailing',
  'programUnready',
  'programDrained',
  'programUnreachable',
  'workersDrained',
  'singleCopies',
  'backlogFull',
])
export type TroubleKind = z.infer<typeof TroubleKind>

/** Something that needs an operator's attention. */
export const Trouble = z
  .object({
    kind: TroubleKind.describe('Later releases add kinds.'),
    severity: z
      .enum(['critical', 'warning'])
      .describe(
        '`critical`: the whole cluster starts no tasks, a failing program has no ready replica, or a service has no leader.',
      ),
    title: z.string().describe('What is wrong, for people.'),
    detail: z.string().describe('The cause or the consequence, for people.'),
    remedy: z.string().optional().describe('What to do about the first case, for people.'),
    withNames: z
      .object({ title: z.string(), detail: z.string() })
      .optional()
      .describe(
        'The same texts with the names of replicas instead of their IDs. Absent if they mention no replica.',
      ),
    count: z.int().min(1).describe('How many things are affected. The texts may name only the first.'),
    view: z.string().describe('The view of the dashboard that shows more.'),
    subject: z.string().optional().describe('The first affected node, job or queue.'),
  })
  .meta({ id: 'Trouble' })
export type Trouble = z.infer<typeof Trouble>
