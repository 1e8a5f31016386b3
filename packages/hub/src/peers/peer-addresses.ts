// Java looks a peer's name up in the midst of an election, under a lock that every vote needs. A silent resolver would halt the
// election. So the hub looks the names up, and Java reads only a hosts file. That file also serves the hub's next start.

import { existsSync, readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { nodeNames } from '@conclave/core'
import type { PeerFolder } from './peer-folder.ts'
import type { Peer } from './peer-list.ts'

export const HOSTS_FILE = 'hosts'
/** The lines from here on are no answers of the resolver. */
const OWN_NAMES = '# Java also asks for these names.\n'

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
