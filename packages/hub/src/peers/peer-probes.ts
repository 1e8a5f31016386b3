// What a machine can learn about its peers before it runs a server, and what that means for an installation.

import { portOf, type Peer } from './peer-list.ts'
import type { PeerAnswer, PeerTalk } from './peer-talk.ts'
import { knock, type KnockResult } from './port-tests.ts'

const PEER_PORTS = ['state', 'quorum', 'election', 'node'] as const

export interface PeerProbe extends PeerAnswer {
  readonly peer: Peer
  readonly ports: Readonly<Record<'applications' | (typeof PEER_PORTS)[number], KnockResult>>
}

/** What an installation is about to do. @internal */
export interface Intent {
  /** Whether the shared secret comes from a join token. Otherwise `hub init` has made it. */
  readonly hasToken: boolean
  readonly hasBackup: boolean
}

export function probePeers(talk: PeerTalk): Promise<PeerProbe[]> {
  const probe = async (peer: Peer): Promise<PeerProbe> => {
    const at = (use: (typeof PEER_PORTS)[number]): Promise<KnockResult> =>
      knock({ host: peer.host, port: portOf(peer, use) })
    // The question comes first, so that a hub which reports that it serves has opened all its ports.
    const answer = await talk.ask(peer)
    const [applications, state, quorum, election, node] = await Promise.all([
      knock(peer),
      at('state'),
      at('quorum'),
      at('election'),
      at('node'),
    ])
    return { ...answer, peer, ports: { applications, state, quorum, election, node } }
  }
  return Promise.all(talk.others.map(probe))
}

/** Names the ports that a firewall blocks on a machine that is up. A refusal counts only if the hub there serves. */
export function describeBlockedPorts(probes: readonly PeerProbe[]): string | undefined {
  for (const probe of probes.filter(each => !isSilent(each))) {
    const { peer, ports, report } = probe
    const blocked = PEER_PORTS.filter(
      use => ports[use] === 'silent' || (ports[use] === 'refused' && report?.state === 'serving'),
    ).map(use => portOf(peer, use))
    if (blocked.length > 0)
      return `a firewall blocks port${blocked.length > 1 ? 's' : ''} ${blocked.join(', ')} of ${peer.host}: ${openPortsOf(peer)}`
  }
  return undefined
}

/** Returns why this machine must not install its hub beside these peers. */
export function judgeProbes(
  probes: readonly PeerProbe[],
  { hasToken, hasBackup }: Intent,
): string | undefined {
  const hasAnswer = probes.some(({ seen }) => seen.problem === undefined)
  for (const { peer, seen } of probes) {
    if (seen.refusal !== undefined) return seen.refusal.message
    if (seen.problem !== undefined && seen.isMismatch && !hasAnswer)
      return hasToken
        ? `the token belongs to another cluster, because the hub on ${peer.host} ${seen.problem}: 'conclave hub token' there prints the right token`
        : `${peer.host} already runs a hub of an existing cluster: get its token with 'conclave hub token' there, and run 'conclave hub join --systemd' here`
    if (seen.problem === undefined && seen.data !== 'none' && hasBackup)
      return `--restore needs three empty hubs, but ${peer.host} has data: leave out --restore to copy that data`
  }
  const blocked = describeBlockedPorts(probes)
  if (blocked !== undefined || hasAnswer || !hasToken || hasBackup) return blocked
  // Machines that refuse every port run no hub yet, as before a restore. Any other machine should have answered.
  const mute = probes.find(
    each => isSilent(each) || (each.ports.applications === 'open' && each.ports.state === 'refused'),
  )
  return (
    mute &&
    `${mute.peer.host} does not answer on port ${portOf(mute.peer, 'state')}: check that its hub runs, and ${openPortsOf(mute.peer)}`
  )
}

export function openPortsOf(peer: Peer): string {
  return `open ports ${portOf(peer, 'state')} to ${portOf(peer, 'node')} between the three machines`
}

function isSilent({ ports }: PeerProbe): boolean {
  return Object.values(ports).every(result => result === 'silent')
}
