import type { Timer } from '@conclave/core'
import { formatTaskId } from '../../base/tasks/task-id.ts'
import { NoQueueLeaderError, TaskStalledError } from '../model/errors.ts'
import type { Request, StalledWaits } from '../model/messages.ts'
import type { QueueSource } from './leader-connection.ts'
import type { OutcomeWatch } from './outcome-watch.ts'

const CHECK_MS = 15_000
/** During a deploy, the nodes may lack a new task for some time. */
const PATIENCE_MS = 60_000

interface Connection {
  readonly source: QueueSource
  ask<Answer>(request: Request): Promise<Answer>
  whyUnserved(): Promise<string | undefined>
}

/** Finds out why results are late, and rejects the waits that would otherwise never end. */
export class StallWatch {
  readonly #connection: Connection
  readonly #outcomes: OutcomeWatch
  /** Since when each task has been stalled. */
  #sinceMs = new Map<number, number>()
  /** For how long a leader has been there, but out of reach. */
  #unservedMs = 0
  #hasWarned = false
  #timer: Timer | undefined

  /** `ask` resolves to `undefined` if no leader answers. */
  constructor(connection: Connection, outcomes: OutcomeWatch) {
    this.#connection = connection
    this.#outcomes = outcomes
  }

  /** Watches until nobody waits. */
  start(): void {
    this.#timer ??= this.#connection.source.platform.clock.setTimer(CHECK_MS, () => void this.#check())
  }

  close(): void {
    this.#timer?.cancel()
  }

  async #check(): Promise<void> {
    const { platform, logger } = this.#connection.source
    const ask = (): Promise<StalledWaits> => this.#connection.ask({ type: 'stalledWaits' })
    const stalled = this.#outcomes.size === 0 ? [] : await ask().catch(() => undefined)
    const obstacle = stalled === undefined ? await this.#connection.whyUnserved() : undefined
    if (stalled === undefined && !this.#hasWarned && this.#outcomes.size > 0) {
      const fields = { tasks: this.#outcomes.size, ...(obstacle !== undefined && { reason: obstacle }) }
      logger.log('warn', 'results wait for a leader that serves the queues', fields)
    }
    // A failed check takes `CHECK_MS` for its timer, and as long again for its request.
    this.#unservedMs = obstacle === undefined ? 0 : this.#unservedMs + 2 * CHECK_MS
    if (this.#unservedMs >= PATIENCE_MS)
      for (const id of this.#outcomes.ids())
        this.#outcomes.failUnlimited(id, () => new NoQueueLeaderError(this.#unservedMs, obstacle))
    this.#hasWarned = stalled === undefined
    const nowMs = platform.clock.nowMs()
    const before = this.#sinceMs
    this.#sinceMs = new Map()
    for (const [reason, ids] of stalled ?? []) {
      if (!ids.some(id => before.has(id)))
        logger.log('warn', 'results wait for a node', { tasks: ids.length, reason })
      for (const id of ids) {
        const sinceMs = before.get(id) ?? nowMs
        this.#sinceMs.set(id, sinceMs)
        if (nowMs - sinceMs >= PATIENCE_MS)
          this.#outcomes.failUnlimited(id, () => new TaskStalledError(formatTaskId(id), reason))
      }
    }
    this.#timer = undefined
    if (this.#outcomes.size > 0) this.start()
  }
}
