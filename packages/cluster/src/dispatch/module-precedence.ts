import { ambiguityOf } from '../tasks/task.ts'
import type { Demand, WorkerLoad } from './worker-load.ts'

/**
 * Keeps a job or a durable call from handlers while a task module has its task. A handler often has the name of the function
 * to which it passes its heavy work. A name that several queues have means none of their handlers, so it waits for a module.
 */
export class ModulePrecedence {
  readonly #workers: ReadonlyMap<string, WorkerLoad>
  /** Each worker of a round asks about the same backlog. */
  readonly #answers = new Map<Demand, boolean>()

  constructor(workers: ReadonlyMap<string, WorkerLoad>) {
    this.#workers = workers
  }

  applies(demand: Demand): boolean {
    const answer = this.#answers.get(demand) ?? this.#decide(demand)
    this.#answers.set(demand, answer)
    return answer
  }

  /** The workers may have changed. */
  forget(): void {
    if (this.#answers.size > 0) this.#answers.clear()
  }

  #decide(demand: Demand): boolean {
    const present = [...this.#workers.values()].filter(worker => !worker.isAbsent)
    if (present.some(worker => worker.hasFirstClaim(demand))) return true
    // Paused workers count, so that a pause does not decide what a name means.
    const names = present
      .filter(worker => worker.helps(demand.queue) && worker.hasLabels(demand.needs))
      .map(worker => worker.namesOf(demand))
      .filter(({ length }) => length > 0)
    return ambiguityOf(demand.task, names) !== undefined
  }
}
