import { RateLimiter } from '../../dispatch/rate-limiter.ts'
import { TimeQueue } from '../../dispatch/time-queue.ts'
import { MAX_KEY_CHARS } from '../../base/tasks/queue-options.ts'
import type { RateLimit } from '../../base/tasks/task-options.ts'
import { WHOLE_QUEUE, type KindEntry, type QueueEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import { KeyQueues, type KeyQueue, type RoundRobin } from './key-queues.ts'
import { Positions } from './positions.ts'

/**
 * Each order key has at most one ready task. So without limits per key, they can share one key queue, and still take turns. That
 * saves several objects for each key. No user's key is empty.
 */
export const ALL_ORDER_KEYS = ''
/**
 * While a queue has shelves, new order keys share this key queue, so that they need not wait for millions of
 * old keys. No user's key is this long.
 */
export const NEW_ORDER_KEYS: string = '+'.repeat(MAX_KEY_CHARS + 1)

const DEBOUNCED = '\0debounced '

/**
 * Returns the key under which a debounce key counts towards the limits per key. An ordinary key with the same
 * text has limits of its own.
 */
export function debouncedKeyOf(debounceKey: string): string {
  return DEBOUNCED + debounceKey
}

/** Returns the key as the user has written it. */
export function shownKeyOf(key: string): string {
  return key.startsWith(DEBOUNCED) ? key.slice(DEBOUNCED.length) : key
}

/** The tasks of one key in one queue, or all tasks without a key. */
interface Group {
  readonly gate: Gate
  readonly key: string | undefined
  /** One for each kind. With `namesTakeTurns`, they are in the order of their turns. */
  keyQueues: KeyQueue<Group>[]
  /** The tasks with workers, and how many of them have not begun. */
  running: number
  held: number
  limiter: RateLimiter | undefined
  startedAtMs: number
  hasTimer: boolean
  /** A task outside the key queues, such as a suspect, waits for the limits of this key. */
  hasOutsider: boolean
}

export type Usage = Readonly<Pick<Group, 'running' | 'held' | 'limiter'>>

/** The limits of one queue. */
interface Gate {
  readonly queue: QueueEntry
  readonly kindQueues: Set<KindQueue>
  /** See `suspend`. */
  suspensions: number
  /** Set while all key queues of this key have the latest turn of the queue. Passing it again would change nothing. */
  lastGroup: Group | undefined
  readonly groups: Map<string | undefined, Group>
  /** The tasks with workers, and how many of them have not begun. */
  running: number
  held: number
  limiter: RateLimiter | undefined
  hasTimer: boolean
}

/** The ready tasks of one kind. */
export interface KindQueue extends RoundRobin<Group> {
  readonly kind: KindEntry
  readonly gate: Gate
  /** The turn that its last start has used up. */
  lastTurn: number
}

/**
 * Chooses among the tasks that are ready: keys take turns, within the limits of the queue and of each key. Within a key, the
 * tasks keep their order, or else the kinds take turns.
 * Only the dispatcher knows which kinds have a worker, so it compares the first key queues of the kind queues.
 */
export class Turns {
  /** The kind queues that may have gained tasks to start. Their owner clears this. */
  readonly changed = new Set<KindQueue>()
  readonly positions = new Positions()
  readonly #keyQueues: KeyQueues<Group>
  readonly #gates = new WeakMap<QueueEntry, Gate>()
  readonly #timers = new TimeQueue<Group | Gate>()
  /** When this leader took over tasks from an earlier leader. */
  inheritedAtMs = -Infinity

  constructor(priorityOf: (row: Row) => number) {
    this.#keyQueues = new KeyQueues(priorityOf, this.positions)
  }

  get nextAtMs(): number {
    return this.#timers.nextAtMs
  }

  grow(capacity: number): void {
    this.#keyQueues.grow(capacity)
    this.positions.grow(capacity)
  }

  openKind(kind: KindEntry): KindQueue {
    const isMixed = kind.kind.isMixed === true
    const kindQueue: KindQueue = {
      kind,
      gate: this.#gateOf(kind.queue),
      isMixed,
      priority: kind.kind.priority ?? 0,
      keyQueues: [],
      ready: 0,
      lastTurn: 0,
    }
    kindQueue.gate.kindQueues.add(kindQueue)
    return kindQueue
  }

  closeKind(kindQueue: KindQueue): void {
    kindQueue.gate.kindQueues.delete(kindQueue)
    this.changed.delete(kindQueue)
  }

  /** The row must have its position. */
  push(kindQueue: KindQueue, key: string | undefined, row: Row): void {
    const group = this.#groupOf(kindQueue.gate, key)
    let keyQueue = keyQueueOf(group, kindQueue)
    if (keyQueue === undefined) {
      keyQueue = this.#keyQueues.open(kindQueue, group)
      // `Array.push` would allocate 17 elements, and a queue can have a million keys.
      group.keyQueues = group.keyQueues.concat(keyQueue)
      kindQueue.gate.lastGroup = undefined
    }
    this.#keyQueues.push(keyQueue, row)
    if (keyQueue.head === row) this.#align(keyQueue)
    // The key may have room again before its timer fires. Its other kinds enter too, or this kind would overtake them.
    if (this.#keyQueues.enter(keyQueue)) for (const other of group.keyQueues) this.#giveTurn(other)
    this.changed.add(kindQueue)
  }

  remove(kindQueue: KindQueue, key: string | undefined, row: Row): void {
    const keyQueue = keyQueueOf(kindQueue.gate.groups.get(key)!, kindQueue)!
    const wasFirst = keyQueue.head === row
    this.#take(keyQueue, row)
    if (wasFirst && keyQueue.length > 0) this.#align(keyQueue)
    this.#tidy(keyQueue.owner)
  }

  /** Moves a ready task before the others of its key and priority. */
  putFirst(kindQueue: KindQueue, key: string | undefined, row: Row): void {
    this.#keyQueues.remove(keyQueueOf(kindQueue.gate.groups.get(key)!, kindQueue)!, row)
    this.positions.setFirst(row)
    this.push(kindQueue, key, row)
  }

  /** Gives a ready task the position and the `turn` that it had before a worker got it. */
  putBack(kindQueue: KindQueue, key: string | undefined, row: Row, turn: number): void {
    const group = kindQueue.gate.groups.get(key)!
    const own = keyQueueOf(group, kindQueue)!
    this.#keyQueues.remove(own, row)
    this.positions.restore(row)
    this.push(kindQueue, key, row)
    for (const keyQueue of keepsOrder(kindQueue.gate) ? group.keyQueues : [own])
      this.#keyQueues.passTurn(keyQueue, Math.min(keyQueue.turn, turn))
    kindQueue.gate.lastGroup = undefined
    kindQueue.lastTurn = Math.min(kindQueue.lastTurn, turn)
  }

  /** No task of the queue starts until the returned function is called. */
  suspend(queue: QueueEntry): () => void {
    const gate = this.#gates.get(queue)!
    if (gate.suspensions++ === 0) this.#changeAll(gate)
    return () => void (--gate.suspensions === 0 && this.#changeAll(gate))
  }

  /** How many keys of the kind queue's queue have tasks that are ready or run. */
  keysOf({ gate }: KindQueue): number {
    return gate.groups.size
  }

  /** Whether the key has tasks that are ready or run, outside of the key queues that order keys share. */
  hasKey({ gate }: KindQueue, key: string): boolean {
    return gate.groups.has(key)
  }

  /** How much of its limits a key has used, or else the whole queue. */
  usageOf(queue: QueueEntry, key?: string): Usage | undefined {
    const gate = this.#gates.get(queue)
    return key === undefined ? gate : gate?.groups.get(key)
  }

  /** Yields the keys that have ready tasks. */
  *readyKeysOf(queue: QueueEntry): Generator<string> {
    for (const { key, keyQueues } of this.#gates.get(queue)?.groups.values() ?? [])
      if (key !== undefined && keyQueues.length > 0) yield key
  }

  /** How many tasks of a key are ready. */
  lengthOf(kindQueue: KindQueue, key: string | undefined): number {
    const group = kindQueue.gate.groups.get(key)
    return (group && keyQueueOf(group, kindQueue)?.length) ?? 0
  }

  /** Whether the key has left the round robin, because it has reached a limit. */
  isAtLimit(kindQueue: KindQueue, key: string | undefined): boolean {
    return this.#keyQueues.isOut(keyQueueOf(kindQueue.gate.groups.get(key)!, kindQueue)!)
  }

  /** Gives a task another key. `row` is `NONE` if a worker has the task. */
  move(
    kindQueue: KindQueue,
    { from, to }: { readonly from: string | undefined; readonly to: string | undefined },
    row: Row,
    isHeld: boolean,
  ): void {
    if (row === NONE) {
      this.stop(kindQueue, from, isHeld)
      this.occupy(kindQueue, to, isHeld)
    } else {
      this.remove(kindQueue, from, row)
      this.push(kindQueue, to, row)
    }
  }

  /** How many tasks of the queue may start now. */
  roomOf({ gate }: KindQueue, nowMs: number): number {
    const { isPaused, concurrency = Infinity, rateLimit } = gate.queue.settings
    if (isPaused || gate.suspensions > 0 || this.#isHeld(gate, gate.queue.holds.get(WHOLE_QUEUE), nowMs))
      return 0
    const byRate = this.#rateOf(gate, rateLimit, nowMs)
    return Math.max(0, Math.min(concurrency - gate.running, byRate))
  }

  /** Whether the limits of a key allow a start. If not, its kind queues join `changed` as soon as they do. */
  canStart({ gate }: KindQueue, key: string | undefined, nowMs: number): boolean {
    const isNew = !gate.groups.has(key)
    const group = this.#groupOf(gate, key)
    const hasRoom = this.#hasRoom(group, nowMs)
    if (!hasRoom) group.hasOutsider = true
    else if (isNew) gate.groups.delete(key)
    return hasRoom
  }

  /** Whether the tasks of the kind queue have a common order with those of other kinds. */
  hasSiblings({ gate }: KindQueue): boolean {
    return gate.kindQueues.size > 1 && keepsOrder(gate)
  }

  /** Whether the kind queue competes with other kind queues for the limits of its queue, or of its keys. */
  sharesLimits({ gate }: Pick<KindQueue, 'gate'>): boolean {
    if (gate.kindQueues.size === 1) return false
    const { concurrency, rateLimit, keyConcurrency, keyRateLimit } = gate.queue.settings
    return (concurrency ?? rateLimit ?? keyConcurrency ?? keyRateLimit) !== undefined
  }

  /** Returns the key queue whose turn it is. The key queues before it drop out, because their keys are at a limit. */
  firstKeyQueue(
    { keyQueues }: KindQueue,
    nowMs: number,
  ): Pick<KeyQueue<unknown>, 'head' | 'priority' | 'turn'> | undefined {
    while (keyQueues.length > 0 && !this.#hasRoom(keyQueues[0]!.owner, nowMs))
      this.#keyQueues.dropOut(keyQueues[0]!)
    return keyQueues[0]
  }

  /** The kind queue with the lowest number comes first. If names take turns for shared limits, that is the turn of a key. */
  turnOf(kindQueue: KindQueue, nowMs: number): number {
    return this.sharesLimits(kindQueue) && !keepsOrder(kindQueue.gate)
      ? (this.firstKeyQueue(kindQueue, nowMs)?.turn ?? 0)
      : kindQueue.lastTurn
  }

  /** Returns the row whose turn it is, or `NONE`. */
  next(kindQueue: KindQueue, nowMs: number): Row {
    return this.firstKeyQueue(kindQueue, nowMs)?.head ?? NONE
  }

  /** A worker gets the task, and the next key has its turn. Returns the used turn. `row` is `NONE` unless the task is ready. */
  assign(kindQueue: KindQueue, key: string | undefined, row: Row): number {
    const group = this.#groupOf(kindQueue.gate, key)
    const own = keyQueueOf(group, kindQueue)
    const turn = row === NONE ? 0 : own!.turn
    const { gate } = kindQueue
    kindQueue.lastTurn = this.#keyQueues.newTurn()
    if (!keepsOrder(gate)) this.#passTurnOfName(group, kindQueue)
    else if (own !== undefined && gate.lastGroup !== group)
      gate.lastGroup = this.#keyQueues.passSharedTurn(own, group.keyQueues, kindQueue.lastTurn)
        ? group
        : undefined
    if (row !== NONE) this.#take(own!, row)
    count(group, 1, 1)
    return turn
  }

  /** A held task has begun. The rate limits count from now, which is never before the real start. */
  begin({ gate }: KindQueue, key: string | undefined, nowMs: number, isLogged = false): void {
    const group = gate.groups.get(key)!
    const { rateLimit, keyRateLimit } = gate.queue.settings
    count(group, 0, -1)
    // The limits have counted this task twice: as held, and by the start that an earlier leader has logged.
    if (isLogged) {
      this.#changeAll(gate)
      this.#resume(group)
    }
    if (rateLimit !== undefined) {
      this.#limiterOf(gate, rateLimit).start(nowMs, isLogged)
      this.#rateOf(gate, rateLimit, nowMs)
    }
    if (keyRateLimit === undefined || key === undefined) return
    this.#limiterOf(group, keyRateLimit).start(nowMs, isLogged)
    this.#rateOf(group, keyRateLimit, nowMs)
    group.startedAtMs = nowMs
  }

  /** Counts a task towards the concurrency until `stop`. */
  occupy({ gate }: Pick<KindQueue, 'gate'>, key: string | undefined, isHeld = false): void {
    count(this.#groupOf(gate, key), 1, Number(isHeld))
  }

  /** Counts an attempt whose task has ended towards the concurrency, until the returned function is called. */
  occupyShare(queue: QueueEntry, key: string | undefined): () => void {
    const owner = { gate: this.#gateOf(queue) }
    this.occupy(owner, key)
    return () => this.stop(owner, key)
  }

  /** No worker has the task any more. */
  stop(kindQueue: Pick<KindQueue, 'gate'>, key: string | undefined, isHeld = false): void {
    const { gate } = kindQueue
    const group = gate.groups.get(key)!
    count(group, -1, isHeld ? -1 : 0)
    if (isHeld || gate.queue.settings.concurrency !== undefined || this.sharesLimits(kindQueue))
      this.#changeAll(gate)
    this.#resume(group)
    this.#tidy(group)
  }

  /** The settings of the queue have changed. */
  reconsider(queue: QueueEntry): void {
    const gate = this.#gates.get(queue)
    if (gate === undefined) return
    gate.hasTimer = false
    gate.lastGroup = undefined
    for (const group of gate.groups.values()) {
      group.hasTimer = false
      for (const keyQueue of group.keyQueues) {
        if (keepsOrder(gate)) this.#keyQueues.passTurn(keyQueue, group.keyQueues[0]!.turn)
        this.#giveTurn(keyQueue)
      }
    }
    this.#changeAll(gate)
  }

  /** The queue, or one of its keys, must wait. */
  onHold(queue: QueueEntry): void {
    this.#changeAll(this.#gates.get(queue)!)
  }

  /** The hold of this key or of the `WHOLE_QUEUE` has ended early, or else all holds. */
  endHolds(queue: QueueEntry, key: string | undefined): void {
    if (key === undefined || key === WHOLE_QUEUE) return this.reconsider(queue)
    const group = this.#gates.get(queue)?.groups.get(key)
    if (group === undefined) return
    group.hasTimer = false
    this.#resume(group)
  }

  advance(nowMs: number): void {
    while (this.#timers.nextAtMs <= nowMs) {
      const owner = this.#timers.shift()
      owner.hasTimer = false
      if ('kindQueues' in owner) this.#changeAll(owner)
      else {
        this.#resume(owner)
        this.#tidy(owner, nowMs)
      }
    }
  }

  #gateOf(queue: QueueEntry): Gate {
    if (!this.#gates.has(queue))
      this.#gates.set(queue, {
        queue,
        kindQueues: new Set(),
        suspensions: 0,
        lastGroup: undefined,
        groups: new Map(),
        running: 0,
        held: 0,
        limiter: undefined,
        hasTimer: false,
      })
    return this.#gates.get(queue)!
  }

  #groupOf(gate: Gate, key: string | undefined): Group {
    let group = gate.groups.get(key)
    if (group === undefined) {
      group = {
        gate,
        key,
        keyQueues: [],
        running: 0,
        held: 0,
        limiter: undefined,
        startedAtMs: 0,
        hasTimer: false,
        hasOutsider: false,
      }
      gate.groups.set(key, group)
    }
    return group
  }

  #take(keyQueue: KeyQueue<Group>, row: Row): void {
    const group = keyQueue.owner
    this.#keyQueues.remove(keyQueue, row)
    if (keyQueue.length === 0) group.keyQueues = group.keyQueues.filter(each => each !== keyQueue)
  }

  #align(keyQueue: KeyQueue<Group>): void {
    const { keyQueues, gate } = keyQueue.owner
    if (keyQueues.length > 1 && keepsOrder(gate)) this.#keyQueues.align(keyQueue, keyQueues)
  }

  /** Under shared limits, a key with many task names must get no more turns than a key with one name. */
  #passTurnOfName(group: Group, kindQueue: KindQueue): void {
    const { keyQueues } = group
    const own = keyQueueOf(group, kindQueue)
    if (own !== undefined && own !== keyQueues.at(-1))
      keyQueues.push(...keyQueues.splice(keyQueues.indexOf(own), 1))
    if (this.sharesLimits(kindQueue)) for (const keyQueue of keyQueues) this.#keyQueues.passTurn(keyQueue)
    else if (own !== undefined) this.#keyQueues.passTurn(own)
  }

  #resume(group: Group): void {
    for (const keyQueue of group.keyQueues) this.#giveTurn(keyQueue)
    if (group.hasOutsider) this.#changeAll(group.gate)
    group.hasOutsider = false
  }

  #giveTurn(keyQueue: KeyQueue<Group>): void {
    if (this.#keyQueues.enter(keyQueue)) this.changed.add(keyQueue.roundRobin as KindQueue)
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
    const available = limiter.availableAt(nowMs, owner.held)
    if (available === 0) this.#wakeAt(owner, limiter.nextAtMs(owner.held))
    return available
  }

  #limiterOf(owner: Group | Gate, limit: RateLimit): RateLimiter {
    if (owner.limiter === undefined) {
      const past = 'gate' in owner ? owner.gate.queue.starts.of(owner.key) : owner.queue.starts.of(undefined)
      owner.limiter = new RateLimiter(limit, past)
      owner.limiter.inherit(this.inheritedAtMs)
    }
    owner.limiter.limit = limit
    return owner.limiter
  }

  /** Forgets an idle key, once its last start has left the period of its rate limit. */
  #tidy(group: Group, nowMs = 0): void {
    const { gate, key, keyQueues, running, startedAtMs } = group
    if (keyQueues.length > 0 || running > 0 || gate.groups.get(key) !== group) return
    const keptUntilMs =
      startedAtMs === 0 ? 0 : startedAtMs + (gate.queue.settings.keyRateLimit?.durationMs ?? 0)
    if (keptUntilMs <= nowMs) gate.groups.delete(key)
    else this.#timers.push(keptUntilMs, group)
  }

  #wakeAt(owner: Group | Gate, atMs: number): void {
    if (atMs === Infinity) return
    if (!owner.hasTimer) this.#timers.push(atMs, owner)
    owner.hasTimer = true
  }

  #changeAll(gate: Gate): void {
    for (const kindQueue of gate.kindQueues) this.changed.add(kindQueue)
  }
}

/**
 * Ranks failure tasks last while a task that can expire waits for the same rate limit. Otherwise they would use up the limit,
 * so that more tasks expire and add more failure tasks.
 */
export function effectivePriority({ kind, gate, isMixed }: KindQueue, priority: number): number {
  if (kind.failureTasks === 0 || isMixed || kind.deadlines > 0 || gate.queue.settings.rateLimit === undefined)
    return priority
  for (const other of gate.kindQueues)
    if (other.ready > 0 && other.kind.deadlines > 0) return Number.MIN_SAFE_INTEGER
  return priority
}

function keepsOrder({ queue }: Gate): boolean {
  return queue.settings.namesTakeTurns !== true
}

function keyQueueOf({ keyQueues }: Group, kindQueue: KindQueue): KeyQueue<Group> | undefined {
  for (const keyQueue of keyQueues) if (keyQueue.roundRobin === kindQueue) return keyQueue
  return undefined
}

function count(group: Group, running: number, held: number): void {
  group.running += running
  group.gate.running += running
  group.held += held
  group.gate.held += held
}
