// Chooses the replicas to replace although they run: those above the memory limit, those that a failed rollback has left, and with
// `failOpen` those that fail their check.

import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'

/** The pause after the successor of a repair has failed. */
export const RETRY_DELAY_MS = 30_000

/** The pause after a failed rollback. It doubles up to `RETRY_DELAY_MS`. */
export const FIRST_ROLLBACK_DELAY_MS = 2_000

export interface Repair {
  readonly replica: ReplicaView
  /** `retry`: the replica runs a rejected release. */
  readonly cause: 'check' | 'memory' | 'retry'
  readonly problem: string
  /** The replica is needed, so it stays until its successor is fit. */
  readonly needsOverlap: boolean
}

export class Repairs {
  readonly #table: TableView
  /** The replicas above the memory limit, the largest first. */
  #tooLarge: readonly (readonly [replica: ReplicaView, problem: string])[] = []
  /** Repairs that need an overlap pause until then. */
  #pausedUntilMs = -Infinity
  /** The replica that was stopped last. The next stop waits for its successor. */
  #stopped: ReplicaView | undefined
  /** Set from a failed rollback until the next rollout. */
  #retry: { readonly atMs: number; readonly delayMs: number } | undefined

  constructor(table: TableView) {
    this.#table = table
  }

  /** When a paused repair is due. */
  wakeAtMs(nowMs: number): number | undefined {
    const times = [this.#pausedUntilMs, this.#retry?.atMs ?? -Infinity].filter(atMs => atMs > nowMs)
    return times.length === 0 ? undefined : Math.min(...times)
  }

  onMeasured(memory: ReadonlyMap<number, number>): void {
    const { running, settings } = this.#table
    const { maxMemoryBytes = Infinity } = settings
    this.#tooLarge = [...memory]
      .filter(([id, bytes]) => bytes > maxMemoryBytes && running.has(id))
      .sort(([, a], [, b]) => b - a)
      .map(([id, bytes]) => [
        running.get(id)!,
        `it used ${megabytes(bytes)} MB of memory, above its limit of ${megabytes(maxMemoryBytes)} MB`,
      ])
  }

  pause(nowMs: number): void {
    this.#pausedUntilMs = nowMs + RETRY_DELAY_MS
  }

  /** A rollback, or its retry, has failed. */
  retryLater(nowMs: number): void {
    const delayMs = Math.min(2 * (this.#retry?.delayMs ?? FIRST_ROLLBACK_DELAY_MS / 2), RETRY_DELAY_MS)
    this.#retry = { atMs: nowMs + delayMs, delayMs }
  }

  cancelRetries(): void {
    this.#retry = undefined
  }

  onStopped(replica: ReplicaView): void {
    if (replica.isInstalled && replica.wasUp) this.#stopped = replica
  }

  /** Returns the repair that is due, if there is one. */
  next(nowMs: number): Repair | undefined {
    const tooLarge = this.#tooLarge.filter(([{ ending }]) => ending === undefined)
    // A replica that is starting or on trial serves nobody, so it need not wait for its turn.
    const idle = tooLarge.find(([{ isUp }]) => !isUp)
    if (idle !== undefined)
      return { replica: idle[0], cause: 'memory', problem: idle[1], needsOverlap: false }
    if (this.#awaitsSuccessor) return undefined
    const { wanted, ready } = this.#table
    const serving = ready.length > 0 ? ready : wanted.filter(({ isUp }) => isUp)
    const repairs: Repair[] = [
      ...tooLarge.map(([replica, problem]): Repair => {
        // An overlap costs memory, so only the last serving replica gets one.
        return { replica, cause: 'memory', problem, needsOverlap: serving.every(each => each === replica) }
      }),
      ...wanted
        .filter(({ isUp, isFailing }) => isUp && isFailing)
        .sort((a, b) => a.reports.leads.length - b.reports.leads.length)
        .map((replica): Repair => {
          return { replica, cause: 'check', problem: replica.problem!, needsOverlap: ready.length === 0 }
        }),
    ]
    const due = repairs.find(({ needsOverlap }) => !needsOverlap || nowMs >= this.#pausedUntilMs)
    return due ?? this.#nextRetry(nowMs)
  }

  #nextRetry(nowMs: number): Repair | undefined {
    const table = this.#table
    if (nowMs < (this.#retry?.atMs ?? Infinity)) return undefined
    const [replica] = table.wanted
      .filter(each => each.isUp && table.isRejected(each) && (table.settings.overlap ?? each.endpoint))
      .sort((a, b) => a.reports.leads.length - b.reports.leads.length)
    return replica && { replica, cause: 'retry', problem: 'its release was rejected', needsOverlap: true }
  }

  /** Whether a repair that cannot overlap may stop its replica. The memory limit protects the host, so it always may. */
  mayStopFirst({ replica, cause }: Repair): boolean {
    const { wanted } = this.#table
    if (cause !== 'check') return cause === 'memory'
    return replica.isFailing && wanted.length > 1 && wanted.every(({ isUp }) => isUp)
  }

  get #awaitsSuccessor(): boolean {
    const present = this.#stopped && this.#table.wantedAt(this.#stopped.place)
    if (present !== this.#stopped && present?.state !== 'starting') this.#stopped = undefined
    return this.#stopped !== undefined
  }
}

function megabytes(bytes: number): number {
  return Math.ceil(bytes / 2 ** 20)
}
