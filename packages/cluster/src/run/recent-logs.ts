import type { ServiceHandler, ServiceSender } from '../base/link/worker-link.ts'
import {
  isQueuedEventsId,
  type EventsAnswer,
  type EventsQuestion,
  type TaskEvent,
} from '../base/tasks/task-event.ts'

/** A node keeps the last events of its last jobs, so that people can read them afterwards. */
const MAX_JOBS = 16
const MAX_EVENTS_PER_JOB = 1_000
/** The tasks of queues have their own room, so that they push out no job. */
const MAX_EVENTS_PER_TASK = 100
const MAX_QUEUED_EVENTS = 10_000
/** How many events one answer contains. */
const MAX_EVENTS_PER_ANSWER = 200

interface JobEvents {
  readonly events: TaskEvent[]
  /** The number of events before the first one in `events`. */
  forgotten: number
}

/** The last events of the tasks on this node. Observers ask for them, one answer at a time. */
export class RecentLogs {
  readonly #workerId: string
  readonly #id: string
  readonly #jobs = new Map<string, JobEvents>()
  readonly #tasks = new Map<string, JobEvents>()
  #queuedEvents = 0
  /** Answers that wait for the next event of a job. */
  readonly #waiting = new Set<() => void>()

  /** `id` identifies this process. */
  constructor(workerId: string, id: string) {
    this.#workerId = workerId
    this.#id = id
  }

  /** `id` is that of a job, or a `queuedEventsId`. */
  add(id: string, events: readonly TaskEvent[]): void {
    if (isQueuedEventsId(id)) {
      this.#queuedEvents += append(this.#tasks, id, events, MAX_EVENTS_PER_TASK)
      while (this.#queuedEvents > MAX_QUEUED_EVENTS) this.#queuedEvents -= dropOldest(this.#tasks)
    } else {
      append(this.#jobs, id, events, MAX_EVENTS_PER_JOB)
      if (this.#jobs.size > MAX_JOBS) dropOldest(this.#jobs)
    }
    for (const answer of [...this.#waiting]) answer()
  }

  /** Serves one observer. */
  accept(send: ServiceSender): ServiceHandler {
    let waiting: (() => void) | undefined
    const stopWaiting = (): void => void (waiting !== undefined && this.#waiting.delete(waiting))
    return {
      onMessage: message => {
        stopWaiting()
        const question = message as EventsQuestion
        waiting = () => {
          const answer = this.#answerTo(question)
          if (answer.events.length === 0 && question.wait) return
          stopWaiting()
          send(answer)
        }
        this.#waiting.add(waiting)
        waiting()
      },
      onClose: stopWaiting,
    }
  }

  #answerTo({ jobId, journal, after }: EventsQuestion): EventsAnswer {
    const { events, forgotten } = this.#jobs.get(jobId) ??
      this.#tasks.get(jobId) ?? { events: [], forgotten: 0 }
    // An owner that was dropped counts from 0 again.
    const seen = journal === this.#id && after <= forgotten + events.length ? after : 0
    const dropped = Math.max(0, forgotten - seen)
    const start = Math.max(0, seen - forgotten)
    const found = events.slice(start, start + MAX_EVENTS_PER_ANSWER)
    const gap: TaskEvent[] =
      dropped > 0 ? [{ type: 'dropped', count: dropped, workerId: this.#workerId }] : []
    return { journal: this.#id, after, next: forgotten + start + found.length, events: [...gap, ...found] }
  }
}

/** Returns by how many events the owner has grown. The owner with the newest events comes last. */
function append(
  owners: Map<string, JobEvents>,
  id: string,
  events: readonly TaskEvent[],
  max: number,
): number {
  const owner = owners.get(id) ?? { events: [], forgotten: 0 }
  owners.delete(id)
  owners.set(id, owner)
  owner.events.push(...events)
  const excess = Math.max(0, owner.events.length - max)
  owner.events.splice(0, excess)
  owner.forgotten += excess
  return events.length - excess
}

/** Returns how many events it has dropped. */
function dropOldest(owners: Map<string, JobEvents>): number {
  const [id, { events }] = owners.entries().next().value!
  owners.delete(id)
  return events.length
}
