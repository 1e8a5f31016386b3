import { assert, Backoff, type BackoffOptions, type Machine, type Random } from '@conclave/core'

/** When and how often replicas are restarted. */
export interface HealerOptions {
  /**
   * A replica is stable after it has been up for this time. Its next death then counts as the first one. Default
   * 10,000 ms.
   */
  readonly stableMs?: number
  /** The delays after the first, immediate restart. Default: between 0 and 0.5 s, doubling up to 30 s. */
  readonly backoff?: BackoffOptions
  /** How many processes may start in any 60 s, at all places together. Default: 60, or twice the largest number of replicas if that is more. */
  readonly maxLaunchesPerMinute?: number
  /**
   * A replica whose event loop does not run for this long is frozen. The agent kills and replaces it. Default 20,000 ms, so
   * that a node can return after a pause that has cost its session.
   */
  readonly maxSilenceMs?: number
  /**
   * A replica that is not up after this time is killed and replaced. Default: 30,000 ms or twice the slowest start so far,
   * doubling while replicas exceed it.
   */
  readonly startTimeoutMs?: number
}

export type HealerEvent =
  /** The desired number of places, and those that get no node. Sending it again retries the places that gave up. */
  | { readonly type: 'desired'; readonly count: number; readonly vacant?: readonly number[] }
  /** The node at this place is up. The program can work, so the places that gave up try again. */
  | { readonly type: 'reported'; readonly place: number }
  /** The process at this place is frozen, or hangs in its start. */
  | { readonly type: 'silent'; readonly place: number; readonly reason?: string | undefined }
  /**
   * The process at this place has ended. `usage`: it can never work as it was started. `finished`: it has done its work, so
   * no backoff follows. The next start waits at least `delayMs`, unless the place becomes outdated.
   */
  | {
      readonly type: 'exited'
      readonly place: number
      readonly how: 'died' | 'usage' | 'finished'
      readonly delayMs?: number | undefined
    }
  /** The node at this place must be replaced, for example because its code has changed. */
  | { readonly type: 'outdated'; readonly place: number }
  /** A replica that started beside this place has passed its trial, and takes the place. */
  | { readonly type: 'adopted'; readonly place: number }
  /** The time of `wakeAtMs` has come. */
  | { readonly type: 'woke' }

export type HealerEffect =
  | { readonly type: 'launch'; readonly place: number }
  | { readonly type: 'stop'; readonly place: number }
  | { readonly type: 'kill'; readonly place: number }
  | ({ readonly type: 'decided' } & HealerDecision)

/** What the healer decided for one place, and why. For logs and people. */
export interface HealerDecision {
  readonly place: number
  readonly decision: 'launch' | 'wait' | 'stop' | 'kill' | 'give-up'
  readonly reason: string
  /** The delay before the restart, in milliseconds. Only with `wait`. */
  readonly delayMs?: number
}

type ReplicaState =
  | { readonly state: 'waiting'; readonly sinceMs: number; readonly untilMs: number; readonly reason: string }
  | { readonly state: 'running'; readonly reportedAtMs: number | undefined }
  | { readonly state: 'stopping' }
  | { readonly state: 'gave-up' }

const WINDOW_MS = 60_000

/**
 * Keeps the desired number of nodes alive on one host. Each node has a place, numbered from 0. A dead node is replaced
 * at once. If the new node dies before it is stable, the next restart waits for a backoff. At most
 * `maxLaunchesPerMinute` processes start, so that a cluster that cannot run does not overload the host.
 */
export class HealerMachine implements Machine<HealerEvent, HealerEffect> {
  /** When the next node is due. */
  wakeAtMs: number | undefined
  readonly #random: Random
  readonly #stableMs: number
  readonly #backoffOptions: BackoffOptions
  readonly #isLimitExplicit: boolean
  #maxLaunchesPerMinute: number
  #desired = 0
  #vacant: readonly number[] = []
  /** Every wanted place, and the others whose process is still stopping. */
  readonly #places = new Map<number, ReplicaState>()
  /** Restarts of each place since it was last stable. */
  readonly #backoffs = new Map<number, Backoff>()
  /** When each process of the last minute was started, oldest first. */
  #launchesMs: number[] = []

  constructor(random: Random, options: HealerOptions = {}) {
    this.#random = random
    this.#stableMs = options.stableMs ?? 10_000
    this.#backoffOptions = options.backoff ?? { baseMs: 500, maxMs: 30_000 }
    this.#isLimitExplicit = options.maxLaunchesPerMinute !== undefined
    this.#maxLaunchesPerMinute = options.maxLaunchesPerMinute ?? 60
    assert(this.#maxLaunchesPerMinute >= 1, 'maxLaunchesPerMinute is at least 1')
  }

  step(event: HealerEvent & { readonly nowMs: number }): readonly HealerEffect[] {
    const effects: HealerEffect[] = []
    switch (event.type) {
      case 'desired':
        this.#vacant = event.vacant ?? []
        this.#setDesired(event.count, event.nowMs, effects)
        break
      case 'reported': {
        const place = this.#places.get(event.place)
        // A node reports each change of its role. Only the first report of a process starts the `stableMs` period.
        if (place?.state === 'running' && place.reportedAtMs === undefined) {
          this.#places.set(event.place, { state: 'running', reportedAtMs: event.nowMs })
        }
        this.#fillPlaces(event.nowMs)
        break
      }
      case 'silent':
        // The usual `exited` event follows the kill.
        effects.push(decided(event.place, 'kill', event.reason ?? 'it is frozen'), {
          type: 'kill',
          place: event.place,
        })
        break
      case 'exited':
        this.#onExit(event, event.nowMs, effects)
        break
      case 'outdated':
        this.#replace(event.place, event.nowMs, effects)
        break
      case 'adopted':
        this.#backoffs.delete(event.place)
        this.#places.set(event.place, { state: 'running', reportedAtMs: event.nowMs })
        break
      case 'woke':
        break
    }
    this.#launchDue(event.nowMs, effects)
    return effects
  }

  #setDesired(count: number, nowMs: number, effects: HealerEffect[]): void {
    assert(Number.isSafeInteger(count) && count >= 0, 'the desired number of nodes is a whole number')
    this.#desired = count
    // The default limit lets every replica start, and restart once.
    if (!this.#isLimitExplicit) this.#maxLaunchesPerMinute = Math.max(this.#maxLaunchesPerMinute, 2 * count)
    for (const [index, place] of this.#places) {
      if (this.#isWanted(index)) continue
      if (place.state === 'running') {
        this.#places.set(index, { state: 'stopping' })
        effects.push(decided(index, 'stop', 'fewer replicas are wanted'), { type: 'stop', place: index })
      } else if (place.state !== 'stopping') {
        this.#forget(index)
      }
    }
    this.#fillPlaces(nowMs)
  }

  #isWanted(index: number): boolean {
    return index < this.#desired && !this.#vacant.includes(index)
  }

  #fillPlaces(nowMs: number): void {
    for (let index = 0; index < this.#desired; index++) {
      if (!this.#isWanted(index)) continue
      const state = this.#places.get(index)?.state
      if (state === undefined || state === 'gave-up') this.#wait(index, nowMs, 0, 'the replica is wanted')
    }
  }

  /** The new code may work, so the failures of the old code delay nothing. */
  #replace(index: number, nowMs: number, effects: HealerEffect[]): void {
    const state = this.#places.get(index)?.state
    if (state === undefined || state === 'stopping') return
    this.#backoffs.delete(index)
    if (state !== 'running') return this.#wait(index, nowMs, 0, 'the replica is wanted')
    this.#places.set(index, { state: 'stopping' })
    effects.push(decided(index, 'stop', 'it must restart'), { type: 'stop', place: index })
  }

  #onExit(
    { place: index, how, delayMs: minDelayMs = 0 }: Extract<HealerEvent, { type: 'exited' }>,
    nowMs: number,
    effects: HealerEffect[],
  ): void {
    const place = this.#places.get(index)
    assert(place?.state === 'running' || place?.state === 'stopping', `no process runs at place ${index}`)
    if (!this.#isWanted(index)) return this.#forget(index)
    if (place.state === 'stopping') return this.#wait(index, nowMs, 0, 'the replica is wanted again')
    if (how === 'usage') {
      this.#places.set(index, { state: 'gave-up' })
      effects.push(decided(index, 'give-up', 'it cannot work as it was started'))
      return
    }
    const wait = (reason: string, backoffMs?: number): void => {
      const delayMs = Math.max(minDelayMs, backoffMs ?? 0)
      this.#wait(index, nowMs, delayMs, reason)
      if (delayMs > 0 || backoffMs !== undefined) effects.push({ ...decided(index, 'wait', reason), delayMs })
    }
    if (how === 'finished') {
      this.#backoffs.delete(index)
      return wait('it has finished')
    }
    const backoff = this.#backoffs.get(index) ?? new Backoff(this.#random, this.#backoffOptions)
    const wasStable = place.reportedAtMs !== undefined && nowMs - place.reportedAtMs >= this.#stableMs
    if (wasStable || !this.#backoffs.has(index)) {
      backoff.reset()
      this.#backoffs.set(index, backoff)
      return wait('it died')
    }
    const reason = `it died again, restart ${backoff.attempts + 2} since it was last stable`
    wait(reason, backoff.nextDelayMs())
  }

  #wait(index: number, nowMs: number, delayMs: number, reason: string): void {
    this.#places.set(index, { state: 'waiting', sinceMs: nowMs, untilMs: nowMs + delayMs, reason })
  }

  #forget(index: number): void {
    this.#places.delete(index)
    this.#backoffs.delete(index)
  }

  /**
   * Starts the nodes that are due, within the limit. The node that has waited longest comes first. Sets the time of the
   * next start.
   */
  #launchDue(nowMs: number, effects: HealerEffect[]): void {
    this.wakeAtMs = undefined
    this.#launchesMs = this.#launchesMs.filter(atMs => nowMs - atMs < WINDOW_MS)
    const waiting = [...this.#places]
      .flatMap(([index, place]) => (place.state === 'waiting' ? [{ index, ...place }] : []))
      .sort((a, b) => a.untilMs - b.untilMs || a.sinceMs - b.sinceMs || a.index - b.index)
    for (const { index, untilMs, reason } of waiting) {
      const isLimited = this.#launchesMs.length >= this.#maxLaunchesPerMinute
      if (untilMs > nowMs || isLimited) {
        const atMs = isLimited ? Math.max(untilMs, this.#launchesMs[0]! + WINDOW_MS) : untilMs
        if (isLimited && untilMs <= nowMs) {
          const why = `${this.#maxLaunchesPerMinute} replicas were started within a minute`
          effects.push({ ...decided(index, 'wait', why), delayMs: atMs - nowMs })
        }
        this.wakeAtMs = atMs
        return
      }
      this.#launchesMs.push(nowMs)
      this.#places.set(index, { state: 'running', reportedAtMs: undefined })
      effects.push(decided(index, 'launch', reason), { type: 'launch', place: index })
    }
  }

  validate(): void {
    assert(this.#launchesMs.length <= this.#maxLaunchesPerMinute, 'launches per minute are bounded')
    for (let index = 0; index < this.#desired; index++) {
      assert(this.#places.has(index) || !this.#isWanted(index), `place ${index} is wanted and kept`)
    }
    for (const [index, place] of this.#places) {
      assert(this.#isWanted(index) || place.state === 'stopping', `place ${index} is not wanted and ends`)
    }
  }

  inspect(): unknown {
    return {
      desired: this.#desired,
      places: Object.fromEntries(this.#places),
      launchesInLastMinute: this.#launchesMs.length,
    }
  }
}

function decided(
  place: number,
  decision: HealerDecision['decision'],
  reason: string,
): { readonly type: 'decided' } & HealerDecision {
  return { type: 'decided', place, decision, reason }
}
