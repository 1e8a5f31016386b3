import { fork, type ChildProcess } from 'node:child_process'
import type { Clock, Timer } from '@conclave/core'
import {
  AGENT_ENVIRONMENT_VARIABLE,
  ALIVE_MS,
  parseAgentMessage,
  type AgentMessage,
} from './agent-messages.ts'

/** How to start the process of a node. */
export interface NodeProgram {
  /** The path of a JavaScript module that calls `joinCluster`, or uses `agentChannel` itself. */
  readonly program: string
  readonly args?: readonly string[] | undefined
  /** Variables to add to the agent's own environment. */
  readonly env?: Readonly<Record<string, string>> | undefined
  /** Options of Node.js itself. Default: those of this process. */
  readonly execArgv?: readonly string[] | undefined
}

/** How the process of a node ended. */
export interface NodeExit {
  /** `null` if a signal ended the process, or if the process could not be started. */
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** Set only if the process could not be started. */
  readonly error?: Error | undefined
}

export interface NodeProcessHandler {
  onMessage(message: AgentMessage): void
  /** The process has sent no heartbeat for `maxSilenceMs`. */
  onSilent(): void
  /** The process has ended. Called once. */
  onExit(exit: NodeExit): void
}

export interface NodeProcessOptions {
  readonly clock: Clock
  readonly maxSilenceMs: number
}

/** One running process of a node. */
export class NodeProcess {
  readonly #child: ChildProcess
  readonly #clock: Clock
  #hasExited = false
  /**
   * The number of checks since the last heartbeat. Elapsed time would mislead: when a suspended machine resumes, the
   * agent must first read the pending heartbeats.
   */
  #silentChecks = 0
  #check: Timer | undefined

  constructor(
    program: NodeProgram,
    { clock, maxSilenceMs }: NodeProcessOptions,
    handler: NodeProcessHandler,
  ) {
    this.#clock = clock
    this.#child = fork(program.program, [...(program.args ?? [])], {
      env: { ...process.env, ...program.env, [AGENT_ENVIRONMENT_VARIABLE]: '1' },
      ...(program.execArgv === undefined ? {} : { execArgv: [...program.execArgv] }),
      // A node's output is for people, but the agent's own standard output may be data.
      stdio: ['ignore', process.stderr.fd, process.stderr.fd, 'ipc'],
    })
    const exited = (exit: NodeExit): void => {
      if (this.#hasExited) return
      this.#hasExited = true
      this.#check?.cancel()
      handler.onExit(exit)
    }
    this.#child.on('message', message => {
      const parsed = parseAgentMessage(message)
      if (parsed?.type === 'alive') {
        this.#silentChecks = 0
        this.#check ??= this.#scheduleCheck(maxSilenceMs, handler)
      } else if (parsed !== undefined) {
        handler.onMessage(parsed)
      }
    })
    this.#child.on('exit', (code, signal) => exited({ code, signal }))
    this.#child.on('error', error => {
      // Node.js also emits this event if it cannot send a message. Only a process without a pid has never started.
      if (this.#child.pid === undefined) exited({ code: null, signal: null, error })
    })
  }

  /** `undefined` when the process could not be started. */
  get pid(): number | undefined {
    return this.#child.pid
  }

  #scheduleCheck(maxSilenceMs: number, handler: NodeProcessHandler): Timer {
    return this.#clock.setTimer(ALIVE_MS, () => {
      this.#check = this.#scheduleCheck(maxSilenceMs, handler)
      if (++this.#silentChecks === Math.ceil(maxSilenceMs / ALIVE_MS)) handler.onSilent()
    })
  }

  /** Kills an unresponsive process. */
  kill(): void {
    this.#child.kill('SIGKILL')
  }

  /** Asks the process to end, and kills it if it still runs after `graceMs`. */
  stop(graceMs: number): void {
    if (this.#hasExited) return
    this.#child.kill('SIGTERM')
    const timer = this.#clock.setTimer(graceMs, () => this.#child.kill('SIGKILL'))
    this.#child.once('exit', () => timer.cancel())
  }
}
