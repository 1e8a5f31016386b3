import { LeaderElection } from '@conclave/recipes'
import { cannotReach } from '../../base/link/service-link.ts'
import { candidateOf } from '../../base/members/candidate-data.ts'
import { decodeLosses } from '../../base/znodes/damage.ts'
import { within } from '../../base/znodes/within.ts'
import type { QueueSource } from './leader-connection.ts'
import type { LeaderState } from './queue-route.ts'

/** Short, because the caller has already timed out, and the servers may be unreachable too. */
const READ_MS = 1_000

/** Returns why this process has no link for queues although a node leads. Never rejects. */
export async function whyUnserved(
  { zk, layout, platform }: QueueSource,
  connection: LeaderState | undefined,
): Promise<string | undefined> {
  if (connection?.isOpen !== false) return undefined
  const [leader, damage] = await within(platform.clock, 'the leader', { timeoutMs: READ_MS }, () =>
    Promise.all([
      new LeaderElection(zk, layout.election).current().then(current => candidateOf(current?.data ?? null)),
      zk.getData(layout.damage).catch(() => undefined),
    ]),
  ).catch(() => [])
  const cause = decodeLosses(damage?.data ?? null).find(({ stops }) => stops === 'all')
  if (cause !== undefined)
    return `the queues wait for 'conclave repair', because ${cause.path} ${cause.problem}`
  const failure = connection.failure
  if (leader === undefined) return undefined
  if (failure?.nodeId === leader.nodeId)
    return cannotReach(`the leader ${failure.nodeId}`, failure.endpoint, failure.reason)
  return undefined
}
