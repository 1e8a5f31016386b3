import { Backoff, CONCLAVE_VERSION, messageOf, sleep, type Network } from '@conclave/core'
import { LeaderElection, type Lease } from '@conclave/recipes'
import type { DeathWatch } from '../../base/death/death-watch.ts'
import { untilUnlinked } from '../../base/link/probe.ts'
import type { Candidates, ListedCandidate } from '../../base/members/candidates.ts'
import type { MemberProcess } from '../../base/members/member-process.ts'
import { CAPABILITIES, refusalOfNode, type CandidateData } from '../../base/members/candidate-data.ts'
import type { ClusterNetworkOptions } from '../../base/secret/cluster-network.ts'
import { standIn, type OfficeWork } from '../../base/znodes/office.ts'

const RELINK_BACKOFF = { baseMs: 20, maxMs: 2_000 }

/** Bounds the probes of a node that cannot reach any other node. */
const MAX_SUSPECTS = 32

/** A takeover of large queues can look like silence. Without more patience after a false alarm, each takeover would cause the next. */
const AFTER_FALSE_ALARM = { factor: 4, forMs: 30_000 }

/** The loss of a host often interrupts the servers too. After that, this part of the usual silence confirms an earlier one. */
const SECOND_LOOK = 0.2

export interface CandidacyOptions extends ClusterNetworkOptions {
  /** Connects only to nodes of the same cluster. */
  readonly network: Network
  readonly candidates: Candidates
  readonly deathWatch: DeathWatch
  /** The data that this node publishes to the other candidates. */
  readonly self: Omit<CandidateData, 'version'>
  /** A candidate that is silent for this long is suspected. Default: silence means nothing. */
  readonly maxSilenceMs?: number | undefined
  /** Does the work of the leader while this node stands in. */
  readonly standIn: OfficeWork
}

/**
 * A node's part in the election. While the node waits, it keeps a link to the nearest living candidate before it. It expels
 * candidates whose death is proven, or whose release is too old. If all candidates before it are only suspected, it stands in for the leader.
 */
export class Candidacy {
  readonly #options: CandidacyOptions
  /** Aborts when the present campaign ends. */
  #campaigning = new AbortController()
  /** Ends the watch over the candidates before this node. */
  #following = new AbortController()
  #predecessor = ''
  /**
   * A newcomer cannot tell a dead leader from an address that it could never reach. So each link to a candidate entitles this
   * node to take the office once.
   */
  #mayStandIn = false
  #standingIn: Promise<void> | undefined
  #patientUntilMs = -Infinity
  #watch: Watch | undefined

  constructor(options: CandidacyOptions) {
    this.#options = options
  }

  #election(priority = 0): LeaderElection {
    const { zk, layout, self } = this.#options
    return new LeaderElection(zk, layout.election, {
      priority,
      data: JSON.stringify({
        ...self,
        version: CONCLAVE_VERSION,
        ...CAPABILITIES,
      } satisfies CandidateData),
      onPredecessor: path => this.#follow(path),
    })
  }

  /** Resolves when this node leads, and no longer stands in. Rejects like `LeaderElection.campaign`. */
  async campaign(signal: AbortSignal, priority: number = 0): Promise<Lease> {
    this.#campaigning = new AbortController()
    this.#mayStandIn = false
    try {
      return await this.#election(priority).campaign({ signal })
    } finally {
      this.#campaigning.abort()
      this.#following.abort()
      await this.#standingIn
    }
  }

  #follow(predecessor: string): void {
    this.#following.abort()
    if (this.#campaigning.signal.aborted) return
    const following = new AbortController()
    this.#following = following
    this.#predecessor = predecessor
    this.#watchLine(predecessor, following.signal).catch((error: unknown) => {
      // The election calls this again after each reconnect to the servers.
      if (following.signal.aborted) return
      this.#options.logger.log('warn', 'no link to the candidate before this node', {
        reason: messageOf(error),
      })
    })
  }

  /** Runs until the predecessor is gone. Each round asks the witnesses again, because a new one may have joined. */
  async #watchLine(path: string, signal: AbortSignal): Promise<void> {
    const { platform, candidates } = this.#options
    const predecessor = await candidates.at(path)
    if (predecessor?.node === undefined) return
    const refusal = refusalOfNode(predecessor.node)
    if (refusal !== undefined) {
      this.#options.logger.log('warn', `node ${predecessor.node.nodeId} may not lead`, {
        reason: refusal.message,
      })
      return void (await this.#election().expel(path))
    }
    const backoff = new Backoff(platform.random, RELINK_BACKOFF)
    const wereSilent = new Set(this.#watch?.silent)
    const watch: Watch = (this.#watch = {
      signal,
      backoff,
      processes: new Map(),
      silent: new Set(),
      wereSilent,
    })
    while (!signal.aborted) {
      const first = await this.#firstIfAllSuspected(predecessor, watch)
      if (first !== undefined && this.#mayStandIn && !signal.aborted)
        this.#standingIn ??= this.#standIn(first.path)
      await sleep(platform.clock, backoff.nextDelayMs(), signal)
    }
  }

  /** Walks from the predecessor to the front of the line. Stays with a candidate for as long as it lives. */
  async #firstIfAllSuspected(
    predecessor: ListedCandidate,
    watch: Watch,
  ): Promise<ListedCandidate | undefined> {
    if ((await this.#outlive(predecessor, watch)) !== 'suspected') return undefined
    const before = (await this.#options.candidates.read()).filter(({ czxid }) => czxid < predecessor.czxid)
    let first = predecessor
    for (const place of before.slice(-MAX_SUSPECTS).reverse()) {
      const fate = await this.#outlive(place, watch)
      if (fate === 'other') return undefined
      if (fate === 'suspected') first = place
    }
    return before.length <= MAX_SUSPECTS ? first : undefined
  }

  /** Resolves when there is no link to the candidate. */
  async #outlive(
    { path, node }: ListedCandidate,
    { signal, backoff, processes, silent, wereSilent }: Watch,
  ): Promise<'expelled' | 'suspected' | 'other'> {
    if (node === undefined || signal.aborted) return 'other'
    const { network, deathWatch, maxSilenceMs: usualMs } = this.#options
    const { clock } = this.#options.platform
    let part = wereSilent.delete(path) ? SECOND_LOOK : 1
    const maxSilenceMs =
      usualMs === undefined
        ? undefined
        : (): number => usualMs * (clock.nowMs() < this.#patientUntilMs ? AFTER_FALSE_ALARM.factor : part)
    const end = await untilUnlinked({ network, clock, maxSilenceMs }, node, signal, session => {
      if (silent.delete(path)) this.#patientUntilMs = clock.nowMs() + AFTER_FALSE_ALARM.forMs
      part = 1
      processes.set(path, { ...node, session })
      this.#mayStandIn = true
      backoff.reset()
    })
    if (signal.aborted) return 'other'
    if (end === 'silent') {
      silent.add(path)
      return 'suspected'
    }
    const verdict = await deathWatch.examine(processes.get(path) ?? node)
    if (verdict === 'unknown' && usualMs !== undefined) return 'suspected'
    if (verdict !== 'dead') return verdict === 'suspected' ? verdict : 'other'
    await this.#election().expel(path)
    return 'expelled'
  }

  async #standIn(path: string): Promise<void> {
    const { zk, logger } = this.#options
    this.#mayStandIn = false
    logger.log('info', 'the leader is probably dead, so this node does its work')
    const isVacant = await standIn(zk, path, this.#campaigning.signal, this.#options.standIn).catch(
      (error: unknown) => logger.log('warn', 'the node cannot stand in', { reason: messageOf(error) }),
    )
    this.#standingIn = undefined
    if (isVacant !== true) return
    // The next candidate may be dead, too.
    this.#mayStandIn = true
    this.#follow(this.#predecessor)
  }
}

/** The watch over the candidates before one predecessor. */
interface Watch {
  readonly signal: AbortSignal
  readonly backoff: Backoff
  /** The candidates that have told their sessions, by path. */
  readonly processes: Map<string, MemberProcess>
  /** The paths of the candidates that have fallen silent. */
  readonly silent: Set<string>
  /** Those of the watch before, until their first probe. */
  readonly wereSilent: Set<string>
}
