import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import type { Cluster } from 'conclave'
import { THIS_BUILD, type Build } from '../cluster/builds.ts'

type Word = 'ready' | 'holding' | 'linked' | 'renewed' | 'aborted'

export function programOf(name: string): string {
  return fileURLToPath(new URL(`../../hub/${name}.mjs`, import.meta.url))
}

/** The parent's side of `crowd.mjs`. */
export class Crowd implements AsyncDisposable {
  readonly process: TestProcess
  readonly #size: number

  constructor(url: string, size: number, build: Build = THIS_BUILD) {
    this.#size = size
    this.process = new TestProcess(process.execPath, [programOf('crowd'), build, url, String(size)])
  }

  count(word: Word): number {
    return this.process.stdout.split(word).length - 1
  }

  async untilSaid(word: Word, times: number = 1): Promise<void> {
    const isOver = (): boolean => this.count(word) >= times || !this.process.isRunning
    await eventually(isOver, { what: `'${word}' of the workers`, timeoutMs: 180_000, everyMs: 20 })
    if (!this.process.isRunning) throw new Error(`the workers have ended: ${this.process.stderr}`)
  }

  /** Gives each worker one endless task with an order key. */
  async hold(cluster: Cluster): Promise<void> {
    const taskOf = (_: unknown, i: number) => ({ task: 'hold', input: null, orderKey: `key-${i}` })
    await cluster.queue('crowd').addMany(Array.from({ length: this.#size }, taskOf))
    await this.untilSaid('holding')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.process.kill()
  }
}
