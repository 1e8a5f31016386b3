import {
  acceptFormat,
  codeOf,
  isRecord,
  KeyRing,
  messageOf,
  nodeClock,
  nodePlatform,
  parseJson,
  type Listener,
  type Network,
  type NewerFormatError,
} from '@conclave/core'
import type { PeerState, Seen } from './founding.ts'
import { listenHostOf, namesOf, portOf, SECRET_VARIABLE, type Peer } from './peer-list.ts'

const ANSWER_MS = 2_000
/** docs/reference/rules/formats.md lists the versions. Hubs of 0.5.0 neither send nor read this one. */
const TALK_FORMAT = 1

export interface PeerReport extends PeerState {
  readonly memoryBytes: number
}

/** Tells the state of this hub to every client with the secret, and asks the other hubs for theirs. */
export class PeerTalk {
  /** By the id of the peer, as of its last answer. */
  readonly memoryBytes = new Map<number, number>()
  readonly #network: Network
  readonly #peers: readonly Peer[]
  readonly #self: Peer

  constructor(peers: readonly Peer[], self: Peer, secrets: readonly string[]) {
    this.#network = nodePlatform.keyedNetwork(new KeyRing(secrets.map(secret => Buffer.from(secret))))
    this.#peers = peers
    this.#self = self
  }

  listen(report: () => PeerReport): Promise<Listener> {
    const self = this.#self
    return this.#network.listen({ host: listenHostOf(self), port: portOf(self, 'state') }, connection => {
      connection.start({ onData() {}, onClose() {} })
      connection.write(
        Buffer.from(
          JSON.stringify({ format: TALK_FORMAT, ...report(), self: self.name, peers: namesOf(this.#peers) }),
        ),
      )
      connection.end()
    })
  }

  askOthers(): Promise<Seen[]> {
    return Promise.all(this.#peers.filter(peer => peer !== this.#self).map(peer => this.#ask(peer)))
  }

  async #ask(peer: Peer): Promise<Seen> {
    const { id, name } = peer
    const mismatch = (problem: string): Seen => ({ id, name, problem, isMismatch: true })
    const { answer, error } = await this.#read(peer)
    if (/PSK|BAD_RECORD_MAC/.test(codeOf(error) ?? '')) return mismatch(`has another ${SECRET_VARIABLE}`)
    if (!isRecord(answer)) {
      const cause = error === undefined ? '' : ` (${codeOf(error) ?? messageOf(error)})`
      return {
        id,
        name,
        problem: `does not answer on port ${portOf(peer, 'state')}${cause}`,
        isMismatch: false,
      }
    }
    try {
      acceptFormat(answer, TALK_FORMAT, `the answer of the hub ${name}`)
    } catch (newer) {
      return { id, name, problem: 'is newer', isMismatch: true, refusal: newer as NewerFormatError }
    }
    if (answer['peers'] !== namesOf(this.#peers))
      return mismatch(`has other peers: ${String(answer['peers'])}`)
    if (answer['self'] !== name) return mismatch(`takes itself for ${String(answer['self'])}`)
    const { data, isSeed, hasBackup, memoryBytes } = answer as unknown as PeerReport
    this.memoryBytes.set(id, memoryBytes)
    return { id, name, data, isSeed, hasBackup }
  }

  #read(peer: Peer): Promise<{ readonly answer: unknown; readonly error: Error | undefined }> {
    return new Promise(resolve => {
      const connection = this.#network.connect({ host: peer.host, port: portOf(peer, 'state') })
      const timer = nodeClock.setTimer(ANSWER_MS, () => connection.destroy())
      const chunks: Buffer[] = []
      connection.start({
        onData: bytes => void chunks.push(bytes),
        onClose(error) {
          timer.cancel()
          resolve({ answer: parseJson(Buffer.concat(chunks)), error })
        },
      })
    })
  }
}
