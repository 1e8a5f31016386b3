import { exitCodeOf, signalProcess } from '@conclave/core'
import { OrderlyStop } from './orderly-stop.ts'

/** These ask a process to end. A terminal or a supervisor sends them to all processes of a job. */
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const
/** These signals matter only to the program. */
const OTHER_SIGNALS = ['SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const

/** Passes the signals of this process on to its program. Without a program, a request to stop aborts the waits. */
export class SignalRelay {
  readonly #stopping = new AbortController()
  readonly #childrenDelayMs: number | undefined
  #stoppedBy: NodeJS.Signals | undefined
  /** The running program. It leads its process group. */
  #pid: number | undefined
  #stop: OrderlyStop | undefined

  /** See `OrderlyStop` for the delay. */
  constructor(childrenDelayMs?: number) {
    this.#childrenDelayMs = childrenDelayMs
    for (const name of STOP_SIGNALS) {
      process.on(name, () => {
        this.#stoppedBy ??= name
        this.#stopping.abort()
        this.#stop?.send(name)
      })
    }
    for (const name of OTHER_SIGNALS) {
      process.on(name, () => this.#pid !== undefined && signalProcess(this.#pid, name))
    }
    // Ctrl-Z would stop the lease but not the program.
    process.on('SIGTSTP', () => {})
  }

  /** Aborts when this process is asked to end. */
  get stopping(): AbortSignal {
    return this.#stopping.signal
  }

  /** The exit code of a process that the signal has ended, as shells count it. */
  get exitCode(): number {
    return exitCodeOf(this.#stoppedBy ?? 'SIGINT')
  }

  /** Forwards later signals to this program. Also forwards a stop signal that has already arrived. */
  attach(pid: number): void {
    this.#pid = pid
    this.#stop = new OrderlyStop(pid, this.#childrenDelayMs)
    if (this.#stoppedBy !== undefined) this.#stop.send(this.#stoppedBy)
  }

  onProgramEnded(): void {
    void this.#stop?.onProgramEnded()
  }

  detach(): void {
    this.#pid = undefined
    this.#stop = undefined
  }
}
