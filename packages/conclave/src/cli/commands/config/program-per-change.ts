import { messageOf, processGroups } from '@conclave/core'
import { say } from '../../terminal/output.ts'

/** Runs a program for each value, one at a time. Skips values that a newer one has replaced meanwhile. */
export class ProgramPerChange {
  readonly #program: readonly string[]
  #next: string | undefined
  #running: Promise<void> | undefined

  constructor(program: readonly string[]) {
    this.#program = program
  }

  /** Resolves when no program is running. */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve()
  }

  /** Passes the value to the standard input of the program. */
  run(value: string): void {
    this.#next = value
    this.#running ??= this.#runAll().finally(() => (this.#running = undefined))
  }

  async #runAll(): Promise<void> {
    while (this.#next !== undefined) {
      const value = this.#next
      this.#next = undefined
      const problem = await this.#runOnce(value)
      if (problem !== undefined) say(`${this.#program.join(' ')}: ${problem}`)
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
