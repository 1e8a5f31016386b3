import { orAborted } from '@conclave/core'
import { Elections } from '../contract/elections.ts'
import type { ElectionMonitor } from '../elections/election-monitor.ts'
import { route, type Route } from '../http/route.ts'

/** Operations on the elections among users' programs. */
export function electionRoutes(elections: ElectionMonitor): readonly Route[] {
  return [
    route({
      method: 'GET',
      path: '/elections',
      summary: 'List the elections among your programs, with their leaders, successors and recent failovers',
      result: Elections,
      handle: ({ signal }) => orAborted(elections.list(), signal),
    }),
  ]
}
