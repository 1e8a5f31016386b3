import { onNextTurn } from '@conclave/core'
import type { TaskId } from '../../../tasks/task-id.ts'
import { MAX_READS, PARALLEL_READS } from '../../admin/search/merged-search.ts'
import type { Searches } from '../../admin/search/searches.ts'
import type { Query } from '../../admin/search/shelf-filter.ts'
import type { Cohort, ShelfSurvey, Topic } from '../../admin/search/shelf-aggregate.ts'
import { placeOf } from '../../ledger/shelf-digest.ts'
import { Shelf } from '../../ledger/shelf.ts'
import type { FailureGroup, KeyBacklog } from '../../model/insights.ts'
import { UNFINISHED, type Unfinished } from '../../model/questions.ts'
import { isNarrow } from '../../model/task-filter.ts'
import type { ShelfReader } from './shelf-reader.ts'
import { backlogByKey, countTasks, failureGroupOf, largestFailures, type Scan } from './aggregates.ts'

interface LastFailure {
  readonly id: TaskId
  readonly error: string | undefined
}

/** Counts and groups the tasks that have not ended, and dead letters. */
export class Surveyor {
  readonly #searches: Searches
  readonly #shelves: ShelfReader
  /** By their places. The groups may have their last tasks on more shelves than the cache holds. */
  readonly #lastFailures = new WeakMap<Shelf, Map<number, LastFailure>>()

  constructor(searches: Searches, shelves: ShelfReader) {
    this.#searches = searches
    this.#shelves = shelves
  }

  async count(query: Query): Promise<number | Unfinished> {
    if (!isNarrow({ ...query.filter, task: undefined })) return this.#searches.count(query)
    return (await this.#survey(query, 'count', countTasks))?.result ?? UNFINISHED
  }

  async failureGroups(query: Query): Promise<FailureGroup[] | Unfinished> {
    const found = await this.#survey(query, 'failures', largestFailures)
    if (found === undefined) return UNFINISHED
    const groups: FailureGroup[] = []
    for (let at = 0; at < found.result.length; at += PARALLEL_READS) {
      const cohorts = found.result.slice(at, at + PARALLEL_READS)
      const lasts = await Promise.all(cohorts.map(cohort => this.#lastOf(cohort)))
      if (lasts.includes(undefined)) return UNFINISHED
      groups.push(...cohorts.map((cohort, index) => failureGroupOf(cohort, lasts[index]!)))
    }
    return found.survey.isEstimate ? groups.map(group => ({ ...group, isEstimate: true })) : groups
  }

  async backlogByKey(queue: string, limit: number): Promise<KeyBacklog[] | Unfinished> {
    const found = await this.#survey({ queue, filter: {} }, 'keys', async (scan, survey) => {
      const named = await backlogByKey(scan, limit)
      return survey.isEstimate ? estimated(named, survey) : named
    })
    return found?.result ?? UNFINISHED
  }

  /** Resolves to `undefined` if it has read enough for one request. The next request goes on from there. */
  async #survey<Result>(
    query: Query,
    topic: Topic,
    work: (scan: Scan, survey: ShelfSurvey) => Promise<Result>,
  ): Promise<{ readonly result: Result; readonly survey: ShelfSurvey } | undefined> {
    const shelves = this.#shelves
    const survey = this.#searches.survey(query, topic)
    const scan: Scan = async visitor => {
      await shelves.run(this.#searches.visitRows(query, visitor.onTask))
      await shelves.run(survey.visit(visitor))
    }
    for (let reads = 0; reads < MAX_READS;) {
      // A shelf that came or went during the scan would be counted twice, or not at all.
      const next = await shelves.whileStill(async () => {
        const plan = survey.plan()
        return plan.unread.length > 0 ? plan : { result: await work(scan, survey), survey }
      })
      if ('result' in next) return next
      const unread = next.unread.slice(0, PARALLEL_READS)
      await Promise.all(unread.map(async shelf => survey.learn(shelf, await shelves.read(shelf))))
      if (next.isLasting) reads += unread.length
      await new Promise<void>(onNextTurn)
    }
    return undefined
  }

  /** Resolves to `undefined` if the shelf has returned meanwhile, or has a problem. */
  async #lastOf({ last, lastPlace }: Cohort): Promise<LastFailure | undefined> {
    if (!(last instanceof Shelf)) return last
    const known = this.#lastFailures.get(last) ?? new Map<number, LastFailure>()
    this.#lastFailures.set(last, known)
    if (!known.has(lastPlace)) {
      const task = (await this.#shelves.read(last)).find(each => placeOf(each) === lastPlace)
      if (task !== undefined) known.set(lastPlace, { id: task.id, error: task.details?.error })
    }
    return known.get(lastPlace)
  }
}

async function estimated(named: readonly KeyBacklog[], survey: ShelfSurvey): Promise<KeyBacklog[]> {
  const keys: KeyBacklog[] = []
  for (const backlog of named) {
    const { waiting, delayed, oldestAddedAtMs } = survey.unnamedOf(backlog.key)
    keys.push({
      ...backlog,
      waiting: backlog.waiting + waiting,
      delayed: backlog.delayed + delayed,
      oldestAddedAtMs: Math.min(backlog.oldestAddedAtMs, oldestAddedAtMs),
      isEstimate: true,
    })
    await new Promise<void>(onNextTurn)
  }
  const sizeOf = ({ waiting, delayed, running }: KeyBacklog): number => waiting + delayed + running
  return keys.sort((a, b) => sizeOf(b) - sizeOf(a))
}
