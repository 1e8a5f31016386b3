import { randomUUID } from 'node:crypto'
import type { HubProblem } from '@conclave/cluster'
import {
  acceptFormat,
  codeOf,
  CONCLAVE_VERSION,
  isRecord,
  KeyRing,
  messageOf,
  nodeClock,
  nodePlatform,
  oldReleaseError,
  parseJson,
  refusalOfRelease,
  type Connection,
  type Listener,
  type Network,
  type NewerFormatError,
} from '@conclave/core'
import type { HealthReport, PeerFacts } from '../health/facts.ts'
import type { PeerState, Seen } from './founding.ts'
import { listenHostOf, namesOf, portOf, SECRET_VARIABLE, type Peer } from './peer-list.ts'

const ANSWER_MS = 2_000
/** docs/reference/rules/formats.md lists the versions. */
const TALK_FORMAT = 1
/** The most that a hub tells of the cause and of the remedy of its end. */
const MAX_FAILURE_CHARS = 1_000
const MAX_MESSAGE_BYTES = 16 * 1024
const UNRESOLVED: ReadonlySet<string | undefined> = new Set(['ENOTFOUND', 'EAI_AGAIN', 'EAI_FAIL'])

/** Why a hub has ended. */
export type Failure = Pick<HubProblem, 'cause' | 'remedy'>

export interface PeerReport extends PeerState {
  readonly memoryBytes: number
}

interface Extras {
  /** The hub's release. 0.10.0 names none. */
  readonly release?: string
  /** Tells this process from another with the same name. */
  readonly instance?: string | undefined
  readonly wallMs?: number
  /** The value of `--machine`. */
  readonly machine?: string | undefined
  readonly health?: HealthReport | undefined
  /** Why this hub does not begin the cluster, although its peers are ready. */
  readonly obstacle?: string | undefined
  /** By the name of each peer: the instance that has answered last, or `null` for no answer. */
  readonly reached?: Readonly<Record<string, string | null>> | undefined
}

export type PeerAnswer = {
  readonly seen: Seen
  /** Where the peer has given a usable answer. */
  readonly address?: string | undefined
} & Pick<Extras, 'obstacle' | 'instance' | 'reached'> &
  Pick<PeerFacts, 'report' | 'aheadMs' | 'reaches' | 'isUnresolved' | 'lastFailure' | 'sharedMachine'>

interface Reading {
  readonly answer: unknown
  readonly error: Error | undefined
  readonly address: string | undefined
}

/** Tells the state of this hub to every client with the secret, and asks the other hubs for theirs. */
export class PeerTalk {
  /** By the id of the peer, as of its last answer. */
  readonly memoryBytes = new Map<number, number>()
  readonly self: Peer
  readonly others: readonly Peer[]
  health: HealthReport | undefined
  obstacle: string | undefined
  readonly #network: Network
  readonly #peers: readonly Peer[]
  readonly #machine: string | undefined
  readonly #instance = randomUUID()
  readonly #reached: Record<string, string | null> = {}
  /** By the name of each peer that has not finished a start since its failure. */
  readonly #failures = new Map<string, Failure>()

  constructor(peers: readonly Peer[], self: Peer, secrets: readonly string[], machine?: string) {
    this.#network = nodePlatform.keyedNetwork(new KeyRing(secrets.map(secret => Buffer.from(secret))))
    this.#peers = peers
    this.#machine = machine || undefined
    this.self = self
    this.others = peers.filter(peer => peer !== self)
  }

  listen(report: () => PeerReport): Promise<Listener> {
    const { self } = this
    return this.#network.listen({ host: listenHostOf(self), port: portOf(self, 'state') }, connection => {
      this.#hearFailure(connection)
      const extras: Extras = {
        release: CONCLAVE_VERSION,
        instance: this.#instance,
        wallMs: nodeClock.wallMs(),
        machine: this.#machine,
        health: this.health,
        obstacle: this.obstacle,
        reached: this.#reached,
      }
      const names = { self: self.name, peers: namesOf(this.#peers) }
      connection.write(Buffer.from(JSON.stringify({ format: TALK_FORMAT, ...report(), ...names, ...extras })))
      connection.end()
    })
  }

  async ask(peer: Peer): Promise<PeerAnswer> {
    const askedAtMs = nodeClock.wallMs()
    const { answer, error, address } = await this.#read(peer)
    const seen = this.#judge(peer, answer, error)
    const { instance, wallMs, machine, health, obstacle, reached }: Extras =
      seen.problem === undefined ? (answer as Extras) : {}
    if (!isRecord(answer)) this.#reached[peer.name] = null
    else if (instance === undefined) delete this.#reached[peer.name]
    else this.#reached[peer.name] = instance
    if (health !== undefined && health.state !== 'starting') this.#failures.delete(peer.name)
    const other = reached?.[this.self.name]
    return {
      seen,
      address: seen.problem === undefined ? address : undefined,
      instance,
      reached,
      report: health,
      obstacle,
      sharedMachine: machine === this.#machine ? machine : undefined,
      isUnresolved: UNRESOLVED.has(codeOf(error)),
      lastFailure: this.#failures.get(peer.name),
      // The peer has read its clock at some moment of this request.
      aheadMs: wallMs && wallMs - Math.min(Math.max(wallMs, askedAtMs), nodeClock.wallMs()),
      reaches:
        other === undefined
          ? other
          : other === null
            ? 'nobody'
            : other === this.#instance
              ? 'self'
              : 'another',
    }
  }

  /** Tells the other hubs why this hub ends. */
  async tell({ cause, remedy }: Failure): Promise<void> {
    const message = { self: this.self.name, cause: oneLine(cause), remedy: oneLine(remedy) }
    await Promise.all(this.others.map(peer => this.#read(peer, JSON.stringify(message))))
  }

  #hearFailure(connection: Connection): void {
    let bytes = Buffer.alloc(0)
    connection.start({
      onData: more => {
        bytes = Buffer.concat([bytes, more])
        if (bytes.length > MAX_MESSAGE_BYTES) return connection.destroy()
        const message = parseJson(bytes)
        const { self, cause, remedy } = isRecord(message) ? message : {}
        const peer = this.others.find(({ name }) => name === self)
        if (peer !== undefined && typeof cause === 'string' && typeof remedy === 'string')
          this.#failures.set(peer.name, { cause, remedy })
      },
      onClose() {},
    })
  }

  /** Whether another hub answers at the address of this hub, and has its name. */
  async hasTwin(): Promise<boolean> {
    const { answer } = await this.#read(this.self)
    return isRecord(answer) && answer['self'] === this.self.name && answer['instance'] !== this.#instance
  }

  #judge(peer: Peer, answer: unknown, error: Error | undefined): Seen {
    const { id, name } = peer
    const mismatch = (problem: string): Seen => ({ id, name, problem, isMismatch: true })
    if (/PSK|BAD_RECORD_MAC/.test(codeOf(error) ?? '')) return mismatch(`has another ${SECRET_VARIABLE}`)
    if (UNRESOLVED.has(codeOf(error)))
      return {
        id,
        name,
        problem: `cannot be found, because the name ${peer.host} does not resolve`,
        isMismatch: false,
      }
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
    const who = `the hub ${name}`
    const refusal =
      'mayFound' in answer ? refusalOfRelease(who, answer['release']) : oldReleaseError(who, '0.8.0 or older')
    if (refusal !== undefined) return { id, name, problem: 'is too old', isMismatch: true, refusal }
    if (answer['peers'] !== namesOf(this.#peers))
      return mismatch(`has other peers: ${String(answer['peers'])}`)
    if (answer['self'] !== name) return mismatch(`takes itself for ${String(answer['self'])}`)
    const { data, isSeed, hasBackup, mayFound, memoryBytes } = answer as unknown as PeerReport
    this.memoryBytes.set(id, memoryBytes)
    return { id, name, data, isSeed, hasBackup, mayFound }
  }

  #read(peer: Peer, message?: string): Promise<Reading> {
    return new Promise(resolve => {
      const connection = this.#network.connect({ host: peer.host, port: portOf(peer, 'state') })
      const timer = nodeClock.setTimer(ANSWER_MS, () => connection.destroy())
      const chunks: Buffer[] = []
      let address: string | undefined
      connection.start({
        onConnect() {
          address = connection.remoteAddress
          if (message !== undefined) connection.write(Buffer.from(message))
        },
        onData: bytes => void chunks.push(bytes),
        onClose(error) {
          timer.cancel()
          resolve({ answer: parseJson(Buffer.concat(chunks)), error, address })
        },
      })
    })
  }
}

function oneLine(text: string): string {
  return text.replace(/\p{Cc}+/gu, ' ').slice(0, MAX_FAILURE_CHARS)
}
