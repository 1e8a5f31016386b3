// The `Responder` passes lists and aggregates to `Searches`, and actions to the machine. `Searches` reads
// shelves through the `ShelfReader`, and outcomes through `OutcomeSources`.

import type { Clock, Timer } from '@conclave/core'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import { shelvesWith } from '../../admin/bulk-actions.ts'
import type { QueueMachine } from '../../machine/queue-machine.ts'
import type { ChangeFeed } from '../../model/change-feed.ts'
import type { ApplyRequest } from '../../model/control.ts'
import type { TaskView } from '../../model/messages.ts'
import type { Changes, Question } from '../../model/questions.ts'
import type { OutcomeArchive } from '../outcomes/outcome-archive.ts'
import { Searches } from './searches.ts'
import type { ShelfReader } from './shelf-reader.ts'

/** The leader stops keeping the changes of a queue when nobody has asked for them for this long. */
const IDLE_MS = 300_000

/** Answers the requests that may visit many tasks, in slices that do not block the leader. */
export class Responder {
  readonly #shelves: ShelfReader
  readonly #machine: QueueMachine
  readonly #archive: OutcomeArchive
  readonly #searches: Searches
  readonly #clock: Clock
  readonly #idleTimers = new Map<ChangeFeed, Timer>()

  /** `signal` aborts when the term ends. */
  constructor(
    machine: QueueMachine,
    archive: OutcomeArchive,
    shelves: ShelfReader,
    clock: Clock,
    signal: AbortSignal,
  ) {
    this.#shelves = shelves
    this.#searches = new Searches(machine.searchState, archive, shelves)
    this.#machine = machine
    this.#archive = archive
    this.#clock = clock
    signal.addEventListener('abort', () => this.#idleTimers.forEach(timer => timer.cancel()))
  }

  /** Returns `undefined` for the request of a later release. */
  answer(question: Question): unknown {
    switch (question.type) {
      case 'search':
        return this.#searches.list(question)
      case 'count':
        return this.#searches.count(question)
      case 'failureGroups':
        return this.#searches.failureGroups(question)
      case 'backlogByKey':
        return this.#searches.backlogByKey(question.queue, question.limit)
      case 'findByKey':
        return this.#searches.findByKey(question.key, question.limit)
      case 'select':
        return question.isCount
          ? this.#searches.count(question)
          : this.#searches.select(question, task => this.#machine.targetOf(question.action, task))
      case 'selectShelves':
        return this.#searches.selectShelves(question, {
          needsOwnIds: this.#machine.feeds.isFollowed(question.queue),
        })
      case 'changes':
        return this.#changes(question)
    }
  }

  /** Resolves to `undefined` for a task on a shelf. */
  inspect(id: TaskId): Promise<TaskView | undefined> {
    const { inspection } = this.#machine
    const ask = async (): Promise<TaskView | undefined> =>
      inspection.inspect(id) ?? inspection.inspect(id, (await this.#archive.find([id])).get(id))
    return this.#shelves.withInputs(ask, view => [view])
  }

  /** Brings the first targets back from their shelves, and applies the action. */
  apply(request: ApplyRequest): Promise<unknown> {
    const ids = request.targets.map(([id]) => id)
    const shelves = shelvesWith(this.#machine.searchState, ids)
    return this.#shelves.bring(shelves, () => this.#machine.control(request))
  }

  #changes(question: Extract<Question, { type: 'changes' }>): Promise<Changes> {
    const { feeds } = this.#machine
    const feed = feeds.open(question)
    const close = (): void => void (this.#idleTimers.delete(feed) && feeds.close(question))
    this.#idleTimers.get(feed)?.cancel()
    this.#idleTimers.set(feed, this.#clock.setTimer(IDLE_MS, close, { unref: true }))
    return feed.poll(question.from, this.#clock)
  }
}
