import { z } from 'zod'
import { milliseconds, whole } from './quantities.ts'

export const CalledTask = z.object({
  task: z
    .string()
    .describe('The name of the task: a handler, `function`, or `module#function` with `%23` for `#`.'),
})

/** Options of a call, in the query. Numbers arrive as text there. */
export const CallQuery = z.object({
  timeoutMs: milliseconds(1).optional().describe('How long to wait for the answer. Default 30,000.'),
  attempts: whole(1).optional().describe('On how many nodes the call may begin, if they die. Default 3.'),
  durable: z.stringbool().optional().describe('Whether the servers store the call and its result.'),
})
