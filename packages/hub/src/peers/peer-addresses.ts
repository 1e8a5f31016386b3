// Java looks a peer's name up in the midst of an election, under a lock that every vote needs. A silent resolver would halt the
// election. So the hub looks the names up, and Java reads only a hosts file. That file also serves the hub's next start.

import { existsSync, readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { nodeClock, nodeNames } from '@conclave/core'
import { MAX_DNS_LAG_MS } from '../health/start-gate.ts'
import type { PeerFolder } from './peer-folder.ts'
import type { Peer } from './peer-list.ts'

export const HOSTS_FILE = 'hosts'
/** The lines from here on are no answers of the resolver. */
const OWN_NAMES = '# Java also asks for these names.\n'
/** How long one answer of a peer outranks the resolver. It outlasts a few missed answers. */
const PIN_MS = 10_000

/**
 * Keeps this process and Java from returning to an address that a peer has left. DNS caches expire at different times, so
 * the old address, or none, can follow the new address.
 */
export class AddressPins {
  /** Since when this run of each peer has answered at this address. */
  readonly #arrivals = new Map<Peer, { readonly key: string; readonly atMs: number }>()

  onAnswer(peer: Peer, instance: string | undefined, address: string): void {
    const [key, nowMs] = [`${instance} ${address}`, nodeClock.nowMs()]
    if (this.#arrivals.get(peer)?.key !== key) this.#arrivals.set(peer, { key, atMs: nowMs })
    // After the lag, the resolver decides again, so that an operator can point the name at another machine.
    if (isIP(peer.host) === 0 && nowMs < this.#arrivals.get(peer)!.atMs + MAX_DNS_LAG_MS)
      nodeNames.pin(peer.host, address, PIN_MS)
  }
}

/** Lets this process fall back on the addresses that the peers had in the hub's last run. */
export function recallAddresses(folder: PeerFolder, peers: readonly Peer[]): void {
  const lines = readHosts(folder).split(OWN_NAMES)[0]!.split('\n')
  const entries = lines.map(line => line.split(' ') as [string, string?])
  for (const host of hostNamesOf(peers)) {
    const addresses = entries.flatMap(([address, name]) => (name === host && isIP(address) ? address : []))
    if (addresses.length > 0) nodeNames.remember(host, addresses)
  }
}

/** Resolves when each name has its answer, or has fallen back on its last addresses. */
export async function lookUpPeers(peers: readonly Peer[]): Promise<void> {
  await Promise.allSettled(hostNamesOf(peers).map(host => nodeNames.lookup(host)))
}

/** Gives Java the addresses that this process knows. */
export async function writeAddresses(folder: PeerFolder, peers: readonly Peer[]): Promise<void> {
  const names = hostNamesOf(peers)
  const lines = names.flatMap(host =>
    // Java takes the first address, and prefers IPv4 in answers of DNS too.
    (nodeNames.peek(host) ?? []).toSorted((a, b) => isIP(a) - isIP(b)).map(address => `${address} ${host}\n`),
  )
  const own = ['localhost', hostname()].filter(name => !names.includes(name.toLowerCase()))
  const text = [...lines, OWN_NAMES, ...own.map(name => `127.0.0.1 ${name}\n`)].join('')
  if (text !== readHosts(folder)) await folder.write(HOSTS_FILE, text)
}

function hostNamesOf(peers: readonly Peer[]): readonly string[] {
  return [...new Set(peers.map(({ host }) => host))].filter(host => isIP(host) === 0)
}

function readHosts(folder: PeerFolder): string {
  const file = join(folder.path, HOSTS_FILE)
  return existsSync(file) ? readFileSync(file, 'utf8') : ''
}
