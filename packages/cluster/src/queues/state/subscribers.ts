import { batchesOf } from '../../link/link.ts'
import type { TaskId } from '../../tasks/task-id.ts'
import type { FailureView, OutcomeStatus } from '../model/messages.ts'
import type { Effects, QueueEffect } from './effects.ts'

export interface Ending {
  readonly id: TaskId
  readonly status: OutcomeStatus | 'missing'
  readonly value: string
}

interface Subscriber {
  readonly watched: Set<TaskId>
  /** The queues whose failures it wants. `null`: all. */
  followed: ReadonlySet<string> | null
}

/** Knows which links wait for which outcomes, and which follow failures. */
export class Subscribers {
  readonly #byLink = new Map<number, Subscriber>()
  /** The links that watch each task. It is nearly always one. */
  readonly #watchers = new Map<TaskId, number | number[]>()
  readonly #followers = new Set<number>()

  join(link: number): void {
    this.#byLink.set(link, { watched: new Set(), followed: new Set() })
  }

  leave(link: number): void {
    for (const id of this.#byLink.get(link)?.watched ?? []) this.unwatch(link, id)
    this.#byLink.delete(link)
    this.#followers.delete(link)
  }

  watchedBy(link: number): Iterable<TaskId> {
    return this.#byLink.get(link)?.watched ?? []
  }

  isWatched(id: TaskId): boolean {
    return this.#watchers.size > 0 && this.#watchers.has(id)
  }

  watch(link: number, id: TaskId): void {
    const watched = this.#byLink.get(link)?.watched
    if (watched === undefined || watched.size === watched.add(id).size) return
    const others = this.#watchers.get(id)
    this.#watchers.set(id, others === undefined ? link : [link].concat(others))
  }

  unwatch(link: number, id: TaskId): void {
    if (this.#byLink.get(link)?.watched.delete(id) !== true) return
    const others = [this.#watchers.get(id)!].flat().filter(each => each !== link)
    if (others.length === 0) this.#watchers.delete(id)
    else this.#watchers.set(id, others)
  }

  follow(link: number, queues: readonly string[] | null): void {
    this.#byLink.get(link)!.followed = queues && new Set(queues)
    if (queues?.length === 0) this.#followers.delete(link)
    else this.#followers.add(link)
  }

  /** These tasks have durable outcomes. */
  announce(endings: readonly Ending[], effects: Effects): void {
    if (this.#watchers.size === 0) return
    const endingsByLink = new Map<number, Ending[]>()
    const tell = (link: number, ending: Ending): void => {
      this.#byLink.get(link)!.watched.delete(ending.id)
      if (endingsByLink.has(link)) endingsByLink.get(link)!.push(ending)
      else endingsByLink.set(link, [ending])
    }
    for (const ending of endings) {
      const watchers = this.#watchers.get(ending.id)
      if (watchers === undefined) continue
      this.#watchers.delete(ending.id)
      if (typeof watchers === 'number') tell(watchers, ending)
      else for (const link of watchers) tell(link, ending)
    }
    for (const [link, own] of endingsByLink) for (const each of outcomeMessages(link, own)) effects.push(each)
  }

  /** Returns the messages about a failed attempt. */
  reportFailure(failure: FailureView, error: string): QueueEffect[] {
    return [...this.#followers]
      .filter(link => this.#byLink.get(link)!.followed?.has(failure.queue) !== false)
      .map(link => ({ type: 'tell', link, message: { type: 'failure', failure }, lines: [error] }))
  }
}

export function outcomeMessages(link: number, endings: readonly Ending[]): QueueEffect[] {
  return [...batchesOf(endings, ({ value }) => value.length + 16)].map(batch => {
    const isPlain = batch.every(({ status }) => status === 'succeeded')
    const statuses = isPlain ? undefined : batch.map(({ status }) => status)
    const message = { type: 'outcomes', ids: batch.map(({ id }) => id), statuses } as const
    return { type: 'tell', link, message, lines: batch.map(({ value }) => value) }
  })
}
