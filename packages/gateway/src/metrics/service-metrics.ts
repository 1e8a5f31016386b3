import type { ServiceProblem, ShardSummary } from '@conclave/discovery'
import type { Metric, Sample } from './exposition.ts'
import { gauge, sumBy } from './samples.ts'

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

/** A replica's label is its address, because a pid would start a new series at each restart. */
export function shardMetrics(services: readonly ShardSummary[] = []): readonly Metric[] {
  return [
    gauge(
      'conclave_service_shards',
      'The shards that a replica owns.',
      services.flatMap(({ service, replicas }) =>
        sumBy(replicas, ({ address, shards }) => [{ service, address }, shards]),
      ),
    ),
    gauge(
      'conclave_service_shards_ownerless',
      'The shards that have no owner, or an owner that cannot load them.',
      services.map(({ service, ownerless }) => [{ service }, ownerless]),
    ),
  ]
}
