import { batchesOf } from '../../link/link.ts'
import type { FailureView, OutcomeStatus } from '../model/messages.ts'
import type { QueueEffect } from './effects.ts'

export interface Ending {
  readonly id: number
  readonly status: OutcomeStatus | 'missing'
  readonly value: string
}

interface Visitor {
  readonly watched: Set<number>
  /** The queues whose failures it wants. `null`: all. */
  followed: ReadonlySet<string> | null
}

/** Knows which visitors wait for which outcomes, and which follow failures. */
export class Audience {
  readonly #visitors = new Map<number, Visitor>()
  /** The visitors that watch each task. It is nearly always one. */
  readonly #watchers = new Map<number, number | number[]>()
  readonly #followers = new Set<number>()

  join(visitor: number): void {
    this.#visitors.set(visitor, { watched: new Set(), followed: new Set() })
  }

  leave(visitor: number): void {
    for (const id of this.#visitors.get(visitor)?.watched ?? []) this.unwatch(visitor, id)
    this.#visitors.delete(visitor)
    this.#followers.delete(visitor)
  }

  watchedBy(visitor: number): Iterable<number> {
    return this.#visitors.get(visitor)?.watched ?? []
  }

  isWatched(id: number): boolean {
    return this.#watchers.size > 0 && this.#watchers.has(id)
  }

  watch(visitor: number, id: number): void {
    const watched = this.#visitors.get(visitor)?.watched
    if (watched === undefined || watched.size === watched.add(id).size) return
    const others = this.#watchers.get(id)
    this.#watchers.set(id, others === undefined ? visitor : [visitor].concat(others))
  }

  unwatch(visitor: number, id: number): void {
    if (this.#visitors.get(visitor)?.watched.delete(id) !== true) return
    const others = [this.#watchers.get(id)!].flat().filter(each => each !== visitor)
    if (others.length === 0) this.#watchers.delete(id)
    else this.#watchers.set(id, others)
  }

  follow(visitor: number, queues: readonly string[] | null): void {
    this.#visitors.get(visitor)!.followed = queues && new Set(queues)
    if (queues?.length === 0) this.#followers.delete(visitor)
    else this.#followers.add(visitor)
  }

  /** These tasks have durable outcomes. */
  announce(endings: readonly Ending[], effects: QueueEffect[]): void {
    if (this.#watchers.size === 0) return
    const byVisitor = new Map<number, Ending[]>()
    const tell = (visitor: number, ending: Ending): void => {
      this.#visitors.get(visitor)!.watched.delete(ending.id)
      if (byVisitor.has(visitor)) byVisitor.get(visitor)!.push(ending)
      else byVisitor.set(visitor, [ending])
    }
    for (const ending of endings) {
      const watchers = this.#watchers.get(ending.id)
      if (watchers === undefined) continue
      this.#watchers.delete(ending.id)
      if (typeof watchers === 'number') tell(watchers, ending)
      else for (const visitor of watchers) tell(visitor, ending)
    }
    for (const [visitor, own] of byVisitor) effects.push(...outcomeMessages(visitor, own))
  }

  /** Returns the messages about a failed attempt. */
  reportFailure(failure: FailureView, error: string): QueueEffect[] {
    return [...this.#followers]
      .filter(visitor => this.#visitors.get(visitor)!.followed?.has(failure.queue) !== false)
      .map(visitor => ({ type: 'tell', visitor, message: { type: 'failure', failure }, lines: [error] }))
  }
}

export function outcomeMessages(visitor: number, endings: readonly Ending[]): QueueEffect[] {
  return [...batchesOf(endings, ({ value }) => value.length + 16)].map(batch => {
    const isPlain = batch.every(({ status }) => status === 'succeeded')
    const statuses = isPlain ? undefined : batch.map(({ status }) => status)
    const message = { type: 'outcomes', ids: batch.map(({ id }) => id), statuses } as const
    return { type: 'tell', visitor, message, lines: batch.map(({ value }) => value) }
  })
}
