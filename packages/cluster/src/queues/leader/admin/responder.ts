import { deferred, type Clock, type Timer } from '@conclave/core'
import type { TaskId } from '../../../tasks/task-id.ts'
import type { QueueMachine } from '../../machine/queue-machine.ts'
import type { Subject } from '../../admin/search/task-matching.ts'
import type { ApplyRequest } from '../../model/control.ts'
import type { FailureGroup } from '../../model/insights.ts'
import type { Request, Swept, TaskView, TaskViews } from '../../model/messages.ts'
import type { Changes, Question, Search, Unfinished } from '../../model/questions.ts'
import { isEndedState, type Filter } from '../../model/task-filter.ts'
import { EndedTasks } from './list-ended.ts'
import type { OutcomeArchive } from '../outcomes/outcome-archive.ts'
import type { ShelfReader } from './shelf-reader.ts'
import { Surveyor } from './aggregator.ts'
import { failureGroupOf, largestFailures } from './aggregates.ts'

type SweepRequest = Extract<Request, { type: 'retry' | 'discard' }>

/** How long a request for changes waits. The leader does not learn that its reader has left. */
const POLL_MS = 10_000
/** The leader stops keeping the changes of a queue when nobody has asked for them for this long. */
const IDLE_MS = 300_000

/** Answers the requests that may visit many tasks. It works in slices, and lets the leader do its other work in between. */
export class Responder {
  readonly #shelves: ShelfReader
  readonly #machine: QueueMachine
  readonly #archive: OutcomeArchive
  readonly #surveyor: Surveyor
  readonly #ended: EndedTasks
  readonly #clock: Clock
  readonly #idleTimers = new Map<string, Timer>()

  /** `signal` aborts when the term ends. */
  constructor(
    machine: QueueMachine,
    archive: OutcomeArchive,
    shelves: ShelfReader,
    clock: Clock,
    signal: AbortSignal,
  ) {
    this.#shelves = shelves
    this.#surveyor = new Surveyor(machine.searches, shelves)
    this.#machine = machine
    this.#archive = archive
    this.#ended = new EndedTasks(machine.inspection, archive)
    this.#clock = clock
    signal.addEventListener('abort', () => this.#idleTimers.forEach(timer => timer.cancel()))
  }

  /** Returns `undefined` for the request of a later release. */
  answer(question: Question): unknown {
    switch (question.type) {
      case 'search':
        return this.search(question)
      case 'count':
        return this.#count(question.queue, question.filter)
      case 'failureGroups':
        return this.#failureGroups(question.queue, question.filter)
      case 'backlogByKey':
        return this.#surveyor.backlogByKey(question.queue, question.limit)
      case 'findByKey':
        return this.#findByKey(question.key, question.limit)
      case 'select':
        return question.isCount
          ? this.#surveyor.count(question)
          : this.#shelves.run(this.#machine.searches.select(question))
      case 'selectShelves':
        return this.#machine.searches.selectShelves(question)
      case 'changes':
        return this.#changes(question)
    }
  }

  search(search: Search): Promise<TaskViews> {
    return isEndedState(search.filter.state) ? this.#ended.list(search) : this.#listLive(search, true)
  }

  /** Resolves to `undefined` for a task on a shelf. */
  inspect(id: TaskId): Promise<TaskView | undefined> {
    const { inspection } = this.#machine
    const ask = async (): Promise<TaskView | undefined> => {
      const outcome =
        inspection.inspect(id) === undefined ? (await this.#archive.find([id])).get(id) : undefined
      return outcome === undefined ? inspection.inspect(id) : inspection.viewOfOutcome(outcome)
    }
    return this.#shelves.withInputs(ask, view => [view])
  }

  /** Brings the first targets back from their shelves, and applies the action. */
  apply(request: ApplyRequest): Promise<unknown> {
    const shelves = this.#machine.searches.shelvesWith(request.targets.map(([id]) => id))
    return this.#shelves.bring(shelves, () => this.#machine.control(request))
  }

  /** Retries or discards some dead letters of a queue. Shelves return only when the ledger has nothing left to take. */
  sweep(request: SweepRequest): Swept | Promise<Swept> {
    const machine = this.#machine
    const swept = machine.sweepDeadLetters(request)
    const { count, before } = swept
    if (count > 0 || before === undefined || machine.isBehind) return swept
    const shelves = machine.searches.shelvesToSweep(request.queue, before)
    return this.#shelves.bring(shelves, () => machine.sweepDeadLetters({ ...request, before }))
  }

  #listLive(search: Search, mayCut: boolean): Promise<TaskViews> {
    const ask = (): Promise<TaskViews> => this.#shelves.run(this.#machine.searches.list(search, mayCut))
    return this.#shelves.withInputs(ask, ({ views }) => views)
  }

  #count(queue: string, filter: Filter): Promise<number | Unfinished> {
    if (isEndedState(filter.state)) return this.#ended.count({ queue, filter })
    return this.#surveyor.count({ queue, filter })
  }

  async #failureGroups(queue: string, filter: Filter): Promise<FailureGroup[] | Unfinished> {
    if (!isEndedState(filter.state)) return this.#surveyor.failureGroups({ queue, filter })
    const cohorts = await largestFailures(({ onTask }) => this.#ended.visit({ queue, filter }, onTask))
    return cohorts.map(cohort => failureGroupOf(cohort, cohort.last as Subject))
  }

  /** A task may end during the search, so the outcomes come last. */
  async #findByKey(key: string, limit: number): Promise<TaskView[]> {
    const search = { queue: undefined, filter: { key }, isNewestFirst: true, limit }
    // Fingerprints rule out almost all other shelves, so the limit bounds the reads.
    const live = await this.#listLive(search, false)
    const views = [...live.views, ...(await this.#ended.list(search)).views]
    const timeOf = ({ endedAtMs, addedAtMs }: TaskView): number => endedAtMs ?? addedAtMs
    return [...new Map(views.map(view => [view.id, view])).values()]
      .sort((a, b) => timeOf(b) - timeOf(a))
      .slice(0, limit)
  }

  #changes({ queue, from }: Extract<Question, { type: 'changes' }>): Changes | Promise<Changes> {
    const { feeds } = this.#machine
    const close = (): void => void (this.#idleTimers.delete(queue) && feeds.close(queue))
    this.#idleTimers.get(queue)?.cancel()
    this.#idleTimers.set(queue, this.#clock.setTimer(IDLE_MS, close, { unref: true }))
    const present = feeds.read(queue, from)
    if (from === undefined || present.hasMissed || present.changes.length > 0) return present
    const changed = deferred<void>()
    const stopWaiting = feeds.onChange(queue, changed.resolve)
    const timer = this.#clock.setTimer(POLL_MS, changed.resolve, { unref: true })
    return changed.promise.then(() => {
      timer.cancel()
      stopWaiting()
      return feeds.read(queue, from)
    })
  }
}
