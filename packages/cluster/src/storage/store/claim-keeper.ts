import { messageOf } from '@conclave/core'
import type { Term } from '../../base/znodes/duty.ts'
import { Chore } from './chore.ts'
import type { ClusterStore } from './cluster-store.ts'
import { Limiter } from './limiter.ts'
import { StoreHistory, type Standing } from './store-history.ts'
import { LOOK_MS } from './store-keeping.ts'
import type { PresentSetting } from './store-setting.ts'

/** The shortest time between two background claims of a leader. */
const BUSY_MS = 1_000
export const IDLE_CLAIM_MS = 300_000

/** Keeps the leader's claim up to date, and moves the cluster to a new place when a rival has claimed the present place. */
export class StoreClaimKeeper {
  /** When this term first claimed a place. */
  firstAtMs: number = Infinity
  readonly #term: Term
  readonly #history: StoreHistory
  readonly #chore: Chore
  /** Serializes the calls, so that they share one claim and prepare only one new place. */
  readonly #limiter = new Limiter(1)
  #changes = 0
  #last = { changes: -1, version: -1, atMs: -Infinity }

  constructor(term: Term, store: ClusterStore, signal: AbortSignal) {
    this.#term = term
    this.#history = new StoreHistory(term, store)
    const watch = async (): Promise<void> => {
      try {
        const setting = await store.read(signal)
        if (setting?.place !== undefined && !setting.isCopied) await this.verify(setting, signal)
      } catch (error) {
        signal.throwIfAborted()
        term.logger.log('debug', 'the store is not claimed', { reason: messageOf(error) })
      }
    }
    this.#chore = new Chore(watch, {
      clock: term.platform.clock,
      restMs: BUSY_MS,
      everyMs: LOOK_MS,
      signal,
      onFailure: term.onFailure,
    })
  }

  /** Starts the regular claims. Call this once the cluster needs an object, so that an unused store gets no requests. */
  start(): void {
    if (!this.#chore.isStarted) this.#chore.request()
  }

  /** Requests a new claim. Call this when the set of objects that the cluster needs has changed. */
  renew(): void {
    this.#changes++
    this.#chore.request()
  }

  /**
   * Resolves to `undefined` if the place is lost or the setting is outdated. A new setting follows in both cases.
   * Throws the errors of the store.
   */
  verify(setting: PresentSetting, signal: AbortSignal): Promise<Standing | undefined> {
    return this.#limiter.run(signal, () => this.#verify(setting, signal))
  }

  /**
   * Like `verify`, but sends no request after the first claim of the term. Resolves to whether the term has claimed a
   * place.
   */
  async claimOnce(setting: PresentSetting, signal: AbortSignal): Promise<boolean> {
    const hasClaimed = (): boolean => this.firstAtMs < Infinity
    const claim = async (): Promise<boolean> =>
      hasClaimed() || (await this.#verify(setting, signal)) !== undefined
    return hasClaimed() || this.#limiter.run(signal, claim)
  }

  async #verify(setting: PresentSetting, signal: AbortSignal): Promise<Standing | undefined> {
    const standing = await this.#standingOf(setting, signal)
    if (standing.state === 'lost') {
      this.#term.logger.log(
        'warn',
        'a copy or the original of this cluster has claimed the store, so this cluster copies its objects',
      )
      await this.#history.leave(setting, signal)
    }
    return standing.state === 'own' ? standing : undefined
  }

  async #standingOf(setting: PresentSetting, signal: AbortSignal): Promise<Standing> {
    const { clock } = this.#term.platform
    const [last, next] = [
      this.#last,
      { changes: this.#changes, version: setting.version, atMs: clock.nowMs() },
    ]
    const hasClaimed = last.version === next.version
    if (hasClaimed && last.changes === next.changes && next.atMs - last.atMs < IDLE_CLAIM_MS)
      return this.#history.look(setting, signal)
    try {
      const standing = await this.#history.claim(setting, signal)
      if (standing.state !== 'own') return standing
      this.#last = next
      this.firstAtMs = Math.min(this.firstAtMs, clock.nowMs())
      return standing
    } catch (error) {
      // After an earlier claim, a read is enough. A full store may refuse new claims until the leader has deleted something.
      if (hasClaimed) return this.#history.look(setting, signal)
      throw error
    }
  }
}
