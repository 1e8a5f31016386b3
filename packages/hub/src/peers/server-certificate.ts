import { generateKeyPairSync } from 'node:crypto'
import { join } from 'node:path'
import { nodeClock, tlsNetwork, type Network } from '@conclave/core'
import { DAY_MS } from '@conclave/launcher/certificates'
import type { PeerFolder } from './peer-folder.ts'
import { namesOf, type Peer } from './peer-list.ts'
import { quorumCredentials, type Credentials } from './peer-secret.ts'

const OWN_FILE = 'quorum.pem'
const TRUSTED_FILE = 'quorum-ca.pem'

interface Holder {
  readonly peers: readonly Peer[]
  readonly self: Peer
  readonly secrets: readonly string[]
}

/** The certificate that a hub's server shows to the others. The server reloads its files whenever they change. */
export class ServerCertificate {
  readonly path: string
  /** Connects with this certificate. */
  readonly network: Network = tlsNetwork(() => {
    const { own, trusted } = this.#credentialsAt(nodeClock.wallMs())
    return { cert: own, key: own, ca: trusted, verifyHostname: false }
  })
  readonly #folder: PeerFolder
  readonly #holder: Holder
  /**
   * All certificates of this process share one key. The server reads the file twice, for the key and for the
   * certificate, so a renewal in between must not change the key.
   */
  readonly #key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
  #latest: (Credentials & { readonly day: number }) | undefined
  #written: Credentials | undefined

  constructor(folder: PeerFolder, holder: Holder) {
    this.path = join(folder.path, OWN_FILE)
    this.#folder = folder
    this.#holder = holder
  }

  /** Writes both files, before a start or to make the server reload them. */
  async install(wallMs: number): Promise<void> {
    const credentials = this.#credentialsAt(wallMs)
    await this.#folder.write(TRUSTED_FILE, credentials.trusted)
    await this.#folder.write(OWN_FILE, credentials.own)
    this.#written = credentials
  }

  /** Replaces the certificate once a day. The authority stays, because a second reload could overtake the first. */
  async renew(wallMs: number): Promise<void> {
    const credentials = this.#credentialsAt(wallMs)
    if (credentials === this.#written) return
    await this.#folder.write(OWN_FILE, credentials.own)
    this.#written = credentials
  }

  #credentialsAt(wallMs: number): Credentials {
    const { peers, self, secrets } = this.#holder
    // The hubs' days begin at 0, 8 and 16 o'clock UTC, so a bad renewal hits one hub at a time.
    const day = Math.floor(wallMs / DAY_MS - peers.indexOf(self) / peers.length)
    if (this.#latest?.day !== day)
      this.#latest = { ...quorumCredentials(secrets, namesOf(peers), self.host, wallMs, this.#key), day }
    return this.#latest
  }
}
