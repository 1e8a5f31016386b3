import { Backoff, messageOf, nodePlatform, processGroups, sleep } from '@conclave/core'
import type { RejectionRecord } from '@conclave/recipes'
import { say } from '../../terminal/output.ts'

const RETRY_BACKOFF = { baseMs: 1_000, maxMs: 30_000 }

interface Change {
  readonly value: string
  /** Absent for a configuration that does not exist. */
  readonly version: bigint | undefined
}

interface Settings {
  readonly retries: boolean
  /** Shows a failure in the views of the configuration. */
  readonly rejection: RejectionRecord
  /** Ends the retries. */
  readonly signal: AbortSignal
}

/** Runs a program for each value, one at a time. Skips values that a newer one has replaced meanwhile. */
export class ProgramPerChange {
  readonly #program: readonly string[]
  readonly #settings: Settings
  #next: Change | undefined
  #superseded = new AbortController()
  #running: Promise<void> | undefined

  constructor(program: readonly string[], settings: Settings) {
    this.#program = program
    this.#settings = settings
  }

  /** Resolves when no program is running. */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve()
  }

  /** Passes the value to the standard input of the program. */
  run(change: Change): void {
    this.#next = change
    this.#superseded.abort()
    this.#running ??= this.#runAll().finally(() => (this.#running = undefined))
  }

  async #runAll(): Promise<void> {
    while (this.#next !== undefined) {
      const change = this.#next
      this.#next = undefined
      this.#superseded = new AbortController()
      await this.#apply(change, this.#superseded.signal)
    }
  }

  async #apply({ value, version }: Change, superseded: AbortSignal): Promise<void> {
    const { retries, rejection, signal } = this.#settings
    const backoff = new Backoff(nodePlatform.random, RETRY_BACKOFF)
    let reported: string | undefined
    for (;;) {
      const problem = await this.#runOnce(value)
      if (problem === undefined) return rejection.withdraw()
      say(`${this.#program.join(' ')}: ${problem}`)
      // The record omits the arguments, because they may contain secrets.
      if (version !== undefined && problem !== reported)
        void rejection.publish(version, `the program of 'config watch' has failed: ${problem}`)
      reported = problem
      if (!retries) return
      const givenUp = AbortSignal.any([signal, superseded])
      await sleep(nodePlatform.clock, backoff.nextDelayMs(), givenUp).catch(() => {})
      if (givenUp.aborted) return
    }
  }

  /** Resolves to the reason of a failure. */
  #runOnce(value: string): Promise<string | undefined> {
    const [command = '', ...args] = this.#program
    return new Promise(resolve => {
      const child = processGroups().spawn(command, args, { stdio: ['pipe', 'inherit', 'inherit'] })
      child.once('error', error => resolve(`it cannot start: ${messageOf(error)}`))
      child.once('close', (code, signal) => {
        resolve(code === 0 ? undefined : `it has ended with ${signal ?? `exit code ${code}`}`)
      })
      // A program need not read its input.
      child.stdin!.on('error', () => {})
      child.stdin!.end(`${value}\n`)
    })
  }
}
