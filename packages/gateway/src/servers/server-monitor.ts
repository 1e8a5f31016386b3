import { askServer, hubOf, type ZooKeeper } from '@conclave/client'
import { formatEndpoint, messageOf, type Clock, type Endpoint } from '@conclave/core'
import type { Server, Servers, ServerSessions } from '../contract/servers.ts'
import { lagBetween, membersIn, readAnswers, refusedWords, type Answers } from './server-report.ts'
import { readSessions } from './session-list.ts'
import { Shared } from './shared.ts'

const MAX_SESSIONS = 200
const SESSION_WORDS = ['cons', 'dump', 'wchc']
const ANSWER_TIMEOUT_MS = 2_000

/** The number of requests that a server had received, and when. */
interface Sample {
  readonly received: number
  readonly atMs: number
}

/** Asks the servers about themselves, at most once per second for all clients of the gateway together. */
export class ServerMonitor {
  readonly #zk: ZooKeeper
  readonly #clock: Clock
  readonly #servers: Shared<Servers>
  readonly #sessions: Shared<ServerSessions>
  #samples: ReadonlyMap<string, Sample> = new Map()

  constructor(zk: ZooKeeper, clock: Clock) {
    this.#zk = zk
    this.#clock = clock
    this.#servers = new Shared(clock, () => this.#askAll())
    this.#sessions = new Shared(clock, () => this.#askForSessions())
  }

  servers(): Promise<Servers> {
    return this.#servers.get()
  }

  sessions(): Promise<ServerSessions> {
    return this.#sessions.get()
  }

  async #askAll(): Promise<Servers> {
    const endpoints = await this.#zk.servers()
    const [members, ...found] = await Promise.all([
      this.#countMembers(),
      ...endpoints.map(each => this.#ask(each)),
    ])
    const leader = found.find(({ role }) => role === 'quorumLeader')
    const samples = new Map<string, Sample>()
    const servers = found.map(({ received, ...server }): Server => {
      const { address } = server
      const before = this.#samples.get(address)
      if (received === null) return server
      const now = { received, atMs: this.#clock.nowMs() }
      samples.set(address, now)
      const lag = leader === undefined ? null : lagBetween(leader.zxid, server.zxid)
      return { ...server, lag, requestsPerSecond: rateOf(before, now) }
    })
    this.#samples = samples
    return { atMs: this.#clock.wallMs(), servers, members }
  }

  async #ask(endpoint: Endpoint): Promise<ReturnType<typeof readAnswers>> {
    const address = formatEndpoint(endpoint)
    let answers: Answers = { address, text: '' }
    try {
      // Ask one after the other: the server may limit the number of connections.
      for (const word of ['srvr', 'mntr', 'isro']) {
        const startMs = this.#clock.nowMs()
        const text = `${answers.text}${await this.#askFor(endpoint, word)}\n`
        const answerMs = Math.min(answers.answerMs ?? Infinity, this.#clock.nowMs() - startMs)
        answers = { address, text, answerMs }
      }
    } catch (error) {
      answers = { address, text: '', failure: messageOf(error) }
    }
    return readAnswers(answers)
  }

  #askFor(endpoint: Endpoint, word: string): Promise<string> {
    return askServer(this.#zk.platform, endpoint, word, { timeoutMs: ANSWER_TIMEOUT_MS })
  }

  /** Returns `null` without an ensemble, or if its configuration cannot be read now. */
  async #countMembers(): Promise<number | null> {
    if (this.#zk.state !== 'connected') return null
    try {
      const { data } = await this.#zk.getConfig()
      return membersIn(String(data)) || null
    } catch {
      return null
    }
  }

  async #askForSessions(): Promise<ServerSessions> {
    const endpoints = await this.#zk.servers()
    // Do not ask without the scope `operate`. A hub would refuse the four-letter words without an answer.
    if ((hubOf(this.#zk)?.grant?.scope ?? 'operate') !== 'operate') {
      const refused = endpoints.map(each => ({ server: formatEndpoint(each), words: SESSION_WORDS }))
      return { total: 0, sessions: [], refused }
    }
    const answers = await Promise.all(
      endpoints.map(async endpoint => {
        const texts: string[] = []
        for (const word of SESSION_WORDS) {
          // `GET /servers` reports servers that cannot be reached.
          texts.push(await this.#askFor(endpoint, word).catch(() => ''))
        }
        const [connections = '', ephemerals = '', watches = ''] = texts
        return { address: formatEndpoint(endpoint), connections, ephemerals, watches }
      }),
    )
    const ownId = `0x${BigInt.asUintN(64, this.#zk.session.sessionId).toString(16)}`
    const sessions = readSessions(answers, ownId)
    const refused = answers.map(({ address, connections, ephemerals, watches }) => ({
      server: address,
      words: refusedWords([connections, ephemerals, watches].join('\n')),
    }))
    return {
      total: sessions.length,
      sessions: sessions.slice(0, MAX_SESSIONS),
      refused: refused.filter(({ words }) => words.length > 0),
    }
  }
}

/** A restart resets the server's request counter. */
function rateOf(before: Sample | undefined, now: Sample): number | null {
  if (before === undefined || now.received < before.received) return null
  return ((now.received - before.received) / (now.atMs - before.atMs)) * 1_000
}
