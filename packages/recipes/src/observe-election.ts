import { listShared, NoNodeError, type ReadOptions, type ZooKeeper } from '@conclave/client'
import { childPath } from '@conclave/protocol'
import { isKeptPlace } from './election-rule.ts'
import { fencingTokenOf } from './fencing-tokens.ts'
import { follow } from './follow.ts'
import { inOrder } from './queue/contenders.ts'

/** A leader in office. */
export interface Leader {
  /** Its candidate's znode. */
  readonly path: string
  readonly data: Buffer | null
  /** The token of its lease. */
  readonly fencingToken: bigint
}

/** The leader, or a candidate that waits to lead. */
export interface Candidate {
  /** Its znode. `Leadership.handOver` takes this path. */
  readonly path: string
  readonly data: Buffer | null
  readonly isLeader: boolean
}

/**
 * Reports the leaders of an election. It watches only the first candidate, because no later candidate can come before
 * the first. Other candidates therefore wake nobody.
 */
export function observeLeader(
  zk: ZooKeeper,
  electionPath: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<Leader | null> {
  return follow<Leader | null>(zk, signal, {
    read: watch => readLeader(zk, electionPath, { watch, signal }),
    isSame: (before, now) => before?.fencingToken === now?.fencingToken,
  })
}

/** Reports the line of candidates whenever it changes. Each change wakes every observer. */
export function observeCandidates(
  zk: ZooKeeper,
  electionPath: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly Candidate[]> {
  return follow<readonly Candidate[]>(zk, signal, {
    read: watch => readCandidates(zk, electionPath, { watch, signal }),
    isSame: isSameLine,
  })
}

/**
 * Reports the first `count` candidates that wait. Only the end of the leader or of one of these candidates wakes the
 * observer. While fewer wait, each new candidate wakes the observer, too.
 */
export function observeNext(
  zk: ZooKeeper,
  electionPath: string,
  count: number,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly Candidate[]> {
  return follow<readonly Candidate[]>(zk, signal, {
    read: watch => readNext(zk, electionPath, count, { watch, signal }),
    isSame: isSameLine,
  })
}

function isSameLine(before: readonly Candidate[], now: readonly Candidate[]): boolean {
  return (
    before.length === now.length &&
    before.every(({ path, isLeader }, i) => path === now[i]!.path && isLeader === now[i]!.isLeader)
  )
}

/** The present leader. Sets no watch. */
export async function currentLeader(
  zk: ZooKeeper,
  electionPath: string,
  signal: AbortSignal | undefined,
): Promise<Leader | null> {
  for (;;) {
    const leader = await readLeader(zk, electionPath, { signal })
    if (leader !== 'again') return leader
  }
}

/** Whether a candidate has taken office. For this, it writes its name to the znode of the election. @internal */
export function isInOffice(office: Uint8Array | null, name: string): boolean {
  return office !== null && Buffer.from(office).toString() === name
}

/** `again`: a candidate disappeared between the list and the read. */
async function readLeader(
  zk: ZooKeeper,
  electionPath: string,
  options: ReadOptions,
): Promise<Leader | null | 'again'> {
  const { signal } = options
  try {
    const listed = await listShared(zk, electionPath, { signal })
    for (const name of inOrder(listed.children)) {
      const path = childPath(electionPath, name)
      const { data, stat } = await zk.getData(path, options)
      // A persistent znode is not a candidate.
      if (stat.ephemeralOwner === 0n) continue
      const office = await zk.getData(electionPath, options)
      if (!isInOffice(office.data, name)) return null
      return { path, data, fencingToken: await fencingTokenOf(zk, electionPath, office.stat.mzxid) }
    }
    const { children } = await zk.getChildren(electionPath, options)
    return children.every(name => listed.children.includes(name)) ? null : 'again'
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error
    const exists = await zk.exists(electionPath, options)
    return exists === null ? null : 'again'
  }
}

/** `again`: a candidate appeared or disappeared during the read. */
async function readNext(
  zk: ZooKeeper,
  electionPath: string,
  count: number,
  options: ReadOptions,
): Promise<readonly Candidate[] | 'again'> {
  const { signal } = options
  try {
    const listed = await listShared(zk, electionPath, { signal })
    const found: Candidate[] = []
    for (const name of inOrder(listed.children).filter(each => !isKeptPlace(each))) {
      const path = childPath(electionPath, name)
      const { data, stat } = await zk.getData(path, options)
      // A persistent znode is not a candidate. The first candidate leads, or is about to.
      if (stat.ephemeralOwner !== 0n) found.push({ path, data, isLeader: false })
      if (found.length > count) return found.slice(1)
    }
    const { children } = await zk.getChildren(electionPath, options)
    return children.every(name => listed.children.includes(name)) ? found.slice(1) : 'again'
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error
    const exists = await zk.exists(electionPath, options)
    return exists === null ? [] : 'again'
  }
}

/** The candidates in their order: the leader first, and then the waiting candidates. */
export async function readCandidates(
  zk: ZooKeeper,
  electionPath: string,
  options: ReadOptions,
): Promise<readonly Candidate[] | 'again'> {
  const { signal } = options
  try {
    const office = await zk.getData(electionPath, options)
    const { children } = await zk.getChildren(electionPath, options)
    const names = inOrder(children).filter(name => !isKeptPlace(name))
    const found = await Promise.all(
      names.map(async (name, place) => {
        const path = childPath(electionPath, name)
        const { data, stat } = await zk.getData(path, { signal })
        const isLeader = place === 0 && isInOffice(office.data, name)
        return { path, data, isLeader, ephemeralOwner: stat.ephemeralOwner }
      }),
    )
    return found
      .filter(({ ephemeralOwner }) => ephemeralOwner !== 0n)
      .map(({ path, data, isLeader }) => ({ path, data, isLeader }))
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error
    const exists = await zk.exists(electionPath, options)
    return exists === null ? [] : 'again'
  }
}
