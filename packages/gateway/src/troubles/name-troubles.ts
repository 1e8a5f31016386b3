import { withNamedProblem, withReplicaNames } from '@conclave/cluster'
import type { Trouble } from '../contract/troubles.ts'
import { applicationTroubles } from './application-troubles.ts'
import type { Facts } from './facts.ts'

/** Adds the texts that call replicas by their names. `title` and `detail` keep the IDs, because clients may read those. */
export function nameTroubles(troubles: readonly Trouble[], facts: Facts): Trouble[] {
  const { replicaNames = {} } = facts
  const inText = (text: string): string =>
    withReplicaNames(text, alias =>
      Object.hasOwn(replicaNames, alias) ? replicaNames[alias]!.name : undefined,
    )
  const programs = facts.programs?.map(withNamedProblem)
  const ofPrograms = [applicationTroubles({ ...facts, programs }) ?? []].flat()
  return troubles.map(trouble => {
    const source = ofPrograms.find(({ kind }) => kind === trouble.kind) ?? trouble
    const [title, detail] = [inText(source.title), inText(source.detail)]
    return title === trouble.title && detail === trouble.detail
      ? trouble
      : { ...trouble, withNames: { title, detail } }
  })
}
