import type { TaskId } from '../../tasks/task-id.ts'
import type { KindEntry } from '../ledger/catalogue.ts'
import { NONE, type Row } from '../ledger/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { LogRecord } from '../ledger/records.ts'
import type { Shelf } from '../ledger/shelf.ts'
import type { Change, Changes, FeedPosition } from '../model/questions.ts'
import type { CommitLog } from './commit-log.ts'

/** A reader that is further behind misses changes. */
export const FEED_LENGTH = 65_536
const CHANGES_PER_ANSWER = 8_192

const TYPES: Readonly<Partial<Record<LogRecord[0], Change[0]>>> = {
  retry: 'retrying',
  bury: 'failed',
  revive: 'retried',
  park: 'parked',
  confirm: 'added',
}

/** The parts of the state that the feeds read. */
export interface FeedSource {
  readonly ledger: Ledger
  readonly tasks: Ledger['tasks']
  readonly log: CommitLog
  readonly ports: { now(): number; random(): number }
  readonly ready: { leadMs(): number }
}

interface Feed {
  readonly id: number
  /** A ring: the change with the number `n` is at `n % FEED_LENGTH`. */
  readonly changes: Change[]
  next: number
  readonly waiters: Set<() => void>
}

/**
 * Keeps the latest changes of the queues that somebody follows. Readers ask for them, so a slow reader costs the leader no more
 * than a fast one. Without a reader, it costs nothing.
 */
export class ChangeFeeds {
  readonly #state: FeedSource
  readonly #feeds = new Map<string, Feed>()

  constructor(state: FeedSource) {
    this.#state = state
  }

  /** Without a position, the reader starts at the present. The changes may not be durable yet. */
  read(queue: string, from: FeedPosition | undefined): Changes {
    const feed = this.#open(queue)
    const oldest = Math.max(0, feed.next - FEED_LENGTH)
    const wanted = from === undefined ? feed.next : from.feed === feed.id ? from.next : -1
    const start = Math.max(oldest, wanted)
    const next = Math.min(feed.next, start + CHANGES_PER_ANSWER)
    const changes = Array.from({ length: next - start }, (_, at) => feed.changes[(start + at) % FEED_LENGTH]!)
    return { feed: feed.id, next, hasMissed: start > wanted, changes }
  }

  /** Calls `wake` at the next change of the queue. Returns a function that ends the wait. */
  onChange(queue: string, wake: () => void): () => void {
    const { waiters } = this.#open(queue)
    waiters.add(wake)
    return () => waiters.delete(wake)
  }

  onStarted(row: Row, agoMs: number): void {
    if (this.#feeds.size > 0)
      this.#push('started', this.#state.tasks.ids[row]!, this.#state.tasks.kinds[row], agoMs)
  }

  /** No record names the dead letters of a shelf that is discarded as a whole. */
  onDiscarded(shelf: Shelf): void {
    if (this.#feeds.has(shelf.kind.queue.name))
      for (const id of shelf.ids()) this.#push('discarded', id, shelf.kind)
  }

  close(queue: string): void {
    this.#feeds.delete(queue)
    if (this.#feeds.size === 0) this.#state.log.onRecord = undefined
  }

  #open(queue: string): Feed {
    const { ports, log } = this.#state
    if (!this.#feeds.has(queue)) {
      const id = Math.floor(ports.random() * 2 ** 50)
      this.#feeds.set(queue, { id, changes: [], next: 0, waiters: new Set() })
      log.onRecord = record => this.#onRecord(record)
    }
    return this.#feeds.get(queue)!
  }

  /** The ledger has not applied the record yet. */
  #onRecord(record: LogRecord): void {
    const { tasks, ledger } = this.#state
    if (record[0] === 'add') {
      if ((record[5]?.state ?? record[5]?.errand) === undefined)
        this.#push('added', record[1], ledger.catalogue.kinds.get(record[2]))
      return
    }
    const type = typeOf(record)
    const id = record[1] as TaskId
    const row = type === undefined ? NONE : ledger.find(id)
    const isDuplicate = type === 'discarded' && tasks.details[row]?.errand !== undefined
    if (type !== undefined && !isDuplicate) this.#push(type, id, tasks.kinds[row])
  }

  #push(type: Change[0], id: TaskId, kind: KindEntry | undefined, agoMs = 0): void {
    const feed = kind && this.#feeds.get(kind.queue.name)
    if (feed === undefined) return
    const atMs = Math.floor(this.#state.ports.now() - agoMs) - this.#state.ready.leadMs()
    feed.changes[feed.next++ % FEED_LENGTH] = [type, id, kind!.kind.task, atMs]
    if (feed.waiters.size === 0) return
    for (const wake of feed.waiters) wake()
    feed.waiters.clear()
  }
}

function typeOf(record: LogRecord): Change[0] | undefined {
  if (record[0] === 'end') return record[2] === 'moved' ? 'replaced' : record[2]
  if (record[0] === 'remove') return 'discarded'
  if (record[0] !== 'note') return TYPES[record[0]]
  const note = record[2]
  return note.type === 'action' && (note.action === 'change' || note.action === 'restart')
    ? 'changed'
    : undefined
}
