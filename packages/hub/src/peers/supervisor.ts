// One of three hubs runs its Apache ZooKeeper. Before each start of that server (`peer-server.ts`), it asks its peers (`peer-talk.ts`), and
// `founding.ts` decides whether the server may start, and whether it may vote. `stand-aside-machine.ts` decides when a sick server stops.

import type { OpenS3 } from '@conclave/cluster'
import {
  codeOf,
  ConclaveError,
  messageOf,
  nodeClock,
  orAborted,
  sleep,
  UsageError,
  type Listener,
  type Logger,
} from '@conclave/core'
import type { HubEnsemble, HubLimits, ServerSupervisor } from '../ensemble/hub-ensemble.ts'
import { withFailure } from './failed-start.ts'
import { nextStep, type Seen, type Step } from './founding.ts'
import { planMemory } from './memory-plan.ts'
import { PeerFolder } from './peer-folder.ts'
import { listenHostOf, loopbackOf, namesOf, nodeIdOf, portOf } from './peer-list.ts'
import { PeerServer, type PeerServerOptions } from './peer-server.ts'
import { PeerTalk, type PeerReport } from './peer-talk.ts'
import { PeerWatch } from './peer-watch.ts'
import { StandAsideMachine, type Ailment } from './stand-aside-machine.ts'
import { StoreMark } from './store-mark.ts'

const TICK_MS = 250
/** How often a hub asks its peers while its server runs with data. */
const ASK_EVERY_MS = 5_000
const TOUCH_EVERY_MS = 1_000
/** Long enough for the hub to notice the end, and to send its applications away. */
const RESTART_MS = 600
/** A server that ends so often without having served will not start. */
const MAX_FAILED_STARTS = 3
const FULL_DISK: ReadonlySet<string | undefined> = new Set(['ENOSPC', 'EDQUOT'])
const STOPS: Readonly<Record<Ailment | 'frozen', string>> = {
  clock:
    'this hub runs no server, because its clock is more than a minute from the clocks of both other hubs: correct the clock',
  disk: 'this hub stops its server until another server leads, because its disk is slow',
  handshake: 'this hub restarts its server, which still fails TLS handshakes after reloading its certificate',
  frozen: 'this hub restarts its server, which has not answered for 30 s',
}

export interface SupervisorOptions extends PeerServerOptions {
  /** The caller has the lock of this folder. */
  readonly dataDir: string
  readonly store: string | undefined
  readonly cluster: string
  readonly openS3: OpenS3
  readonly machine?: string | undefined
  readonly memoryBytes: number
  readonly hasBackup: boolean
  /** Throws if this hub's backup cannot be restored. */
  readonly checkBackup: (signal: AbortSignal) => Promise<void>
  /** The epoch of the last write, if the folder has the data of a single hub. */
  readonly singleEpoch: number
  readonly logger: Logger
}

/** Resolves before the server serves. */
export async function superviseServer(options: SupervisorOptions): Promise<HubEnsemble> {
  const { self } = options
  const supervisor = new Supervisor(options)
  await supervisor.start()
  return {
    connect: `${loopbackOf(self)}:${portOf(self, 'client')}`,
    node: {
      nodeId: nodeIdOf(self),
      host: listenHostOf(self),
      advertisedHost: self.host,
      port: portOf(self, 'node'),
    },
    supervisor,
    peers: supervisor.peers,
    certificates: { quorum: supervisor.server.certificate.path },
  }
}

class Supervisor implements ServerSupervisor {
  readonly server: PeerServer
  readonly peers: PeerWatch
  limits: HubLimits
  isDown = true
  closed!: Promise<void>
  readonly #options: SupervisorOptions
  readonly #member: string
  readonly #folder: PeerFolder
  readonly #talk: PeerTalk
  readonly #mark: StoreMark | undefined
  readonly #standAside = new StandAsideMachine()
  readonly #closing = new AbortController()
  #listener: Listener | undefined
  #failedStarts = 0
  #isBackupChecked = false
  #said: string | undefined
  /** The store has answered only after the start, with a newer object. */
  #refusal: Error | undefined

  constructor(options: SupervisorOptions) {
    const { dataDir, peers, self, secrets, store, cluster, openS3, memoryBytes } = options
    this.#options = options
    this.#member = `${self.name} of ${namesOf(peers)}`
    this.#folder = new PeerFolder(dataDir)
    this.#talk = new PeerTalk(peers, self, secrets, options.machine)
    this.#mark = store ? new StoreMark(store, cluster, openS3) : undefined
    this.server = new PeerServer(this.#folder, options)
    this.peers = new PeerWatch(this.#talk, {
      facts: () => (this.isDown ? undefined : this.server.checks.facts),
      network: this.server.certificate.network,
    })
    this.limits = planMemory(memoryBytes)
  }

  get login(): ServerSupervisor['login'] {
    return this.server.login
  }

  get isSeed(): boolean {
    return this.#folder.isSeed
  }

  async start(): Promise<void> {
    try {
      this.#folder.checkMember(this.#member)
      await this.#mark?.check(this.#closing.signal)
      this.#listener = await this.#talk.listen(() => this.#report())
    } catch (error) {
      this.#mark?.close()
      throw error
    }
    this.peers.start(this.#closing.signal)
    this.closed = this.#run().catch((error: unknown) => {
      if (!this.#closing.signal.aborted) throw error
    })
  }

  onQuorum(): void {
    this.#failedStarts = 0
    this.server.checks.onWrite()
    // The next quorum tries again.
    this.#folder.finishFounding().catch(() => {})
    this.#mark
      ?.write(namesOf(this.#options.peers), this.#closing.signal)
      .catch((error: Error) => (this.#refusal = error))
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#mark?.close()
    await this.closed.catch(() => {})
    await Promise.all([this.server.kill(), this.#listener?.close()])
    // Leave no unfinished adoption in the folder.
    await this.#folder.undoAdoption()
  }

  #report(): PeerReport {
    const { hasBackup, memoryBytes } = this.#options
    const mayFound = this.#mark !== undefined || this.#folder.hasPermission
    return { data: this.#folder.data, isSeed: this.isSeed, hasBackup, mayFound, memoryBytes }
  }

  async #run(): Promise<never> {
    const { server } = this
    for (;;) {
      await server.kill()
      await this.#awaitDisk()
      const step = await this.#startServer().catch((error: unknown) => {
        if (!FULL_DISK.has(codeOf(error))) throw error
      })
      if (step === undefined) continue
      this.isDown = false
      const end = await this.#watch(step === 'join')
      this.isDown = true
      await server.kill()
      if (end === 'stopped') continue
      // Java ends without a word if the disk is full, and the room may be back already.
      const reason = server.lastError ?? 'its log names no error; the disk may have been full'
      const isDiskAtFault = end === 'failedWrite' || (await this.#whyUnwritable()) !== undefined
      if (!isDiskAtFault && ++this.#failedStarts > MAX_FAILED_STARTS) {
        const [cause, remedy] = [`the hub's ZooKeeper does not start: ${reason}`, this.#startAdvice]
        throw withFailure(new ConclaveError(`${cause}; ${remedy}`, { code: 'ENSEMBLE_START' }), {
          cause,
          remedy,
        })
      }
      this.#options.logger.log('error', "the hub's ZooKeeper has ended, and starts again", {
        lastError: reason,
        log: server.log,
      })
      await sleep(nodeClock, RESTART_MS, this.#closing.signal)
    }
  }

  get #startAdvice(): string {
    return this.#folder.canUndoAdoption
      ? 'no peer has copied the data, so this hub can still start without --peers'
      : `see ${this.server.log}. If its files are damaged and both other hubs serve, start this hub with an empty folder: move ${this.#options.dataDir} away`
  }

  /** A disk that hangs must not keep the hub from closing. */
  #whyUnwritable(): Promise<string | undefined> {
    return orAborted(this.#folder.whyUnwritable(), this.#closing.signal)
  }

  async #awaitDisk(): Promise<void> {
    for (let cause; (cause = await this.#whyUnwritable()) !== undefined;) {
      this.#say(
        `this hub waits, because the disk of ${this.#options.dataDir} takes no writes (${cause}): free some space`,
      )
      await this.#folder.purgeLogs().catch(() => {})
      await sleep(nodeClock, RESTART_MS, this.#closing.signal)
    }
  }

  async #startServer(): Promise<Step['type']> {
    this.#folder.removeEmptyFiles()
    const step = await this.#awaitStep()
    await this.#folder.create(this.#member)
    if (step === 'found' || step === 'adopt') await this.#folder.setSeed(true)
    if (step === 'adopt') await this.#folder.adopt(this.#options.singleEpoch)
    else if (step !== 'start') this.#folder.prepareEmpty(step !== 'join')
    await this.server.start(planMemory(this.#options.memoryBytes).heapMib)
    return step
  }

  async #awaitStep(): Promise<Step['type']> {
    const { signal } = this.#closing
    for (; ; await sleep(nodeClock, TICK_MS, signal)) {
      const [others, hasTwin] = await Promise.all([this.#ask(), this.#talk.hasTwin()])
      // Two servers with one id would displace each other. The hub's health reports the twin.
      if (hasTwin) continue
      for (const { refusal } of others) if (refusal !== undefined) throw refusal
      const step = this.#decide(others)
      if (step.type === 'refuse') throw new UsageError(`this hub is refused: ${step.reason}`)
      if (this.#mustStayOut()) continue
      // Check the backup before founding, because the peers would otherwise serve an empty cluster.
      if (step.type === 'found' && this.#options.hasBackup && !this.#isBackupChecked) {
        await this.#options.checkBackup(signal)
        this.#isBackupChecked = true
        continue
      }
      const isNew = step.type === 'adopt' || (step.type === 'found' && !this.#options.hasBackup)
      const reason =
        step.type === 'wait' ? step.reason : isNew ? await this.#mark?.obstacle(signal) : undefined
      signal.throwIfAborted()
      this.#talk.obstacle = isNew ? reason : undefined
      this.#say(reason && `this hub waits, because ${reason}`)
      if (reason === undefined) return step.type
    }
  }

  /** Resolves when the server has ended or must end. An empty server is stuck if it can no longer join. */
  async #watch(isJoining: boolean): Promise<'ended' | 'stopped' | 'failedWrite'> {
    const { server } = this
    let isStuck = false
    // A newer peer does not end a running server, because the first upgraded hub would then end both others.
    const look = async (): Promise<void> => {
      const others = await this.#ask()
      isStuck = isJoining && !['join', 'start'].includes(this.#decide(others).type)
      // The purge comes first, because a full disk fails all other upkeep.
      await this.#folder.purgeLogs()
      await server.maintain(nodeClock.wallMs())
    }
    const chores = [
      this.#chore(TOUCH_EVERY_MS, () => server.keepInTouch()),
      this.#chore(TOUCH_EVERY_MS, () => server.updateAddresses()),
      this.#chore(TOUCH_EVERY_MS, () => server.testHandshake()),
      this.#chore(ASK_EVERY_MS, look),
    ]
    while (server.isRunning && !isStuck) {
      await sleep(nodeClock, TICK_MS, this.#closing.signal)
      if (this.#refusal !== undefined) throw this.#refusal
      if (server.hasFailedToWrite()) return 'failedWrite'
      // A server that loads from a slow disk uses little CPU time.
      server.checks.onTick(TICK_MS, this.#hasSlowDisk ? undefined : server.cpuMs)
      if (this.#mustStayOut()) return 'stopped'
      for (const runIfDue of chores) runIfDue()
    }
    return server.isRunning ? 'stopped' : 'ended'
  }

  /** A chore never overlaps itself, so a disk that hangs collects no waiting writes, and delays no other chore. */
  #chore(intervalMs: number, run: () => Promise<void>): () => void {
    let dueAtMs = nodeClock.nowMs() + intervalMs
    return () => {
      const startMs = nodeClock.nowMs()
      if (startMs < dueAtMs) return
      dueAtMs = Infinity
      void run()
        .catch((error: unknown) =>
          this.#say(`the files of the hub's ZooKeeper cannot be renewed: ${messageOf(error)}`),
        )
        .finally(() => (dueAtMs = startMs + intervalMs))
    }
  }

  /** Each server holds all znodes, so the smallest hub sets the limits. */
  async #ask(): Promise<readonly Seen[]> {
    const others = await this.peers.askAll()
    this.limits = planMemory(Math.min(this.#options.memoryBytes, ...this.#talk.memoryBytes.values()))
    return others
  }

  #mustStayOut(): boolean {
    const { mode, needsRestart, isFrozen } = this.server.checks
    const ailment = this.#hasSlowDisk ? 'disk' : needsRestart ? 'handshake' : undefined
    const own = { isRunning: !this.isDown, mode, ailment } as const
    // A frozen server serves nobody, so its restart needs no healthy peers.
    const reason =
      own.isRunning && isFrozen ? 'frozen' : this.#standAside.step(own, this.peers.others, nodeClock.nowMs())
    if (reason !== undefined) this.#say(STOPS[reason])
    return reason !== undefined
  }

  /** This is what the peers hear, too. */
  get #hasSlowDisk(): boolean {
    return this.#talk.health?.hasSlowDisk === true
  }

  #decide(others: readonly Seen[]): Step {
    return nextStep({ ...this.#options.self, ...this.#report() }, others)
  }

  #say(warning: string | undefined): void {
    if (warning && warning !== this.#said) this.#options.logger.log('warn', warning)
    this.#said = warning
  }
}
