// Records know a replica by a node ID, by `host:pid`, or by its number. This directory gives all of these one name.

import { replicaName } from '@conclave/core'
import type { CopyInfo } from '../../fleet/records/agent-record.ts'
import type { ProgramInfo } from '../../fleet/control/programs.ts'
import type { ClusterStatus } from './status.ts'

/** A replica of a program that has a name or runs a command. @internal */
export interface NamedReplica {
  /** `shop.2 on host-1`. During a restart, the old and the new replica share it. */
  readonly name: string
  /** `shop.2`. */
  readonly shortName: string
  readonly program: string | null
  readonly host: string
  readonly copy: CopyInfo
  readonly memoryBytes: number | undefined
}

/** Matches a whole node ID or `host:pid`, without the punctuation after it. */
const WORD = /\w+(?:[-.:]\w+)*/g
/** Matches one host's part of a message up to the replica's number. The words of a failed restart or rollback may come between. */
const NUMBERED_REPLICA =
  /(?:(?<=^|; )on|(?<=\. )On) (\S+), (|the restart has stopped, because the new |the release [^;]*? has failed too: )replica (\d+)\b/g

/** Finds the replicas of a cluster by any of their identifiers. @internal */
export class ReplicaDirectory {
  /** Sorted by program, host and number. The unnamed nodes of task modules are no replicas, so they keep their IDs. */
  readonly replicas: readonly NamedReplica[]
  /** By the ID of each replica and of each of its nodes, by the `host:pid` of its processes, and by the `service/id` of its instances. */
  readonly aliases: ReadonlyMap<string, NamedReplica>

  constructor({ agents, workers }: Pick<ClusterStatus, 'agents' | 'workers'>) {
    this.replicas = agents
      .filter(({ program, runsService }) => program !== undefined || runsService === true)
      .flatMap(({ program = null, host, copies, memoryByPid }) =>
        copies.map(copy => ({
          name: replicaName(program, copy.place, host),
          shortName: replicaName(program, copy.place),
          program,
          host,
          copy,
          memoryBytes: copy.pid === undefined ? undefined : memoryByPid?.[copy.pid],
        })),
      )
      .sort(
        (a, b) =>
          compare(a.program ?? '', b.program ?? '') || compare(a.host, b.host) || a.copy.place - b.copy.place,
      )
    const aliases = new Map<string, NamedReplica>()
    for (const replica of this.replicas) {
      const { name, pid = [], childPids = [], instances = [] } = replica.copy
      for (const alias of [name, ...instances]) aliases.set(alias, replica)
      for (const each of [pid, childPids].flat()) aliases.set(`${replica.host}:${each}`, replica)
    }
    // A worker links its ID to its process. That finds a replica's further nodes.
    for (const { nodeId, host, pid } of workers) {
      const replica = aliases.get(nodeId) ?? aliases.get(`${host}:${pid}`)
      if (replica !== undefined) aliases.set(nodeId, replica).set(`${host}:${pid}`, replica)
    }
    this.aliases = aliases
  }

  /** Returns the identifier itself if it belongs to no replica. */
  nameOf(identifier: string): string {
    return this.aliases.get(identifier)?.name ?? identifier
  }

  /** Returns the replicas that have this name, with or without its host. */
  named(name: string): readonly NamedReplica[] {
    return this.replicas.filter(each => each.name === name || each.shortName === name)
  }

  /** Sorts rows like `replicas`. The rows of other nodes come first, in their present order. */
  inOrder<Row>(rows: readonly Row[], idOf: (row: Row) => string): readonly Row[] {
    const ranks = new Map<NamedReplica | undefined, number>(
      this.replicas.map((replica, rank) => [replica, rank]),
    )
    const rankOf = (row: Row): number => ranks.get(this.aliases.get(idOf(row))) ?? -1
    return rows.toSorted((a, b) => rankOf(a) - rankOf(b))
  }

  /** Replaces the identifiers in a message. The stored messages keep them, because scripts and older releases read those. */
  inText(message: string): string {
    return withReplicaNames(message, alias => this.aliases.get(alias)?.name)
  }
}

/** Replaces each identifier for which `nameOf` has a name. @internal */
export function withReplicaNames(message: string, nameOf: (alias: string) => string | undefined): string {
  return message.replace(WORD, word => {
    const name = nameOf(word)
    // A custom node ID may be a plain word, a number or the host's name, which can mean something else in a sentence.
    return name === undefined || !/[-:]/.test(word) || name.endsWith(` ${word}`) ? word : name
  })
}

/** Names the replicas in a program's `problem` or `lastFailure`, or in the error of a restart. Agents give only their numbers. @internal */
export function withNumberedReplicas(program: string | null, message: string): string {
  return message.replace(
    NUMBERED_REPLICA,
    (_match, host: string, lead: string, place: string) => lead + replicaName(program, Number(place), host),
  )
}

/** Rewrites a program's `problem` for people: it covers all hosts, and names the replicas. @internal */
export function withNamedProblem<Program extends Pick<ProgramInfo, 'name' | 'problem' | 'allProblems'>>(
  program: Program,
): Program {
  const { name, problem, allProblems = problem } = program
  return { ...program, problem: allProblems && withNumberedReplicas(name, allProblems) }
}

/** Orders `host-2` before `host-10`. */
function compare(a: string, b: string): number {
  return a === b ? 0 : a.localeCompare(b, 'en', { numeric: true })
}
