import type { QueueEvent } from '../../../src/queues/model/insights.ts'
import { agree, valueOf } from './comparison.ts'
import type { Task } from './records.ts'
import type { System } from './system.ts'

/** Follows the events of both queues, as an application's page of jobs does. The leader must not change. */
export class EventLog {
  readonly #events: QueueEvent[] = []
  /** The model forgets the ends of tasks that expire. */
  readonly #results = new Map<string, unknown>()
  readonly #ownIds = new Map<string, string | undefined>()

  constructor({ observer, world }: System) {
    const follow = async (queue: string): Promise<void> => {
      for await (const event of observer.queue(queue).events({ results: true })) this.#events.push(event)
    }
    for (const queue of ['q', 'r']) follow(queue).catch(world.history.fail)
  }

  /** Call this for each task after each action. */
  note(id: string, { options, end }: Task): void {
    this.#ownIds.set(id, options.id)
    if (valueOf(end) !== undefined) this.#results.set(id, valueOf(end))
  }

  compare(): void {
    const results = new Map<string, unknown>()
    for (const event of this.#events) {
      if (event.type === 'missed') throw new Error('the events have a gap')
      if (!this.#ownIds.has(event.id)) continue
      agree(`the own id in the event '${event.type}' of ${event.id}`, event.ownId, this.#ownIds.get(event.id))
      if (event.type === 'succeeded') results.set(event.id, event.result)
    }
    agree('the results in the events', Object.fromEntries(results), Object.fromEntries(this.#results))
  }
}
