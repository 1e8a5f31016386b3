import type { ClusterView, Election } from '@conclave/gateway'
import { createContext, type Context } from 'preact'
import { useContext } from 'preact/hooks'

type ReplicaName = NonNullable<ClusterView['replicaNames']>[string]

/** Finds what people call the process with a node ID or a `host:pid`. A process that is no replica keeps that identifier. */
export interface Names {
  readonly hasReplicas: boolean
  readonly find: (identifier: string) => ReplicaName | undefined
  /** `shop.2 on host-1`. */
  readonly full: (identifier: string) => string
  /** `shop.2`, for places that show the host anyway. */
  readonly short: (identifier: string) => string
}

export function namesOf({ replicaNames = {} }: Pick<ClusterView, 'replicaNames'> = {}): Names {
  const find: Names['find'] = identifier =>
    Object.hasOwn(replicaNames, identifier) ? replicaNames[identifier] : undefined
  return {
    hasReplicas: Object.keys(replicaNames).length > 0,
    find,
    full: identifier => find(identifier)?.name ?? identifier,
    short: identifier => find(identifier)?.shortName ?? identifier,
  }
}

export const NamesContext: Context<Names> = createContext(namesOf())

export function useNames(): Names {
  return useContext(NamesContext)
}

/** Returns the name that a program passes to `cluster.service` or `cluster.election`. */
export function electionName(path: string): string {
  return path.replace(/^\/elections\//, '')
}

/** A token with the scope `figures` gets no id. */
export function candidateName(
  { id, session, host, pid }: NonNullable<Election['leader']>,
  names: Names,
): string {
  return host === undefined ? (id ?? session) : names.full(`${host}:${pid}`)
}

/** Names the replica in a lock's owner. The default owner is `host:pid`, and `conclave lock` appends its program. */
export function ownerName(owner: string, names: Names): string {
  return owner.replace(/^\S+:\d+(?= |$)/, names.full)
}
