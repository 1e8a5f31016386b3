import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'

/** A control group below that of the test. Some systems delegate no memory controller to it, and it then limits nothing. */
export class MemoryCap implements AsyncDisposable {
  readonly #folder: string | undefined

  constructor(name: string, bytes: number) {
    const groups = readFileSync('/proc/self/cgroup', 'utf8')
    const legacy = /^\d+:memory:(.*)/m.exec(groups)?.[1]
    const parent = legacy === undefined ? (/^0::(.*)/m.exec(groups)?.[1] ?? '') : join('memory', legacy)
    const folder = join('/sys/fs/cgroup', parent, `conclave-${process.pid}-${name}`)
    try {
      mkdirSync(folder)
      writeFileSync(join(folder, legacy === undefined ? 'memory.max' : 'memory.limit_in_bytes'), `${bytes}`, {
        flag: 'r+',
      })
      this.#folder = folder
    } catch (error) {
      if (existsSync(folder)) rmdirSync(folder)
      process.stderr.write(`${name} runs without a cap on its memory: ${(error as Error).message}\n`)
    }
  }

  /** Their later children stay in the group. */
  add(pids: readonly number[]): void {
    if (this.#folder !== undefined)
      for (const pid of pids) writeFileSync(join(this.#folder, 'cgroup.procs'), `${pid}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#folder !== undefined) await eventually(() => (rmdirSync(this.#folder!), true))
  }
}
