// `status` and `doctor` must answer although a hub is sick. An `Inquiry` asks each hub of the URL for its health, which needs
// neither a session nor a disk, and sends the command to a healthy hub. It ends the command's waits only while a hub is
// sick, because a large healthy cluster may need minutes.

import {
  formatHubUrl,
  HubDialer,
  isHubUrl,
  parseHubUrl,
  type ConnectTarget,
  type ZooKeeper,
} from '@conclave/client'
import { askHubHealth, type HubAnswer, type HubsHealth } from '@conclave/cluster'
import { codeOf, formatEndpoint, messageOf, nodeClock, orAborted, sleep } from '@conclave/core'
import { mayStall, worstOf } from './hub-views.ts'

/** How long a command waits for a sick hub. With the start of the process, it answers within 10 s. */
const LIMIT_MS = 7_000
/** A hub that needs longer for one answer counts as silent. */
const ANSWER_TIMEOUT_MS = 3_000
/** How long to wait for a healthy hub before a sick one must do. */
const CHOICE_TIMEOUT_MS = 1_500
const CHECK_INTERVAL_MS = 500

/** One address of a hub's URL. */
export interface AskedHub {
  readonly address: string
  readonly url: string
}

export function hubsIn(target: ConnectTarget): readonly AskedHub[] {
  if (!isHubUrl(target)) return []
  const parsed = parseHubUrl(target)
  return parsed.endpoints.map(endpoint => ({
    address: formatEndpoint(endpoint),
    url: formatHubUrl({ ...parsed, endpoints: [endpoint] }),
  }))
}

/** Whether the error comes from a hub that does not serve. The hubs may know its cause. */
export function isOutage(error: unknown): boolean {
  return ['CONNECTION_LOSS', 'HUB_UNREACHABLE', 'TIMEOUT'].includes(codeOf(error) ?? '')
}

export class Inquiry implements Disposable {
  /** Aborts when the command must stop waiting, and at Ctrl-C. */
  readonly signal: AbortSignal
  /** What the command could not learn, with the reason. */
  readonly notChecked: string[] = []
  /** Resolves when each hub has answered, or has had its time. */
  readonly asked: Promise<unknown>
  readonly #target: ConnectTarget
  readonly #hubs: readonly AskedHub[]
  readonly #answers = new Map<AskedHub, HubAnswer>()
  readonly #answering: readonly Promise<AskedHub>[]
  readonly #givenUp = new AbortController()
  readonly #closing = new AbortController()
  #session: ZooKeeper | undefined
  #observed: HubsHealth | undefined

  constructor(target: ConnectTarget, interrupt: AbortSignal) {
    this.signal = AbortSignal.any([interrupt, this.#givenUp.signal])
    this.#target = target
    this.#hubs = hubsIn(target)
    this.#answering = this.#hubs.map(hub => this.#ask(hub))
    this.asked = Promise.allSettled(this.#answering)
    // The watch rejects only when the inquiry closes.
    if (this.#hubs.length > 0) this.#watch().catch(() => {})
  }

  /** The cluster that the hubs serve. */
  get cluster(): string | undefined {
    return [...this.#answers.values()].find(({ cluster }) => cluster !== undefined)?.cluster
  }

  /** What the hubs have said so far. */
  get hubs(): HubsHealth | undefined {
    return worstOf([this.#observed, ...[...this.#answers.values()].map(({ hubs }) => hubs)])
  }

  /** Explains a missing session, if a hub answers but reports no problem. A hub writes each new session to its disk. */
  get suspicion(): string | undefined {
    if (
      this.hubs?.members.every(({ state, problems }) => state === 'serving' && problems.length === 0) !== true
    )
      return undefined
    return 'the hub runs, but its server does not answer, so its disk may hang; check the disk of --data, and read its log'
  }

  /** Why the command has stopped waiting, if it has. */
  get reason(): string | undefined {
    const { aborted, reason } = this.#givenUp.signal
    return aborted ? messageOf(reason) : undefined
  }

  /** Returns the URL of one healthy hub if another hub is sick, and otherwise the whole target. */
  async chooseTarget(): Promise<ConnectTarget> {
    if (this.#hubs.length < 2) return this.#target
    const healthy = Promise.any(
      this.#answering.map(async answering => {
        const hub = await answering
        if (!isHealthy(this.#answers.get(hub)!)) throw new Error('this hub is sick')
        return hub
      }),
    )
    const chosen = await orAborted(healthy, AbortSignal.timeout(CHOICE_TIMEOUT_MS)).catch(() => undefined)
    return chosen !== undefined && this.hubs?.members.some(mayStall) === true ? chosen.url : this.#target
  }

  /** The inquiry also gives up if this session stalls. */
  watchSession(zk: ZooKeeper): void {
    this.#session ??= zk
  }

  /** Adds the health from a cluster's status. */
  addHubs(hubs: HubsHealth | undefined): void {
    this.#observed = hubs ?? this.#observed
  }

  /** Settles like `work`. If the inquiry gives up first, it notes `what` as not checked, and resolves to `undefined`. */
  async unlessStalled<T>(what: string, work: Promise<T>): Promise<T | undefined> {
    try {
      return await orAborted(work, this.signal)
    } catch (error) {
      if (this.reason === undefined) throw error
      this.notChecked.push(`${what}: ${this.reason}`)
      return undefined
    }
  }

  /** Closes a connection, but does not wait for a sick hub. The session then expires. */
  closing(connection: AsyncDisposable): AsyncDisposable {
    return {
      [Symbol.asyncDispose]: () =>
        orAborted(Promise.resolve(connection[Symbol.asyncDispose]()), this.#givenUp.signal).catch(
          (error: unknown) => {
            if (this.reason === undefined) throw error
          },
        ),
    }
  }

  [Symbol.dispose](): void {
    this.#closing.abort()
  }

  async #ask(hub: AskedHub): Promise<AskedHub> {
    const limit = AbortSignal.any([this.#closing.signal, AbortSignal.timeout(ANSWER_TIMEOUT_MS)])
    this.#answers.set(hub, await askHubHealth(new HubDialer(hub.url), limit))
    return hub
  }

  async #watch(): Promise<void> {
    const { signal } = this.#closing
    const limit = sleep(nodeClock, LIMIT_MS, signal)
    limit.catch(() => {})
    await sleep(nodeClock, LIMIT_MS - ANSWER_TIMEOUT_MS, signal)
    for (; ; await sleep(nodeClock, CHECK_INTERVAL_MS, signal)) {
      const reason = await this.#findSickness()
      await limit
      if (reason !== undefined) return this.#givenUp.abort(new Error(`no answer in time, and ${reason}`))
    }
  }

  async #findSickness(): Promise<string | undefined> {
    const [answers, isSessionStalled] = await Promise.all([
      Promise.allSettled(this.#hubs.map(hub => this.#ask(hub))),
      this.#isSessionStalled(),
    ])
    const sick = this.hubs?.members.filter(mayStall) ?? []
    const [worst] = [
      ...sick.filter(({ problems }) => problems.some(({ check }) => check !== 'peer')),
      ...sick,
    ]
    if (worst !== undefined) return `the hub ${worst.name} has a problem`
    if (answers.every(({ status }) => status === 'rejected'))
      return `no hub answers at ${this.#hubs.map(({ address }) => address).join(', ')}`
    return isSessionStalled ? "the hub's server does not answer" : undefined
  }

  /** `sync` waits behind the writes of the server, but writes nothing. */
  async #isSessionStalled(): Promise<boolean> {
    const zk = this.#session
    if (zk === undefined) return false
    const limit = AbortSignal.timeout(ANSWER_TIMEOUT_MS)
    await orAborted(zk.sync('/'), limit).catch(() => {})
    return limit.aborted
  }
}

/** A hub's complaints about its peers do not make that hub sick. */
function isHealthy({ nodeId, hubs }: HubAnswer): boolean {
  const self = hubs?.members.find(({ name }) => [name, `hub@${name}`].includes(nodeId!))
  if (self === undefined) return true
  const problems = self.problems.filter(({ check }) => check !== 'peer')
  return self.state === 'serving' && !mayStall({ ...self, problems })
}
