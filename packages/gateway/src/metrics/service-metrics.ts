import type { ServiceProblem } from '@conclave/discovery'
import type { Metric, Sample } from './exposition.ts'
import { gauge } from './samples.ts'

/** Each problem has a series only while it lasts. `readServiceProblems` bounds their number. */
export function serviceMetrics(problems: readonly ServiceProblem[] = []): readonly Metric[] {
  const each = (wanted: ServiceProblem['kind']): Sample[] =>
    problems
      .filter(({ kind }) => kind === wanted)
      .map(({ service, address }) => [{ service, ...(address !== undefined && { address }) }, 1])
  return [
    gauge(
      'conclave_service_leaderless',
      '1 while lead has rejected, and no candidate is left.',
      each('noLeader'),
    ),
    gauge(
      'conclave_service_unreachable',
      '1 while calls cannot connect to a listed address.',
      each('unreachable'),
    ),
  ]
}
