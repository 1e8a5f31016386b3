import { HubCheck } from '../contract/hubs.ts'
import type { ClusterView } from '../contract/view.ts'
import type { Metric, Sample } from './exposition.ts'
import { gauge } from './samples.ts'

export function hubMetrics(hubs: ClusterView['hubs']): readonly Metric[] {
  const { members = [], survivesLoss } = hubs ?? {}
  return [
    gauge(
      'conclave_hub_serving',
      'Whether the hub serves applications.',
      members.map(({ name, state }) => [{ hub: name }, Number(state === 'serving' || state === 'unknown')]),
    ),
    gauge(
      'conclave_hub_problems',
      'The problems of the hub, by the check that has found them.',
      members.flatMap(({ name, problems }) =>
        [...new Set([...HubCheck.options, ...problems.map(({ check }) => check)])].map((check): Sample => [
          { hub: name, check },
          problems.filter(problem => problem.check === check).length,
        ]),
      ),
    ),
    gauge(
      'conclave_hubs_survive_loss',
      'Whether the cluster would go on after the loss of any one more machine.',
      survivesLoss === undefined ? [] : [[{}, Number(survivesLoss)]],
    ),
  ]
}
