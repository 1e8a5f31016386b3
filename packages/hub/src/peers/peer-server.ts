import { randomBytes } from 'node:crypto'
import { copyFileSync, readFileSync, statfsSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { askServer, type SaslCredentials } from '@conclave/client'
import { nodeClock, nodePlatform, sleep, tlsNetwork, type TlsOptions } from '@conclave/core'
import {
  findProcess,
  hubZooCfg,
  killProcess,
  launch,
  reportsFailedWrite,
  serverFile,
} from '@conclave/launcher'
import { DAY_MS } from '@conclave/launcher/certificates'
import type { ZooKeeperInstallation } from '@conclave/server'
import { superDigestOf } from '../server/superuser.ts'
import { renewElectionLinks, RenewalTimer } from './election-links.ts'
import { logBytesPerSnapshot } from './log-purge.ts'
import { HOSTS_FILE, lookUpPeers, writeAddresses } from './peer-addresses.ts'
import type { PeerFolder } from './peer-folder.ts'
import { loopbackOf, namesOf, portOf, serverOf, type Peer } from './peer-list.ts'
import { quorumCredentials } from './peer-secret.ts'

const LOGIN_MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule'
const MAX_LOG_BYTES = 8 * 1024 * 1024
const LOOKUP_MS = 1_000

export interface PeerServerOptions {
  readonly peers: readonly Peer[]
  readonly self: Peer
  readonly secrets: readonly string[]
  readonly installation: ZooKeeperInstallation
}

/** The process of a hub's Apache ZooKeeper, with its certificates and its log. */
export class PeerServer {
  /** The file of the certificate that the server shows to the others. */
  readonly certificate: string
  readonly log: string
  readonly login: SaslCredentials = { username: 'hub', password: randomBytes(32).toString('hex') }
  readonly #folder: PeerFolder
  readonly #options: PeerServerOptions
  #certifiedAtMs = 0
  #tls: TlsOptions = {}
  #renewal = new RenewalTimer()
  /** The size of the log at the last look. */
  #seenLogBytes = 0

  constructor(folder: PeerFolder, options: PeerServerOptions) {
    this.#folder = folder
    this.#options = options
    this.certificate = join(folder.path, 'quorum.pem')
    this.log = serverFile(folder.path, 'log')
  }

  get isRunning(): boolean {
    return findProcess(this.#folder.path) !== undefined
  }

  /** The last line of the log that names an error. */
  get lastError(): string | undefined {
    return readFileSync(this.log, 'utf8')
      .split('\n')
      .findLast(line => /^\S.*(Exception|Error)\b/.test(line))
      ?.slice(0, 300)
  }

  /** Whether the log has reported a failed write since the last call. Such a server must end at once. */
  hasFailedToWrite(): boolean {
    const [before, size] = [this.#seenLogBytes, this.#logBytes]
    this.#seenLogBytes = size
    return size > before && reportsFailedWrite(readFileSync(this.log).toString('latin1', before))
  }

  get #logBytes(): number {
    return statSync(this.log, { throwIfNoEntry: false })?.size ?? 0
  }

  async start(heapMib: number): Promise<void> {
    const { peers, self, installation } = this.#options
    // Java finds a late address in the file at its next attempt.
    await Promise.race([lookUpPeers(peers), sleep(nodeClock, LOOKUP_MS)])
    this.#certify(nodeClock.wallMs())
    writeAddresses(this.#folder, peers)
    this.#renewal = new RenewalTimer()
    const { username, password } = this.login
    this.#folder.write('jaas.conf', `Server { ${LOGIN_MODULE} required user_${username}="${password}"; };\n`)
    const { blocks, bsize } = statfsSync(this.#folder.path)
    this.#seenLogBytes = this.#logBytes
    await launch(this.#folder.path, serverOf(self), {
      installation,
      zooCfg: hubZooCfg(
        peers.map(serverOf),
        serverOf(self),
        loopbackOf(self),
        logBytesPerSnapshot(blocks * bsize),
      ),
      javaOptions: [
        ...['-Xms64m', '-Xmn32m', `-Xmx${heapMib}m`, '-XX:+ExitOnOutOfMemoryError'],
        '-Djava.security.auth.login.config=jaas.conf',
        `-Dzookeeper.DigestAuthenticationProvider.superDigest=${superDigestOf(password)}`,
        // Java would take P-384, which slows each election.
        '-Djdk.tls.namedGroups=secp256r1',
        `-Djdk.net.hosts.file=${HOSTS_FILE}`,
        // A replaced machine may have another address.
        ...['-Dsun.net.inetaddr.ttl=1', '-Dsun.net.inetaddr.negative.ttl=1'],
      ],
    })
  }

  /** Renews the certificate each day, and bounds the log. The server reloads the files by itself. */
  maintain(wallMs: number): void {
    if (Math.abs(wallMs - this.#certifiedAtMs) >= DAY_MS) this.#certify(wallMs)
    if (this.#logBytes <= MAX_LOG_BYTES) return
    copyFileSync(this.log, `${this.log}.old`)
    truncateSync(this.log)
  }

  /** Keeps the server in touch with the other servers. Call it about every second. */
  async keepInTouch(): Promise<void> {
    const { peers, self } = this.#options
    const own = { host: loopbackOf(self), port: portOf(self, 'client') }
    void lookUpPeers(peers)
    // A server that does not answer could not take new connections either.
    const answer = await askServer(nodePlatform, own, 'srvr').catch(() => '')
    if (this.#renewal.isDue(answer.includes('not currently serving'), nodeClock.nowMs()))
      void renewElectionLinks(tlsNetwork(this.#tls), peers, self)
    writeAddresses(this.#folder, peers)
  }

  /** Also ends the server that a killed hub has left behind. */
  async kill(): Promise<void> {
    await killProcess(this.#folder.path, findProcess(this.#folder.path))
  }

  #certify(wallMs: number): void {
    const { peers, self, secrets } = this.#options
    const { own, trusted } = quorumCredentials(secrets, namesOf(peers), self.host, wallMs)
    this.#folder.write('quorum-ca.pem', trusted)
    this.#folder.write('quorum.pem', own)
    this.#tls = { cert: own, key: own, ca: trusted, verifyHostname: false }
    this.#certifiedAtMs = wallMs
  }
}
