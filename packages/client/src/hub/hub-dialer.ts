import {
  CONCLAVE_VERSION,
  ConclaveError,
  deferred,
  formatEndpoint,
  nodeClock,
  nodeNetwork,
  nodeRandom,
  orAborted,
  realClock,
  sleep,
  YoungMap,
  type Connection,
  type Endpoint,
  type Network,
  type Platform,
  type Timer,
} from '@conclave/core'
import { AuthFailedError } from '../server-errors.ts'
import { HUB_VERSIONS, isHubMismatch, type HubAnswer, type HubGrant, type HubRefusal } from './handshake.ts'
import { parseHubUrl, type HubAddress } from './hub-url.ts'
import { BLOCKED, Liveness, TICK_MS } from './liveness.ts'
import { overlap, type OverlapRules } from './overlap.ts'
import { PinnedTls } from './pinned-tls.ts'
import { pauseAfter, REFUSED_BY_HUB, turnedAway } from './refusals.ts'
import { TunnelStream } from './tunnel-stream.ts'
import { Tunnel } from './tunnel.ts'

/** After a restart, a hub may have a thousand handshakes before this one. */
const DIAL_MS = 10_000
/** The pauses between overlapping attempts: among peers, and otherwise. */
const PAUSE_MS = { peers: 200, other: 750 }
/** The mean delay before a single hub that is down gets the next dial. All streams share it, whatever their own backoff. */
const REDIAL_DELAY_MS = 500
const MAX_ATTEMPTS = 12
/**
 * The delay before the dialer looks up the other names. A lookup in flight delays the exit of a process, so a
 * short command should make none.
 */
const LEARN_NAMES_MS = 2_000

/**
 * A process's way to its hub. It keeps a tunnel for as long as streams are open, and dials again for the next stream. As a
 * network, it leads connections to the hub's address to the hub's ZooKeeper server, and leaves all others alone.
 *
 * @internal
 */
export class HubDialer implements Network {
  /** The first address of the URL. */
  readonly endpoint: Endpoint
  /** Known from the first tunnel on. */
  grant: HubGrant | undefined
  /** The release that the last hub has named. 0.10.0 names none. */
  hubRelease: string | undefined
  /** The hub's last answer, if it has said that the secret is revoked. */
  revocation: Error | undefined
  /** Whether the process renews a worker's lease, and so cannot wait for a silent connection. */
  hasLease = false
  /** Private, so that no inspection of a client shows the secret. */
  readonly #url: string
  readonly #address: HubAddress
  readonly #tls: PinnedTls
  /** The service of each stream that waits for a tunnel. */
  readonly #waiting = new YoungMap<TunnelStream, string>()
  /** Whether each attempt in flight has a TCP connection. */
  readonly #attempts = new Map<AbortController, boolean>()
  #streams = 0
  /** The number of the address that the next attempt takes. */
  #turn: number
  #hasPeers: boolean | undefined
  /** Whether the last tunnel has left a ping unanswered. */
  #isSilent = false
  /** The refusals since the last tunnel. */
  #refusals = 0
  #quietUntilMs = -Infinity
  #dialing: AbortController | undefined
  #tunnel: Tunnel | undefined
  #liveness: Liveness | undefined

  /** With a `grant`, another thread has already used the URL. Throws `UsageError`. */
  constructor(url: string, grant?: HubGrant) {
    this.grant = grant
    this.#url = url
    this.#address = parseHubUrl(url)
    this.#tls = new PinnedTls(this.#address.pins)
    this.endpoint = this.#address.endpoints[0]!
    this.#turn = Math.floor(nodeRandom.float() * this.#address.endpoints.length)
  }

  /** For another thread, or for the agent. */
  revealUrl(): string {
    return this.#url
  }

  /** Start the stream in the same callback. Its `onClose` reports a failure to reach the hub. */
  open(service: string): Connection {
    const stream: TunnelStream = new TunnelStream(this.endpoint, () => {
      this.#waiting.delete(stream)
      if (--this.#streams > 0) return
      this.#stopDialing()
      this.#tunnel?.end()
    })
    this.#streams++
    this.#waiting.set(stream, service)
    void Promise.resolve().then(() => this.#serveWaiting())
    return stream
  }

  /** The next stream dials at once, even after a failure. */
  skipPause(): void {
    if (this.#quietUntilMs > realClock.nowMs()) this.#stopDialing()
    this.#quietUntilMs = -Infinity
  }

  readonly connect = (endpoint: Endpoint): Connection =>
    formatEndpoint(endpoint) === formatEndpoint(this.endpoint)
      ? this.open('zookeeper')
      : nodeNetwork.connect(endpoint)

  readonly listen: Network['listen'] = (endpoint, onConnection) => nodeNetwork.listen(endpoint, onConnection)

  readonly lookup: Network['lookup'] = host => nodeNetwork.lookup(host)

  #serveWaiting(): void {
    // After a block, the hub may have closed the tunnel unnoticed. A request sent there would have an unknown outcome.
    if (this.#liveness?.isFrozen(nodeClock.wallMs()) === true) this.#tunnel?.destroy(BLOCKED)
    const tunnel = this.#tunnel
    if (this.#waiting.size === 0) return
    if (tunnel === undefined) return void this.#dial()
    // A `lease` stream goes first, because it tells a crowded hub that the seat can wait.
    const waiting = [...this.#waiting].sort(([, a], [, b]) => Number(b === 'lease') - Number(a === 'lease'))
    tunnel.inOneWrite(() => {
      for (const [stream, service] of waiting) {
        if (this.#tunnel !== tunnel || !this.#waiting.has(stream)) continue
        this.#waiting.delete(stream)
        tunnel.open(service, stream)
      }
    })
  }

  /**
   * Whether the dialer makes no further attempt while one attempt has a TCP connection. Many clients would
   * otherwise overload a single hub with handshakes. A worker whose hub has gone silent keeps trying, because
   * the packets of the first attempt may be lost.
   */
  get #isSparing(): boolean {
    const isUrgent = this.hasLease && this.#isSilent
    return this.#hasPeers === false && this.#address.endpoints.length === 1 && !isUrgent
  }

  get #rules(): OverlapRules {
    const { length } = this.#address.endpoints
    const common = { maxAttempts: MAX_ATTEMPTS, isFinal: isHubMismatch }
    if (this.#hasPeers === true)
      return { ...common, pauseMs: PAUSE_MS.peers, eagerAttempts: Math.max(length, 3), isPatient: true }
    const isHeld = (): boolean => this.#isSparing && [...this.#attempts.values()].includes(true)
    return { ...common, pauseMs: PAUSE_MS.other, isHeld, eagerAttempts: length, isPatient: false }
  }

  async #dial(): Promise<void> {
    if (this.#dialing !== undefined) return
    const dialing = (this.#dialing = new AbortController())
    try {
      const quietMs = this.#quietUntilMs - realClock.nowMs()
      if (quietMs > 0) await sleep(realClock, quietMs, dialing.signal)
      await overlap(realClock, this.#rules, dialing.signal, signal => this.#attempt(signal, dialing))
    } catch (error) {
      if (this.#dialing === dialing) this.#fail(error as Error)
    }
    if (this.#dialing === dialing) this.#dialing = undefined
    this.#serveWaiting()
  }

  #fail(error: Error): void {
    const isOutage = isHubMismatch(error) && this.grant !== undefined && this.revocation === undefined
    if (isOutage)
      this.#quietUntilMs =
        realClock.nowMs() + pauseAfter(++this.#refusals, this.#address.endpoints.length, nodeRandom)
    else if (this.#hasPeers === false)
      this.#quietUntilMs = realClock.nowMs() + REDIAL_DELAY_MS * (0.5 + nodeRandom.float())
    const failure = isOutage ? turnedAway(error) : error
    for (const stream of this.#waiting.keys()) stream.abort(failure)
  }

  #stopDialing(): void {
    this.#dialing?.abort()
    this.#dialing = undefined
  }

  async #attempt(signal: AbortSignal, dialing: AbortController): Promise<void> {
    const { endpoints } = this.#address
    const limit = new AbortController()
    const giveUp = (): void => limit.abort(new Error(`no answer within ${DIAL_MS} ms`))
    signal.addEventListener('abort', giveUp)
    let timer = realClock.setTimer(DIAL_MS, giveUp)
    const onConnected = (isConnected: boolean): void => {
      this.#attempts.set(limit, isConnected)
      if (!isConnected || !this.#isSparing) return
      for (const other of this.#attempts.keys()) if (other !== limit) other.abort(new Error('no answer'))
    }
    onConnected(false)
    try {
      const endpoint = endpoints[this.#turn++ % endpoints.length]!
      const socket = await this.#tls.connect({ endpoint, signal: limit.signal, onConnected })
      // A crowded hub has now done the expensive part.
      timer.cancel()
      timer = realClock.setTimer(DIAL_MS, giveUp)
      await this.#greet(socket, limit.signal, dialing)
    } finally {
      timer.cancel()
      this.#attempts.delete(limit)
    }
  }

  async #greet(
    socket: Awaited<ReturnType<PinnedTls['connect']>>,
    signal: AbortSignal,
    dialing: AbortController,
  ): Promise<void> {
    const { name, secret } = this.#address
    const greeted = deferred<void>()
    let stopWatching: (() => void) | undefined
    const tunnel: Tunnel = new Tunnel(socket, {
      onGreeting: greeting => {
        const answer = greeting as HubAnswer
        this.revocation = answer.refusal?.isRevoked === true ? errorOf(answer.refusal) : undefined
        if (answer.refusal !== undefined) throw errorOf(answer.refusal)
        if (this.#dialing !== dialing) return tunnel.end()
        const doubted = this.#tunnel
        this.grant = answer.grant
        this.hubRelease = answer.release
        this.#refusals = 0
        this.#hasPeers = answer.hasPeers === true
        this.#dialing = undefined
        doubted?.destroy(new Error('the hub has gone silent'))
        // The streams that have just ended will open again.
        this.#tunnel = tunnel
        stopWatching = this.#watch(tunnel)
        greeted.resolve()
      },
      onClose: error => {
        stopWatching?.()
        if (this.#tunnel === tunnel) this.#tunnel = undefined
        greeted.reject(error)
      },
    })
    tunnel.greet({ versions: HUB_VERSIONS, release: CONCLAVE_VERSION, name, secret })
    await orAborted(greeted.promise, signal).catch((error: Error) => {
      tunnel.destroy(error)
      throw error
    })
  }

  /** A hub that is only slow keeps its tunnel, unless a new connection is answered first. */
  #watch(tunnel: Tunnel): () => void {
    const liveness = (this.#liveness = new Liveness(nodeClock.wallMs(), this.#hasPeers === true))
    const plan = (): Timer => realClock.setTimer(TICK_MS, tick, { unref: true })
    const tick = (): void => {
      timer = plan()
      const verdict = liveness.tick(tunnel.takeTraffic(), nodeClock.wallMs())
      this.#isSilent = liveness.isInDoubt
      if (verdict === 'ping') tunnel.ping()
      if (verdict === 'silent') tunnel.destroy(new Error('the hub has gone silent'))
      else if (verdict === 'frozen') tunnel.destroy(BLOCKED)
      else if (this.#streams === 0) tunnel.end()
      // Dial beside a doubtful tunnel only with a lease, or if there are other hubs. The handshakes of many
      // clients would prolong the stall of a single hub.
      else if (liveness.isInDoubt && (this.hasLease || this.#hasPeers === true)) void this.#dial()
      else this.#stopDialing()
    }
    let timer = plan()
    const learning = realClock.setTimer(LEARN_NAMES_MS, () => this.#learnNames(), { unref: true })
    return () => [timer, learning].forEach(each => each.cancel())
  }

  /** The resolver may be silent when this hub fails, and only a name with known addresses outlasts that. */
  #learnNames(): void {
    const { endpoints } = this.#address
    // An attempt reports the failure of a name when it needs that name.
    if (endpoints.length > 1) for (const { host } of endpoints) this.lookup(host).catch(() => {})
  }
}

/** Returns the dialer of a client that was given the URL of a hub. @internal */
export function hubOf({ platform }: { readonly platform: Pick<Platform, 'network'> }): HubDialer | undefined {
  return platform.network instanceof HubDialer ? platform.network : undefined
}

/** Whether a hub has said that the secret will never work again. @internal */
export function isRevocation(error: unknown): boolean {
  return (error as { cause?: Partial<HubRefusal> } | undefined)?.cause?.isRevoked === true
}

function errorOf({ code, message, isRevoked }: HubRefusal): Error {
  if (code !== 'AUTH_FAILED') return new ConclaveError(message, { code })
  const cause = Object.assign(new Error(message), { code: REFUSED_BY_HUB, isRevoked })
  return Object.assign(new AuthFailedError({ cause }), { message })
}
