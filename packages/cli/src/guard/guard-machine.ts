import { assert, type Machine } from '@conclave/core'

export type GuardEvent =
  /** Nobody else can get the lease before `untilMs`. Replaces the earlier value. */
  | { readonly type: 'leased'; readonly untilMs: number }
  /** The lease ends by `untilMs` at the latest, for example because the machine was suspended. */
  | { readonly type: 'shortened'; readonly untilMs: number }
  /** The process that holds the session has ended, so nobody renews the lease. */
  | { readonly type: 'holderGone' }
  /** The program has ended. Processes that it started may still run. */
  | { readonly type: 'programEnded' }
  /** `isGroupAlive`: a process of the program's group still runs. */
  | { readonly type: 'wake'; readonly isGroupAlive: boolean }

export type GuardEffect =
  /** Sends the signal to every process of the program's group. */
  | { readonly type: 'signal'; readonly name: 'SIGTERM' | 'SIGKILL' }
  /** All processes of the program have exited. `isCutShort`: the program had to end because of its lease. */
  | { readonly type: 'ended'; readonly isCutShort: boolean }

export interface GuardMachineOptions {
  /** How long the processes have between SIGTERM and SIGKILL, in milliseconds. */
  readonly graceMs: number
  /** When the lease ends, unless it is renewed. */
  readonly untilMs: number
}

/**
 * Processes that the program leaves behind have this time to finish, for example `tee` with its output. They have the
 * same time again between SIGTERM and SIGKILL.
 */
const LINGER_MS = 5_000
/**
 * The kernel reports only the end of the guard's own child, so the guard polls for the other processes at this
 * interval.
 */
const LOOK_MS = 20

/** Decides when the processes of a program must end, so that none of them outlives the lease. */
export class GuardMachine implements Machine<GuardEvent, GuardEffect> {
  readonly #graceMs: number
  /** The last signal that was sent. */
  #sent: 'SIGTERM' | 'SIGKILL' | undefined
  #termAtMs: number
  #killAtMs: number
  #program: 'running' | 'ended' | 'gone' = 'running'
  #isCutShort = false
  /** When to check whether the group is still alive. */
  #lookAtMs = Infinity

  constructor({ graceMs, untilMs }: GuardMachineOptions) {
    this.#graceMs = graceMs
    this.#termAtMs = untilMs - graceMs
    this.#killAtMs = untilMs
  }

  /** When the machine needs a `wake` event. */
  get wakeAtMs(): number | undefined {
    const signalAtMs = { none: this.#termAtMs, SIGTERM: this.#killAtMs, SIGKILL: Infinity }
    const nextMs = Math.min(signalAtMs[this.#sent ?? 'none'], this.#lookAtMs)
    return nextMs === Infinity ? undefined : nextMs
  }

  step(event: GuardEvent & { readonly nowMs: number }): readonly GuardEffect[] {
    const { nowMs } = event
    if (this.#program === 'gone') return []
    switch (event.type) {
      case 'leased':
        this.#onLeased(event.untilMs)
        return []
      case 'shortened':
        this.#killAtMs = Math.min(this.#killAtMs, event.untilMs)
        this.#termAtMs = Math.min(this.#termAtMs, event.untilMs - this.#graceMs)
        return []
      case 'holderGone':
        this.#termAtMs = Math.min(this.#termAtMs, nowMs)
        return []
      case 'programEnded':
        this.#program = 'ended'
        this.#isCutShort = this.#sent !== undefined
        this.#lookAtMs = nowMs
        this.#termAtMs = Math.min(this.#termAtMs, nowMs + LINGER_MS)
        return []
      case 'wake':
        return this.#onWake(nowMs, event.isGroupAlive)
    }
  }

  #onLeased(untilMs: number): void {
    // After SIGTERM, a renewed lease gives no more time: the program may ignore the signal.
    this.#killAtMs = this.#sent === undefined ? untilMs : Math.min(this.#killAtMs, untilMs)
    const termAtMs = untilMs - this.#graceMs
    this.#termAtMs = this.#program === 'running' ? termAtMs : Math.min(this.#termAtMs, termAtMs)
  }

  #onWake(nowMs: number, isGroupAlive: boolean): readonly GuardEffect[] {
    if (this.#program === 'ended') {
      // Without an init process, killed processes stay in the group as zombies.
      if (!isGroupAlive || this.#sent === 'SIGKILL') {
        this.#program = 'gone'
        this.#sent = 'SIGKILL'
        this.#lookAtMs = Infinity
        return [{ type: 'ended', isCutShort: this.#isCutShort }]
      }
      this.#lookAtMs = nowMs + LOOK_MS
    }
    if (this.#sent !== 'SIGKILL' && nowMs >= this.#killAtMs) return this.#send('SIGKILL')
    if (this.#sent === undefined && nowMs >= this.#termAtMs) {
      const graceMs = this.#program === 'ended' ? LINGER_MS : this.#graceMs
      this.#killAtMs = Math.min(this.#killAtMs, nowMs + graceMs)
      return this.#send('SIGTERM')
    }
    return []
  }

  #send(name: 'SIGTERM' | 'SIGKILL'): readonly GuardEffect[] {
    this.#sent = name
    return [{ type: 'signal', name }]
  }

  validate(): void {
    assert(
      this.#program !== 'ended' || this.#lookAtMs !== Infinity,
      'the guard looks for the rest of the group',
    )
  }

  inspect(): { readonly program: string; readonly sent: string | undefined; readonly killAtMs: number } {
    return { program: this.#program, sent: this.#sent, killAtMs: this.#killAtMs }
  }
}
