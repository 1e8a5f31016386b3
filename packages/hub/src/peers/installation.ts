import {
  codeOf,
  deferred,
  isLoopback,
  messageOf,
  nodeClock,
  nodeNetwork,
  UsageError,
  type Endpoint,
} from '@conclave/core'
import { judgeStart, type StartVerdict } from './start-verdict.ts'
import { listenHostOf, loopbackOf, portOf, type Peer } from './peer-list.ts'
import { judgeProbes, openPortsOf, probePeers, type Intent } from './peer-probes.ts'
import { parseSecrets } from './peer-secret.ts'
import { PeerTalk, type PeerAnswer } from './peer-talk.ts'

/** How long a new machine waits for a call from a running hub. Each hub calls at least every three seconds. */
const CALL_TIMEOUT_MS = 15_000

/** Checks the network for a command that installs one of three hubs, and follows that hub's start. Checks throw `UsageError`. @internal */
export class PeerInstallation {
  readonly #talk: PeerTalk
  #hasSeenBoth = false

  constructor(peers: readonly Peer[], self: Peer, secret: string | undefined) {
    this.#talk = new PeerTalk(peers, self, parseSecrets(secret))
  }

  /** Checks that each peer's name resolves to a usable address. */
  async checkNames(): Promise<void> {
    const problem = await this.findNameProblem()
    if (problem !== undefined) throw new UsageError(problem)
  }

  /** Resolves to a sentence about the first name without a usable address, with its remedy. */
  async findNameProblem(): Promise<string | undefined> {
    const { self, others } = this.#talk
    for (const { host } of [self, ...others]) {
      const addresses = await nodeNetwork.lookup(host).catch(() => [])
      if (addresses.length === 0)
        return `the peer ${host} does not resolve on this machine: add it to DNS or to /etc/hosts`
      // Debian resolves a machine's own name to loopback, and a cloned disk keeps that line.
      if (host !== self.host && !isLoopback(self.host) && addresses.some(isLoopback))
        return `the peer ${host} resolves to a loopback address on this machine: correct /etc/hosts`
    }
    return undefined
  }

  /** Checks that the peer ports and these further endpoints are free, and that no other machine runs this hub. */
  async checkVacancy(further: readonly Endpoint[]): Promise<void> {
    const { self } = this.#talk
    const ofPeers = (['state', 'quorum', 'election', 'node'] as const).map(use => ({
      host: listenHostOf(self),
      port: portOf(self, use),
    }))
    for (const endpoint of [
      ...further,
      ...ofPeers,
      { host: loopbackOf(self), port: portOf(self, 'client') },
    ]) {
      const listener = await nodeNetwork
        .listen(endpoint, connection => connection.destroy())
        .catch((error: Error) => {
          const isTaken = [error, error.cause].some(each => codeOf(each) === 'EADDRINUSE')
          throw new UsageError(
            isTaken
              ? `the hub needs port ${endpoint.port}, which another program uses on this machine`
              : messageOf(error),
          )
        })
      await listener.close()
    }
    if (await this.#talk.hasTwin())
      throw new UsageError(
        `another machine already runs the hub ${self.name}: to replace that machine, stop it, and point ${self.host} at this one`,
      )
  }

  /** Resolves to whether a peer runs and accepts the secret. */
  async checkPeers(intent: Intent): Promise<boolean> {
    const probes = await probePeers(this.#talk)
    const refusal = judgeProbes(probes, intent)
    if (refusal !== undefined) throw new UsageError(refusal)
    this.#hasSeenBoth = probes.every(({ seen }) => seen.problem === undefined)
    return probes.some(({ seen }) => seen.problem === undefined)
  }

  /** Waits until a running peer calls. That proves this machine's firewall, and the address that the peer has for it. */
  async checkReachable(): Promise<void> {
    const { self } = this.#talk
    const port = portOf(self, 'state')
    const isCalled = deferred<boolean>()
    const listener = await nodeNetwork.listen({ host: listenHostOf(self), port }, connection => {
      connection.start({ onData() {}, onClose() {} })
      connection.destroy()
      isCalled.resolve(true)
    })
    const timer = nodeClock.setTimer(CALL_TIMEOUT_MS, () => isCalled.resolve(false))
    const isReachable = await isCalled.promise
    timer.cancel()
    await listener.close()
    if (!isReachable)
      throw new UsageError(
        `the other hubs cannot reach this machine on port ${port}: ${openPortsOf(self)}, and check that they resolve ${self.host} to this machine`,
      )
  }

  /** Checks that the cluster keeps its quorum while this machine's hub restarts. */
  async checkRestart(): Promise<void> {
    const [own, ...others] = await this.#askAll()
    const weak = others.find(({ report }) => report?.state !== 'serving')
    if (own!.report?.state !== 'serving' || weak === undefined) return
    const reason =
      (await this.findNameProblem()) ?? `the hub ${weak.seen.name} does not serve: repair that hub first`
    throw new UsageError(`restarting this hub would interrupt the cluster, because ${reason}`)
  }

  /** Asks all three hubs how far the start of this machine's hub has come. */
  async pollStart(): Promise<StartVerdict> {
    const [own, ...others] = await this.#askAll()
    return judgeStart(own!, others, this.#hasSeenBoth)
  }

  #askAll(): Promise<PeerAnswer[]> {
    const talk = this.#talk
    // This machine's own name may resolve to the address of its NAT.
    const own = { ...talk.self, host: isLoopback(talk.self.host) ? talk.self.host : '127.0.0.1' }
    return Promise.all([own, ...talk.others].map(peer => talk.ask(peer)))
  }
}
