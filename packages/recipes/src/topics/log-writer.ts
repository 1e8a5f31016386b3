// Appends each batch exactly once. The transaction also raises the version of this publisher's ephemeral znode, so after a
// lost reply, a repetition fails if the first attempt was applied.

import { isTransient, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { ConclaveError, uuid } from '@conclave/core'
import { sequenceOf } from '@conclave/protocol'
import { untilAnswered } from '../until-answered.ts'
import { MAX_ENTRY_BYTES, pathOf, RECORD } from './topic-format.ts'
import { isConflict, openTopic } from './topic-lifecycle.ts'
import { isTrimDue, nextWriteAtMs } from './topic-rules.ts'
import { trimTopics } from './trim-topics.ts'

export class LogWriter {
  /** The rate limit allows the next batch at this time. */
  dueAtMs = -Infinity
  readonly #zk: ZooKeeper
  readonly #name: string
  #znode: { readonly path: string; version: number } | undefined
  #lastNumber = Infinity
  /** A new writer trims first, because its predecessor may have exited before its own trim. */
  #isTrimDue = true

  constructor(zk: ZooKeeper, name: string) {
    this.#zk = zk
    this.#name = name
  }

  /** Must succeed before each `append`, so that a topic that cannot be trimmed does not grow. */
  async prepare(): Promise<void> {
    const [zk, name] = [this.#zk, this.#name]
    await this.trim()
    while (this.#znode === undefined) {
      const { stat } = await openTopic(zk, name)
      const path = pathOf(name, 'writers', uuid(zk.platform.random))
      try {
        await zk.multi([
          { op: 'check', path: pathOf(name, RECORD), expectedVersion: stat.version },
          { op: 'create', path, mode: 'ephemeral' },
        ])
        this.#znode = { path, version: 0 }
      } catch (error) {
        if (!isConflict(error)) throw error
      }
    }
  }

  async trim(): Promise<void> {
    if (this.#isTrimDue) await trimTopics(this.#zk, this.#name)
    this.#isTrimDue = false
  }

  /** Resolves with `false` if the batch was not appended, and the caller should try again. */
  async append(batch: Buffer): Promise<boolean> {
    const ops = this.#transactionOf(batch)
    try {
      const [, created] = await this.#zk.multi(ops)
      this.#onAppended(sequenceOf((created as { path: string }).path)!, batch.length)
    } catch (error) {
      if (error instanceof ConclaveError && error.outcome === 'unknown') await this.#repeat(ops, error)
      else if (isConflict(error)) this.#znode = undefined
      else throw error
    }
    if (this.#znode === undefined) return false
    this.#znode.version++
    return true
  }

  /** Throws `lostReply` if the outcome stays unknown, because the writer's znode has gone with its session. */
  async #repeat(ops: readonly TransactionOp[], lostReply: Error): Promise<void> {
    const [zk, { path, version }] = [this.#zk, this.#znode!]
    this.#isTrimDue = true
    const repeat = async (): Promise<boolean> => {
      try {
        await zk.multi(ops)
        return true
      } catch (error) {
        if (isTransient(error)) throw error
        return (await zk.exists(path))?.version === version + 1
      }
    }
    if (await untilAnswered(zk, repeat).catch(() => false)) return
    this.#znode = undefined
    throw lostReply
  }

  #onAppended(number: number, bytes: number): void {
    const batches = Math.max(1, number - this.#lastNumber)
    this.dueAtMs = nextWriteAtMs(this.dueAtMs, batches, bytes, this.#zk.platform.clock.nowMs())
    this.#lastNumber = number
    this.#isTrimDue = isTrimDue(number, bytes)
  }

  /** The log's own data repeats its newest entry, so a subscriber that keeps up needs only one read. */
  #transactionOf(batch: Buffer): TransactionOp[] {
    const [name, { path, version }] = [this.#name, this.#znode!]
    const large = batch.length > MAX_ENTRY_BYTES ? uuid(this.#zk.platform.random) : undefined
    const entry = large === undefined ? batch : JSON.stringify({ large, bytes: batch.length })
    const ops: TransactionOp[] = [
      { op: 'setData', path, data: null, expectedVersion: version },
      { op: 'create', path: pathOf(name, 'log', 'b-'), data: entry, mode: 'persistentSequential' },
      { op: 'setData', path: pathOf(name, 'log'), data: entry },
    ]
    if (large !== undefined) ops.push({ op: 'create', path: pathOf(name, 'large', large), data: batch })
    return ops
  }
}
