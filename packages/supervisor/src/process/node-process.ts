import { fork } from 'node:child_process'
import type { Socket } from 'node:net'
import {
  ProcessFamily,
  processGroups,
  sleep,
  type Clock,
  type ReplicaReport,
  type Timer,
  type WorkingFolder,
} from '@conclave/core'
import type { NodeExit } from '../machines/ending.ts'
import { AGENT_ENVIRONMENT_VARIABLE, parseAgentMessage } from './channel-messages.ts'
import type { Conventions } from '../machines/release.ts'
import { LabelledOutput, type LineTap, type OutputTap } from './labelled-output.ts'

/** How to start a replica's process. */
export interface NodeProgram {
  /** The path of a JavaScript module, which usually calls `joinCluster`. */
  readonly program: string
  readonly args?: readonly string[] | undefined
  /** Variables to add to the agent's own environment. */
  readonly env?: Readonly<Record<string, string>> | undefined
  /** Options of Node.js itself. Default: those of this process. */
  readonly execArgv?: readonly string[] | undefined
}

/** How to start a program in any language. */
export interface NodeCommand extends Pick<NodeProgram, 'env'> {
  /** The program and its arguments, such as `['npm', 'start']`. No shell reads them. */
  readonly command: readonly string[]
}

export interface NodeProcessOptions {
  readonly clock: Clock
  readonly folder: WorkingFolder
  /** Default: the working folder by its name. */
  readonly cwd: string | undefined
  readonly variables: NodeJS.ProcessEnv
  /** Marks each line of output. Without a label, the replica inherits the agent's file descriptors. */
  readonly label: string | undefined
  readonly tapOutput?: ((pid: number | undefined) => OutputTap | undefined) | undefined
  readonly conventions?: Conventions | undefined
  /** Called when a command sends `ready` over its IPC channel. */
  readonly onReady?: (() => void) | undefined
  /** See `AgentLinks.askToEnd`. */
  readonly askByLink: () => boolean
  /** Receives the messages of a module's IPC channel. */
  readonly onMessage: (message: ReplicaReport) => void
}

/** @internal */
export function isCommand(program: NodeProgram | NodeCommand): program is NodeCommand {
  return (program as Partial<NodeCommand>).command !== undefined
}

/** No event reports the end of a grandchild. */
const POLL_MS = 50
/** The pipes of dead processes close at once. */
const LAST_OUTPUT_MS = 100

/** The processes of one replica. */
export class NodeProcess {
  readonly family: ProcessFamily
  /** Resolves when all processes have ended, with the exit of the first process. */
  readonly ended: Promise<{ readonly exit: NodeExit; readonly hasSurvivors: boolean }>
  readonly #clock: Clock
  readonly #askByLink: () => boolean
  readonly #conventions: Conventions | undefined
  #isAskedByMessage = false
  /** Set from `stop` until the kill. */
  #grace: Timer | undefined
  #isKilled = false

  constructor(program: NodeProgram | NodeCommand, options: NodeProcessOptions) {
    this.#clock = options.clock
    this.#askByLink = options.askByLink
    this.#conventions = options.conventions
    this.family = startFamily(program, options)
    const { child } = this.family
    const sinks = [isCommand(program) ? 'stdout' : 'stderr', 'stderr'] as const
    const tap = options.tapOutput?.(child.pid)
    const tapOf = (isError: boolean): LineTap | undefined =>
      tap && ((labelled, plain) => tap(labelled, { plain, isError }))
    const outputs = [child.stdout, child.stderr].flatMap((pipe, index) =>
      // A daemon that has left the family may keep the pipe open for ever.
      pipe
        ? new LabelledOutput(
            (pipe as Socket).unref(),
            process[sinks[index]!],
            options.label!,
            tapOf(index === 1),
          )
        : [],
    )
    child.on('message', message => {
      if (message === 'ready') options.onReady?.()
      const parsed = isCommand(program) ? undefined : parseAgentMessage(message)
      if (parsed !== undefined) options.onMessage(parsed)
    })
    this.ended = new Promise<NodeExit>(resolve => {
      child.on('exit', (code, signal) => resolve({ code, signal }))
      // Node.js also emits this event if it cannot send a message. Only a process without a pid has never started.
      child.on('error', error => child.pid === undefined && resolve({ code: null, signal: null, error }))
    }).then(async exit => {
      // The first process of a command may be a wrapper.
      while (isCommand(program) && this.#grace !== undefined && this.#askToEnd())
        await sleep(this.#clock, POLL_MS)
      this.#endGrace()
      const hasSurvivors = !(await this.family.close())
      for (const output of outputs) output.flush()
      await Promise.all(outputs.map(({ ended }) => Promise.race([ended, sleep(this.#clock, LAST_OUTPUT_MS)])))
      return { exit, hasSurvivors }
    })
  }

  kill(): void {
    if (!this.#isKilled) this.family.signal('SIGKILL')
    this.#endGrace()
  }

  /** Asks the processes to end, and kills those that still run after `graceMs`. Returns `false` if it had to kill them at once. */
  stop(graceMs: number): boolean {
    if (this.#isKilled || this.#grace !== undefined) return true
    this.#grace = this.#clock.setTimer(graceMs, () => this.kill())
    if (this.#askToEnd() || processGroups().hasSignals) return true
    this.kill()
    return false
  }

  /** Returns whether there was a process to ask. */
  #askToEnd(): boolean {
    const { child } = this.family
    if (this.#conventions?.stopsByMessage === true && child.connected && !this.#isAskedByMessage) {
      this.#isAskedByMessage = true
      child.send('shutdown', () => {})
      return true
    }
    if (!processGroups().hasSignals) return this.#askByLink()
    return this.#conventions === undefined ? this.family.askToEnd() : this.family.interrupt()
  }

  #endGrace(): void {
    this.#isKilled = true
    this.#grace?.cancel()
    this.#grace = undefined
  }
}

function startFamily(
  program: NodeProgram | NodeCommand,
  { folder, cwd = folder.forChild(), variables, label, conventions }: NodeProcessOptions,
): ProcessFamily {
  const pipe = label === undefined ? undefined : 'pipe'
  // Python would hold back its output to a pipe.
  const inherited = { ...(pipe && { PYTHONUNBUFFERED: '1' }), ...process.env, ...variables, ...program.env }
  if (isCommand(program)) {
    const [file, ...args] = program.command
    return new ProcessFamily(
      ({ detached, env }) =>
        processGroups().spawn(file!, args, {
          detached,
          cwd,
          env: { ...inherited, ...env },
          stdio: [
            // pm2 keeps standard input open, and some tools in watch mode exit when it ends.
            conventions === undefined ? 'ignore' : 'pipe',
            pipe ?? 1,
            pipe ?? 2,
            ...(conventions?.hasChannel ? ['ipc' as const] : []),
          ],
        }),
      0,
    )
  }
  return new ProcessFamily(
    ({ detached, env }) =>
      fork(
        typeof program.program === 'string' ? folder.locateProgram(program.program) : program.program,
        [...(program.args ?? [])],
        {
          detached,
          cwd,
          env: { ...inherited, ...env, [AGENT_ENVIRONMENT_VARIABLE]: '1' },
          ...(program.execArgv === undefined ? {} : { execArgv: [...program.execArgv] }),
          // A node's output is for people, but the agent's own standard output may be data.
          stdio: ['ignore', pipe ?? process.stderr.fd, pipe ?? process.stderr.fd, 'ipc'],
        },
      ),
    // A module may clean up after `agentGone`.
    2,
  )
}
