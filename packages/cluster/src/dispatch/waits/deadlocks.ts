import type { Agenda } from '../agenda.ts'
import { isSuitable } from '../assignment/suitability.ts'
import type { Deadlock, Need, NeedsOf, Wait } from './waits.ts'
import type { WorkerLoad } from '../worker-load.ts'

/** How long all waits of a deadlock must have lasted. By then, each slot that can be lent has been lent. */
export const DEADLOCK_MS = 5_000

/**
 * Returns the largest set of waits that need only what other waits of the set hold. A wait is not stuck if
 * even one of its needs can be met, because its task may race several promises.
 */
export function findDeadlocks(
  agenda: Agenda,
  workers: readonly WorkerLoad[],
  needsOf: NeedsOf,
  nowMs: number,
): Deadlock[] {
  if (workers.some(({ linked }) => !linked)) return []
  const stuck = new Map<
    Wait,
    { readonly worker: WorkerLoad; readonly needs: readonly Need[]; cause: string }
  >()
  for (const worker of workers)
    for (const wait of worker.waits)
      if (nowMs - wait.sinceMs >= DEADLOCK_MS && !wait.targets.some(({ isLimited }) => isLimited))
        stuck.set(wait, { worker, needs: [...needsOf(wait)], cause: '' })
  for (let size = -1; size !== stuck.size;) {
    size = stuck.size
    const holders = new Holders(agenda, workers, stuck, nowMs)
    for (const [wait, entry] of stuck) {
      const causes = entry.needs.map(need => holders.causeOf(need))
      if (causes.length === 0 || causes.includes(undefined)) stuck.delete(wait)
      else entry.cause = causes[0]!
    }
  }
  return [...stuck].map(([{ spec, index }, { worker, cause }]) => ({
    workerId: worker.workerId,
    backlogId: spec.id,
    index,
    reason: `the task '${spec.task}' waits for ${cause}`,
  }))
}

/** What the stuck waits hold. */
class Holders {
  readonly #agenda: Agenda
  readonly #workers: readonly WorkerLoad[]
  readonly #nowMs: number
  /** The indexes of the stuck attempts, by backlog. */
  readonly #indexes = new Map<string, Set<number>>()
  readonly #stuck: readonly Wait[]
  /** The workers that have nothing but stuck attempts, and no free slot. */
  readonly #frozen: ReadonlySet<WorkerLoad>

  constructor(
    agenda: Agenda,
    workers: readonly WorkerLoad[],
    stuck: ReadonlyMap<Wait, unknown>,
    nowMs: number,
  ) {
    this.#agenda = agenda
    this.#workers = workers
    this.#nowMs = nowMs
    this.#stuck = [...stuck.keys()]
    for (const { spec, index } of this.#stuck)
      this.#indexes.set(spec.id, (this.#indexes.get(spec.id) ?? new Set<number>()).add(index))
    this.#frozen = new Set(
      workers.filter(
        ({ isLending, waits, inFlightCount }) =>
          isLending && waits.length === inFlightCount && waits.every(wait => stuck.has(wait)),
      ),
    )
  }

  /** Returns a description of the need if stuck attempts block it, and otherwise `undefined`. */
  causeOf(need: Need): string | undefined {
    if (need.type === 'outside') return undefined
    if (need.type === 'limit') {
      const isFull = this.#stuck.filter(wait => need.isHeldBy(wait)).length >= need.count
      return isFull ? `a task that cannot start, because waiting tasks use up ${need.name}` : undefined
    }
    const entry = this.#agenda.peek(need.backlogId)
    if (entry === undefined) return undefined
    const { spec } = entry.backlog
    const what =
      spec.queue === undefined ? `job ${spec.id}` : `a task '${spec.task}' of the queue '${spec.queue}'`
    const indexes = this.#indexes.get(spec.id) ?? new Set()
    if (need.type === 'running') return indexes.has(need.index) ? `${what}, which waits too` : undefined
    if (need.type === 'backlog') {
      const running = this.#workers.reduce((sum, worker) => sum + worker.begunOf(spec.id).items.length, 0)
      if (running > indexes.size) return undefined
      if (entry.backlog.readyCount(this.#nowMs) === 0)
        return running > 0 ? `${what}, whose running tasks all wait too` : undefined
    }
    const able = this.#workers.filter(worker => isSuitable(worker, entry, this.#nowMs))
    if (able.length === 0 || !able.every(worker => this.#frozen.has(worker))) return undefined
    const count = able.reduce((sum, { waitCount }) => sum + waitCount, 0)
    return `${what}, which gets no slot, because ${count} waiting tasks hold all slots and no more can be lent`
  }
}
