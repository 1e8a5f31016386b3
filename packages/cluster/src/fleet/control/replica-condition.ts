import type { CopyInfo } from '../records/agent-record.ts'

/** @internal */
export type ReplicaCondition = CopyInfo['state'] | 'unready' | 'trial'

/** Returns the state that views show. Agents store `unready` and `trial` as `up`, because 0.10.0 drops unknown states. @internal */
export function replicaConditionOf({
  state,
  problem,
  isOnTrial,
}: Pick<CopyInfo, 'state' | 'problem' | 'isOnTrial'>): ReplicaCondition {
  if (state !== 'up') return state
  if (isOnTrial === true) return 'trial'
  return problem === undefined ? 'up' : 'unready'
}
