import type { HubHealth, HubsHealth } from '@conclave/cluster'
import type { Facts, HealthReport, PeerFacts, ToldProblem } from './facts.ts'

/** Joins the report of this hub with those of its peers, and decides whether the cluster would survive one more loss. */
export function viewOf({ name, kind, peers, node }: Facts, own: HealthReport): HubsHealth {
  const unheard = peers.filter(({ report }) => report === undefined)
  // A hub that tells nothing has the problems that this hub finds with it. The third hub would only repeat them.
  const told = ({ problems }: HealthReport): ToldProblem[] =>
    problems.filter(({ about }) => !unheard.some(peer => peer.name === about))
  const memberOf = (peer: PeerFacts): Omit<HubHealth, 'problems'> & Pick<HealthReport, 'problems'> => ({
    name: peer.name,
    state: peer.report?.state ?? (peer.failure === undefined ? 'unknown' : 'silent'),
    problems: [
      ...failureOf(peer),
      ...(peer.report ? told(peer.report) : own.problems.filter(({ about }) => about === peer.name)),
    ],
  })
  const members = [{ name, state: own.state, problems: told(own) }, ...peers.map(memberOf)]
  const areAllFit =
    members.every(
      ({ state, problems }) => ['serving', 'unknown'].includes(state) && !problems.some(each => each.isRisk),
    ) && unheard.every(({ nodeId }) => node?.candidates.includes(nodeId))
  const reports = [own, ...peers.map(({ report }) => report)]
  const hasDoubts =
    reports.some(report => report?.doubtsCopies || report?.doubtsServer) ||
    peers.some(({ isUntested }) => isUntested)
  return {
    members: members
      .map(member => ({
        ...member,
        problems: member.problems.map(({ check, cause, remedy }) => ({ check, cause, remedy })),
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    ...(kind !== 'guest' && { survivesLoss: peers.length === 2 && areAllFit && !hasDoubts }),
  }
}

function failureOf({ lastFailure }: PeerFacts): ToldProblem[] {
  if (lastFailure === undefined) return []
  const { cause, remedy } = lastFailure
  return [{ check: 'peer', cause: `the hub has exited with an error: ${cause}`, remedy, isRisk: true }]
}
