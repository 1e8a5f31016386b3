import type { TransactionOp, Watcher } from '@conclave/client'
import { codeOf, deferred, isRecord, orAborted, parseJson } from '@conclave/core'
import { Candidates } from '../../members/candidates.ts'
import { applyFenced } from '../../znodes/apply-fenced.ts'
import type { Term } from '../../znodes/duty.ts'
import { ignoring } from '../../znodes/ignoring.ts'
import { untilAnswered } from '../../znodes/until-answered.ts'
import { decodeLeaderAddress } from '../model/leader-address.ts'
import { DOWNGRADING, FORMAT_2_RELEASE, whileRuns, type OldNodes } from '../model/old-nodes.ts'
import type { Znode } from './records/record-reader.ts'

/**
 * Follows the nodes that read only version 1 of the queues. It touches `layout.oldNodes` when such a node
 * joins or leaves, so that later leaders know of a node that only restarts. That also ends an announced
 * downgrade, because the node has arrived.
 */
export class OldNodeWatch {
  current: OldNodes = {}
  readonly #term: Term
  readonly #signal: AbortSignal
  readonly #onChange: () => void
  readonly #candidates: Candidates
  readonly #watch: Watcher = () => this.#change.resolve()
  #change = deferred()
  #starting: Promise<void> | undefined
  #wasPresent = false

  constructor(term: Term, signal: AbortSignal, onChange: () => void) {
    this.#term = term
    this.#signal = signal
    this.#onChange = onChange
    this.#candidates = new Candidates(term.zk, term.layout)
    signal.addEventListener('abort', () => {
      for (const path of [term.layout.election, term.layout.oldNodes])
        term.zk.forgetWatcher(path, this.#watch)
    })
  }

  /** Resolves when `current` is valid. Call this before the term publishes its `LeaderAddress`. */
  start(): Promise<void> {
    return (this.#starting ??= this.#look().then(() => void this.#follow()))
  }

  async #follow(): Promise<void> {
    try {
      for (;;) {
        await orAborted(this.#change.promise, this.#signal)
        this.#change = deferred()
        await this.#look()
        this.#onChange()
      }
    } catch (error) {
      if (!this.#signal.aborted) this.#term.onFailure(error)
    }
  }

  async #look(): Promise<void> {
    const { zk, layout } = this.#term
    const watch = this.#watch
    const [, , node, record, leader] = await untilAnswered(
      zk,
      () =>
        Promise.all([
          zk.getChildren(layout.election, { watch }).catch(ignoring('NO_NODE', 'NO_AUTH')),
          zk.exists(layout.oldNodes, { watch }).catch(ignoring('NO_NODE', 'NO_AUTH')),
          this.#candidates.oldestBefore(FORMAT_2_RELEASE),
          zk.getData(layout.oldNodes).catch(ignoring('NO_NODE', 'NO_AUTH')),
          zk.getData(layout.queues.keeper).catch(ignoring('NO_NODE', 'NO_AUTH')),
        ]),
      this.#signal,
    )
    const isPresent = node !== undefined
    const address = decodeLeaderAddress(leader)
    const hasLed =
      address !== undefined &&
      address.queueFormat === undefined &&
      leader!.stat.mzxid > (record?.stat.mzxid ?? 0n)
    const value = parseJson(record?.data ?? null)
    const isAnnounced = isRecord(value) && value['isAnnounced'] === true
    const isNews = hasLed || isPresent !== this.#wasPresent
    this.#wasPresent = isPresent
    // A node that leaves during a downgrade will return.
    if (isNews && (hasLed || isPresent || !isAnnounced) && (await this.#touch(record))) return this.#look()
    const reason = isPresent ? whileRuns(node) : isAnnounced ? DOWNGRADING : undefined
    this.current = { reason, seenAtMs: record?.stat.mtime }
  }

  /** Resolves to `false` if a command has changed the znode meanwhile. */
  async #touch(record: Znode | undefined): Promise<boolean> {
    const { zk, layout, lease } = this.#term
    const op: TransactionOp =
      record === undefined
        ? { op: 'create', path: layout.oldNodes }
        : { op: 'setData', path: layout.oldNodes, data: null, expectedVersion: record.stat.version }
    try {
      await applyFenced(zk, lease.check, [op])
      return true
    } catch (error) {
      if (['NODE_EXISTS', 'NO_NODE', 'BAD_VERSION', 'NO_AUTH'].includes(codeOf(error) ?? '')) return false
      throw error
    }
  }
}
