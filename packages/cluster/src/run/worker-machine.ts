import { assert, type Machine, YoungMap } from '@conclave/core'
import type { BegunItem } from '../base/link/messages.ts'
import { isLogWanted } from '../base/tasks/attempt-log.ts'
import { isInterrupted, type AttemptResult } from '../base/tasks/outcome.ts'
import { ABORT_GRACE_MS } from '../base/tasks/task-abort.ts'
import type { Attempt, AttemptOutcome, AttemptStart } from './run-events.ts'
import type { WorkerEffect, WorkerEvent } from './worker-events.ts'

interface HeldTask {
  /** The id of the attempt. */
  readonly id: number
  readonly attempt: number
  readonly isQueued: boolean
  begunAtMs: number | undefined
  /** Set when the attempt has ended. */
  result: AttemptResult | undefined
}

/** Keeps the tasks that leaders have assigned, and each result until the present leader, or a later one, has made it durable. */
export class WorkerMachine implements Machine<WorkerEvent, WorkerEffect> {
  /** By backlog and index. */
  readonly #held = new Map<string, YoungMap<number, HeldTask>>()
  /** The number of held tasks without a result. */
  #unfinished = 0
  #linked = false
  /** Set once the node leaves: when the worker leaves, even if it still holds tasks. */
  #endAtMs: number | undefined
  /** Whether `#endAtMs` includes the time that aborted attempts need to stop. */
  #hasGrace = false
  /** Whether the leader has stopped sending tasks to this leaving worker. */
  #isDismissed = false
  #hasLeft = false
  #effects: WorkerEffect[] = []

  get isLeaving(): boolean {
    return this.#endAtMs !== undefined
  }

  get wakeAtMs(): number | undefined {
    return this.#hasLeft ? undefined : this.#endAtMs
  }

  step(event: WorkerEvent & { readonly nowMs: number }): readonly WorkerEffect[] {
    this.#effects = []
    this.#handle(event)
    this.#leaveWhenDone(event.nowMs)
    return this.#effects
  }

  #handle(event: WorkerEvent & { readonly nowMs: number }): void {
    switch (event.type) {
      case 'assigned':
        return this.#assigned(event.attempts)
      case 'begun':
        return this.#begun(event.starts, event.nowMs)
      case 'ended':
        return this.#ended(event.outcomes)
      case 'released':
        return this.#release(event.backlogId, event.indexes, event.isLost)
      case 'dropped':
        return this.#release(
          event.backlogId,
          [...(this.#held.get(event.backlogId)?.keys() ?? [])],
          event.isLost,
        )
      case 'linked':
      case 'unlinked':
        this.#linked = event.type === 'linked'
        // The first message of each link tells the leader that this worker is leaving.
        this.#isDismissed = this.isLeaving
        return this.#linked ? this.#reportAll(event.nowMs) : this.#giveUpQueued()
      case 'dismissed':
        this.#isDismissed = true
        return
      case 'leave':
        this.#endAtMs = event.nowMs + event.withinMs
        this.#isDismissed = !this.#linked
        if (this.#linked) this.#effects.push({ type: 'sendLeaving' })
        return
      case 'woke':
    }
  }

  /** Returns all held tasks by backlog, for a new leader. */
  held(): { backlogId: string; items: [index: number, attempt: number][] }[] {
    return [...this.#held].map(([backlogId, tasks]) => ({
      backlogId,
      items: [...tasks].map(([index, { attempt }]) => [index, attempt]),
    }))
  }

  holds(backlogId: string): boolean {
    return this.#held.has(backlogId)
  }

  has(backlogId: string, index: number): boolean {
    return this.#held.get(backlogId)?.has(index) === true
  }

  /** Returns the id of the attempt at this task, unless it has ended. */
  runningId(backlogId: string, index: number): number | undefined {
    const held = this.#held.get(backlogId)?.get(index)
    return held?.result === undefined ? held?.id : undefined
  }

  #assigned(assigned: readonly Attempt[]): void {
    // A new leader may assign tasks that its predecessor has already assigned.
    const attempts = assigned.filter(({ spec, index }) => !this.has(spec.ownerId, index))
    for (const { id, index, number, spec } of attempts) {
      let tasks = this.#held.get(spec.ownerId)
      if (tasks === undefined) this.#held.set(spec.ownerId, (tasks = new YoungMap()))
      tasks.set(index, {
        id,
        attempt: number,
        isQueued: spec.queue !== undefined,
        begunAtMs: undefined,
        result: undefined,
      })
    }
    this.#unfinished += attempts.length
    if (attempts.length > 0) this.#effects.push({ type: 'add', attempts })
  }

  #begun(starts: readonly AttemptStart[], nowMs: number): void {
    const items: BegunItem[] = []
    for (const { attempt, atMs } of starts) {
      const held = this.#held.get(attempt.spec.ownerId)?.get(attempt.index)
      if (held?.id !== attempt.id) continue
      held.begunAtMs = atMs
      items.push([attempt.spec.ownerId, attempt.index, Math.floor(nowMs - atMs)])
    }
    if (this.#linked && items.length > 0) this.#effects.push({ type: 'sendBegun', items })
  }

  #reportAll(nowMs: number): void {
    const items: BegunItem[] = []
    for (const [backlogId, tasks] of this.#held) {
      const results: AttemptResult[] = []
      for (const [index, { result, begunAtMs }] of tasks)
        if (result !== undefined) results.push(result)
        else if (begunAtMs !== undefined) items.push([backlogId, index, Math.floor(nowMs - begunAtMs)])
      this.#send(backlogId, results)
    }
    if (items.length > 0) this.#effects.push({ type: 'sendBegun', items })
  }

  /** Without a link, no queued task may begin: the worker would miss a pause, a change or a more urgent task. */
  #giveUpQueued(): void {
    const ownerIds = [...this.#held].flatMap(([id, tasks]) => ([...tasks.values()][0]?.isQueued ? id : []))
    if (ownerIds.length > 0) this.#effects.push({ type: 'recall', ownerIds, isStrict: true })
  }

  #ended(outcomes: readonly AttemptOutcome[]): void {
    const byBacklog = new Map<string, AttemptResult[]>()
    for (const { attempt, end, runMs, json } of outcomes) {
      const { id, spec, index, number } = attempt
      const held = this.#held.get(spec.ownerId)?.get(index)
      if (held?.id !== id) continue
      held.result = { index, attempt: number, end, runMs, json }
      if (attempt.recorder !== undefined && isLogWanted(held.result, attempt.input))
        held.result = { ...held.result, log: attempt.recorder.toLog() }
      this.#unfinished--
      // The next leader takes back all tasks that the worker does not name, before it assigns any.
      // An interrupted attempt waits for that leader, which must record it.
      const isKept = this.#linked || (isInterrupted(held.result) && !this.isLeaving)
      if (end === 'returned' && held.isQueued && !isKept) this.#release(spec.ownerId, [index])
      const results = byBacklog.get(spec.ownerId)
      if (results === undefined) byBacklog.set(spec.ownerId, [held.result])
      else results.push(held.result)
    }
    let left = byBacklog.size
    for (const [backlogId, results] of byBacklog) this.#send(backlogId, results, --left > 0 || undefined)
  }

  #release(backlogId: string, indexes: readonly number[], isLost?: true): void {
    const tasks = this.#held.get(backlogId)
    if (tasks === undefined) return
    const ids: number[] = []
    for (const index of indexes) {
      const held = tasks.get(index)
      if (held !== undefined && held.result === undefined) ids.push(held.id)
      tasks.delete(index)
    }
    if (tasks.size === 0) this.#held.delete(backlogId)
    this.#unfinished -= ids.length
    if (ids.length > 0) this.#effects.push({ type: 'cancel', ids, isLost })
  }

  #leaveWhenDone(nowMs: number): void {
    if (this.#endAtMs === undefined || this.#hasLeft) return
    // The runner aborts its attempts at this time. They can still end cleanly, and the leader can take them back.
    if (nowMs >= this.#endAtMs && this.#unfinished > 0 && !this.#hasGrace) {
      this.#hasGrace = true
      this.#endAtMs = nowMs + 2 * ABORT_GRACE_MS
    }
    const isDone = this.#held.size === 0 && this.#isDismissed
    if (!isDone && nowMs < this.#endAtMs) return
    this.#hasLeft = true
    this.#effects.push({ type: 'left' })
  }

  #send(backlogId: string, results: readonly AttemptResult[], hasMore?: true): void {
    if (this.#linked && results.length > 0) this.#effects.push({ type: 'send', backlogId, results, hasMore })
  }

  validate(): void {
    const tasks = [...this.#held.values()].flatMap(each => [...each.values()])
    assert(
      tasks.filter(({ result }) => result === undefined).length === this.#unfinished,
      'unfinished tasks are counted',
    )
  }

  inspect(): { readonly linked: boolean; readonly held: number } {
    let held = 0
    for (const tasks of this.#held.values()) held += tasks.size
    return { linked: this.#linked, held }
  }
}
