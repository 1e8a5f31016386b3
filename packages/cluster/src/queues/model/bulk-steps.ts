// The requests of a bulk action, in their order. The leader's side is `admin/bulk-actions.ts`.

import type { TaskId } from '../../base/tasks/task-id.ts'
import type {
  Applied,
  Audited,
  ControlRequest,
  RemovedOutcomes,
  Selected,
  Selection,
  ShelfTarget,
  Target,
} from './control.ts'
import type { Request } from './messages.ts'
import { ENDED_STATES, isEndedState, statesOf } from './task-filter.ts'

/** A request of this size takes the leader a few milliseconds. */
const TARGETS_PER_REQUEST = 1_000
/** A larger action handles its targets shelf by shelf, except for tasks with order keys. */
const MAX_IN_TURN = { tasks: 10_000, bytes: 8 * 1024 * 1024 }

export type Ask = <Answer>(request: Request) => Promise<Answer>

/** Each step yields how many tasks it has changed, or `busy` while the servers are behind. */
export type Steps<Result = void> = AsyncGenerator<number | 'busy', Result, undefined>

export interface BulkPlan extends Selection, Omit<Audited, 'total'> {
  readonly dryRun?: boolean | undefined
  readonly spreadMs?: number | undefined
  /** Skips the selected tasks with tickets from this number on. */
  readonly before?: number
}

export function bulkSteps(ask: Ask, plan: BulkPlan): Steps {
  return plan.action === 'remove' ? removalSteps(ask, plan) : taskSteps(ask, plan)
}

/** A task may end meanwhile, so the outcomes come last. Without a state, the filter matches them too. */
async function* removalSteps(ask: Ask, plan: BulkPlan): Steps {
  const { queue, filter, dryRun, by } = plan
  const ended = filter.state === undefined ? ENDED_STATES : statesOf(filter).filter(isEndedState)
  if (!statesOf(filter).every(isEndedState)) yield* taskSteps(ask, plan)
  if (ended.length === 0) return
  if (dryRun === true)
    return yield await ask<number>({ type: 'count', queue, filter: { ...filter, state: ended } })
  for (let from: RemovedOutcomes['next'] = {}; from !== undefined;) {
    const removed: RemovedOutcomes = await ask({ type: 'removeOutcomes', queue, filter, from, by })
    yield removed.count
    from = removed.next
  }
}

/** Acts on live tasks and dead letters. */
async function* taskSteps(ask: Ask, plan: BulkPlan): Steps {
  const { action, queue, filter, dryRun, spreadMs = 0, before = Infinity, ...who } = plan
  const selection = { action, queue, filter }
  const count = (): Promise<number> => ask({ type: 'select', ...selection, after: 0, isCount: true })
  if (dryRun === true)
    return yield action === 'runNow' ? (yield* select(ask, selection)).length : await count()
  const shelves =
    action === 'discard' ? await ask<ShelfTarget[]>({ type: 'selectShelves', ...selection }) : []
  const total = shelves.length > 0 ? await count() : undefined
  yield* send(ask, shelves, (targets, at) => ({
    type: 'discardShelves',
    queue,
    targets,
    total: at === 0 ? total : undefined,
    ...who,
  }))
  const all = (yield* select(ask, selection)).filter(([, ticket]) => ticket < before)
  const stepMs = spreadMs / all.length
  yield* send(ask, all, (targets, at, cancelled) => ({
    type: 'apply',
    ...selection,
    targets,
    cancelledChildren: targets.map(([id]) => id).filter(id => cancelled.has(id)),
    spread: spreadMs === 0 ? undefined : { firstMs: at * stepMs, stepMs },
    total: at === 0 && total === undefined ? all.length : undefined,
    ...who,
  }))
}

/** Returns the targets in the order in which the action must take them. */
async function* select(ask: Ask, selection: Selection): Steps<Target[]> {
  const targets: Target[] = []
  let bytes = 0
  for (let after: number | undefined = 0; after !== undefined;) {
    if (after !== 0) yield 0
    const selected: Selected = await ask({ type: 'select', ...selection, after })
    targets.push(...selected.targets)
    bytes += selected.bytes ?? 0
    after = selected.next
  }
  const inOrder = (some: Target[]): Target[] =>
    some.length > MAX_IN_TURN.tasks || bytes > MAX_IN_TURN.bytes ? byShelf(some) : some
  if (selection.action !== 'cancel' && selection.action !== 'remove') return inOrder(targets)
  // Cancel the newest first and children last. Otherwise a successor would start, or a parent resume.
  targets.reverse()
  const isChild = ([, , group]: Target): boolean => group === 'child'
  return inOrder(targets.filter(target => !isChild(target))).concat(targets.filter(isChild))
}

/** Sends requests until the leader has handled all targets. */
async function* send<Item>(
  ask: Ask,
  targets: readonly Item[],
  requestOf: (slice: Item[], at: number, cancelled: ReadonlySet<TaskId>) => ControlRequest,
): Steps {
  const cancelled = new Set<TaskId>()
  for (let at = 0; at < targets.length;) {
    const request = requestOf(targets.slice(at, at + TARGETS_PER_REQUEST), at, cancelled)
    const { handled, count, cancelledChildren = [] } = await ask<Applied>(request)
    for (const id of cancelledChildren) cancelled.add(id)
    at += handled
    yield handled === 0 ? 'busy' : count
  }
}

/** Groups the targets by shelf. Many shelves may overlap, and the ledger cannot hold them all at once. */
function byShelf(targets: Target[]): Target[] {
  const shelves = new Map<number, Target[]>()
  for (const target of targets) {
    const [, , shelf] = target
    if (typeof shelf === 'number') (shelves.get(shelf) ?? shelves.set(shelf, []).get(shelf)!).push(target)
  }
  const ordered: Target[] = []
  for (const target of targets) {
    const own = typeof target[2] === 'number' ? shelves.get(target[2])! : undefined
    if (own === undefined) ordered.push(target)
    else if (own[0] === target) ordered.push(...own)
  }
  return ordered
}
