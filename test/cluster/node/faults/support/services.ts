import { nodeClock, sleep } from '@conclave/core'
import type { TestProcess } from '@conclave/testing'
import { fillDiskOf } from '../../../../support/full-disk.ts'

const RESTART_DELAY_MS = 500
/** Enough to see the last fault. */
const LOG_CHARS = 3_000

/** Named processes that start again when they end, as under systemd. */
export class Services implements AsyncDisposable {
  readonly #processes = new Map<string, TestProcess>()
  readonly #starts = new Map<string, () => TestProcess>()
  readonly #wanted = new Set<TestProcess>()
  /** The last output of earlier processes, by name. */
  readonly #logs = new Map<string, string>()
  #isClosed = false

  /** Starts a service. Without `start`, starts a stopped service again. */
  start(name: string, start = this.#starts.get(name)!): void {
    const process = start()
    this.#starts.set(name, start)
    this.#processes.set(name, process)
    this.#wanted.add(process)
    void process.ended.then(async end => {
      this.#logs.set(name, `${this.#logOf(name)}${process.stderr}[${end.signal ?? end.code}]\n`)
      if (this.#wanted.has(process)) await sleep(nodeClock, RESTART_DELAY_MS)
      if (this.#wanted.delete(process)) this.start(name)
    })
  }

  /** The present process of a service. */
  processOf(name: string): TestProcess {
    return this.#processes.get(name)!
  }

  /** Kills a service. Returns a function that starts it again, unless a later fault has done so. */
  kill(name: string): () => void {
    const process = this.processOf(name)
    this.#wanted.delete(process)
    process.signal('SIGKILL')
    return () => void (this.processOf(name) === process && this.start(name))
  }

  /** Fills the disk of a service, which stays down if that ends it. Returns a function that kills it, and starts it again. */
  fillDisk(name: string, repair: () => void): () => void {
    const process = this.processOf(name)
    this.#wanted.delete(process)
    fillDiskOf(process.pid)
    return () =>
      void process.kill().then(() => {
        if (this.processOf(name) !== process || this.#isClosed) return
        repair()
        this.start(name)
      })
  }

  /** Sends SIGTERM, and waits for the end. Rejects if the service hangs. */
  async stop(name: string, graceMs: number): Promise<void> {
    const process = this.processOf(name)
    this.#wanted.delete(process)
    const { signal } = await process.terminate(graceMs)
    if (signal === 'SIGKILL') throw new Error(`${name} has not ended after SIGTERM`)
  }

  /** The end of what each service has told. */
  logs(): string {
    const present = ({ isRunning, stderr }: TestProcess): string => (isRunning ? stderr : '')
    return [...this.#processes]
      .map(([name, process]) => `\n--- ${name}\n${(this.#logOf(name) + present(process)).slice(-LOG_CHARS)}`)
      .join('')
  }

  #logOf(name: string): string {
    return (this.#logs.get(name) ?? '').slice(-LOG_CHARS)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    this.#wanted.clear()
    await Promise.all([...this.#processes.values()].map(process => process.kill()))
  }
}
