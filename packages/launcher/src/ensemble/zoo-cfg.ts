import { isLoopback } from '@conclave/core'
import { CACHED_REPLIES } from './heap.ts'

/** A server of an ensemble: the line `server.ID` of `zoo.cfg`. @internal */
export interface EnsembleServer {
  /** The content of the server's `myid` file. Ids start at 1. */
  readonly id: number
  /** Where the other servers reach it. */
  readonly host: string
  readonly clientPort: number
  /** Followers connect to this port of the leader. */
  readonly quorumPort: number
  readonly electionPort: number
}

const USUAL_TIMES = `# The unit of the other times, in milliseconds. Sessions can last 2 to 20 ticks.
tickTime=2000
# A follower may need this many ticks to connect to the leader and load its data.
initLimit=10
# The leader drops a follower that is this many ticks behind.
syncLimit=5
# A follower votes again if it cannot connect to the elected leader within this many ticks.
connectToLearnerMasterLimit=2
`

/** The settings that all ensembles have. */
const COMMON = `# Closing a TLS connection to a silent server can block for long. The leader would stop its pings, and healthy sessions would
# expire while their clients still hold locks.
leader.closeSocketAsync=true
learner.closeSocketAsync=true

# Linux probes an idle connection of the election only after net.ipv4.tcp_keepalive_time, which is two hours by default.
# So a server without a quorum also gets new connections from its hub, or from run-server.sh.
tcpKeepAlive=true

# A follower gives a late leader up after half a second, and votes again. That leader must not wait for it until initLimit.
leader.maxTimeToWaitForEpoch=2000

# Empty servers must not outvote a server with data. So an empty server votes only if it starts with the file 'initialize' in its
# data folder. Conclave creates that file when all servers are empty. If you start Java yourself, create it for the first start.
db.autocreate=false

# Allows znodes with a time to live, as the embedded server does.
extendedTypesEnabled=true

# Without this, the files of the server fill the disk: every hour, keep the last 3 snapshots and their logs.
autopurge.snapRetainCount=3
autopurge.purgeInterval=1

# The server caches this many replies to reads in its heap. Each can have 1 MB.
maxResponseCacheSize=${CACHED_REPLIES}
`

/**
 * `zoo.cfg` for a server that only this machine can reach. Its data is in `data`, relative to the working directory of the
 * process, because Java would misread some characters of an absolute path.
 */
export function localZooCfg(servers: readonly EnsembleServer[]): string {
  return `dataDir=./data
${USUAL_TIMES}
${COMMON}
4lw.commands.whitelist=*
admin.enableServer=false
maxClientCnxns=0
reconfigEnabled=false

${serverLines(servers, '127.0.0.1:')}`
}

/** The data folder of a production server. */
export const PRODUCTION_DATA = '/var/lib/zookeeper'

/** The choices of `conclave ensemble init`. */
export interface ProductionOptions {
  /** Whether the list of servers can change at run time. Default: `false`. */
  readonly canReconfigure?: boolean | undefined
  /** Whether all ports require TLS and a certificate. Default: `false`. */
  readonly isSecure?: boolean | undefined
}

/** Apache's default connection factory exits with "SSL isn't supported in NIOServerCnxn". */
export const NETTY_FACTORY = 'serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory'

/** `zoo.cfg` for servers on several machines. It is the same on all of them. */
export function productionZooCfg(
  servers: readonly EnsembleServer[],
  { canReconfigure = false, isSecure = false }: ProductionOptions,
): string {
  return `# A disk of its own makes writes faster: name a folder on it with dataLogDir.
dataDir=${PRODUCTION_DATA}
${USUAL_TIMES}
${COMMON}
# The commands for monitoring. Add wchp to let 'conclave doctor' find herds of watches, and dump and wchc to let the dashboard
# show the znodes and the watches of each session. They are slow on a large server, and reveal paths.
4lw.commands.whitelist=conf,cons,isro,mntr,ruok,srvr,stat

# The AdminServer shows all settings, including the passwords of key stores, to every user who reaches it. So it is off.
admin.enableServer=false
admin.serverAddress=127.0.0.1

# Each address can have this many connections. Each process of a client needs one.
maxClientCnxns=200

# Some systems map the host's own name to 127.0.1.1, where the other servers cannot reach it. So listen on all addresses
# for them. Let a firewall open the ports 2888 and 3888 only to the servers of this ensemble.
quorumListenOnAllIPs=true

# Whether the list of servers can change at run time ('conclave zk reconfig'). Only the super user can change it, whom the
# Java property zookeeper.DigestAuthenticationProvider.superDigest defines.
reconfigEnabled=${canReconfigure}

# Znodes above 1 MB need the Java property jute.maxbuffer, on all servers and clients. See zookeeper.service.

${isSecure ? securePorts(servers, '/etc/zookeeper') : plainPorts(servers)}`
}

/** `zoo.cfg` for the server of one of three hubs. Its only client is that hub. @internal */
export function hubZooCfg(
  servers: readonly EnsembleServer[],
  self: EnsembleServer,
  clientHost: string,
  logBytesPerSnapshot: number,
): string {
  return `# The hub writes this file at each start.
dataDir=./data
# Silence of 2.5 s causes an election. A follower has a minute to load the data.
tickTime=250
syncLimit=10
initLimit=240
# A server that sends its votes, but receives nothing, can win an election. The others then vote again after 2 s.
connectToLearnerMasterLimit=8
fastleader.maxNotificationInterval=1000
minSessionTimeout=4000
maxSessionTimeout=86400000

# A server reads its newest log again before each election, and all logs since the snapshot at a start.
txnLogSizeLimitInKb=16384
snapSizeLimitInKb=${Math.floor(logBytesPerSnapshot / 1024)}
preAllocSize=4096

${COMMON}
4lw.commands.whitelist=conf,isro,mntr,ruok,srvr
admin.enableServer=false
maxClientCnxns=0
reconfigEnabled=false
quorumListenOnAllIPs=${!isLoopback(self.host.replace(/[[\]]/g, ''))}
sslQuorumReloadCertFiles=true

# With this, a follower listens on the leader's port too, so the other hubs can tell whether a firewall rejects that port.
# The server closes the port before each election. There are no observers, so it keeps no writes for them.
observerMasterPort=${self.quorumPort}
observerMaster.sizeLimit=0

# Each session connects again after an election, and TLS would cost Java about 40 ms for each. So this port on loopback takes a password.
clientPortAddress=${clientHost}
clientPort=${self.clientPort}
clientPortListenBacklog=4096
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
enforce.auth.enabled=true
enforce.auth.schemes=sasl
fips-mode=false

${secureQuorum(servers, '.')}`
}

function plainPorts(servers: readonly EnsembleServer[]): string {
  return `# Host, port for followers, port for elections; port for clients.
${serverLines(servers, '')}`
}

function securePorts(servers: readonly EnsembleServer[], folder: string): string {
  return `# The only port for clients. It requires TLS, and a certificate from an authority in ca.pem.
secureClientPort=${servers[0]!.clientPort}
${NETTY_FACTORY}
ssl.keyStore.location=${folder}/server.pem
ssl.trustStore.location=${folder}/ca.pem
ssl.clientAuth=need

# Servers have a second authority for each other, so no client's certificate can act as a server.
${secureQuorum(servers, folder)}`
}

function secureQuorum(servers: readonly EnsembleServer[], folder: string): string {
  return `sslQuorum=true
ssl.quorum.keyStore.location=${folder}/quorum.pem
ssl.quorum.trustStore.location=${folder}/quorum-ca.pem
ssl.quorum.clientAuth=need
# That authority signs only the servers of this ensemble. A check of their names would depend on reverse DNS.
ssl.quorum.hostnameVerification=false

# Host, port for followers, port for elections.
${servers.map(server => `${quorumLine(server)}\n`).join('')}`
}

function serverLines(servers: readonly EnsembleServer[], clientAddress: string): string {
  return servers.map(server => `${quorumLine(server)};${clientAddress}${server.clientPort}\n`).join('')
}

function quorumLine({ id, host, quorumPort, electionPort }: EnsembleServer): string {
  return `server.${id}=${host}:${quorumPort}:${electionPort}`
}

/** The addresses of all servers, as clients name them. @internal */
export function connectStringOf(servers: readonly EnsembleServer[]): string {
  return servers.map(({ host, clientPort }) => `${host}:${clientPort}`).join(',')
}
