import type { Cluster, QueueFailure } from '@conclave/cluster'
import type { Clock, Timer } from '@conclave/core'
import { z } from 'zod'
import { QueueFailureDetails } from '../contract/task-search.ts'
import { EVENT_HEADERS, EventStream, PING_MS } from '../http/event-stream.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'

const MAX_FOLLOWERS = 100
/** Without a leader, the stream opens after this time, and begins when a leader serves the queues. */
const OPEN_MS = 1_000

/** The failed attempts of queued tasks, as server-sent events. */
export function queueFailureRoutes(cluster: Cluster, clock: Clock): readonly Route[] {
  let followers = 0
  return [
    route({
      method: 'GET',
      path: '/queue-failures',
      summary: 'Follow the failed attempts of queued tasks as server-sent events named `failure`',
      request: { query: z.object({ queue: z.string().optional().describe('Default: all queues.') }) },
      result: QueueFailureDetails,
      returns: 'text/event-stream',
      async handle({ query: { queue }, signal }) {
        if (followers >= MAX_FOLLOWERS) throw new HttpError(503, 'too many clients follow the failures')
        const failures = (queue === undefined ? cluster.queues : cluster.queue(queue)).failures({ signal })
        const events = new EventStream()
        const stream = events.open([])
        followers++
        void forward(failures, events, clock).then(() => followers--)
        // The leader answers in order. So after this answer, it reports each failure.
        await cluster.queues.list({ timeoutMs: OPEN_MS, signal }).catch(() => {})
        return new Response(stream, { headers: EVENT_HEADERS })
      },
    }),
  ]
}

/** Never rejects. The stream ends with the failures, and clients of server-sent events connect again. */
async function forward(
  failures: AsyncIterableIterator<QueueFailure>,
  events: EventStream,
  clock: Clock,
): Promise<void> {
  let pinging: Timer | undefined
  const ping = (): void => {
    pinging = clock.setTimer(PING_MS, ping, { unref: true })
    events.ping()
    if (events.clients === 0) void failures.return?.()
  }
  ping()
  const publish = async (): Promise<void> => {
    for await (const failure of failures) events.publish('failure', failure)
  }
  await publish().catch(() => {})
  pinging?.cancel()
  events.close()
}
