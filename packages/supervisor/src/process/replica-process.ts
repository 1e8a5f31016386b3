import {
  acceptAgentLinks,
  AGENT_LINK_VARIABLE,
  AGENT_VERDICTS_VARIABLE,
  ALIVE_MS,
  deferred,
  replicaName,
  type AgentLinks,
  type Logger,
  type Platform,
  type ProcessFamily,
  type ReplicaReport,
  type Timer,
} from '@conclave/core'
import { HealthMonitor } from '@conclave/discovery'
import type { ProgramOptions, TappedReplica } from './program-options.ts'
import type { Recipe, Release } from '../machines/release.ts'
import type { ReplicaEvent } from '../machines/replica-events.ts'
import type { ReplicaView } from '../machines/replica-machine.ts'
import { CHANNEL, type Sender } from '../machines/replica-reports.ts'
import { isCommand, NodeProcess } from './node-process.ts'
import { AnswerProbe } from './answer-probe.ts'
import type { ReleaseFiles } from './release-files.ts'
import type { ReplicaPorts } from './replica-ports.ts'
import { ReplicaSessions } from './replica-sessions.ts'
import { fixedPortAt, variablesAt } from './replica-variables.ts'

/** What all replicas of an agent share. */
export interface ProcessContext {
  readonly options: ProgramOptions
  readonly cluster: string
  /** These variables tell each replica how to connect. */
  readonly variables: Readonly<Record<string, string>>
  readonly platform: Platform
  readonly logger: Logger
  readonly files: ReleaseFiles
  readonly ports: ReplicaPorts
  readonly findListener: (port: number) => Promise<string | undefined>
}

/** How long to wait for messages after an exit. It is short, because a dead process's links close at once. */
const LAST_MESSAGES_MS = 100

/** The port, the link, the check and the processes of one replica. It reports what happens, and decides nothing. */
export class ReplicaProcess {
  readonly sessions = new ReplicaSessions()
  readonly startedAtMs: number
  readonly #replica: Pick<ReplicaView, 'place' | 'wasUp' | 'release' | 'isInstalled'>
  readonly #context: ProcessContext & Pick<TappedReplica, 'isLastGood'>
  readonly #emit: (event: ReplicaEvent) => void
  readonly #onLocated: (onDisk: Release) => void
  readonly #answers = new AnswerProbe()
  readonly #spawned = deferred()
  #port: number | undefined
  /** A listener on the replica's fixed port may be another program. */
  #isPortShared = false
  #links: AgentLinks | undefined
  #monitor: HealthMonitor | undefined
  #process: NodeProcess | undefined
  #poll: Timer | undefined
  #isEnding = false

  constructor(
    replica: ReplicaView,
    context: ProcessContext & Pick<TappedReplica, 'isLastGood'>,
    emit: (event: ReplicaEvent) => void,
    onLocated: (onDisk: Release) => void,
  ) {
    this.#onLocated = onLocated
    this.startedAtMs = context.platform.clock.wallMs()
    this.#replica = replica
    this.#context = context
    this.#emit = emit
  }

  get family(): ProcessFamily | undefined {
    return this.#process?.family
  }

  /** Resolves when the process runs, or cannot be started. */
  get spawned(): Promise<void> {
    return this.#spawned.promise
  }

  /** Resolves when all processes have ended. Never rejects. */
  async run(): NodeProcess['ended'] {
    const { options, platform, ports, files, findListener } = this.#context
    let taken: number | undefined
    try {
      const cwd = this.#pinnedFolder()
      const recipe = cwd === undefined ? files.recipe : this.#replica.release!
      const fixed = fixedPortAt(this.#replica.place, recipe)
      const port = (this.#port = fixed ?? (taken = await ports.take()))
      if (fixed !== undefined)
        this.#isPortShared = recipe.conventions?.port === 'shared' || (await findListener(port)) !== undefined
      const links = (this.#links = await acceptAgentLinks({
        onMessage: (message, thread) => this.#onMessage(message as ReplicaReport, thread),
        onClose: thread => {
          this.sessions.onThreadEnded(thread)
          this.#emit({ type: 'senderEnded', sender: thread })
        },
      }))
      const health = await options.health?.({
        place: this.#replica.place,
        port,
        findHost: () => findListener(port),
        folder: cwd,
      })
      this.#monitor = health && new HealthMonitor(platform, health)
      if (this.#isEnding) return { exit: { code: null, signal: 'SIGTERM' }, hasSurvivors: false }
      this.#process = this.#spawn(links, recipe, cwd)
      this.#watch()
      this.#emit({
        type: 'spawned',
        pid: this.#process.family.child.pid,
        port,
        check: this.#monitor?.settings,
        readyTimeoutMs: recipe.conventions?.readyTimeoutMs,
        restartDelayMs: recipe.conventions?.restartDelayMs,
      })
      this.#spawned.resolve()
      return await this.#process.ended
    } catch (error) {
      return { exit: { code: null, signal: null, error: error as Error }, hasSurvivors: false }
    } finally {
      this.endWatch()
      this.#spawned.resolve()
      await this.#links?.close(LAST_MESSAGES_MS)
      if (taken !== undefined) ports.free(taken)
    }
  }

  async probe(): Promise<void> {
    const { findListener, options } = this.#context
    const host = this.#isPortShared ? undefined : await findListener(this.#port!)
    // Gunicorn listens before it loads the application, so only a response shows that the release works.
    const mustAnswer =
      options.rollback === true && options.listen !== undefined && this.#monitor === undefined
    const isMute =
      mustAnswer && !this.#replica.wasUp && host !== undefined && !this.#answers.poll(host, this.#port!)
    this.#emit({ type: 'probed', host: isMute ? undefined : host, isMute })
  }

  publish(notice: Parameters<AgentLinks['publish']>[0]): void {
    this.#links?.publish(notice)
  }

  askToEnd(graceMs: number): void {
    this.endWatch()
    if (this.#process?.stop(graceMs) === false && this.#replica.wasUp)
      this.#context.logger.log(
        'warn',
        'a replica was killed, because on Windows only programs that use Conclave can shut down gracefully',
      )
  }

  kill(): void {
    this.endWatch()
    this.#process?.kill()
  }

  /** Ends the checks and polls. A replica that has not been spawned yet never will be. */
  endWatch(): void {
    this.#isEnding = true
    this.#poll?.cancel()
    this.#monitor?.close()
    this.#answers.close()
  }

  #spawn(links: AgentLinks, recipe: Omit<Recipe, 'folder'>, cwd: string | undefined): NodeProcess {
    const { options, cluster, platform, files, variables, isLastGood } = this.#context
    const { name } = options
    const { place } = this.#replica
    const { command, conventions } = recipe
    const assignsPort = isCommand(options) && (conventions?.port ?? 'assigned') === 'assigned'
    const pwd = cwd ?? files.recipe.folder
    return new NodeProcess(command === undefined ? options : { command, env: options.env }, {
      clock: platform.clock,
      folder: files.folder,
      cwd,
      variables: {
        ...variablesAt(place, recipe),
        ...(pwd !== undefined && { PWD: pwd }),
        ...variables,
        CONCLAVE_CLUSTER: cluster,
        CONCLAVE_COPY: String(place),
        CONCLAVE_PORT: String(this.#port),
        // A module may use a `PORT` that it inherits.
        ...(assignsPort && { PORT: String(this.#port) }),
        [AGENT_LINK_VARIABLE]: links.address,
        [AGENT_VERDICTS_VARIABLE]: '1',
      },
      label: name && replicaName(name, place),
      tapOutput: pid => options.tapOutput?.({ place, pid, isLastGood }),
      conventions,
      onReady: () => this.#emit({ type: 'signalled' }),
      askByLink: () => links.askToEnd(),
      onMessage: message => this.#onMessage(message, this),
    })
  }

  /** Returns `undefined` for the files on disk. Throws if the folder of a successor's release is gone. */
  #pinnedFolder(): string | undefined {
    const { files, logger } = this.#context
    const { release, isInstalled } = this.#replica
    if (release !== undefined) {
      if (files.has(release)) return release.path
      if (!isInstalled) throw new Error(`the folder ${release.path} of its release is gone`)
      logger.log('warn', 'the folder of the pinned release is gone, so the agent starts the files on disk', {
        folder: release.path,
      })
    }
    this.#onLocated(files.onDisk())
    return undefined
  }

  #watch(): void {
    this.#monitor?.on('checked', health => this.#emit({ type: 'checked', ...health }))
    void this.#monitor?.start()
    let isStopped: (() => boolean) | undefined
    const pollSoon = (): void => {
      this.#poll = this.#context.platform.clock.setTimer(ALIVE_MS, () => {
        pollSoon()
        // The family lists its processes once, so it waits until the replica has started them.
        if (this.#replica.wasUp) isStopped ??= this.family!.watchForStops()
        this.#emit({ type: 'polled', isStopped: isStopped?.() ?? false })
      })
    }
    pollSoon()
  }

  /** `thread` is this object for the IPC channel. */
  #onMessage(message: ReplicaReport, thread: object): void {
    if (message.type === 'session') this.sessions.ofChannel = message
    if (message.type === 'opened') this.sessions.onOpened(thread, message)
    if (message.type === 'released') this.sessions.onReleased(thread, message.sessionId)
    if (message.type === 'joining' && message.cluster !== this.#context.cluster)
      this.#context.logger.log('warn', 'a replica joins a different cluster than its agent', {
        cluster: message.cluster,
      })
    const sender: Sender = thread === this ? CHANNEL : thread
    this.#emit({ type: 'reported', report: message, sender })
  }
}
