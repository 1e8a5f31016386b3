import { realClock } from '@conclave/core'
import { addWaitHook, type WaitHook, type WaitTarget } from '../../base/tasks/task-wait.ts'
import type { AttemptWait } from '../thread-messages.ts'
import type { OpenWait, RunningAttempt } from './attempt.ts'
import { beginBatchWait } from './batch-waits.ts'
import { currentAttempt, currentBatch } from './current-attempt.ts'

/** A shorter wait costs no message. */
const REPORT_MS = 5
/** The leader learns only the oldest waits of an attempt. The others follow as those end. */
const MAX_TARGETS = 64

const onWait: WaitHook = (target, onDeadlock) => {
  const batch = currentBatch()
  if (batch !== undefined) return beginBatchWait(batch)
  const attempt = currentAttempt()
  // A call holds no slot that a job or a queue needs.
  if (attempt?.isRunning !== true || attempt.spec.lane === 'call') return undefined
  return attempt.services.waits.begin(attempt, { target, onDeadlock })
}

/** Tells the node which attempts of one host wait for other tasks of the cluster. */
export class AttemptWaits {
  readonly #report: (waits: readonly AttemptWait[]) => void
  /** By the id of the attempt. */
  readonly #open = new Map<number, Set<OpenWait>>()
  readonly #changed = new Set<RunningAttempt>()

  constructor(report: (waits: readonly AttemptWait[]) => void) {
    this.#report = report
    addWaitHook(onWait)
  }

  /** Ends all waits of an attempt with an error. */
  fail(id: number, reason: string): void {
    for (const { onDeadlock } of this.#open.get(id) ?? []) onDeadlock(reason)
  }

  /** The attempt has ended. */
  forget(id: number): void {
    if (this.#open.size > 0) this.#open.delete(id)
  }

  begin(attempt: RunningAttempt, wait: OpenWait): () => void {
    const waits = this.#open.get(attempt.id) ?? new Set()
    this.#open.set(attempt.id, waits.add(wait))
    this.#reportSoon(attempt)
    return () => {
      waits.delete(wait)
      this.#reportSoon(attempt)
    }
  }

  #reportSoon(attempt: RunningAttempt): void {
    const isPlanned = this.#changed.size > 0
    this.#changed.add(attempt)
    if (isPlanned) return
    realClock.setTimer(REPORT_MS, () => {
      const running = [...this.#changed].filter(({ isRunning }) => isRunning)
      this.#changed.clear()
      if (running.length > 0) this.#report(running.map(each => this.#describe(each)))
    })
  }

  #describe({ id, spec, index }: RunningAttempt): AttemptWait {
    const targets: WaitTarget[] = []
    for (const { target } of this.#open.get(id)!) if (targets.push(target) === MAX_TARGETS) break
    return { id, backlogId: spec.ownerId, index, targets }
  }
}
