import { deferred, onNextTurn, type Clock, type Timer } from '@conclave/core'
import type { QueueMachine } from '../decide/queue-machine.ts'
import type { TaskView, TaskViews } from '../model/messages.ts'
import type { Changes, Question, Search } from '../model/questions.ts'
import { isEndedState, isNarrow, type Filter } from '../model/task-filter.ts'
import { EndedTasks } from './list-ended.ts'
import type { OutcomeArchive } from './outcome-archive.ts'
import { backlogByKey, failureGroups, type Scan } from './surveys.ts'

/** How long a request for changes waits. The leader does not learn that its reader has left. */
const POLL_MS = 10_000
/** The leader stops keeping the changes of a queue when nobody has asked for them for this long. */
const IDLE_MS = 300_000

/** Answers the questions that may visit many tasks. It works in slices, and lets the leader do its other work in between. */
export class QuestionDesk {
  readonly #machine: QueueMachine
  readonly #ended: EndedTasks
  readonly #clock: Clock
  readonly #idleTimers = new Map<string, Timer>()

  /** `signal` aborts when the term ends. */
  constructor(machine: QueueMachine, archive: OutcomeArchive, clock: Clock, signal: AbortSignal) {
    this.#machine = machine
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
        return failureGroups(this.#scanOf(question.queue, question.filter))
      case 'backlogByKey':
        return backlogByKey(this.#scanOf(question.queue, {}), question.limit)
      case 'findByKey':
        return this.#findByKey(question.key, question.limit)
      case 'changes':
        return this.#changes(question)
    }
  }

  search(search: Search): Promise<TaskViews> {
    return isEndedState(search.filter.state)
      ? this.#ended.list(search)
      : inSlices(this.#machine.inspection.list(search))
  }

  #scanOf(queue: string, filter: Filter): Scan {
    return visit =>
      isEndedState(filter.state)
        ? this.#ended.visit({ queue, filter }, visit)
        : inSlices(this.#machine.inspection.visit({ queue, filter }, visit))
  }

  async #count(queue: string, filter: Filter): Promise<number> {
    if (isEndedState(filter.state)) return this.#ended.count({ queue, filter })
    if (!isNarrow({ ...filter, task: undefined })) return this.#machine.inspection.count(queue, filter)
    let count = 0
    await this.#scanOf(queue, filter)(() => count++)
    return count
  }

  /** A task may end during the search, so the outcomes come last. */
  async #findByKey(key: string, limit: number): Promise<TaskView[]> {
    const search = { queue: undefined, filter: { key }, isNewestFirst: true, limit }
    const views = [...(await this.search(search)).views, ...(await this.#ended.list(search)).views]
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

async function inSlices<Result>(work: Generator<void, Result>): Promise<Result> {
  for (;;) {
    const step = work.next()
    if (step.done === true) return step.value
    await new Promise<void>(onNextTurn)
  }
}
