import { randomBytes } from 'node:crypto'
import { copyFileSync, readFileSync, statfsSync, statSync, truncateSync } from 'node:fs'
import { askServer, type SaslCredentials } from '@conclave/client'
import { cpuMsOf, nodeClock, nodePlatform, sleep } from '@conclave/core'
import {
  findProcess,
  hubZooCfg,
  killProcess,
  launch,
  reportsFailedWrite,
  serverFile,
} from '@conclave/launcher'
import type { ZooKeeperInstallation } from '@conclave/server'
import { superDigestOf } from '../server/superuser.ts'
import { electionEndpointOf, renewElectionLinks, RenewalTimer } from './election-links.ts'
import { logBytesPerSnapshot } from './log-purge.ts'
import { HOSTS_FILE, lookUpPeers, writeAddresses } from './peer-addresses.ts'
import type { PeerFolder } from './peer-folder.ts'
import { loopbackOf, portOf, serverOf, type Peer } from './peer-list.ts'
import { testElectionPort } from './port-tests.ts'
import { ServerCertificate } from './server-certificate.ts'
import { ServerCheckMachine, type ServerMode } from './server-check-machine.ts'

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
  readonly certificate: ServerCertificate
  /** Each start replaces it. */
  checks = new ServerCheckMachine()
  readonly log: string
  readonly login: SaslCredentials = { username: 'hub', password: randomBytes(32).toString('hex') }
  readonly #folder: PeerFolder
  readonly #options: PeerServerOptions
  #renewal = new RenewalTimer()
  /** The size of the log at the last look. */
  #seenLogBytes = 0

  constructor(folder: PeerFolder, options: PeerServerOptions) {
    this.#folder = folder
    this.#options = options
    this.certificate = new ServerCertificate(folder, options)
    this.log = serverFile(folder.path, 'log')
  }

  get isRunning(): boolean {
    return findProcess(this.#folder.path) !== undefined
  }

  /** Absent unless the server runs on Linux. */
  get cpuMs(): number | undefined {
    const { pid } = findProcess(this.#folder.path) ?? {}
    return pid === undefined ? undefined : cpuMsOf(pid)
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
    await this.certificate.install(nodeClock.wallMs())
    await this.updateAddresses()
    this.checks = new ServerCheckMachine()
    this.#renewal = new RenewalTimer()
    const { username, password } = this.login
    await this.#folder.write(
      'jaas.conf',
      `Server { ${LOGIN_MODULE} required user_${username}="${password}"; };\n`,
    )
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

  /** Renews the certificate each day, and bounds the log. */
  async maintain(wallMs: number): Promise<void> {
    await this.certificate.renew(wallMs)
    if (this.#logBytes <= MAX_LOG_BYTES) return
    copyFileSync(this.log, `${this.log}.old`)
    truncateSync(this.log)
  }

  /** Asks the server for its mode, and keeps it in touch with the other servers. Call it about every second. */
  async keepInTouch(): Promise<void> {
    const { peers, self } = this.#options
    const { checks } = this
    const own = { host: loopbackOf(self), port: portOf(self, 'client') }
    const mode = modeIn(await askServer(nodePlatform, own, 'srvr').catch(() => ''))
    if (mode === undefined) checks.onSilence()
    else checks.onAnswer(mode)
    // A server that does not answer could not take new connections either.
    if (this.#renewal.isDue(mode === 'looking', nodeClock.nowMs()))
      void renewElectionLinks(this.certificate.network, peers, self)
  }

  updateAddresses(): Promise<void> {
    void lookUpPeers(this.#options.peers)
    return writeAddresses(this.#folder, this.#options.peers)
  }

  /** Makes the server reload its files if no other server could finish a handshake with it. */
  async testHandshake(): Promise<void> {
    const { self } = this.#options
    const { checks, certificate } = this
    if (!checks.isHandshakeDue) return
    // A closed port is no fault of the files, and the other hubs report it.
    const { failure } = await testElectionPort(certificate.network, await electionEndpointOf(self, self))
    if (checks.onHandshake(failure)) await certificate.install(nodeClock.wallMs())
  }

  /** Also ends the server that a killed hub has left behind. */
  async kill(): Promise<void> {
    await killProcess(this.#folder.path, findProcess(this.#folder.path))
  }
}

function modeIn(answer: string): ServerMode | undefined {
  if (answer === '') return undefined
  return (/^Mode: (leader|follower)$/m.exec(answer)?.[1] as ServerMode | undefined) ?? 'looking'
}
