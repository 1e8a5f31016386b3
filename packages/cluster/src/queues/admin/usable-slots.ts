// Counts the slots that a queue could use now. It only reads counters, keys and the summaries of shelves, and never visits tasks.

import { RateLimiter } from '../../dispatch/rate-limiter.ts'
import { pacedDemand, slotsAtRate, type PacedWork } from '../../dispatch/slot-demand.ts'
import { WHOLE_QUEUE, type KindEntry, type QueueEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE } from '../ledger/structures/columns.ts'
import { orderFingerprint } from '../ledger/catalogue/fingerprints.ts'
import { KeyReader, type Shelf } from '../ledger/tasks/shelf.ts'
import { Phase } from '../ready/ready-tasks.ts'
import { ALL_ORDER_KEYS } from '../ready/turns.ts'
import type { QueueState } from '../state/queue-state.ts'

/** Each step of a count looks at this many keys. With more keys, the result is an estimate. */
export const MAX_COUNTED_KEYS = 5_000

type State = Pick<QueueState, 'ledger' | 'tasks' | 'ready' | 'ports'>
type Kinds = readonly KindEntry[]

/** Returns the tasks of these kinds that workers have, plus those that lack only a slot. The kinds belong to one queue. */
export function usableSlotsOf(state: State, kinds: Kinds): number {
  const queue = kinds[0]?.queue
  if (queue === undefined) return 0
  const room = isOpen(state, queue) ? roomOf(state, queue) : 0
  return assignedOf(state, kinds) + dueWithin(room, state, kinds)
}

/** Like `usableSlotsOf`, but a rate limit counts with the slots that it keeps busy over time. */
export function demandOf(state: State, kinds: Kinds, timing: Pick<PacedWork, 'runMs' | 'results'>): number {
  const queue = kinds[0]?.queue
  if (queue === undefined) return 0
  const unpaced = isOpen(state, queue) ? roomOf(state, queue, undefined, Infinity) : 0
  return pacedDemand(queue.settings.rateLimit, {
    ...timing,
    assigned: assignedOf(state, kinds),
    due: dueWithin(unpaced, state, kinds, timing.runMs),
    allowed: roomOf(state, queue),
  })
}

function isOpen({ ready }: State, queue: QueueEntry): boolean {
  return !queue.settings.isPaused && !ready.reservedQueues.has(queue)
}

function assignedOf({ ready }: State, kinds: Kinds): number {
  return sumOf(kinds, kind => {
    const { phases } = ready.tracks.get(kind)!
    return phases[Phase.held]! + phases[Phase.running]!
  })
}

function dueWithin(room: number, state: State, kinds: Kinds, runMs = 0): number {
  if (room === 0) return 0
  const { keyConcurrency, keyRateLimit } = kinds[0]!.queue.settings
  const hasKeyLimits = (keyConcurrency ?? keyRateLimit) !== undefined
  const due = hasKeyLimits ? withinKeyLimits(state, kinds, runMs) : withoutKeyLimits(state, kinds)
  return Math.min(room, due < room ? due + firstsOnShelves(state, kinds) : due)
}

/**
 * How many more tasks the limits and the hold of a key allow, or else those of the queue. With `runMs`, a rate limit also allows
 * the slots that such tasks would fill over time. `Infinity` therefore lifts the rate limit.
 */
function roomOf({ ready: { turns }, ports }: State, queue: QueueEntry, key?: string, runMs = 0): number {
  const { settings, holds, starts } = queue
  const nowMs = ports.now()
  if (key === ALL_ORDER_KEYS) return Infinity
  if ((holds.get(key ?? WHOLE_QUEUE) ?? 0) > nowMs) return 0
  const { running = 0, held = 0, limiter } = turns.usageOf(queue, key) ?? {}
  const byCount = ((key === undefined ? settings.concurrency : settings.keyConcurrency) ?? Infinity) - running
  const limit = key === undefined ? settings.rateLimit : settings.keyRateLimit
  if (limit === undefined) return Math.max(0, byCount)
  // `Turns` creates and updates a limiter only when a worker asks for a task.
  const rate = limiter ?? new RateLimiter(limit, starts.of(key))
  if (limiter === undefined) rate.inherit(turns.inheritedAtMs)
  rate.limit = limit
  const byRate = Math.max(rate.availableAt(nowMs, held), Math.round(slotsAtRate(limit, runMs)) - running)
  return Math.max(0, Math.min(byCount, byRate))
}

function withoutKeyLimits(state: State, kinds: Kinds): number {
  const { ready, ports } = state
  const heldKeys = [...firstOf(kinds[0]!.queue.holds)].flatMap(([key, untilMs]) =>
    key !== WHOLE_QUEUE && untilMs > ports.now() ? key : [],
  )
  const held = new Set(heldKeys)
  const inLedger = sumOf(kinds, kind => {
    const { phases, kindQueue, suspects, behindShelves } = ready.tracks.get(kind)!
    const ofHeldKeys =
      sumOf(heldKeys, key => ready.turns.lengthOf(kindQueue, key)) +
      sumOf(firstOf(suspects), row => Number(held.has(ready.keyOf(row)!)))
    // Nothing tells the keys of the tasks behind shelves.
    return phases[Phase.ready]! + suspects.size - ofHeldKeys + (held.size === 0 ? behindShelves : 0)
  })
  const stored = sumOf(waitingShelvesOf(state, kinds), ({ summary }) => {
    const { count, hasOrderKeys, unordered, lines, keys } = summary
    const ofHeldKeys = sumOf(keys?.largest ?? [], ([key, size]) => (held.has(key) ? size : 0))
    return Math.max(0, (hasOrderKeys ? (unordered ?? lines) : count) - ofHeldKeys)
  })
  return inLedger + stored
}

/** Of the stored tasks, this sees only those that the digests of their shelves attribute to a key. */
function withinKeyLimits(state: State, kinds: Kinds, runMs: number): number {
  const { ready } = state
  const due = new Map<string | undefined, number>()
  let left = MAX_COUNTED_KEYS
  const note = (key: string | undefined, count: number): void => {
    due.set(key, (due.get(key) ?? 0) + count)
    left--
  }
  let unvisited = 0
  for (const kind of kinds) {
    const { kindQueue, suspects } = ready.tracks.get(kind)!
    // A key that `Turns` has found at a limit is not among these.
    const visited = kindQueue.keyQueues.slice(0, Math.max(0, left))
    for (const { owner, length } of visited) note(owner.key, length)
    unvisited += kindQueue.keyQueues.length - visited.length
    for (const row of firstOf(suspects)) note(ready.keyOf(row), 1)
  }
  for (const { summary } of waitingShelvesOf(state, kinds)) {
    if (left <= 0) break
    if (summary.hasOrderKeys) continue
    const { largest = [], otherSize } = summary.keys ?? {}
    for (const [key, count] of largest) note(key, count)
    if (otherSize === undefined) note(undefined, summary.count - sumOf(largest, ([, count]) => count))
  }
  const allowed = sumOf(due, ([key, count]) =>
    key === undefined ? count : Math.min(count, roomOf(state, kinds[0]!.queue, key, runMs)),
  )
  return allowed + unvisited
}

/** Counts the order keys whose first task waits on a shelf. */
function firstsOnShelves({ ledger: { shelves }, tasks, ready }: State, kinds: Kinds): number {
  const { queue } = kinds[0]!
  const { keyConcurrency, keyRateLimit } = queue.settings
  // A shelf has only fingerprints of its order keys, so their limits are unknown.
  if (queue.shelvedBytes === 0 || ready.shelfWaits.isIndexing || keyRateLimit !== undefined) return 0
  const wanted = kinds
    .flatMap(kind => [...(ready.shelfWaits.wanted.get(kind) ?? [])])
    .filter(({ summary }) => summary.hasOrderKeys && (keyConcurrency === undefined || !summary.keyFilter))
  if (wanted.length === 0) return 0
  const inLedger = new Map<number, number>()
  for (const [key, { head }] of firstOf(queue.orderKeys))
    if (head !== NONE) inLedger.set(orderFingerprint(queue, key), tasks.placeOf(head))
  let [firsts, visited, unvisited] = [0, 0, 0]
  for (const { row, summary, mostKeys } of wanted) {
    if (visited >= MAX_COUNTED_KEYS) {
      unvisited += Math.min(mostKeys.orders, summary.count)
      continue
    }
    for (
      const keys = new KeyReader(tasks.inputOf(row), 'orders', summary.firstPlace);
      keys.next();
      visited++
    ) {
      const { fingerprint, place } = keys
      if (shelves.orders.first(fingerprint) === row && place < (inLedger.get(fingerprint) ?? Infinity))
        firsts++
    }
  }
  return firsts + Math.round((unvisited * firsts) / Math.max(1, visited))
}

/** Delayed tasks return from their shelves before they are due. */
function* waitingShelvesOf({ ledger }: State, kinds: Kinds): Generator<Shelf> {
  for (const kind of kinds)
    for (const shelf of ledger.shelves.byKind.get(kind)?.all ?? [])
      if (shelf.summary.state === 'waiting') yield shelf
}

function* firstOf<Item>(items: Iterable<Item>): Generator<Item> {
  let left = MAX_COUNTED_KEYS
  for (const item of items) {
    if (left-- === 0) return
    yield item
  }
}

function sumOf<Item>(items: Iterable<Item>, countOf: (item: Item) => number): number {
  let sum = 0
  for (const item of items) sum += countOf(item)
  return sum
}
