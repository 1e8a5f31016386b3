// Chooses the tasks that leave the ledger. What stays must satisfy `Demand`, or shelves would go back and forth.

import type { KindEntry, OrderKey } from '../ledger/catalogue/catalogue.ts'
import { FIRST_ROW, type Row } from '../ledger/structures/columns.ts'
import type { ShelfState } from '../ledger/tasks/shelf.ts'
import { canLeave } from '../ledger/shelves/shelved-tasks.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import { Phase, type ReadyTasks } from '../ready/ready-tasks.ts'
import type { Pins } from './pins.ts'
import { MAX_SHELF_TASKS, type ShelfLimits } from './shelf-limits.ts'

/** At most this many large keys get shelves of their own. The other tasks stay in the order of their adds. */
const MAX_SORTED_KEYS = 512
/**
 * Applications cancel delayed tasks by their own ids, and the cost of a pick grows with the tasks of its shelf. Each
 * shelf takes memory, so only the first shelves of a queue are this small.
 */
const SMALL_SHELVES = { tasks: 512, queueBytes: 256 * 1024 * 1024 }

/** The rows for one shelf. They have one kind. */
export interface Bundle {
  readonly state: ShelfState
  readonly rows: readonly Row[]
}

export interface LedgerView {
  readonly tasks: TaskTable
  readonly ready: ReadyTasks
  readonly pins: Pins
  readonly limits: ShelfLimits
  readonly nowMs: number
}

/** Returns the state of the shelf that could take this row. */
export function shelfStateOf(
  { tasks, ready, pins, limits, nowMs }: LedgerView,
  row: Row,
): ShelfState | undefined {
  if (tasks.kinds[row] === undefined || !canLeave(tasks, row) || pins.has(row, nowMs)) return undefined
  if (ready.isReserved(row) || tasks.deadlineOf(row) <= nowMs + limits.soonMs) return undefined
  const phase = ready.phaseOf(row)
  if (phase === Phase.ready || phase === Phase.behind) return 'waiting'
  if ((phase === Phase.delayed ? tasks.dueAtMs[row]! : ready.dueAtMsOf(row)) <= nowMs + limits.soonMs)
    return undefined
  if (phase === Phase.delayed) return 'delayed'
  return phase === Phase.dead ? 'dead' : phase === Phase.remembered ? 'remembered' : undefined
}

/**
 * Returns the tasks for new shelves, in the order in which each kind needs them. `frontOf` returns the size
 * of a front, given the kinds with many tasks. Tasks before `fromPlace` stay.
 */
export function findSurplus(
  view: LedgerView,
  frontOf: (kinds: ReadonlySet<KindEntry>) => number,
  fromPlace: number,
): Bundle[] {
  const { tasks, limits } = view
  const byKind = new Map<KindEntry, Record<ShelfState, Row[]> & { bytes: number }>()
  const keptFirst = keptFirstOf(view)
  for (let row = FIRST_ROW; row < tasks.kinds.length; row++) {
    const state = shelfStateOf(view, row)
    if (state === undefined || keptFirst.has(row)) continue
    const kind = tasks.kinds[row]!
    if (!byKind.has(kind)) byKind.set(kind, { waiting: [], delayed: [], dead: [], remembered: [], bytes: 0 })
    const rows = byKind.get(kind)!
    rows[state].push(row)
    if (state === 'waiting') rows.bytes += tasks.sizeOf(row)
  }
  const busy = [...byKind].filter(([, { bytes }]) => bytes >= limits.shelfBytes / 4)
  const frontBytes = frontOf(new Set(busy.map(([kind]) => kind)))
  const byTime = (a: Row, b: Row): number =>
    tasks.dueAtMs[a]! - tasks.dueAtMs[b]! || tasks.placeOf(a) - tasks.placeOf(b)
  const mayLeave = (row: Row): boolean => tasks.placeOf(row) >= fromPlace
  return [...byKind].flatMap(([kind, rows]) => [
    ...bundle(view, 'waiting', beyondFront(view, kind, rows.waiting, frontBytes).filter(mayLeave)),
    ...(['delayed', 'dead', 'remembered'] as const).flatMap(state =>
      bundle(view, state, rows[state].filter(mayLeave).sort(byTime)),
    ),
  ])
}

/**
 * Returns the tasks that stay because of `runNow`: a shelf would forget their position. They fill at most one front, so
 * that many such calls cannot fill the ledger.
 */
function keptFirstOf({ tasks, ready, limits }: LedgerView): ReadonlySet<Row> {
  const rows: Row[] = []
  for (let row = FIRST_ROW; row < tasks.kinds.length; row++) if (ready.isPutFirst(row)) rows.push(row)
  const { positions } = ready.turns
  const kept = new Set<Row>()
  let bytes = 0
  for (const row of rows.sort((a, b) => positions.of(a) - positions.of(b))) {
    if (bytes >= limits.frontBytes) break
    bytes += tasks.sizeOf(row)
    kept.add(row)
  }
  return kept
}

/**
 * Returns the waiting tasks that may leave. Each key keeps an equal share of the front. With very many keys,
 * only as many keep a task as fit into the front.
 */
function beyondFront({ tasks, ready }: LedgerView, kind: KindEntry, rows: Row[], frontBytes: number): Row[] {
  const { kindQueue } = ready.tracks.get(kind)!
  const byPlace = (a: Row, b: Row): number => tasks.placeOf(a) - tasks.placeOf(b)
  const byPriority = (a: Row, b: Row): number =>
    kindQueue.isMixed ? (tasks.optionsOf(b).priority ?? 0) - (tasks.optionsOf(a).priority ?? 0) : 0
  const keyShare = frontBytes / Math.max(1, ready.turns.keysOf(kindQueue))
  const orderShare = frontBytes / Math.max(1, kind.queue.orderKeys.size)
  const kept = new Map<OrderKey | string | undefined, number>()
  let firstBytes = 0
  const stays = (row: Row): boolean => {
    const [orderKey, size] = [tasks.orderKeys[row], tasks.sizeOf(row)]
    const owner = orderKey ?? tasks.details[row]?.key
    const before = kept.get(owner) ?? 0
    const isReady = ready.phaseOf(row) === Phase.ready
    let isKept: boolean
    if (!isReady && ready.order.firstBefore(row) === row) isKept = false
    else if (orderKey === undefined ? before > 0 : !isReady)
      isKept = before + (isReady ? 0 : size) < (isReady ? keyShare : orderShare)
    else if (ready.turns.isAtLimit(kindQueue, ready.keyOf(row))) isKept = true
    else isKept = (firstBytes += size) - size < frontBytes
    kept.set(owner, isKept ? before + size : Infinity)
    return isKept
  }
  const surplus = rows.sort((a, b) => byPriority(a, b) || byPlace(a, b)).filter(row => !stays(row))
  // A key with many tasks gets shelves of its own, so that it can go on without the others.
  const keyQueueOf = (row: Row): string | undefined =>
    tasks.orderKeys[row] === undefined ? (tasks.details[row]?.key ?? '') : undefined
  const counts = new Map<string | undefined, number>()
  for (const row of surplus) counts.set(keyQueueOf(row), (counts.get(keyQueueOf(row)) ?? 0) + 1)
  if (counts.size < 2) return surplus
  const large = [...counts].filter(([, count]) => count * MAX_SORTED_KEYS >= surplus.length)
  const ranks = new Map(large.map(([keyQueue], at) => [keyQueue, at]))
  const rankOf = (row: Row): number => ranks.get(keyQueueOf(row)) ?? -1
  return surplus.sort((a, b) => byPriority(a, b) || rankOf(a) - rankOf(b))
}

/** Cuts the rows into shelves. A remainder below a quarter of a shelf stays in the ledger. */
function bundle({ tasks, limits }: LedgerView, state: ShelfState, rows: readonly Row[]): Bundle[] {
  const bundles: Bundle[] = []
  for (let end = rows.length, start = end; end > 0; end = start) {
    let bytes = 0
    const maxTasks =
      state === 'delayed' && isLikelyPicked(tasks, rows[end - 1]!) ? SMALL_SHELVES.tasks : MAX_SHELF_TASKS
    while (start > 0 && bytes < limits.shelfBytes && end - start < maxTasks)
      bytes += tasks.sizeOf(rows[--start]!)
    if (4 * bytes >= limits.shelfBytes || start > 0) bundles.push({ state, rows: rows.slice(start, end) })
  }
  return bundles.reverse()
}

function isLikelyPicked({ details, kinds }: TaskTable, row: Row): boolean {
  return details[row]?.ownId !== undefined && kinds[row]!.queue.shelvedBytes < SMALL_SHELVES.queueBytes
}
