import type { ZooKeeper } from '@conclave/client'
import { LeaderElection, type Leader } from '@conclave/recipes'
import type { ClusterLayout } from '../znodes/layout.ts'
import { readPublishedToken, type PublishedToken } from '../znodes/term-tokens.ts'
import { untilFound } from '../znodes/until-answered.ts'
import { candidateOf, type CandidateData } from './candidate-data.ts'

/** The node that leads a cluster. */
export interface LeaderInfo extends Pick<CandidateData, 'nodeId' | 'pid' | 'endpoint'> {
  /** The leader's term. Each new leader has a higher number. */
  readonly fencingToken: bigint
}

/** Yields the present leader, and then each new one, or `null` for none. Their `fencingToken` is the zxid of their election. */
export async function* observeLeader(
  zk: ZooKeeper,
  layout: ClusterLayout,
  signal?: AbortSignal,
): AsyncGenerator<LeaderInfo | null, void, undefined> {
  for await (const leader of new LeaderElection(zk, layout.election).observe({ signal })) yield infoOf(leader)
}

/** Like `observeLeader`, with the tokens that users see. It skips a leader that ends before it has a token. */
export async function* observeLeaderWithToken(
  zk: ZooKeeper,
  layout: ClusterLayout,
  signal?: AbortSignal,
): AsyncGenerator<LeaderInfo | null, void, undefined> {
  for await (const leader of new LeaderElection(zk, layout.election).observe({ signal })) {
    const info =
      leader === null || infoOf(leader) === null ? null : await awaitToken(zk, layout, leader, signal)
    if (info !== undefined) yield info
  }
}

/** Resolves to `undefined` if the leader has gone, or the signal has aborted. */
async function awaitToken(
  zk: ZooKeeper,
  layout: ClusterLayout,
  leader: Leader,
  signal: AbortSignal | undefined,
): Promise<LeaderInfo | undefined> {
  const look = async (watch: () => void): Promise<LeaderInfo | null | undefined> => {
    const [, candidate, published] = await Promise.all([
      zk.exists(layout.leaderToken, { watch }),
      zk.exists(leader.path, { watch }),
      readPublishedToken(zk, layout),
    ])
    return withToken(leader, published) ?? (candidate === null ? null : undefined)
  }
  try {
    return (await untilFound(zk, [layout.leaderToken, leader.path], look, signal)) ?? undefined
  } catch (error) {
    if (signal?.aborted === true || zk.state === 'closed') return undefined
    throw error
  }
}

/** Like `infoOf`, with the token that users see. Returns `null` until the leader has published it. */
export function withToken(
  leader: Pick<Leader, 'data' | 'fencingToken'>,
  published: PublishedToken | undefined,
): LeaderInfo | null {
  return published?.zxid === leader.fencingToken
    ? infoOf({ data: leader.data, fencingToken: published.token })
    : null
}

/** The leader at this moment, like `observeLeader`. */
export async function currentLeader(zk: ZooKeeper, layout: ClusterLayout): Promise<LeaderInfo | null> {
  return infoOf(await new LeaderElection(zk, layout.election).current())
}

/** Returns `null` if there is no leader, or if another program created the candidate. */
export function infoOf(leader: Pick<Leader, 'data' | 'fencingToken'> | null): LeaderInfo | null {
  const candidate = candidateOf(leader?.data ?? null)
  if (leader === null || candidate === undefined) return null
  const { nodeId, pid, endpoint } = candidate
  return { nodeId, pid, endpoint, fencingToken: leader.fencingToken }
}
