import { formatTaskId, type TaskId } from '../../../base/tasks/task-id.ts'
import { MANY_REMOVALS } from '../../archive/archive-machine.ts'
import { ownIdUntilMsOf } from '../../ledger/outcomes/expiry.ts'
import type { RemovedOutcomes, RemoveOutcomesRequest } from '../../model/control.ts'
import { StoreUnavailableError } from '../../model/errors.ts'
import type { ColdTasks } from '../cold/cold-tasks.ts'
import { unreadableError } from '../cold/store-time.ts'
import type { OutcomeArchive } from '../outcomes/outcome-archive.ts'
import type { ServiceContext } from '../records/service-context.ts'
import type { Searches } from './searches.ts'

export const REMOVALS_PER_STEP = 5_000
/** Each manifest lists the removals that the `Amender` has not written, so bulk removals wait beyond this number. */
const MAX_PENDING = 2 * MANY_REMOVALS

export interface RemoverParts extends ServiceContext {
  readonly archive: OutcomeArchive
  readonly cold: ColdTasks
  readonly searches: Searches
}

/** Removes tasks and outcomes, wherever they are. Each method throws `StoreUnavailableError` and `UsageError`. */
export class Remover {
  readonly #parts: RemoverParts

  constructor(parts: RemoverParts) {
    this.#parts = parts
  }

  /** Whether the removal of many outcomes must wait. */
  get isBusy(): boolean {
    const { machine, ledger } = this.#parts
    return machine.isBehind || ledger.archive.amendments.removals >= MAX_PENDING
  }

  /** Also removes the tasks that this id stands for. Resolves to whether a task or an own id has gone. */
  async removeTask(first: TaskId, by: string): Promise<boolean> {
    const { machine, ledger, archive, cold } = this.#parts
    const { tasks, shelves } = ledger
    const ids: TaskId[] = []
    let queue: string | undefined
    for (let id = first; ;) {
      const outcome = ledger.has(id)
        ? undefined
        : (ledger.outcomeOf(id) ?? (await archive.find([id])).get(id))
      const row = tasks.rowOf(id)
      const kind = tasks.kinds[row] ?? shelves.withId(id)?.kind
      if ((outcome ?? kind) !== undefined) ids.push(id)
      // An own id outlasts an evicted outcome.
      const holdsId =
        tasks.details[row]?.ownId !== undefined &&
        machine.inspection.isKept({ expiresAtMs: ownIdUntilMsOf(tasks.fieldsOf(row)) })
      if (holdsId || ledger.has(id)) queue = kind!.queue.name
      if (outcome === undefined || !machine.inspection.isKept(outcome)) break
      if (outcome.status !== 'moved') {
        queue = outcome.name.queue
        break
      }
      id = Number(outcome.value) as TaskId
    }
    // The last task goes first, so that a repeated request finds the rest.
    for (const id of ids.reverse()) await cold.withRows([id], {}, () => machine.removals.erase(id, by))
    if (queue !== undefined)
      machine.removals.audit({ by, action: 'task.remove', subject: formatTaskId(first), queue })
    return queue !== undefined
  }

  async removeOutcomes({ queue, filter, from, by }: RemoveOutcomesRequest): Promise<RemovedOutcomes> {
    const { machine, objects, searches } = this.#parts
    if (this.isBusy) {
      const reason = objects.trouble ?? objects.obstacle
      const error =
        reason === undefined
          ? unreadableError(objects, [...objects.unreadable.keys()])
          : new StoreUnavailableError(reason)
      if (error !== undefined && !machine.isBehind) throw error
      return { count: 'busy', next: from }
    }
    const { items, next } = await searches.selectOutcomes({
      action: 'remove',
      queue,
      filter,
      ...from,
      limit: REMOVALS_PER_STEP,
    })
    await this.erase(
      items.map(({ id }) => id),
      id => machine.removals.freeNames(id),
    )
    const count = items.filter(({ status }) => status !== 'moved').length
    if (count > 0) machine.removals.audit({ by, action: 'queue.removeAll', subject: queue, count })
    if (next !== undefined || filter.state !== undefined) return { count, next }
    // Without a store, own ids can outlast their evicted outcomes.
    const holders = machine.removals.holdersOfIds({ queue, filter }, REMOVALS_PER_STEP)
    await this.erase(holders, id => machine.removals.freeNames(id))
    return { count, next: holders.length === REMOVALS_PER_STEP ? from : undefined }
  }

  /** The names go first. After a takeover in between, the outcomes still lead to them. */
  async erase(ids: readonly TaskId[], freeNames: (id: TaskId) => void): Promise<void> {
    const { machine, cold, flush } = this.#parts
    await cold.withRows(ids, { states: ['remembered'] }, freeNames)
    machine.removals.eraseOutcomes(ids)
    flush()
  }
}
