// The connections of Apache's election are silent between elections, so a firewall may forget them. The servers then send their
// votes into the void until TCP gives up, after a quarter of an hour.
//
// The server with the higher id owns the connection of a pair. When a caller on its election port names the lower id, it drops that
// connection, and dials again (`QuorumCnxManager.handleConnection`). The launcher's `run-server.sh` does the same for an ensemble.

import { isIPv4 } from 'node:net'
import { nodeClock, nodeNetwork, type Endpoint, type Network } from '@conclave/core'
import { listenHostOf, portOf, type Peer } from './peer-list.ts'

/** The delay before the first renewal. Most elections on sound connections take less time. */
const FIRST_RENEWAL_MS = 900
/**
 * The pause between further renewals. A busy server needs seconds for a handshake, which an earlier renewal
 * would waste.
 */
const RENEW_EVERY_MS = 4_000

/** Decides when a server gets new connections. */
export class RenewalTimer {
  #dueAtMs: number | undefined

  isDue(lacksQuorum: boolean, nowMs: number): boolean {
    this.#dueAtMs = lacksQuorum ? (this.#dueAtMs ?? nowMs + FIRST_RENEWAL_MS) : undefined
    if (this.#dueAtMs === undefined || nowMs < this.#dueAtMs) return false
    this.#dueAtMs = nowMs + RENEW_EVERY_MS
    return true
  }
}

/** Replaces the connections of this hub's server. `network` has the certificate of a server. */
export async function renewElectionLinks(
  network: Network,
  peers: readonly Peer[],
  self: Peer,
): Promise<void> {
  const renew = async (other: Peer): Promise<void> => {
    const [lower, higher] = other.id < self.id ? [other, self] : [self, other]
    await call(network, await electionEndpointOf(higher, self), lower.id)
  }
  // A peer that is down needs no connection, and the supervisor reports that peer.
  await Promise.allSettled(peers.filter(({ id }) => id !== self.id).map(renew))
}

/** Where this hub reaches the election port of a server, which may be its own. */
export async function electionEndpointOf(peer: Peer, self: Peer): Promise<Endpoint> {
  const isOnAllAddresses = peer === self && listenHostOf(self) !== self.host
  const addresses = await nodeNetwork.lookup(isOnAllAddresses ? '127.0.0.1' : peer.host)
  // Java makes the same choice.
  return { host: addresses.find(address => isIPv4(address)) ?? addresses[0]!, port: portOf(peer, 'election') }
}

function call(network: Network, endpoint: Endpoint, id: number): Promise<void> {
  return new Promise(resolve => {
    const connection = network.connect(endpoint)
    const timer = nodeClock.setTimer(RENEW_EVERY_MS, () => connection.destroy(), { unref: true })
    const greeting = Buffer.alloc(8)
    greeting.writeBigInt64BE(BigInt(id))
    connection.start({
      onConnect: () => void connection.write(greeting),
      onData() {},
      onClose() {
        timer.cancel()
        resolve()
      },
    })
  })
}
