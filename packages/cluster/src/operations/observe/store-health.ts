import type { NodeReport } from '../../base/members/node-report.ts'

/** What the nodes report about the cluster's store, and about their `valueStore`. @internal */
export interface StoreHealth {
  /** Absent if the nodes have only a `valueStore`. */
  readonly location?: string | undefined
  /** Absent while no leader serves the queues. */
  readonly contents?: NodeReport['stored']
  /** At most one for each node. The problem of the node that leads comes first. */
  readonly problems: readonly StoreProblem[]
}

/** @internal */
export interface StoreProblem {
  readonly nodeId: string
  readonly reason: string
  /** Whether the node sees another store. Otherwise, the store is slow or down for it. */
  readonly refusesToLead: boolean
}

type Report = Pick<NodeReport, 'nodeId' | 'role' | 'isStandIn' | 'store' | 'stored'>

/** The leader reports a slow page sooner. This limit also fits large values and long lists. */
const SLOW_MS = 10_000

/** Returns `undefined` if no node has a store. @internal */
export function storeHealthOf(reports: readonly Report[]): StoreHealth | undefined {
  const users = reports.filter(({ store }) => store !== undefined).sort((a, b) => rankOf(a) - rankOf(b))
  if (users.length === 0) return undefined
  const location = users.find(({ store }) => store?.location !== undefined)?.store?.location
  return {
    location,
    contents: location === undefined ? undefined : users[0]?.stored,
    problems: users.flatMap(problemsOf),
  }
}

/** A leader keeps its role while a stand-in does its work. */
function rankOf({ role, isStandIn }: Report): number {
  return isStandIn === true ? 0 : role === 'leader' ? 1 : 2
}

function problemsOf({ nodeId, store }: Report): StoreProblem[] {
  const { trouble, refusesToLead = false, oldestRequestMs = 0 } = store ?? {}
  const delay = oldestRequestMs > SLOW_MS ? `the store has not answered for ${SLOW_MS / 1_000} s` : undefined
  const reason = trouble ?? delay
  return reason === undefined ? [] : [{ nodeId, reason, refusesToLead }]
}
