import type { ReplicaDirectory, StoreHealth, StoreProblem } from '@conclave/cluster'
import { count } from '@conclave/host/base/wording'
import { paint, shown, type Shown } from '../../terminal/shown.ts'
import { sizeOf } from '../../terminal/size.ts'

/** Says nothing about a healthy store in which the queues keep nothing. */
export function describeStore(
  store: StoreHealth | undefined,
  directory?: ReplicaDirectory,
): readonly (Shown | string)[] {
  const { location = 'the valueStore of the nodes', contents, problems = [] } = store ?? {}
  if (problems.length === 0 && (contents?.objects ?? 0) === 0) return []
  return [
    `store    ${location}`,
    ...(contents === undefined ? [] : [`  ${describeContents(contents)}`]),
    ...problems
      .map(describeStoreProblem)
      .map(text => shown`  ${paint(directory?.inText(text) ?? text, 'bad')}`),
  ]
}

function describeStoreProblem({ nodeId, reason, refusesToLead }: StoreProblem): string {
  if (refusesToLead) return `node ${nodeId} refuses to lead: ${reason}`
  return `it is slow or down for node ${nodeId}: ${reason}`
}

function describeContents({ tasks, outcomes, objects, bytes }: NonNullable<StoreHealth['contents']>): string {
  return `${count(tasks, 'task')} and ${count(outcomes, 'outcome')} in ${count(objects, 'object')}, ${sizeOf(bytes)}`
}
