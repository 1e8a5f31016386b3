import { checkDuration, outsideRequests, type Data, type ZooKeeper } from '@conclave/client'
import { checkOptions, orAborted, reportToAgent, UsageError, type OptionNames } from '@conclave/core'
import { candidateName, electionRule, isInternalElection, type CandidateProcess } from './election-rule.ts'
import { expel } from './expel.ts'
import { handOver } from './hand-over.ts'
import { lead, type LeadOptions } from './lead.ts'
import type { Lease } from './lease.ts'
import {
  currentLeader,
  observeCandidates,
  observeLeader,
  observeNext,
  type Candidate,
  type Leader,
} from './observe-election.ts'
import { Contender, type Queue } from './queue/contender.ts'
import { limitedCall, limitsOf, SIGNAL_ONLY, WAIT_OPTIONS, type WaitOptions } from './wait.ts'

export interface LeaderElectionOptions {
  /**
   * The data that this candidate publishes to observers. A function is called each time the candidate enters the
   * election. Default `null`.
   */
  readonly data?: Data | (() => Data) | undefined
  /**
   * Among the waiting candidates, the one with the highest priority leads next. A whole number from 0, which is the default.
   * It never ends a leadership. Each waiting candidate with a lower priority costs two writes, once, when the leadership
   * passes it. Candidates of other libraries have priority 0 and do not give way.
   */
  readonly priority?: number | undefined
  /**
   * What a waiting candidate watches. `predecessor`, the default: only the candidate before it, so a change of leader wakes
   * one candidate. `all`: the list of candidates, as in the simplest form of the algorithm. Each arrival and each end then
   * wakes everybody. Use `all` only to teach or measure this effect, with `wakeUps`.
   */
  readonly watch?: 'predecessor' | 'all' | undefined
  /**
   * Called with the path of the predecessor, each time this candidate begins to wait for a predecessor. A program that
   * notices the death of the predecessor before its session expires can then call `expel`. Never called with
   * `watch: 'all'`.
   */
  readonly onPredecessor?: ((path: string) => void) | undefined
}

/** The lease of a leader. */
export interface Leadership extends Lease {
  /**
   * Ends this lease and lets a waiting candidate lead next. `to` is `Candidate.path`. One transaction ends the lease and keeps
   * the place for the candidate, so nobody else can lead in between.
   *
   * Resolves with `true` when the candidate has taken the place. Resolves with `false` if the candidate or the connection
   * died meanwhile. The election then goes on with the next in line. After `timeoutMs` it goes on, too, and the call rejects
   * with `TimeoutError`. The default is twice the session timeout, because a dead candidate is gone by then.
   *
   * If there is no such candidate at the beginning, the call rejects with `NoNodeError`, and this candidate still leads.
   * Candidates of other libraries do not react to the call, and go on waiting.
   */
  handOver(to: string, options?: WaitOptions): Promise<boolean>
}

/** The key of an option that users cannot pass. */
export const PROCESS = Symbol('process')

interface WithProcess {
  readonly [PROCESS]?: CandidateProcess
}

const OPTIONS: OptionNames<LeaderElectionOptions> = {
  data: true,
  priority: true,
  watch: true,
  onPredecessor: true,
}

const LEAD_OPTIONS: OptionNames<LeadOptions> = { signal: true, drainTimeoutMs: true }

/**
 * Elects one leader among the candidates at a path.
 *
 * Guarantees: at most one candidate holds a valid lease. Each new leader has a greater fencing token than the one before.
 * A candidate watches only its predecessor, so a change of leader wakes one candidate.
 *
 * Suspended: a campaign reads the state again after the reconnect, and continues. A lease ends shortly before the session
 * could expire, by the monotonic clock, unless the client has reconnected.
 *
 * Session lost: a campaign starts again in the next session, with a new znode. A lease ends at once.
 *
 * Znodes: `<path>/_c_<guid>-latch-<sequence>`, ephemeral, as Apache Curator's `LeaderLatch` makes them. The lowest
 * sequence number leads once it has written its name to `<path>`. The zxid of that write is the fencing token.
 *
 * Other programs: a candidate waits for every older ephemeral sequential znode at the path, whatever its name. Check that the
 * other program waits for these candidates, too. Observers see `null` while another program leads.
 *
 * @example
 * await new LeaderElection(zk, '/billing').lead(({ signal }) => runBilling(signal))
 */
export class LeaderElection {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #queue: Queue
  #wakeUps = 0

  /** Sends no requests. */
  constructor(zk: ZooKeeper, path: string, options?: LeaderElectionOptions)
  constructor(zk: ZooKeeper, path: string, options: LeaderElectionOptions & WithProcess = {}) {
    checkOptions('LeaderElection', options, OPTIONS)
    const { data = null, priority = 0, watch = 'predecessor', onPredecessor } = options
    if (!Number.isSafeInteger(priority) || priority < 0) {
      throw new UsageError(`a priority is a whole number from 0, not ${priority}`)
    }
    this.#zk = zk
    this.#path = path
    this.#queue = {
      what: `the leadership of ${path}`,
      path,
      name: candidateName(priority, options[PROCESS]),
      data,
      rule: electionRule(watch),
      takesOffice: true,
      watchesList: watch === 'all',
      onWakeUp: () => this.#wakeUps++,
      onPredecessor,
    }
  }

  /** How often a change of a znode has woken a waiting candidate of this object. */
  get wakeUps(): number {
    return this.#wakeUps
  }

  /**
   * Resolves when this candidate leads. Rejects with `TimeoutError` after `timeoutMs`, with `AbortedError` when the signal
   * aborts, and with `LeaseEndedError` when the client is closed or the server refuses. Continues after a lost connection or
   * session.
   */
  async campaign(options: WaitOptions = {}): Promise<Leadership> {
    checkOptions('campaign', options, WAIT_OPTIONS)
    const contender = new Contender(this.#zk, this.#queue)
    const lease = await contender.acquire(options)
    if (!isInternalElection(this.#path)) reportLead(this.#path, lease)
    return Object.assign(lease, {
      handOver: (to: string, limits: WaitOptions = {}) =>
        handOver(this.#zk, { contender, lease }, to, limits),
    })
  }

  /**
   * Campaigns, calls the function while this candidate leads, and then campaigns again. The function must stop when
   * `leadership.signal` aborts. If it returns earlier, it gives the leadership away. In a graceful shutdown, the next
   * leader waits until the function has returned. A function that outlasts `drainTimeoutMs` overlaps the next leader.
   *
   * Resolves after a stop through `options.signal` or `closeOnSignal`. Rejects if the function fails while it leads, and with
   * `LeaseEndedError` if the client is closed in another way.
   */
  async lead(
    work: (leadership: Leadership) => void | Promise<void>,
    options: LeadOptions = {},
  ): Promise<void> {
    checkOptions('lead', options, LEAD_OPTIONS)
    checkDuration('drainTimeoutMs', options.drainTimeoutMs)
    const campaign = (signal: AbortSignal): Promise<Leadership> => this.campaign({ signal })
    await outsideRequests(() => lead(this.#zk, { what: this.#queue.what, campaign, work }, options))
  }

  /**
   * Takes a candidate out of the line, because its process has died. The election goes on without waiting for the end of its
   * session. If the process lives, its leadership ends, or it enters again at the end of the line. Does nothing if there is no
   * candidate at this path.
   */
  expel(path: string, options: WaitOptions = {}): Promise<void> {
    return limitedCall(this.#zk, `expelling ${path}`, limitsOf(options), signal =>
      expel(this.#zk, path, signal),
    )
  }

  /** The present leader, or `null` if nobody leads. */
  async current(options: WaitOptions = {}): Promise<Leader | null> {
    checkOptions('current', options, WAIT_OPTIONS)
    return limitedCall(this.#zk, `reading the leader of ${this.#path}`, options, signal =>
      orAborted(currentLeader(this.#zk, this.#path, signal), signal),
    )
  }

  /**
   * The present leader and every later one, with `null` while nobody leads. A slow consumer gets only the newest. Ends when
   * the client is closed or the signal aborts.
   */
  observe(options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterableIterator<Leader | null> {
    checkOptions('observe', options, SIGNAL_ONLY)
    return observeLeader(this.#zk, this.#path, options.signal)
  }

  /**
   * The candidates that lead next: the first `count` that wait, now and after every change. Unlike `observeCandidates`, later
   * candidates do not wake this observer.
   */
  observeNext(
    count: number,
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<readonly Candidate[]> {
    checkOptions('observeNext', options, SIGNAL_ONLY)
    return observeNext(this.#zk, this.#path, count, options.signal)
  }

  /**
   * The line of candidates, now and after every change: the leader first, and then the waiting candidates. It reads all
   * candidates after each change, so prefer `observe` if you need only the leader.
   */
  observeCandidates(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<readonly Candidate[]> {
    checkOptions('observeCandidates', options, SIGNAL_ONLY)
    return observeCandidates(this.#zk, this.#path, options.signal)
  }
}

/** A rolling restart replaces the leading copy last, so that the leader changes only once. */
function reportLead(election: string, { signal }: Lease): void {
  const report = (): void => reportToAgent({ type: 'leading', election, isLeading: !signal.aborted })
  report()
  signal.addEventListener('abort', report)
}
