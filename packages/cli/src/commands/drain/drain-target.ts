import type { ClusterStatus, NamedReplica, ReplicaDirectory } from '@conclave/cluster'
import { UsageError } from '@conclave/core'
import { listNodes } from '../../terminal/describe-code.ts'
import { messagesUseNames } from '../../terminal/describe-replica.ts'

/** What `drain` acts on. */
export interface DrainTarget {
  /** A node ID, a replica's ID or a host name. The cluster stores it. */
  readonly id: string
  /** Set if the user has given a replica's name. */
  readonly replica?: NamedReplica | undefined
}

type Members = Pick<ClusterStatus, 'leader' | 'workers' | 'agents' | 'drained'>

/** Joins a replica's name that was typed without quotes. Throws `UsageError` for several names. */
export function joinName(words: readonly string[]): string {
  const name = words.join(' ')
  if (words.length === 1 || /^(?:\S+\.\d+|replica \d+)(?: on \S+)?$/.test(name)) return name
  throw new UsageError(`drain takes one name, such as host-1 or shop.2 on host-1, not '${name}'`)
}

/** An ID or a host wins over a replica's name. Throws `UsageError` for an unknown name, so that a typo does not look like success. */
export function targetToDrain(
  name: string,
  { leader, workers, agents }: Members,
  directory: ReplicaDirectory,
  usesNames: boolean = messagesUseNames(),
): DrainTarget {
  const ids = workers.map(({ nodeId }) => nodeId)
  ids.push(...agents.flatMap(({ copies }) => copies.map(copy => copy.name)))
  if (leader !== null) ids.push(leader.nodeId)
  const hosts = [...workers, ...agents].map(({ host }) => host)
  if (ids.includes(name) || hosts.includes(name)) return { id: name }
  const target = onlyOne(name, directory.named(name))
  if (target !== undefined) return target
  const listed = usesNames ? directory.inOrder(ids, id => id).map(id => directory.nameOf(id)) : ids
  const known = [...new Set([...hosts, ...listed])].join(', ') || 'none'
  throw new UsageError(`there is no node, replica or host ${name} in this cluster; there are: ${known}`)
}

/** Only drained replicas count, so a name without a host is enough if one replica of that name is drained. Throws `UsageError`. */
export function targetToUndrain(
  name: string,
  { drained }: Members,
  directory: ReplicaDirectory,
): DrainTarget {
  const isDrained = (id: string): boolean => drained.some(each => each.name === id)
  if (isDrained(name)) return { id: name }
  return (
    onlyOne(
      name,
      directory.named(name).filter(({ copy }) => isDrained(copy.name)),
    ) ?? { id: name }
  )
}

/** Says why `--undo` has changed nothing, and which name it needs instead. */
export function describeNoUndo(
  name: string,
  { drained }: Members,
  directory: ReplicaDirectory,
  usesNames: boolean = messagesUseNames(),
): string {
  const ids = drained.map(each => each.name)
  const host = directory.named(name).find(replica => ids.includes(replica.host))?.host
  if (host !== undefined)
    return `Nothing has changed: the whole host of ${name} is drained, so pass ${host} instead.`
  const unchanged = `Nothing has changed: ${name} was not drained.`
  if (!usesNames || ids.length === 0) return unchanged
  return `${unchanged} These are drained: ${listNodes(ids.map(id => directory.nameOf(id)))}.`
}

/** During a restart, the old and the new replica share an ID unless they are nodes. */
function onlyOne(name: string, replicas: readonly NamedReplica[]): DrainTarget | undefined {
  const [replica] = replicas
  const choices = [...new Set(replicas.map(({ copy, host }) => `${copy.name} (on ${host})`))]
  if (choices.length > 1)
    throw new UsageError(
      `${choices.length} replicas have the name ${name}, so give one of their IDs: ${listNodes(choices)}`,
    )
  return replica && { id: replica.copy.name, replica }
}
