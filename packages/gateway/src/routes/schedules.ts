import { toPlainData, type Schedules } from '@conclave/cluster'
import { z } from 'zod'
import { NewSchedule, Schedule, ScheduleName, ScheduleQuery } from '../contract/schedules.ts'
import { route, type Route } from '../http/route.ts'
import { jobOptionsOf } from './job-options.ts'

/** Operations on schedules. */
export function scheduleRoutes(schedules: Schedules): readonly Route[] {
  const request = { params: ScheduleName }
  return [
    route({
      method: 'GET',
      path: '/schedules',
      summary: 'List the schedules',
      request: { query: ScheduleQuery },
      result: z.array(Schedule),
      handle: async ({ query: { prefix, limit } }) =>
        (await schedules.list({ prefix, limit })).map(each => ({ ...each, input: toPlainData(each.input) })),
    }),
    route({
      method: 'PUT',
      path: '/schedules/{name}',
      summary: 'Create or replace a schedule: a task that runs at the times of a cron expression',
      request: { ...request, body: NewSchedule },
      handle: ({ params: { name }, body: { times, timeZone, task, input, maxMissed, ...options } }) =>
        schedules.set(name, { ...jobOptionsOf(options), times, timeZone, task, input, maxMissed }),
    }),
    route({
      method: 'POST',
      path: '/schedules/{name}/pause',
      summary: 'Pause a schedule',
      request,
      handle: ({ params }) => schedules.pause(params.name),
    }),
    route({
      method: 'POST',
      path: '/schedules/{name}/resume',
      summary: 'Resume a schedule; runs of the pause are not made up for',
      request,
      handle: ({ params }) => schedules.resume(params.name),
    }),
    route({
      method: 'POST',
      path: '/schedules/{name}/run-now',
      summary: 'Start a further run of a schedule at once',
      request,
      result: z.object({
        taskId: z.string().optional().describe('If the schedule has a queue.'),
        jobId: z.string().optional().describe('If it has none.'),
      }),
      handle: ({ params }) => schedules.runNow(params.name),
    }),
    route({
      method: 'DELETE',
      path: '/schedules/{name}',
      summary: 'Remove a schedule; a run that has begun continues',
      request,
      handle: ({ params }) => schedules.remove(params.name),
    }),
  ]
}
