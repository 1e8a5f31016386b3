import { CONCLAVE_VERSION, isEarlierRelease, sleep, type Network } from '@conclave/core'
import { LeaderElection } from '@conclave/recipes'
import { probe } from '../base/link/probe.ts'
import { ClusterNetwork, type ClusterNetworkOptions } from '../base/secret/cluster-network.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import { candidateOf, refusalOfNode, type Candidate } from '../base/members/candidate-data.ts'
import { Candidates } from '../base/members/candidates.ts'

/** How long a silent candidate may take to leave the election. The session of a dead node expires sooner. */
export const SILENT_NODE_TIMEOUT_MS = 60_000
const PROBE_INTERVAL_MS = 500

/**
 * Throws `OLD_RELEASE` if a node of too old a release runs in the cluster. Call it before the first write. A dead node's
 * candidate does not count, because it stays until its session expires, even across a restart of the servers.
 */
export async function refuseOldNodes(source: ClusterNetworkOptions): Promise<void> {
  const { zk, layout } = source
  // The operation that needs the cluster reports these errors.
  const unreadable = ignoring('NO_NODE', 'NO_AUTH')
  const leader = await new LeaderElection(zk, layout.election).current().catch(unreadable)
  const release = candidateOf(leader?.data ?? null)?.release
  // The upgrade is past this check once this release leads. `Candidacy` expels an old node that joins later.
  if (release !== undefined && !isEarlierRelease(release, CONCLAVE_VERSION)) return
  const candidates = (await new Candidates(zk, layout).read().catch(unreadable)) ?? []
  // The process must not keep these keys, because `ensureCluster` may still replace the secret.
  const network = new ClusterNetwork(source)
  try {
    for (const { path, node } of candidates) {
      const refusal = node && refusalOfNode(node)
      const links = refusal && (await network.open().catch(unreadable))
      if (links !== undefined && (await isRunning({ ...source, links }, path, node!))) throw refusal!
    }
  } finally {
    await network.close()
  }
}

async function isRunning(
  { zk, logger, platform: { clock }, links }: ClusterNetworkOptions & { readonly links: Network },
  path: string,
  node: Candidate,
): Promise<boolean> {
  const deadlineMs = clock.nowMs() + SILENT_NODE_TIMEOUT_MS
  for (let isFirst = true; (await zk.exists(path)) !== null; isFirst = false) {
    const answer = await probe({ network: links, clock }, node.endpoint)
    if (answer.type === 'node') return answer.incarnation === node.incarnation
    if (answer.type === 'refused') return false
    if (clock.nowMs() >= deadlineMs) return true
    if (isFirst)
      logger.log(
        'warn',
        `node ${node.nodeId} does not answer, so this process waits until its session ends`,
        {
          reason: refusalOfNode(node)!.message,
        },
      )
    await sleep(clock, PROBE_INTERVAL_MS)
  }
  return false
}
