import { isIPv6 } from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import { formatEndpoint, isLoopback, nodeNetwork, parseList, UsageError, type Endpoint } from '@conclave/core'
import type { EnsembleServer } from '@conclave/launcher'

/** Hubs with peers share this secret. @internal */
export const SECRET_VARIABLE = 'CONCLAVE_HUB_SECRET'

/** The distances of a hub's further ports from the port of applications. Only `client` stays on loopback. */
const OFFSETS = { state: 10, quorum: 11, election: 12, node: 13, client: 14 } as const
const PEER = /^(?:\[([\da-f:.]+)\]|([a-z\d][\w.-]*))(?::(\d{1,5}))?$/

/** A hub, with the port of its applications. @internal */
export interface Peer extends Endpoint {
  /** Its place among the sorted names, from 1. So the order of the list does not matter. */
  readonly id: number
  readonly name: string
}

/** Throws `UsageError`. @internal */
export function parsePeers(text: string, defaultPort: number): readonly Peer[] {
  const endpoints = parseList(text).map(entry => {
    const [, address, host = address, port = defaultPort] = PEER.exec(entry.toLowerCase()) ?? []
    if (host !== undefined && Number(port) >= 1 && Number(port) + OFFSETS.client <= 65_535)
      return { host, port: Number(port) }
    throw new UsageError(
      `'${entry}' in --peers must be HOST or HOST:PORT, with a port from 1 to ${65_535 - OFFSETS.client}`,
    )
  })
  if (endpoints.length !== 3)
    throw new UsageError('--peers needs exactly three hubs, including this one, as in hub1,hub2,hub3')
  for (const a of endpoints)
    if (endpoints.some(b => a !== b && a.host === b.host && Math.abs(a.port - b.port) <= OFFSETS.client))
      throw new UsageError(
        `--peers names ${a.host} twice: hubs on one host need ports that are ${OFFSETS.client + 1} apart`,
      )
  return endpoints
    .map(endpoint => ({ ...endpoint, name: formatEndpoint(endpoint) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((peer, i) => ({ ...peer, id: i + 1 }))
}

export function namesOf(peers: readonly Peer[]): string {
  return peers.map(({ name }) => name).join()
}

export function portOf({ port }: Peer, use: keyof typeof OFFSETS): number {
  return port + OFFSETS[use]
}

export function nodeIdOf({ name }: Peer): string {
  return `hub@${name}`
}

export function serverOf(peer: Peer): EnsembleServer {
  return {
    id: peer.id,
    host: isIPv6(peer.host) ? `[${peer.host}]` : peer.host,
    clientPort: portOf(peer, 'client'),
    quorumPort: portOf(peer, 'quorum'),
    electionPort: portOf(peer, 'election'),
  }
}

/** Finds this machine by its name, or else by its addresses. Throws `UsageError`. @internal */
export async function findSelf(peers: readonly Peer[], given: string | undefined): Promise<Peer> {
  const label = (name: string): string => name.toLowerCase().split('.')[0]!
  let found = peers.filter(({ host, name }) =>
    given === undefined ? label(host) === label(hostname()) : [host, name].includes(given.toLowerCase()),
  )
  if (found.length !== 1 && given === undefined) {
    const own = ownAddresses()
    const addresses = await Promise.all(peers.map(({ host }) => nodeNetwork.lookup(host).catch(() => [])))
    found = peers.filter((_, i) =>
      addresses[i]!.some(address => isLoopback(address) || own.includes(address)),
    )
  }
  if (found.length === 1) return found[0]!
  const subject = given === undefined ? 'this machine' : `--self ${given}`
  throw new UsageError(
    `${subject} matches ${found.length === 0 ? 'none' : 'several'} of the peers ${namesOf(peers)}: name one of them with --self`,
  )
}

/** A host's own name may resolve to loopback, or to the address of its NAT. So a hub listens on all addresses. */
export function listenHostOf({ host }: Peer): string {
  if (isLoopback(host)) return host
  return ownAddresses().some(address => isIPv6(address)) ? '::' : '0.0.0.0'
}

/** Where a hub reaches its own server. Hubs on one machine may differ only in their loopback addresses. */
export function loopbackOf({ host }: Peer): string {
  return host.startsWith('127.') ? host : '127.0.0.1'
}

function ownAddresses(): string[] {
  return Object.values(networkInterfaces()).flatMap((cards = []) => cards.map(({ address }) => address))
}
