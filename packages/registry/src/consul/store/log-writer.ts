import { BadVersionError, MultiError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { orAborted, sleep, type Logger } from '@conclave/core'
import { ageOfBlock, ttlLocksBlockedSince } from '@conclave/recipes'
import { encodeRecord, type LogRecord } from './change.ts'
import type { LogFollower } from './log-follower.ts'
import { encodeRenewal } from './session-expiry.ts'
import type { StoreLayout } from './store-layout.ts'
import { decide, recordsOf, type Command, type Verdict } from './write-machine.ts'

/** A process asks the others for a turn when it has lost the race for the next index this often in a row. */
const PATIENCE = 2
/** The others then pause for this time, which is enough to read a few records and to send a transaction. */
const TURN_MS = 20
/** The longest time to live of a session, plus the longest lock delay. */
const MAX_BLOCK_MS = 86_400_000 + 60_000

/**
 * Appends to the log. A transaction succeeds only if its change was decided on the newest state, so the writes of all
 * processes form one sequence. That is why a key never has two holders.
 */
export class LogWriter {
  readonly #zk: ZooKeeper
  readonly #layout: StoreLayout
  readonly #follower: LogFollower
  readonly #logger: Logger
  #hasWarned = false
  #queue: Promise<unknown> = Promise.resolve()
  /** A request for a turn raises the version of `head`. This process has granted or made all requests up to this version. */
  #grantedVersion = 0

  constructor(zk: ZooKeeper, layout: StoreLayout, follower: LogFollower, logger: Logger) {
    this.#zk = zk
    this.#layout = layout
    this.#follower = follower
    this.#logger = logger
  }

  /** Resolves when the follower's state shows the result. After an error whose `outcome` is `unknown`, the write may still happen. */
  write(command: Command, signal: AbortSignal): Promise<Verdict> {
    const verdict = this.#queue.then(() => this.#write(command, signal))
    this.#queue = verdict.catch(() => {})
    return verdict
  }

  async #write(command: Command, signal: AbortSignal): Promise<Verdict> {
    const { clock } = this.#zk.platform
    if (this.#follower.headVersion !== this.#grantedVersion) {
      this.#grantedVersion = this.#follower.headVersion
      await sleep(clock, TURN_MS, signal)
    }
    const restoreAgeMs = await orAborted(this.#restoreAgeFor(command), signal)
    let isCurrent = false
    for (let losses = 0; ;) {
      signal.throwIfAborted()
      const { state } = this.#follower
      const { changes, verdict } = decide(state, command, clock.nowMs(), restoreAgeMs)
      if (changes.length === 0) {
        if (isCurrent) return verdict
        // An `acquire` by the holder needs no record, but only a majority can say that the session still holds the key.
        await orAborted(this.#follower.catchUp('linearizable'), signal)
        isCurrent = true
        continue
      }
      const result = await this.#append(state.index + 1, recordsOf(state, changes), command, signal)
      if (result !== 'overtaken') return result === 'appended' ? verdict : { type: 'refused' }
      if (++losses >= PATIENCE) await this.#askForTurn(signal)
      await orAborted(this.#follower.catchUp('session'), signal)
    }
  }

  /** Costs a read for each `acquire`, and also a write on the first day after a restore. */
  async #restoreAgeFor(command: Command): Promise<number> {
    const operations = command.type === 'transaction' ? command.operations : [command]
    if (!operations.some(each => each.type === 'put' && each.condition.type === 'acquire')) return Infinity
    const sinceMs = await ttlLocksBlockedSince(this.#zk)
    if (sinceMs === undefined) return Infinity
    const ageMs = await ageOfBlock(this.#zk, sinceMs, { folder: this.#layout.root, enoughMs: MAX_BLOCK_MS })
    if (ageMs < MAX_BLOCK_MS && !this.#hasWarned) {
      this.#hasWarned = true
      this.#logger.log('warn', 'after a restore, a session acquires no key for its TTL and its lock delay', {
        restoredAgoMs: ageMs,
        advice: "if all earlier holders have stopped, run 'conclave locks unblock'",
      })
    }
    return ageMs
  }

  /** `overtaken`: another process has appended first. `renewed`: the session that should expire lives on. */
  async #append(
    first: number,
    records: readonly LogRecord[],
    command: Command,
    signal: AbortSignal,
  ): Promise<'appended' | 'overtaken' | 'renewed'> {
    const layout = this.#layout
    try {
      await this.#zk.multi(
        [
          { op: 'delete', path: layout.marker(first - 1) },
          { op: 'create', path: layout.marker(first + records.length - 1) },
          ...records.flatMap((record, n): TransactionOp[] => [
            { op: 'create', path: layout.record(first + n), data: encodeRecord(record) },
            ...record.drops.map(dropped => ({ op: 'delete' as const, path: layout.record(dropped) })),
          ]),
          ...this.#sessionOps(command),
        ],
        { signal },
      )
    } catch (error) {
      if (!(error instanceof MultiError)) throw error
      if (error.cause instanceof BadVersionError) return 'renewed'
      if (error.index === 0 && error.code === 'NO_NODE') return 'overtaken'
      throw error
    }
    this.#follower.take(first, records)
    return 'appended'
  }

  #sessionOps(command: Command): TransactionOp[] {
    if (command.type === 'open') {
      const { id, ttlMs } = command.session
      return [{ op: 'create', path: this.#layout.session(id), data: encodeRenewal(ttlMs) }]
    }
    if (command.type !== 'end') return []
    return [{ op: 'delete', path: this.#layout.session(command.id), expectedVersion: command.renewals }]
  }

  /** A process that writes without a pause would always win, because it need not read its own records. */
  async #askForTurn(signal: AbortSignal): Promise<void> {
    // This write changes no key, so its failure must not make the outcome of the command unknown.
    const stat = await this.#zk.setData(this.#layout.head, null, { signal }).catch(() => undefined)
    this.#grantedVersion = stat?.version ?? this.#grantedVersion
  }
}
