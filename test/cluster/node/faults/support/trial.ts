import { eventually, type TestProcess } from '@conclave/testing'
import { onTestFailed } from 'vitest'
import { addressOf } from '../../../support/hosts.ts'
import { checkLeases, checkResults } from './checker.ts'
import type { Fault } from './faults.ts'
import { journalTimeMs, type Holding } from './journal.ts'
import { checkQueues } from './queue-checker.ts'
import { checkRuns, waitsOf } from './run-checker.ts'
import { HOLDER_KINDS, HOSTS, HUB_HOST, PATIENCE_MS, Site, type SetUp } from './site.ts'

/** The rights that the favourite keeps. See `programs/holder.mjs`. */
const KEPT_RIGHTS = ['lock', 'lock with maxStallMs', 'election', 'semaphore', 'read-write lock', 'schedule']
const PARTITIONS = 6
const MIN_STORED_BYTES = 8 << 20
/** A holding without a heartbeat for this long counts as over. The checker does not depend on it. */
const SILENCE_MS = 1_000
/** A key waits for a lost worker's timeout, and at most this much longer: for the election of a leader on a busy machine. */
const SLACK_MS = 15_000

/** A site under streams of jobs, queued tasks and flows. It aims faults at holders, and waits for their effects instead of for a time. */
export class Trial implements AsyncDisposable {
  readonly site: Site
  readonly #startedAtMs = journalTimeMs()
  readonly #events: string[] = []
  readonly #isVerbose: boolean
  #stream: TestProcess | undefined
  #producer: TestProcess | undefined
  #feeder: TestProcess | undefined
  #crowder: TestProcess | undefined
  #backlogger: TestProcess | undefined
  #largeJobs = 0

  private constructor(isVerbose: boolean, setUp: SetUp) {
    this.site = new Site(setUp)
    this.#isVerbose = isVerbose
    onTestFailed(() => void process.stderr.write(`${this.#events.join('')}${this.site.services.logs()}\n`))
  }

  /**
   * Resolves when every right has a holder. `isVerbose`: print each event at once, and not only after a failure. `hasStore`: keep a
   * backlog in a store on S3.
   */
  static async start({
    isVerbose = false,
    hasStore = false,
    ...setUp
  }: SetUp & { isVerbose?: boolean; hasStore?: boolean } = {}): Promise<Trial> {
    const trial = new Trial(isVerbose, setUp)
    try {
      if (hasStore) await trial.site.startStore()
      await trial.site.start()
      trial.#stream = trial.site.submitter('stream')
      trial.#producer = trial.site.producer()
      trial.#feeder = trial.site.feeder()
      await trial.untilHealthy()
      if (hasStore) await trial.#fillStore()
    } catch (error) {
      await trial[Symbol.asyncDispose]()
      throw error
    }
    return trial
  }

  tell(event: string): void {
    const line = `${((journalTimeMs() - this.#startedAtMs) / 1_000).toFixed(1).padStart(7)} s  ${event}\n`
    if (this.#isVerbose) process.stderr.write(line)
    else this.#events.push(line)
  }

  /** From now on, one queue is full of flows. `finish` waits until it has drained. */
  fillQueue(): void {
    this.#crowder = this.site.crowder()
  }

  get hasStore(): boolean {
    return this.#backlogger !== undefined
  }

  async #fillStore(): Promise<void> {
    const backlogger = (this.#backlogger = this.site.backlogger())
    const isOver = async (): Promise<boolean> =>
      !backlogger.isRunning || (await this.site.storedBytes()) > MIN_STORED_BYTES
    await eventually(isOver, { what: 'a backlog in the store', timeoutMs: PATIENCE_MS, everyMs: 500 })
    if (!backlogger.isRunning) throw new Error(`the backlog has ended: ${backlogger.stderr}`)
    this.tell('a backlog in the store')
  }

  /** From now on, a hub serves and a healthy worker exists. The wait of each key counts from here. */
  boundWaits(): void {
    this.site.journal.note({ type: 'calm', boundMs: this.site.workerTimeoutMs + SLACK_MS })
  }

  /** Until `boundWaits`, perhaps no hub serves. */
  excuseWaits(): void {
    this.site.journal.note({ type: 'trouble' })
  }

  /** Resolves when another hub than `former` leads, and a handler has begun since. */
  async untilSuccessorAssigns(former: string | undefined): Promise<void> {
    const { journal } = this.site
    await this.#until('a new leader', () => (journal.read().leadingHub === former ? ['an election'] : []))
    const earlier = journal.read().runs.all.length
    await this.#until('a task from the new leader', () =>
      journal.read().runs.all.length > earlier ? [] : ['a start'],
    )
  }

  /** Chooses the host for a fault. `choice` decides between two hosts that fit. */
  async targetOf({ target }: Fault, choice = 0): Promise<number> {
    if (target === 'any') return HOSTS[choice]!
    if (target === 'leadingHub') return this.#leadingHub()
    if (target === 'busyRunner') return this.#busyRunners()[choice]!
    const isAboutServers = target === 'quorumLeader' || target === 'follower'
    const leader = isAboutServers ? await this.site.quorumLeader() : await this.#clusterLeader()
    const isLeaderMeant = target === 'quorumLeader' || target === 'clusterLeader'
    return isLeaderMeant ? leader : HOSTS.filter(host => host !== leader)[choice]!
  }

  /** Resolves when a host holds a right of each kind. */
  async gatherRightsOn(host: number): Promise<void> {
    const holder = this.site.holderOn(host, 'near')
    this.site.favour(holder)
    const sinceMs = journalTimeMs()
    await this.#until(`all rights on host ${host}`, () => {
      // These heartbeats are later than any decision to give a right back.
      const held = this.#present().filter(
        ({ untilMs, isShared }) => untilMs > sinceMs + 500 && isShared !== true,
      )
      const has = (right: string, name: string): boolean =>
        held.some(holding => holding.right === right && holding.holder === name)
      const missing = KEPT_RIGHTS.filter(right => !has(right, holder))
      return has('conclave lock', `${host}-command`) ? missing : [...missing, 'conclave lock']
    })
  }

  /** Keeps all nodes with task modules down until a worker with handlers leads. */
  async letWorkerLead(): Promise<void> {
    const workers = HOSTS.flatMap(host => this.site.workersOn(host))
    const holders = HOSTS.flatMap(host => HOLDER_KINDS.map(kind => this.site.holderOn(host, kind)))
    const restarts = holders.map(holder => this.site.services.kill(holder))
    await this.#until('a worker that leads', () =>
      this.#present().some(({ holder }) => workers.includes(holder)) ? [] : ['cluster leader'],
    )
    for (const restart of restarts) restart()
  }

  /** Lets a fault last until its losers are silent, and until others hold their rights. */
  async suffer(fault: Fault, host: number): Promise<void> {
    const isLoser = ({ holder }: Holding): boolean =>
      fault.losers === 'everybody' ||
      (holder.startsWith(`${host}-`) && (fault.losers === 'host' || !holder.includes('roaming')))
    const lost = new Set(this.#present().flatMap(holding => (isLoser(holding) ? [holding.right] : [])))
    const undo = fault.begin(this.site, host)
    const sinceMs = journalTimeMs()
    this.tell(`the fault begins on host ${host}, which holds: ${[...lost].join(', ')}`)
    await this.#until('the effect of the fault', () => {
      const { holdings } = this.site.journal.read()
      const taken = holdings.filter(holding => holding.fromMs > sinceMs && !isLoser(holding))
      const waiting = [...lost].filter(right => !taken.some(holding => holding.right === right))
      const kept = this.#present().filter(isLoser)
      return [
        ...kept.map(({ right }) => `the end of ${right}`),
        ...(fault.losers === 'everybody' ? [] : waiting),
      ]
    })
    undo()
  }

  /** Replaces the nodes of all hosts in turn. Large results from before must be readable afterwards. */
  async replaceHosts(): Promise<void> {
    const jobId = `large-${++this.#largeJobs}`
    await this.#run(this.site.submitter('keep', jobId))
    this.site.favour('nobody')
    for (const host of HOSTS) {
      await this.site.replace(host, () =>
        this.#until(`new nodes on host ${host}`, this.#silentHolders([host])),
      )
    }
    await this.#run(this.site.submitter('read', jobId))
  }

  /** Backs up the working cluster, and restores another one on the same servers. Rejects if a guarantee is broken. */
  async restore(): Promise<void> {
    const restorer = this.site.restorer()
    if (restorer === undefined) return
    this.tell('a backup and a restore begin')
    await this.#run(restorer)
    this.tell('  end: a backup and a restore')
  }

  /** Resolves when every holder takes part, every worker runs a task, every key goes on, every partition has an owner, and a new job, task and flow have their results. */
  async untilHealthy(): Promise<void> {
    this.site.favour('nobody')
    await this.site.untilHubsServe()
    await this.#untilKeysGoOn()
    const silentHolders = this.#silentHolders(HOSTS)
    const idleWorkers = this.#idleWorkers()
    const earlierJobs = this.site.journal.read().jobs.size
    const earlierTasks = this.site.journal.read().queues.lives.size
    await this.#until('a healthy cluster', () => {
      const held = new Set(this.#present().map(({ right }) => right))
      const rights = Array.from({ length: PARTITIONS }, (_, i) => `partition ${i}`)
      if (!this.site.hasHub) rights.push('cluster leader')
      const newJobs = [...this.site.journal.read().jobs.values()].slice(earlierJobs)
      const hasResults = newJobs.some(({ tasks, results }) => results.length >= tasks)
      return [
        ...silentHolders(),
        ...idleWorkers(),
        ...rights.filter(right => !held.has(right)),
        ...(hasResults ? [] : ['a job']),
        ...this.#missingFromQueues(earlierTasks),
      ]
    })
  }

  /** What the checkers find in the leases and in the runs of handlers so far. */
  problemsSoFar(): readonly string[] {
    const history = this.site.journal.read()
    return [...checkLeases(history), ...checkRuns(history.runs)]
  }

  /** Ends the streams. Returns everything that the checker finds. */
  async finish(): Promise<readonly string[]> {
    const streams = [this.#stream!, this.#producer, this.#feeder, this.#crowder, this.#backlogger].filter(
      each => each !== undefined,
    )
    for (const stream of streams) stream.signal('SIGTERM')
    for (const stream of streams) await this.#run(stream)
    if (this.#backlogger) this.tell(this.#backlogger.stdout.trim())
    const history = this.site.journal.read()
    const { holdings, jobs, queues, handled, runs } = history
    this.tell(
      `checked ${holdings.length} leases, ${jobs.size} jobs, and ${queues.lives.size} tasks and flows`,
    )
    this.tell(
      `handlers have run ${handled.length} tasks, from ${[...new Set(handled.map(({ queue }) => queue))].join(', ')}`,
    )
    if (this.#feeder) {
      const aborted = runs.all.filter(({ stop }) => stop?.how === 'abort').length
      const longestMs = waitsOf(runs).reduce((most, { forMs }) => Math.max(most, forMs), 0)
      this.tell(
        `checked ${runs.all.length} runs, ${aborted} of them aborted; a key has waited ${longestMs} ms at most`,
      )
    }
    return [...this.problemsSoFar(), ...checkResults(history), ...(this.#producer ? checkQueues(queues) : [])]
  }

  /** The next fault would excuse a key that still waits. */
  async #untilKeysGoOn(): Promise<void> {
    const feeder = this.#feeder
    if (feeder === undefined) return
    const sinceMs = journalTimeMs()
    const waiting = (): readonly string[] => {
      if (!feeder.isRunning) return []
      const { all, lanes } = this.site.journal.read().runs
      const moving = all.filter(({ start, stop }) => stop === undefined || start.atMs > sinceMs)
      return lanes.size === 0
        ? ['a first task']
        : [...lanes].filter(lane => !moving.some(run => run.lane === lane))
    }
    await this.#until('all keys go on', waiting)
    if (!feeder.isRunning) throw new Error(`the feeder has ended: ${feeder.stderr}`)
  }

  /** Lists what has no result among the adds behind the first `earlier`. */
  #missingFromQueues(earlier: number): readonly string[] {
    if (this.#producer === undefined) return []
    if (!this.#producer.isRunning) return [`the producer, which has ended: ${this.#producer.stderr}`]
    const lives = [...this.site.journal.read().queues.lives.values()].slice(earlier)
    const over = lives.flatMap(({ add, outcome }) => (outcome ? [add?.key ? 'a queued task' : 'a flow'] : []))
    return ['a queued task', 'a flow'].filter(each => !over.includes(each))
  }

  /** Returns a function that lists the holders of these hosts that have not had the busy lock since this call. */
  #silentHolders(hosts: readonly number[]): () => readonly string[] {
    const sinceMs = journalTimeMs()
    const names = hosts.flatMap(host => HOLDER_KINDS.map(kind => this.site.holderOn(host, kind)))
    return () => {
      const { holdings } = this.site.journal.read()
      const turns = holdings.filter(({ right, fromMs }) => right === 'busy lock' && fromMs > sinceMs)
      return names.filter(name => !turns.some(({ holder }) => holder === name))
    }
  }

  /** Returns a function that lists the workers that have run no probe since this call. */
  #idleWorkers(): () => readonly string[] {
    const earlier = this.site.journal.read().probed.length
    const names = HOSTS.flatMap(host => this.site.workersOn(host))
    return () => {
      const probed = this.site.journal.read().probed.slice(earlier)
      return names.filter(name => !probed.includes(name))
    }
  }

  async #clusterLeader(): Promise<number> {
    const find = (): Holding | undefined =>
      this.#present().findLast(({ right }) => right === 'cluster leader')
    const { holder } = await eventually(find, { what: "the cluster's leader", timeoutMs: PATIENCE_MS })
    return Number.parseInt(holder)
  }

  /** The hosts, beginning with the host that runs the most tasks of order keys. */
  #busyRunners(): readonly number[] {
    const running = this.site.journal
      .read()
      .runs.all.filter(({ stop, exclusion }) => stop === undefined && exclusion === 'key')
    const counts = HOSTS.map(host => running.filter(({ worker }) => Number.parseInt(worker) === host).length)
    return HOSTS.toSorted((a, b) => counts[b]! - counts[a]!)
  }

  #leadingHub(): Promise<number> {
    const find = (): number | undefined =>
      HOSTS.find(hub => this.site.journal.read().leadingHub?.includes(`@${addressOf(HUB_HOST + hub)}:`))
    return eventually(find, { what: 'the leading hub', timeoutMs: PATIENCE_MS })
  }

  #present(): readonly Holding[] {
    const nowMs = journalTimeMs()
    return this.site.journal.read().holdings.filter(({ untilMs }) => untilMs > nowMs - SILENCE_MS)
  }

  /** Waits until nothing is missing. */
  async #until(what: string, missing: () => readonly string[]): Promise<void> {
    const isComplete = (): boolean => {
      const left = missing()
      if (left.length > 0) throw new Error(`missing: ${left.join(', ')}`)
      return true
    }
    await eventually(isComplete, { what, timeoutMs: PATIENCE_MS, everyMs: 200 })
    this.tell(what)
  }

  async #run(submitter: TestProcess): Promise<void> {
    await eventually(() => !submitter.isRunning, { what: 'the end of a submitter', timeoutMs: PATIENCE_MS })
    const end = await submitter.ended
    if (end.code !== 0)
      throw new Error(`a submitter ended with ${end.signal ?? end.code}: ${submitter.stderr}`)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.site[Symbol.asyncDispose]()
  }
}
