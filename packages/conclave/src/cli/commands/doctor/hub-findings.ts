import type { HubProblem, HubsHealth } from '@conclave/cluster'
import type { Finding } from './finding.ts'

const CHECKS: Readonly<Partial<Record<HubProblem['check'], Finding['check']>>> = {
  quorum: 'quorum',
  leader: 'reachability',
  peer: 'reachability',
  store: 'store',
  disk: 'disk',
  clock: 'clock',
}

/**
 * Turns the problems that the hubs report into findings. A single hub is a choice, so its lack of a spare is
 * no finding.
 */
export function hubFindings(cluster: string, hubs: HubsHealth | undefined): readonly Finding[] {
  const { members = [], survivesLoss } = hubs ?? {}
  const findings = members.flatMap(({ name, problems }) =>
    problems.map(({ check, cause, remedy }): Finding => ({
      check: CHECKS[check] ?? 'hub',
      where: name,
      problem: sentence(cause),
      advice: sentence(remedy),
    })),
  )
  if (survivesLoss !== false || members.length === 1) return findings
  const unfit = members
    .filter(({ state }) => state !== 'serving' && state !== 'unknown')
    .map(({ name }) => name)
  const detail = unfit.length === 0 ? '' : ` Out of service: ${unfit.join(', ')}.`
  return [
    ...findings,
    {
      check: 'quorum',
      where: `the hubs of cluster ${cluster}`,
      problem: `The cluster may not survive the loss of one more machine.${detail}`,
      advice: 'Stop no other hub until all three serve without a problem.',
    },
  ]
}

function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`
}
