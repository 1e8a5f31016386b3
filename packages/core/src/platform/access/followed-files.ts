import { readFileSync, statSync } from 'node:fs'
import type { Timer } from '../../clock.ts'
import { codeOf, messageOf, UsageError } from '../../errors.ts'
import { nodeClock } from '../node-clock.ts'

const CHECK_MS = 1_000
/** The shortest time between two reads that requests cause. */
const REFRESH_MS = 100
const MAX_BYTES = 2 ** 20

/** Throws `UsageError`. A pipe is refused, because it could be read only once. */
export function readSmallFile(path: string): Buffer {
  try {
    const stats = statSync(path)
    if (!stats.isFile()) throw new UsageError(`${path} is no regular file`)
    if (stats.size > MAX_BYTES) throw new UsageError(`${path} is larger than the limit of 1 MiB`)
    return readFileSync(path)
  } catch (error) {
    if (error instanceof UsageError) throw error
    const cause = codeOf(error) === 'ENOENT' ? 'there is no such file' : (codeOf(error) ?? messageOf(error))
    throw new UsageError(`cannot read ${path}: ${cause}`, error)
  }
}

interface Listeners {
  readonly onChanged: () => void
  readonly onProblem: (reason: string) => void
}

/**
 * Files that another program replaces now and then. They are read by their paths each second, because a watch or a time of
 * modification would miss a swapped symbolic link, which is how Kubernetes updates a Secret.
 */
export class FollowedFiles {
  readonly #paths: readonly string[]
  readonly #use: (contents: readonly Buffer[]) => void
  #used: readonly Buffer[] = []
  #problem: string | undefined
  #timer: Timer | undefined
  /** Absent unless the files are followed. */
  #listeners: Listeners | undefined
  #nextRefreshMs = -Infinity

  /** Calls `use` now, and throws what it throws. Later, `use` must change nothing if it throws. */
  constructor(paths: readonly string[], use: (contents: readonly Buffer[]) => void) {
    this.#paths = paths
    this.#use = use
    this.#read()
  }

  /** `onProblem` gets each problem once. */
  follow(onChanged: () => void, onProblem: (reason: string) => void): void {
    this.#listeners = { onChanged, onProblem }
    this.#checkLater(this.#listeners)
  }

  /** Reads the files ahead of the next check. Anybody can cause this call, so it reads at most once in `REFRESH_MS`. */
  refresh(): void {
    if (this.#listeners === undefined || nodeClock.nowMs() < this.#nextRefreshMs) return
    this.#nextRefreshMs = nodeClock.nowMs() + REFRESH_MS
    this.#check(this.#listeners)
  }

  close(): void {
    this.#listeners = undefined
    this.#timer?.cancel()
  }

  #checkLater(listeners: Listeners): void {
    const check = (): void => {
      this.#checkLater(listeners)
      this.#check(listeners)
    }
    this.#timer = nodeClock.setTimer(CHECK_MS, check, { unref: true })
  }

  #check({ onChanged, onProblem }: Listeners): void {
    try {
      if (this.#read()) onChanged()
      this.#problem = undefined
    } catch (error) {
      const isNew = messageOf(error) !== this.#problem
      this.#problem = messageOf(error)
      if (isNew) onProblem(this.#problem)
    }
  }

  /** Returns whether the contents have changed. */
  #read(): boolean {
    const contents = this.#paths.map(readSmallFile)
    if (contents.every((content, n) => this.#used[n]?.equals(content))) return false
    this.#use(contents)
    this.#used = contents
    return true
  }
}
