import { RateLimiter } from '../../dispatch/rate-limiter.ts'
import { TimeQueue } from '../../dispatch/time-queue.ts'
import { MAX_KEY_CHARS } from '../../tasks/queue-options.ts'
import type { RateLimit } from '../../tasks/task-options.ts'
import { WHOLE_QUEUE, type KindEntry, type QueueEntry } from '../ledger/catalogue.ts'
import { NONE, type Row } from '../ledger/columns.ts'
import { Lines, type Line, type Rota } from './key-queues.ts'

/**
 * Each order key has at most one ready task. So without limits per key, they can share one line, and still take turns. That
 * saves several objects for each key. No user's key is empty.
 */
export const ALL_ORDER_KEYS = ''
/** While a queue has shelves, new order keys share this line, so they wait for no round of the old keys. No user's key is this long. */
export const NEW_ORDER_KEYS: string = '+'.repeat(MAX_KEY_CHARS + 1)

/** The tasks of one key in one queue, or all tasks without a key. */
interface Group {
  readonly gate: Gate
  readonly key: string | undefined
  /** One for each kind, in the order of their turns. */
  lines: Line<Group>[]
  running: number
  limiter: RateLimiter | undefined
  startedAtMs: number
  hasTimer: boolean
  /** A task that is in no line waits for the limits of this key. */
  hasOutsider: boolean
}

/** The limits of one queue. */
interface Gate {
  readonly queue: QueueEntry
  readonly lanes: Set<Lane>
  readonly groups: Map<string | undefined, Group>
  running: number
  limiter: RateLimiter | undefined
  hasTimer: boolean
}

/** The ready tasks of one kind. */
export interface Lane extends Rota<Group> {
  readonly kind: KindEntry
  readonly gate: Gate
  /** The turn that its last start has used up. */
  lastTurn: number
}

/**
 * Chooses among the tasks that are ready: keys take turns, within the limits of the queue and of each key. Within a key, the
 * kinds take turns. Only the dispatcher knows which kinds have a worker, so it compares the first lines of the lanes.
 */
export class Turns {
  /** The lanes that may have gained tasks to start. Their owner clears this. */
  readonly changed = new Set<Lane>()
  readonly #lines: Lines<Group>
  readonly #gates = new WeakMap<QueueEntry, Gate>()
  readonly #timers = new TimeQueue<Group | Gate>()
  /** When this leader took over tasks from an earlier leader. */
  inheritedAtMs = -Infinity

  constructor(priorityOf: (row: Row) => number) {
    this.#lines = new Lines(priorityOf)
  }

  get nextAtMs(): number {
    return this.#timers.nextAtMs
  }

  grow(capacity: number): void {
    this.#lines.grow(capacity)
  }

  openLane(kind: KindEntry): Lane {
    const { queue } = kind
    if (!this.#gates.has(queue))
      this.#gates.set(queue, {
        queue,
        lanes: new Set(),
        groups: new Map(),
        running: 0,
        limiter: undefined,
        hasTimer: false,
      })
    const isMixed = kind.kind.isMixed === true
    const lane: Lane = { kind, gate: this.#gates.get(queue)!, isMixed, lines: [], ready: 0, lastTurn: 0 }
    lane.gate.lanes.add(lane)
    return lane
  }

  closeLane(lane: Lane): void {
    lane.gate.lanes.delete(lane)
    this.changed.delete(lane)
  }

  push(lane: Lane, key: string | undefined, row: Row): void {
    const group = this.#groupOf(lane.gate, key)
    let line = lineOf(group, lane)
    if (line === undefined) {
      line = this.#lines.open(lane, group)
      // `push` would reserve room for 17 lines.
      group.lines = group.lines.concat(line)
    }
    this.#lines.push(line, row)
    this.#lines.enter(line)
    this.changed.add(lane)
  }

  remove(lane: Lane, key: string | undefined, row: Row): void {
    this.#tidy(this.#take(lane, key, row))
  }

  /** Moves a ready task to the front of its line. */
  putFirst(lane: Lane, key: string | undefined, row: Row): void {
    this.#lines.putFirst(lineOf(lane.gate.groups.get(key)!, lane)!, row)
  }

  /** How many keys of the lane's queue have tasks that are ready or run. */
  keysOf({ gate }: Lane): number {
    return gate.groups.size
  }

  /** How many tasks of a key are ready. */
  lengthOf(lane: Lane, key: string | undefined): number {
    const group = lane.gate.groups.get(key)
    return (group && lineOf(group, lane)?.length) ?? 0
  }

  /** Whether the ready tasks of a key have dropped out. */
  isAtLimit(lane: Lane, key: string | undefined): boolean {
    return this.#lines.isOut(lineOf(lane.gate.groups.get(key)!, lane)!)
  }

  /** Gives a task another key. `row` is `NONE` if the task runs. */
  move(
    lane: Lane,
    { from, to }: { readonly from: string | undefined; readonly to: string | undefined },
    row: Row,
  ): void {
    if (row === NONE) {
      this.stop(lane, from)
      this.occupy(lane, to)
    } else {
      this.remove(lane, from, row)
      this.push(lane, to, row)
    }
  }

  /** How many tasks of the queue may start now. */
  roomOf({ gate }: Lane, nowMs: number): number {
    const { isPaused, concurrency = Infinity, rateLimit } = gate.queue.settings
    if (isPaused || this.#isHeld(gate, gate.queue.holds.get(WHOLE_QUEUE), nowMs)) return 0
    const byRate = this.#rateOf(gate, rateLimit, nowMs)
    return Math.max(0, Math.min(concurrency - gate.running, byRate))
  }

  /** For a task that is in no line. If it cannot start, its lane is among `changed` when it can. */
  canStart({ gate }: Lane, key: string | undefined, nowMs: number): boolean {
    const isNew = !gate.groups.has(key)
    const group = this.#groupOf(gate, key)
    const hasRoom = this.#hasRoom(group, nowMs)
    if (!hasRoom) group.hasOutsider = true
    else if (isNew) gate.groups.delete(key)
    return hasRoom
  }

  /** Whether the lane competes with other lanes for the limits of its queue, or of its keys. */
  sharesLimits({ gate }: Lane): boolean {
    if (gate.lanes.size === 1) return false
    const { concurrency, rateLimit, keyConcurrency, keyRateLimit } = gate.queue.settings
    return (concurrency ?? rateLimit ?? keyConcurrency ?? keyRateLimit) !== undefined
  }

  /** Returns the line whose turn it is. The lines before it drop out, because their keys are at a limit. */
  firstLine({ lines }: Lane, nowMs: number): Pick<Line<unknown>, 'head' | 'priority' | 'turn'> | undefined {
    while (lines.length > 0 && !this.#hasRoom(lines[0]!.owner, nowMs)) this.#lines.dropOut(lines[0]!)
    return lines[0]
  }

  /** The lane with the lowest number comes first. Under shared limits that is the turn of a key, and otherwise that of the lane. */
  turnOf(lane: Lane, nowMs: number): number {
    return this.sharesLimits(lane) ? (this.firstLine(lane, nowMs)?.turn ?? 0) : lane.lastTurn
  }

  /** Returns the row whose turn it is, or `NONE`. */
  next(lane: Lane, nowMs: number): Row {
    return this.firstLine(lane, nowMs)?.head ?? NONE
  }

  /** A worker gets the task, and the turn passes to the next key. `row` is `NONE` if the task is in no line. */
  start(lane: Lane, key: string | undefined, row: Row, nowMs: number): void {
    const group = row === NONE ? this.#groupOf(lane.gate, key) : this.#take(lane, key, row)
    const { rateLimit, keyRateLimit } = lane.gate.queue.settings
    group.running++
    lane.gate.running++
    this.#passTurn(group, lane)
    if (rateLimit !== undefined) this.#limiterOf(lane.gate, rateLimit).start(nowMs)
    if (keyRateLimit === undefined || key === undefined) return
    this.#limiterOf(group, keyRateLimit).start(nowMs)
    group.startedAtMs = nowMs
  }

  /** Counts a task as running until `stop`. It is no start for the rate limits. */
  occupy({ gate }: Lane, key: string | undefined): void {
    this.#groupOf(gate, key).running++
    gate.running++
  }

  /** The task no longer runs. */
  stop(lane: Lane, key: string | undefined): void {
    const { gate } = lane
    const group = gate.groups.get(key)!
    group.running--
    gate.running--
    if (gate.queue.settings.concurrency !== undefined || this.sharesLimits(lane)) this.#changeAll(gate)
    this.#resume(group)
    this.#tidy(group)
  }

  /** The settings of the queue have changed. */
  reconsider(queue: QueueEntry): void {
    const gate = this.#gates.get(queue)
    if (gate === undefined) return
    gate.hasTimer = false
    for (const group of gate.groups.values()) {
      group.hasTimer = false
      for (const line of group.lines) this.#giveTurn(line)
    }
    this.#changeAll(gate)
  }

  /** The queue, or one of its keys, must wait. */
  onHold(queue: QueueEntry): void {
    this.#changeAll(this.#gates.get(queue)!)
  }

  advance(nowMs: number): void {
    while (this.#timers.nextAtMs <= nowMs) {
      const owner = this.#timers.shift()
      owner.hasTimer = false
      if ('lanes' in owner) this.#changeAll(owner)
      else {
        this.#resume(owner)
        this.#tidy(owner, nowMs)
      }
    }
  }

  #groupOf(gate: Gate, key: string | undefined): Group {
    let group = gate.groups.get(key)
    if (group === undefined) {
      group = {
        gate,
        key,
        lines: [],
        running: 0,
        limiter: undefined,
        startedAtMs: 0,
        hasTimer: false,
        hasOutsider: false,
      }
      gate.groups.set(key, group)
    }
    return group
  }

  #take(lane: Lane, key: string | undefined, row: Row): Group {
    const group = lane.gate.groups.get(key)!
    const line = lineOf(group, lane)!
    this.#lines.remove(line, row)
    if (line.length === 0) group.lines = group.lines.filter(each => each !== line)
    return group
  }

  /** Under shared limits, a key with many task names must get no more turns than a key with one name. */
  #passTurn(group: Group, lane: Lane): void {
    const { lines } = group
    const own = lineOf(group, lane)
    lane.lastTurn = this.#lines.newTurn()
    if (own !== undefined && own !== lines.at(-1)) lines.push(...lines.splice(lines.indexOf(own), 1))
    if (this.sharesLimits(lane)) for (const line of lines) this.#lines.passTurn(line)
    else if (own !== undefined) this.#lines.passTurn(own)
  }

  #resume(group: Group): void {
    for (const line of group.lines) this.#giveTurn(line)
    if (group.hasOutsider) this.#changeAll(group.gate)
    group.hasOutsider = false
  }

  #giveTurn(line: Line<Group>): void {
    if (this.#lines.enter(line)) this.changed.add(line.rota as Lane)
  }

  #hasRoom(group: Group, nowMs: number): boolean {
    if (group.key === undefined) return true
    const { holds } = group.gate.queue
    if (group.key !== ALL_ORDER_KEYS && this.#isHeld(group, holds.get(group.key), nowMs)) return false
    const { keyConcurrency = Infinity, keyRateLimit } = group.gate.queue.settings
    return group.running < keyConcurrency && this.#rateOf(group, keyRateLimit, nowMs) > 0
  }

  /** Sets a timer if the owner must wait. */
  #isHeld(owner: Group | Gate, untilMs: number | undefined, nowMs: number): boolean {
    if (untilMs === undefined || untilMs <= nowMs) return false
    this.#wakeAt(owner, untilMs)
    return true
  }

  /** Sets a timer if the limit allows no start now. */
  #rateOf(owner: Group | Gate, limit: RateLimit | undefined, nowMs: number): number {
    if (limit === undefined) return Infinity
    const limiter = this.#limiterOf(owner, limit)
    const available = limiter.availableAt(nowMs)
    if (available === 0) this.#wakeAt(owner, limiter.nextAtMs)
    return available
  }

  #limiterOf(owner: Group | Gate, limit: RateLimit): RateLimiter {
    if (owner.limiter === undefined) {
      owner.limiter = new RateLimiter(limit)
      owner.limiter.inherit(this.inheritedAtMs)
    }
    owner.limiter.limit = limit
    return owner.limiter
  }

  /** Forgets an idle key, once its last start has left the period of its rate limit. */
  #tidy(group: Group, nowMs = 0): void {
    const { gate, key, lines, running, startedAtMs } = group
    if (lines.length > 0 || running > 0 || gate.groups.get(key) !== group) return
    const keptUntilMs =
      startedAtMs === 0 ? 0 : startedAtMs + (gate.queue.settings.keyRateLimit?.durationMs ?? 0)
    if (keptUntilMs <= nowMs) gate.groups.delete(key)
    else this.#timers.push(keptUntilMs, group)
  }

  #wakeAt(owner: Group | Gate, atMs: number): void {
    if (!owner.hasTimer) this.#timers.push(atMs, owner)
    owner.hasTimer = true
  }

  #changeAll(gate: Gate): void {
    for (const lane of gate.lanes) this.changed.add(lane)
  }
}

function lineOf({ lines }: Group, lane: Lane): Line<Group> | undefined {
  for (const line of lines) if (line.rota === lane) return line
  return undefined
}
