import { z } from 'zod'

/** A worker from which the leader does not hear. It may be dead, frozen or cut off. */
export const Absence = z.object({
  workerId: z.string().describe('The id of the node.'),
  sinceMs: z.number().describe('When the leader last heard from the worker, in milliseconds since 1970.'),
  movesAtMs: z
    .number()
    .optional()
    .describe(
      'About when the work goes to other workers, unless the worker returns. ' +
        'Absent if the worker has no work, or if the work moves as soon as another worker can run it.',
    ),
})
export type Absence = z.infer<typeof Absence>

/** An operator's statement that the process of an absent worker has ended. */
export const DeathDeclaration = z.strictObject({
  confirm: z
    .literal(
      true,
      'must be true: if the process of the worker still runs, its exclusive tasks run twice at once',
    )
    .describe(
      'Confirms that the process has ended. If it still runs, its exclusive tasks run twice at once.',
    ),
})
