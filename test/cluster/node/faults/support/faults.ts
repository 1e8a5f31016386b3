import { SERVER_PORT } from '../../../support/ensemble-server.ts'
import type { Undo } from './firewall.ts'
import { HOSTS, NODE_PORTS, type Site } from './site.ts'

/** A fault that lasts until it is undone. */
export interface Fault {
  /** The host to hit: by the role of its server, or by what runs there. */
  readonly target:
    'follower' | 'quorumLeader' | 'clusterLeader' | 'leadingHub' | 'busyRunner' | 'worker' | 'any'
  /** The holders that lose their rights: `near` and the command, all on the host, or all on all hosts. */
  readonly losers: 'near' | 'host' | 'everybody'
  /** In a mix, the fault lasts at least this long. */
  readonly minMs?: number
  /** In a mix, the fault also lasts until another leader has assigned a task. */
  readonly awaitsLeader?: boolean
  readonly begin: (site: Site, host: number) => Undo
}

export const cutOff: Fault['begin'] = ({ hosts }, host) => {
  hosts.disconnect(host)
  return () => hosts.connect(host)
}

/** The processes live, but look dead to their peers, and cannot tell the servers otherwise. */
const reject: Fault['begin'] = (site, host) =>
  all([
    site.firewall.dropToPorts(host, String(SERVER_PORT)),
    site.firewall.reject(host, site.nodeAddressOf(host), NODE_PORTS),
  ])

export const FAULTS: Readonly<Record<string, Fault>> = {
  'cut off a follower with its clients': { target: 'follower', losers: 'host', begin: cutOff },
  "cut off ZooKeeper's leader with its clients": { target: 'quorumLeader', losers: 'host', begin: cutOff },
  'cut one direction': {
    target: 'follower',
    losers: 'host',
    begin: ({ firewall }, host) => firewall.dropOutgoing(host),
  },
  'reject connections to workers': { target: 'worker', losers: 'host', begin: reject },
  "reject connections to the cluster's leader": { target: 'clusterLeader', losers: 'host', begin: reject },
  "drop the packets of the cluster's leader": {
    target: 'clusterLeader',
    losers: 'host',
    begin: ({ firewall }, host) =>
      all([
        firewall.dropToPorts(host, String(SERVER_PORT)),
        firewall.dropToPorts(host, NODE_PORTS),
        firewall.dropFromPorts(host, NODE_PORTS),
      ]),
  },
  'freeze the holders of a host': {
    target: 'clusterLeader',
    losers: 'host',
    begin: (site, host) => all(holdersOn(site, host).map(name => freeze(site, name))),
  },
  "freeze ZooKeeper's leader": {
    target: 'quorumLeader',
    losers: 'near',
    begin: (site, host) => freeze(site, `server ${host}`),
  },
  'kill a holder beside a witness': {
    target: 'clusterLeader',
    losers: 'near',
    begin: (site, host) =>
      all([site.holderOn(host, 'near'), `${host}-command`].map(name => site.services.kill(name))),
  },
  'kill all holders of a host': {
    target: 'clusterLeader',
    losers: 'host',
    begin: (site, host) => all(holdersOn(site, host).map(name => site.services.kill(name))),
  },
  'fill the disks of two servers': {
    target: 'follower',
    losers: 'everybody',
    begin: (site, host) =>
      all(HOSTS.filter(other => other !== host).map(other => site.fillDiskOfServer(other))),
  },
  'lose the quorum': {
    target: 'quorumLeader',
    losers: 'everybody',
    begin: ({ services }, host) =>
      all(HOSTS.filter(other => other !== host).map(other => services.kill(`server ${other}`))),
  },
}

function holdersOn(site: Site, host: number): readonly string[] {
  return [...site.nodesOn(host), `${host}-command`]
}

export function freeze({ services }: Site, name: string): Undo {
  const process = services.processOf(name)
  process.signal('SIGSTOP')
  return () => process.signal('SIGCONT')
}

export function all(undos: readonly Undo[]): Undo {
  return () => undos.forEach(undo => undo())
}
