import { mapPacked } from '@conclave/core'
import { batchesOf } from '../../base/link/link.ts'
import type { TaskId } from '../../base/tasks/task-id.ts'
import type { OutcomeStatus } from '../model/messages.ts'
import type { Effects, QueueEffect } from './effects.ts'

export interface Ending {
  readonly id: TaskId
  readonly status: OutcomeStatus | 'missing'
  readonly value: string
}

/** Knows which links wait for which outcomes. */
export class Subscribers {
  readonly #byLink = new Map<number, Set<TaskId>>()
  /** The links that watch each task. It is nearly always one. */
  readonly #watchers = new Map<TaskId, number | number[]>()

  join(link: number): void {
    this.#byLink.set(link, new Set())
  }

  leave(link: number): void {
    for (const id of this.watchedBy(link)) this.unwatch(link, id)
    this.#byLink.delete(link)
  }

  watchedBy(link: number): Iterable<TaskId> {
    return this.#byLink.get(link) ?? []
  }

  isWatched(id: TaskId): boolean {
    return this.#watchers.size > 0 && this.#watchers.has(id)
  }

  watch(link: number, id: TaskId): void {
    const watched = this.#byLink.get(link)
    if (watched === undefined || watched.size === watched.add(id).size) return
    const others = this.#watchers.get(id)
    this.#watchers.set(id, others === undefined ? link : [link].concat(others))
  }

  unwatch(link: number, id: TaskId): void {
    if (this.#byLink.get(link)?.delete(id) !== true) return
    const others = [this.#watchers.get(id)!].flat().filter(each => each !== link)
    if (others.length === 0) this.#watchers.delete(id)
    else this.#watchers.set(id, others)
  }

  /** These tasks have durable outcomes. */
  announce(endings: readonly Ending[], effects: Effects): void {
    if (this.#watchers.size === 0) return
    const endingsByLink = new Map<number, Ending[]>()
    const tell = (link: number, ending: Ending): void => {
      this.#byLink.get(link)!.delete(ending.id)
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
}

export function outcomeMessages(link: number, endings: readonly Ending[]): QueueEffect[] {
  return mapPacked(
    batchesOf(endings, ({ value }) => value.length + 16),
    batch => {
      const isPlain = batch.every(({ status }) => status === 'succeeded')
      const statuses = isPlain ? undefined : mapPacked(batch, ({ status }) => status)
      const message = { type: 'outcomes', ids: mapPacked(batch, ({ id }) => id), statuses } as const
      return { type: 'tell', link, message, lines: mapPacked(batch, ({ value }) => value) }
    },
  )
}
