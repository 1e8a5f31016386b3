import type { Clock } from '@conclave/core'
import { restartFailed } from '../operations/fleet/restart-request.ts'
import type { Copy } from './copy.ts'
import type { Replicas } from './replicas.ts'
import { Stage } from './readiness.ts'

export interface RestartContext {
  readonly clock: Clock
  readonly trialMs: number
  readonly startTimeoutMs: number
  readonly isListening: (port: number) => Promise<boolean>
  readonly canOverlap: (isListening: boolean) => boolean
  readonly signal: AbortSignal
}

/** A copy that hangs explains itself better, so its own timeout must come first. */
const TIMEOUT_FACTOR = 2

/** Replaces the present copies one at a time, and stops at the first new copy that fails. */
export class RollingRestart {
  readonly #places: Replicas
  readonly #options: RestartContext
  readonly #replacements: Copy[] = []

  constructor(places: Replicas, options: RestartContext) {
    this.#places = places
    this.#options = options
  }

  /** Rejects with `RESTART_FAILED`, or with the signal's reason. */
  async run(): Promise<void> {
    const remaining = new Set(this.#places.wanted.map(({ place }) => place))
    for (;;) {
      // Leadership can move during the restart, so each step chooses again.
      const [old] = this.#places.wanted
        .filter(({ place }) => remaining.has(place))
        .sort((a, b) => rankOf(a) - rankOf(b))
      if (old === undefined) break
      const { place } = old
      remaining.delete(place)
      const listens = old.isHealthy && (await this.#options.isListening(old.port!))
      const overlaps = old.isHealthy && this.#options.canOverlap(listens)
      this.#assertProgress()
      if (!overlaps || !(await this.#startFirst(old, listens))) await this.#stopFirst(place)
    }
    this.#assertProgress()
  }

  /** Replaces a copy that has a problem but still serves. Does nothing if its successor cannot run beside it. */
  async replaceBeside(old: Copy, problem: string): Promise<void> {
    const listens = await this.#options.isListening(old.port!)
    this.#assertProgress()
    if (old.isHealthy && this.#options.canOverlap(listens)) await this.#startFirst(old, listens, problem)
  }

  /** Returns `false` if the old copy has ended meanwhile, so that the healer has taken over its place. */
  async #startFirst(old: Copy, listens: boolean, problem?: string): Promise<boolean> {
    const next = this.#places.startBeside(old.place, listens ? Stage.listens : Stage.runs)
    let surplus = next
    try {
      await this.#tryOut(next)
      if (old.state !== 'up' || old.isStopping || !next.isHealthy) return false
      this.#places.install(next)
      surplus = old
      return true
    } finally {
      surplus.stop(surplus === old ? problem : undefined)
      await this.#places.until(() => !this.#places.running.includes(surplus))
    }
  }

  async #stopFirst(place: number): Promise<void> {
    const old = this.#copyAt(place)
    if (old === undefined) return
    this.#places.replace(place)
    await this.#places.until(() => this.#copyAt(place) !== old, this.#options.signal)
    const next = this.#copyAt(place)
    if (next !== undefined) await this.#tryOut(next)
  }

  async #tryOut(copy: Copy): Promise<void> {
    const { startTimeoutMs, trialMs } = this.#options
    this.#replacements.push(copy)
    const isOver = (): boolean => copy.isStopping || copy.state === 'down'
    await this.#wait(TIMEOUT_FACTOR * startTimeoutMs, () => copy.wasUp || isOver())
    // A node joins before its own checks pass.
    if (copy.wasUp) await this.#wait(startTimeoutMs, () => copy.isHealthy || isOver())
    if (!copy.isHealthy && !isOver()) throw this.#failure(copy)
    await this.#wait(trialMs, () => !copy.isHealthy)
    this.#assertProgress()
  }

  async #wait(maxMs: number, condition: () => boolean): Promise<void> {
    const { clock, signal } = this.#options
    const late = new AbortController()
    const timer = clock.setTimer(maxMs, () => late.abort())
    await this.#places.until(condition, AbortSignal.any([signal, late.signal])).catch(() => {})
    timer.cancel()
    signal.throwIfAborted()
  }

  /** A version may also fail after its trial. */
  #assertProgress(): void {
    this.#options.signal.throwIfAborted()
    const failed = this.#replacements.find(({ problem }) => problem !== undefined)
    if (failed !== undefined) throw this.#failure(failed)
  }

  #failure({ place, problem = 'it is not up' }: Copy): Error {
    return restartFailed(`the restart has stopped, because the new copy ${place} has failed: ${problem}`)
  }

  #copyAt(place: number): Copy | undefined {
    return this.#places.wanted.find(copy => copy.place === place)
  }
}

/**
 * Broken copies come first, so that a second try with a bad version costs no further copy. Leaders come last, so that they hand
 * over only once. A handover in the user's election delays requests, so it outranks the lead of the cluster.
 */
function rankOf({ isHealthy, leads, member }: Copy): number {
  if (!isHealthy) return 0
  if (leads.length > 0) return 3
  return member?.role === 'leader' ? 2 : 1
}
