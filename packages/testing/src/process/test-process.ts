import { deferred } from '@conclave/core'
import { spawn, type ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { killAtExit } from './reaper.ts'

/** How many characters of a process's output are kept. This is enough to see why it failed. */
const MAX_OUTPUT_CHARS = 64 * 1024

export interface TestProcessOptions {
  /** The name for error messages. Default: the command line. */
  readonly name?: string
  /** The working folder. Default: that of this process. */
  readonly cwd?: string
  /** Additional environment variables. */
  readonly env?: Readonly<Record<string, string>>
}

/** How a process ended: its exit code or the signal. */
export interface ProcessEnd {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

const running = new Set<TestProcess>()

/** Returns all processes of `TestProcess` that are still running. */
export function runningProcesses(): readonly TestProcess[] {
  return [...running]
}

/**
 * A real process for a test. The test can read its output and wait for it. The process never outlives the
 * test process.
 */
export class TestProcess {
  /** The name for error messages. */
  readonly name: string
  /** Resolves when the process has ended. Never rejects. */
  readonly ended: Promise<ProcessEnd>
  readonly #child: ChildProcess
  readonly #lineListeners = new Set<(line: string) => void>()
  #stdout = ''
  #stderr = ''

  constructor(command: string, args: readonly string[], options: TestProcessOptions = {}) {
    this.name = options.name ?? [command, ...args].join(' ')
    this.#child = spawn(command, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
      env: { ...process.env, ...options.env },
    })
    const ended = deferred<ProcessEnd>()
    this.ended = ended.promise
    running.add(this)
    const forget = this.#child.pid === undefined ? () => {} : killAtExit(this.#child.pid)
    this.#child.once('error', error => {
      this.#stderr += error.message
      if (this.#child.pid === undefined) onEnd(null, null)
    })
    const onEnd = (code: number | null, signal: NodeJS.Signals | null): void => {
      running.delete(this)
      forget()
      ended.resolve({ code, signal })
    }
    // `close` comes after the last output. `exit` may come before it.
    this.#child.once('close', onEnd)
    this.#child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-MAX_OUTPUT_CHARS)
    })
    createInterface({ input: this.#child.stdout! }).on('line', line => {
      this.#stdout = `${this.#stdout}${line}\n`.slice(-MAX_OUTPUT_CHARS)
      for (const listener of [...this.#lineListeners]) listener(line)
    })
  }

  /** -1 if the process could not be started. */
  get pid(): number {
    return this.#child.pid ?? -1
  }

  /** Whether the process has not ended yet. */
  get isRunning(): boolean {
    return running.has(this)
  }

  /** The last part of its standard output. */
  get stdout(): string {
    return this.#stdout
  }

  /** The last part of its standard error. */
  get stderr(): string {
    return this.#stderr
  }

  /**
   * Waits for a line of standard output for which `parse` returns a value, and resolves to that value. If the
   * process ends first, rejects with its standard error. Earlier lines do not count, so call this before the
   * action that causes the line.
   */
  line<T>(parse: (line: string) => T | undefined): Promise<T> {
    return new Promise((resolve, reject) => {
      const listener = (line: string): void => {
        const value = parse(line)
        if (value === undefined) return
        this.#lineListeners.delete(listener)
        resolve(value)
      }
      this.#lineListeners.add(listener)
      void this.ended.then(end => {
        this.#lineListeners.delete(listener)
        reject(new Error(`${this.name} ended (${describeEnd(end)}): ${this.#stderr}`))
      })
    })
  }

  /** Sends a signal. Use SIGSTOP and SIGCONT to make the process hang and continue. */
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** Kills the process. Resolves when it has ended. */
  kill(): Promise<ProcessEnd> {
    this.signal('SIGKILL')
    return this.ended
  }

  /** Sends SIGTERM, and SIGKILL if the process has not ended after `graceMs` (default: 10,000). */
  async terminate(graceMs = 10_000): Promise<ProcessEnd> {
    this.signal('SIGTERM')
    const timer = setTimeout(() => this.signal('SIGKILL'), graceMs)
    const end = await this.ended
    clearTimeout(timer)
    return end
  }
}

/** Formats the end of a process, for example `exit code 1` or `SIGKILL`. */
export function describeEnd({ code, signal }: ProcessEnd): string {
  return signal === null ? `exit code ${code ?? 'unknown'}` : signal
}
