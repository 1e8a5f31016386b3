import type { Election } from '../contract/elections.ts'
import type { Metric, Sample } from './exposition.ts'
import { counter, gauge } from './samples.ts'

/** A token with the scope `figures` reads the metrics, and may not see the data that an id can quote. */
function idWithoutData({ id, host, session }: NonNullable<Election['leader']>): string {
  return host === undefined ? session : id
}

export function electionMetrics(elections: readonly Election[] = []): readonly Metric[] {
  const each = (valueOf: (election: Election) => number | null): Sample[] =>
    elections.flatMap((election): Sample[] => {
      const value = valueOf(election)
      return value === null ? [] : [[{ election: election.path }, value]]
    })
  const roles = elections.flatMap(election =>
    (['leader', 'next'] as const).flatMap((role): Sample[] => {
      const candidate = election[role]
      return candidate === null
        ? []
        : [[{ election: election.path, role, candidate: idWithoutData(candidate) }, 1]]
    }),
  )
  return [
    gauge(
      'conclave_election_has_leader',
      'Whether the election has a leader.',
      each(({ leader }) => Number(leader !== null)),
    ),
    gauge(
      'conclave_election_candidates',
      'Candidates, including the leader.',
      each(({ candidates }) => candidates),
    ),
    gauge(
      'conclave_election_role',
      'Names the leader and the next candidate, by host and pid or by session.',
      roles,
    ),
    gauge(
      'conclave_election_leader_start_time_seconds',
      'When the leader took office, since the epoch.',
      each(({ sinceMs }) => sinceMs && sinceMs / 1_000),
    ),
    counter(
      'conclave_election_leader_changes_total',
      'Changes of leader that this gateway has seen.',
      each(({ leaderChanges }) => leaderChanges),
    ),
  ]
}
