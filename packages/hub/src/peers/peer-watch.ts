import { nodeClock, sleep, type Endpoint, type Network } from '@conclave/core'
import type { HealthReport, HubPeers, PeerFacts, ServerFacts } from '../health/facts.ts'
import { electionEndpointOf } from './election-links.ts'
import type { Seen } from './founding.ts'
import { AddressPins } from './peer-addresses.ts'
import { nodeIdOf, portOf, type Peer } from './peer-list.ts'
import type { PeerAnswer, PeerTalk } from './peer-talk.ts'
import { knock, testElectionPort, type KnockResult } from './port-tests.ts'

const ROUND_MS = 1_000
/**
 * The pauses between two knocks at a peer's ports. Knocks are rare while the ports are open and there is a
 * quorum, because the server logs each as an error.
 */
const KNOCK_EVERY_MS = { open: 60_000, closed: 2_000 }

/** The hub's own server, as the watch needs it. */
export interface OwnServer {
  /** Absent while the server does not run. */
  readonly facts: () => ServerFacts | undefined
  /** Connects with the server's certificate. */
  readonly network: Network
}

/** Keeps the latest facts about the other hubs, for the health of this hub. */
export class PeerWatch implements HubPeers {
  readonly self: string
  hasTwin = false
  readonly #talk: PeerTalk
  readonly #facts = new Map<Peer, PeerFacts>()
  readonly #ports = new Map<Peer, Pick<PeerFacts, 'closedPorts' | 'quorumPort'>>()
  /** When each peer had its last knock, if that knock found nothing wrong. */
  readonly #openAtMs = new Map<Peer, number>()
  /** The last handshake with the server of each peer that has answered ever since. */
  readonly #handshakes = new Map<Peer, { readonly atMs: number; readonly failure: string | undefined }>()
  /** Whom each peer reaches, as of its last answer. */
  readonly #reached = new Map<Peer, PeerAnswer['reached']>()
  readonly #pins = new AddressPins()
  readonly #own: OwnServer

  constructor(talk: PeerTalk, own: OwnServer) {
    this.self = talk.self.name
    this.#talk = talk
    this.#own = own
  }

  get others(): readonly PeerFacts[] {
    return [...this.#facts].map(([peer, facts]) => ({
      ...facts,
      ...this.#ports.get(peer),
      answersThird: [...this.#reached.values()].some(reached => typeof reached?.[peer.name] === 'string'),
      isUntested: !this.#handshakes.has(peer),
      handshakeFailure: this.#handshakes.get(peer)?.failure,
    }))
  }

  get server(): ServerFacts {
    return this.#own.facts() ?? { isSilent: false, handshakeFailure: undefined, isTested: false }
  }

  set report(report: HealthReport) {
    this.#talk.health = report
  }

  /** Each peer has its own loops, so that a silent peer delays no news of the other. They end with the signal. */
  start(signal: AbortSignal): void {
    const repeat = async (look: () => Promise<number>): Promise<never> => {
      for (;;) await sleep(nodeClock, await look(), signal)
    }
    const looks = this.#talk.others.flatMap(peer => [
      () => this.#ask(peer).then(() => ROUND_MS),
      () => this.#knock(peer),
    ])
    for (const look of [...looks, () => this.#askSelf()])
      repeat(look).catch((error: unknown) => {
        if (!signal.aborted) throw error
      })
  }

  /** Asks both peers now. */
  askAll(): Promise<Seen[]> {
    return Promise.all(this.#talk.others.map(peer => this.#ask(peer)))
  }

  async #ask(peer: Peer): Promise<Seen> {
    const { seen, address, instance, reached, ...facts } = await this.#talk.ask(peer)
    if (address !== undefined) this.#pins.onAnswer(peer, instance, address)
    this.#reached.set(peer, reached)
    const failure = seen.problem && (seen.refusal?.message ?? `the hub ${peer.name} ${seen.problem}`)
    const isMismatch = seen.problem !== undefined && seen.isMismatch
    const isEmpty = seen.problem === undefined && seen.data !== 'shared'
    if (failure !== undefined) this.#handshakes.delete(peer)
    this.#facts.set(peer, { name: peer.name, nodeId: nodeIdOf(peer), failure, isMismatch, isEmpty, ...facts })
    return seen
  }

  async #askSelf(): Promise<number> {
    this.hasTwin = await this.#talk.hasTwin()
    return 5 * ROUND_MS
  }

  /**
   * Tries the ports of a peer's server. Two followers use these ports only in an election, which is too late
   * to learn that they are closed.
   */
  async #knock(peer: Peer): Promise<number> {
    const facts = this.#facts.get(peer)
    if (facts === undefined || facts.failure !== undefined) return ROUND_MS
    const lacksQuorum = this.#talk.health?.problems.some(({ check }) => check === 'quorum') === true
    const dueAtMs = (this.#openAtMs.get(peer) ?? -Infinity) + KNOCK_EVERY_MS.open
    if (!lacksQuorum && nodeClock.nowMs() < dueAtMs && !this.#isHandshakeDue(peer)) return ROUND_MS
    const [quorum, election] = [portOf(peer, 'quorum'), portOf(peer, 'election')]
    const ports = [quorum, election]
    const endpoint = await electionEndpointOf(peer, this.#talk.self).catch(() => undefined)
    // The next question to that peer reports its name.
    if (endpoint === undefined) return ROUND_MS
    const answers = await Promise.all([
      knock({ ...endpoint, port: quorum }),
      this.#tryElection(peer, endpoint),
    ])
    // The server of a serving hub listens on both ports, also as a follower (`hubZooCfg`). Any other hub may refuse without a firewall.
    const isServing = facts.report?.state === 'serving'
    const closed = ports.filter((_, i) => answers[i] === 'silent' || (answers[i] === 'refused' && isServing))
    const doBothRun = this.#own.facts() !== undefined && answers[1] === 'open'
    // Linux limits the rate of ICMP errors, so a port that a firewall rejects is silent at times.
    const quorumPort = doBothRun ? { port: quorum, isOpen: answers[0] === 'open' } : undefined
    this.#ports.set(peer, { closedPorts: closed, quorumPort })
    if (answers[0] === 'open' && answers[1] === 'open') this.#openAtMs.set(peer, nodeClock.nowMs())
    else this.#openAtMs.delete(peer)
    return KNOCK_EVERY_MS.closed
  }

  /** Only knocks between two handshakes, because a handshake delays the server's election. */
  async #tryElection(peer: Peer, endpoint: Endpoint): Promise<KnockResult> {
    const wasClosed = this.#ports.get(peer)?.closedPorts?.includes(endpoint.port) === true
    if (wasClosed || !this.#isHandshakeDue(peer)) return knock(endpoint)
    const { port, failure } = await testElectionPort(this.#own.network, endpoint)
    if (port === 'open') this.#handshakes.set(peer, { atMs: nodeClock.nowMs(), failure })
    else this.#handshakes.delete(peer)
    return port
  }

  #isHandshakeDue(peer: Peer): boolean {
    const last = this.#handshakes.get(peer)
    return (
      last === undefined || last.failure !== undefined || nodeClock.nowMs() >= last.atMs + KNOCK_EVERY_MS.open
    )
  }
}
