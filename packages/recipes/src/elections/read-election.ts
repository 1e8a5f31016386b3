import { NoAuthError, NoNodeError, type ReadOptions, type ZooKeeper } from '@conclave/client'
import { childPath } from '@conclave/protocol'
import { isCandidate, processOf, successorAmong } from '../election-rule.ts'
import { ifReadable } from '../if-readable.ts'
import { isInOffice } from '../observe-election.ts'
import { inOrder } from '../queue/contenders.ts'

/** A candidate, as operators see it. @internal */
export interface CandidateState {
  readonly path: string
  /** `host:pid` if they are known. Otherwise the data if it is a short text, like a Curator participant's id, or else the session. */
  readonly id: string
  /** The session id in hexadecimal. */
  readonly session: string
  readonly host?: string | undefined
  readonly pid?: number | undefined
}

/** An election that has candidates. @internal */
export interface ElectionState {
  readonly path: string
  readonly leader: CandidateState | null
  /** When the leader took office, by the servers' clock. `null` also for Apache Curator, which does not record it. */
  readonly sinceMs: number | null
  readonly next: CandidateState | null
  /** Includes the leader. */
  readonly candidates: number
}

const SHORT_TEXT = /^[^\p{C}\uFFFD]{1,100}$/u

/** Takes four reads for any number of candidates. Returns `undefined` without readable candidates. @internal */
export async function readElection(
  zk: ZooKeeper,
  path: string,
  options: ReadOptions = {},
): Promise<ElectionState | undefined> {
  for (;;) {
    const found = await ifReadable(Promise.all([zk.getChildren(path, options), zk.getData(path, options)]))
    if (found === undefined) return undefined
    const [{ children }, office] = found
    const names = inOrder(children.filter(isCandidate))
    const [first] = names
    if (first === undefined) return undefined
    const hasOffice = isInOffice(office.data, first)
    // A Curator candidate leads without taking office, and only a labelled candidate is certainly ours.
    const leads = hasOffice || processOf(first) === undefined
    const read = async (name: string | undefined): Promise<CandidateState | null> =>
      name === undefined ? null : readCandidate(zk, path, name, options.signal)
    try {
      const [leader, next] = await Promise.all([
        read(leads ? first : undefined),
        read(successorAmong(leads ? names.slice(1) : names)),
      ])
      return { path, leader, sinceMs: hasOffice ? office.stat.mtime : null, next, candidates: names.length }
    } catch (error) {
      if (error instanceof NoAuthError) return undefined
      if (!(error instanceof NoNodeError)) throw error
    }
  }
}

/** Returns those of the elections that have candidates, sorted by path. @internal */
export async function readElections(
  zk: ZooKeeper,
  paths: readonly string[],
  signal?: AbortSignal,
): Promise<ElectionState[]> {
  const states = await Promise.all([...paths].sort().map(path => readElection(zk, path, { signal })))
  return states.filter(state => state !== undefined)
}

async function readCandidate(
  zk: ZooKeeper,
  election: string,
  name: string,
  signal: AbortSignal | undefined,
): Promise<CandidateState> {
  const path = childPath(election, name)
  const { data, stat } = await zk.getData(path, { signal })
  const session = BigInt.asUintN(64, stat.ephemeralOwner).toString(16)
  const process = processOf(name)
  if (process !== undefined) return { path, id: `${process.host}:${process.pid}`, session, ...process }
  const text = String(data ?? '')
  return { path, id: SHORT_TEXT.test(text) ? text : session, session }
}
