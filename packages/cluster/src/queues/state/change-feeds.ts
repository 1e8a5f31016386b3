import type { TaskId } from '../../base/tasks/task-id.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { LogRecord } from '../ledger/records.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import { ChangeFeed } from '../model/change-feed.ts'
import type { Change, ChangeDetails, FeedTopic } from '../model/questions.ts'
import type { CommitLog } from './commit-log.ts'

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

type Facts = ChangeDetails & { readonly agoMs?: number }
type Failure = NonNullable<ChangeDetails['failure']>

/** Turns records into changes, for the topics that somebody follows. Without a reader, it costs nothing. */
export class ChangeFeeds {
  readonly #state: FeedSource
  /** By the queue of the topic. */
  readonly #feeds = new Map<string | undefined, { readonly topic: FeedTopic; readonly feed: ChangeFeed }[]>()
  #failure: Failure | undefined

  constructor(state: FeedSource) {
    this.#state = state
  }

  /** The changes of the feed may not be durable yet. */
  open(topic: FeedTopic): ChangeFeed {
    const { ports, log } = this.#state
    const others = this.#feeds.get(topic.queue) ?? []
    const known = others.find(each => isSameTopic(each.topic, topic))
    if (known !== undefined) return known.feed
    const feed = new ChangeFeed(Math.floor(ports.random() * 2 ** 50))
    this.#feeds.set(topic.queue, [...others, { topic, feed }])
    log.onRecord = (record, text) => this.#onRecord(record, text)
    return feed
  }

  /** Call this just before the records that retry or fail a task, because they lack these facts. */
  explainFailure(failure: Failure): void {
    if (this.#feeds.size > 0) this.#failure = failure
  }

  onStarted(row: Row, agoMs: number): void {
    if (this.#feeds.size > 0) this.#pushRow('started', row, { agoMs })
  }

  onProgress(row: Row, value: unknown): void {
    if (this.#feeds.size > 0) this.#pushRow('progress', row, { value: JSON.stringify(value) })
  }

  /** Whether somebody follows all changes of this queue. */
  isFollowed(queue: string): boolean {
    return this.#feeds.get(queue)?.some(({ topic }) => topic.onlyFailures !== true) === true
  }

  /** No record names the dead letters of a shelf that is discarded as a whole. */
  onDiscarded(shelf: Shelf): void {
    if (this.isFollowed(shelf.kind.queue.name))
      for (const id of shelf.ids()) this.#push('discarded', id, shelf.kind)
  }

  close(topic: FeedTopic): void {
    const others = this.#feeds.get(topic.queue)!.filter(each => !isSameTopic(each.topic, topic))
    if (others.length > 0) this.#feeds.set(topic.queue, others)
    else this.#feeds.delete(topic.queue)
    if (this.#feeds.size === 0) this.#state.log.onRecord = undefined
  }

  /** The ledger has not applied the record yet. */
  #onRecord(record: LogRecord, text: string): void {
    const { tasks, ledger } = this.#state
    if (record[0] === 'add') {
      if ((record[5]?.state ?? record[5]?.errand ?? record[6]) === undefined)
        this.#push('added', record[1], ledger.catalogue.kinds.get(record[2]), { ownId: record[5]?.ownId })
      return
    }
    const type = typeOf(record)
    const row = type === undefined ? NONE : ledger.find(record[1] as TaskId)
    const isDuplicate = type === 'discarded' && tasks.details[row]?.errand !== undefined
    if (type === undefined || isDuplicate) return
    const retryAtMs = record[0] === 'retry' ? record[2].dueAtMs - this.#state.ready.leadMs() : undefined
    const failure = type === 'failed' || type === 'retrying' ? this.#failure : undefined
    if (failure !== undefined) this.#failure = undefined
    const value = type === 'succeeded' ? text : undefined
    this.#pushRow(type, row, { failure: failure && { ...failure, retryAtMs }, value })
  }

  #pushRow(type: Change[0], row: Row, facts: Facts): void {
    const { ids, kinds, details } = this.#state.tasks
    this.#push(type, ids[row]!, kinds[row], { ...facts, ownId: details[row]?.ownId })
  }

  #push(type: Change[0], id: TaskId, entry: KindEntry | undefined, facts: Facts = {}): void {
    if (entry === undefined) return
    const { agoMs = 0, failure, ownId } = facts
    const { queue, task } = entry.kind
    const own = this.#feeds.get(queue) ?? []
    for (const { topic, feed } of failure ? own.concat(this.#feeds.get(undefined) ?? []) : own) {
      if (topic.onlyFailures === true && failure === undefined) continue
      if (type === 'progress' && topic.progress !== true) continue
      const value = type === 'progress' || topic.results === true ? facts.value : undefined
      const atMs = Math.floor(this.#state.ports.now() - agoMs) - this.#state.ready.leadMs()
      const isPlain = (failure ?? ownId ?? value) === undefined
      feed.push(isPlain ? [type, id, task, atMs] : [type, id, task, atMs, { failure, ownId, value }])
    }
  }
}

function isSameTopic(a: FeedTopic, b: FeedTopic): boolean {
  return a.onlyFailures === b.onlyFailures && a.results === b.results && a.progress === b.progress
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
