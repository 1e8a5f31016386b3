// Follows one log, and finds its gaps. The log's stat is read first, so an absent batch below its end has been trimmed.

import { ConnectionLossError, NoNodeError, type Watcher, type ZooKeeper } from '@conclave/client'
import { parseJson } from '@conclave/core'
import type { Lanes } from './lanes.ts'
import { readAll, type Znode } from './read-topics.ts'
import { decodeEntry, entryPath, MAX_ENTRY_BYTES, pathOf, type LogEntry } from './topic-format.ts'
import { openTopic } from './topic-lifecycle.ts'
import { continues, endOf, identityOf, prefixWithin, readLimitAfter, type Position } from './topic-rules.ts'

export type Gap = 'behind' | 'reset'

interface IdentifiedEntry extends LogEntry {
  readonly identity: string
  /** The server's time. */
  readonly storedAtMs: number
}

/** `ageMs` is the time from this batch to the newest batch of the poll. Both times come from the server's clock. */
type OnBatch = (batch: unknown, ageMs: number) => Promise<void>

export class LogReader {
  /** How long the server took to answer the last poll. */
  roundTripMs = 0
  readonly #zk: ZooKeeper
  readonly #name: string
  readonly #lanes: Lanes
  readonly #watch: Watcher
  #position!: Position
  /** Counts the changes of the connection. Each new server must prove that it has the same history. */
  #connection = 0
  #verifiedConnection = -1

  constructor(zk: ZooKeeper, name: string, lanes: Lanes, onChange: Watcher) {
    this.#zk = zk
    this.#name = name
    this.#lanes = lanes
    this.#watch = onChange
  }

  get epoch(): string {
    return this.#position.epoch
  }

  get isVerified(): boolean {
    return this.#verifiedConnection === this.#connection
  }

  onConnectionChange(): void {
    this.#connection++
  }

  /** Creates the topic if necessary. */
  async skipToEnd(): Promise<void> {
    const connection = this.#connection
    await this.#zk.sync()
    this.#position = endOf((await this.#lanes.writes.run(() => openTopic(this.#zk, this.#name))).log)
    this.#verifiedConnection = connection
  }

  /** Sets the watch, and passes on each batch up to the present end of the log. After a gap, call `skipToEnd`. */
  async poll(onBatch: OnBatch): Promise<Gap | undefined> {
    const connection = this.#connection
    // Sync first, because a new session may have reached a server that lags.
    if (!this.isVerified) await this.#zk.sync()
    const log = await this.#read(connection, () => this.#readLog())
    if (log === undefined || !continues(log.stat, this.#position)) return 'reset'
    const [end, { next, last }] = [endOf(log.stat), this.#position]
    if (!this.isVerified && next > 0 && next < end.next) {
      const [previous] = await this.#readEntries(connection, log, next - 1, next)
      if (previous?.identity !== last) return previous === undefined ? 'behind' : 'reset'
    }
    this.#verifiedConnection = connection
    while (this.#position.next < end.next) {
      const entries = await this.#readEntries(connection, log, this.#position.next, end.next)
      if (entries.length === 0 || !(await this.#passOn(connection, log, entries, onBatch))) return 'behind'
    }
    return undefined
  }

  /** Resolves with the identity of the log's end, if every batch before it has been passed on. */
  async reachedEnd(): Promise<string | undefined> {
    const log = await this.#zk.exists(pathOf(this.#name, 'log'))
    return log !== null && endOf(log).last === this.#position.last ? this.#position.last : undefined
  }

  close(): void {
    this.#zk.forgetWatcher(pathOf(this.#name, 'log'), this.#watch)
  }

  async #readLog(): Promise<Znode | undefined> {
    const { clock } = this.#zk.platform
    const startMs = clock.nowMs()
    try {
      return await this.#zk.getData(pathOf(this.#name, 'log'), { watch: this.#watch })
    } catch (error) {
      if (error instanceof NoNodeError) return undefined
      throw error
    } finally {
      this.roundTripMs = clock.nowMs() - startMs
    }
  }

  /** Stops at the size limit, and before the first entry that is absent or belongs to a later log. */
  async #readEntries(connection: number, log: Znode, from: number, to: number): Promise<IdentifiedEntry[]> {
    const end = endOf(log.stat)
    if (from === end.next - 1)
      return [{ ...decodeEntry(log.data), identity: end.last, storedAtMs: Number(log.stat.mtime) }]
    const length = Math.min(to - from, Math.floor(this.#lanes.maxReadBytes / MAX_ENTRY_BYTES))
    const paths = Array.from({ length }, (_, index) => entryPath(this.#name, from + index))
    const entries: IdentifiedEntry[] = []
    for (const znode of await this.#readAll(connection, paths)) {
      if (znode === undefined || znode.stat.czxid > log.stat.mzxid) break
      entries.push({
        ...decodeEntry(znode.data),
        identity: identityOf(znode.stat),
        storedAtMs: Number(znode.stat.ctime),
      })
    }
    return entries
  }

  /** Resolves with `false` if a large batch is gone. */
  async #passOn(
    connection: number,
    log: Znode,
    entries: IdentifiedEntry[],
    onBatch: OnBatch,
  ): Promise<boolean> {
    while (entries.length > 0) {
      const group = entries.splice(
        0,
        prefixWithin(entries, this.#lanes.maxReadBytes, ({ bytes }) => bytes).length,
      )
      const paths = group.flatMap(({ large }) =>
        large === undefined ? [] : pathOf(this.#name, 'large', large),
      )
      const largeBatches = paths.length === 0 ? [] : await this.#readAll(connection, paths)
      if (largeBatches.includes(undefined)) return false
      for (const { large, batch, identity, storedAtMs } of group) {
        const ageMs = Math.max(0, Number(log.stat.mtime) - storedAtMs)
        await onBatch(large === undefined ? batch : parseJson(largeBatches.shift()!.data), ageMs)
        this.#position = { epoch: this.epoch, next: this.#position.next + 1, last: identity }
      }
    }
    return true
  }

  #readAll(connection: number, paths: readonly string[]): Promise<(Znode | undefined)[]> {
    const { clock } = this.#zk.platform
    return this.#read(connection, async () => {
      const startMs = clock.nowMs()
      const znodes = await readAll(this.#zk, paths)
      const bytes = znodes.reduce((sum, znode) => sum + (znode?.stat.dataLength ?? 0), 0)
      this.#lanes.maxReadBytes = readLimitAfter(bytes, clock.nowMs() - startMs)
      return znodes
    })
  }

  /** Rejects after a reconnection, because the client repeats reads, and one poll must not mix the replies of two servers. */
  async #read<Result>(connection: number, request: () => Promise<Result>): Promise<Result> {
    const result = await this.#lanes.reads.run(request)
    if (connection !== this.#connection) throw new ConnectionLossError({ outcome: 'not-applied' })
    return result
  }
}
