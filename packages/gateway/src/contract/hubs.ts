import { z } from 'zod'

export const HubCheck = z.enum(['quorum', 'leader', 'store', 'disk', 'memory', 'clock', 'peer', 'identity'])

export const HubsHealth = z
  .object({
    members: z
      .array(
        z.object({
          name: z.string(),
          state: z
            .enum(['starting', 'serving', 'away', 'silent', 'unknown'])
            .describe(
              '`away`: it sends applications to the other hubs. `silent`: it does not answer. `unknown`: it has not reported its health yet.',
            ),
          problems: z
            .array(
              z.object({
                check: HubCheck.describe('Later releases add kinds.'),
                cause: z.string(),
                remedy: z.string(),
              }),
            )
            .readonly(),
        }),
      )
      .readonly(),
    survivesLoss: z
      .boolean()
      .optional()
      .describe(
        'Whether the cluster would go on after the loss of any one more machine. Absent if the hubs do not run the servers.',
      ),
  })
  .describe('The health of the hubs. Absent without a hub.')
