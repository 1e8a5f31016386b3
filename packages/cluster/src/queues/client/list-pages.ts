// The leader lists tasks and outcomes apart. This file joins their pages, and reads and writes `next`.

import { UsageError } from '@conclave/core'
import { formatTaskId, parseTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import type { TaskView, TaskViews } from '../model/messages.ts'
import type { Search } from '../model/questions.ts'
import { isAboutOutcomes } from '../model/task-filter.ts'

type Position = Pick<Search, 'after' | 'afterMs'>

const SEPARATOR = '_'

/** Moves the searches behind the page with this `next`. Throws `UsageError`. */
export function continued(searches: Search[], after: string | undefined): Search[] {
  if (after === undefined) return searches
  const texts = String(after).split(SEPARATOR)
  return searches.map((search, at) => {
    const position = after !== '' && texts.length === searches.length && parsePosition(search, texts[at]!)
    if (!position) throw new UsageError(`after is '${after}'; it must be the field next of a page`)
    return { ...search, ...position }
  })
}

/** Returns one page for one search, or for a search of tasks and a search of outcomes. */
export function joinPages(
  searches: readonly Search[],
  pages: readonly TaskViews[],
): { readonly views: readonly TaskView[]; readonly next?: string } {
  const { views, taken } =
    pages.length === 1
      ? { views: pages[0]!.views, taken: [pages[0]!.views.length] }
      : interleave(searches[0]!, pages)
  if (pages.every((page, at) => page.next === undefined && taken[at] === page.views.length)) return { views }
  const texts = pages.map(({ views: own, positions, next, nextAtMs }, at) => {
    const isPassed = next !== undefined && taken[at] === own.length
    const position = isPassed ? { after: next, afterMs: nextAtMs } : positions[taken[at]! - 1]
    return formatPosition({ ...searches[at]!, ...position })
  })
  return { views, next: texts.join(SEPARATOR) }
}

/** Stops where a page ends that has a successor, because that successor may have the next task. */
function interleave(
  { limit, isNewestFirst }: Search,
  pages: readonly TaskViews[],
): { views: TaskView[]; taken: number[] } {
  const [views, taken] = [new Map<TaskId, TaskView>(), [0, 0]]
  while (views.size < limit) {
    const heads = pages.map((page, at) => page.views[taken[at]!])
    const [task, outcome] = heads
    if ((task ?? outcome) === undefined || pages.some((page, at) => !heads[at] && page.next !== undefined))
      break
    const at = task && (!outcome || precedes(task, outcome, isNewestFirst)) ? 0 : 1
    // A task that has ended between both requests is in both pages.
    if (at === 1 || !views.has(task!.id)) views.set(heads[at]!.id, heads[at]!)
    taken[at]!++
  }
  return { views: [...views.values()], taken }
}

function precedes(task: TaskView, outcome: TaskView, isNewestFirst = false): boolean {
  return isNewestFirst
    ? (task.addedAtMs - outcome.endedAtMs! || task.id - outcome.id) > 0
    : (task.addedAtMs - outcome.addedAtMs || task.id - outcome.id) < 0
}

function formatPosition({ filter, isNewestFirst, after, afterMs }: Search): string {
  if (after === undefined || !isAboutOutcomes(filter)) return String(after ?? '')
  return `${formatTaskId(after as TaskId)}${isNewestFirst === true ? `.${afterMs}` : ''}`
}

function parsePosition({ filter, isNewestFirst }: Search, text: string): Position | undefined {
  if (text === '') return {}
  if (!isAboutOutcomes(filter)) return /^\d{1,15}$/.test(text) ? { after: Number(text) } : undefined
  const [, id = '', atMs] = /^(\d+-\d+)(?:\.(\d{1,16}))?$/.exec(text) ?? []
  const isValid = parseTaskId(id) !== undefined && isNewestFirst === (atMs !== undefined)
  return isValid ? { after: parseTaskId(id), afterMs: Number(atMs ?? 0) } : undefined
}
