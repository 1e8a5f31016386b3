import type { Watcher } from '@conclave/client'
import { isRecord, parseJson } from '@conclave/core'
import { FIRST_RELEASE_WITH } from '../../base/members/releases.ts'
import { Candidates } from '../../base/members/candidates.ts'
import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import type { Term } from '../../base/znodes/duty.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { type Znode, putOp, isWritten } from '../../base/znodes/requests.ts'
import { untilFound } from '../../base/znodes/until-answered.ts'
import { decodeLeaderAddress } from '../model/leader-address.ts'
import { DOWNGRADING, queueFormatOf, whileRuns, type OldNodes } from '../model/old-nodes.ts'

/**
 * Follows the nodes that read only older versions of the queues. It touches `layout.oldNodes` when a node of version 1
 * joins or leaves, so that later leaders know of a node that only restarts. That also ends an announced
 * downgrade, because the node has arrived.
 */
export class OldNodeWatch {
  current: OldNodes = {}
  readonly #term: Term
  readonly #signal: AbortSignal
  readonly #onChange: () => void
  readonly #candidates: Candidates
  #starting: Promise<void> | undefined
  #wasPresent = false

  constructor(term: Term, signal: AbortSignal, onChange: () => void) {
    this.#term = term
    this.#signal = signal
    this.#onChange = onChange
    this.#candidates = new Candidates(term.zk, term.layout)
  }

  /** Resolves when `current` is valid. Call this before the term publishes its `LeaderAddress`. */
  start(): Promise<void> {
    const { zk, layout, onFailure } = this.#term
    return (this.#starting ??= new Promise((resolve, reject) => {
      const look = (watch: Watcher): Promise<void> => this.#look(watch).then(this.#onChange).then(resolve)
      untilFound(zk, [layout.election, layout.oldNodes], look, this.#signal).catch((error: unknown) => {
        reject(error as Error)
        if (!this.#signal.aborted) onFailure(error)
      })
    }))
  }

  async #look(watch: Watcher): Promise<void> {
    const { zk, layout } = this.#term
    const [, , oldest, record, leader] = await Promise.all([
      zk.getChildren(layout.election, { watch }).catch(ignoring('NO_NODE', 'NO_AUTH')),
      zk.exists(layout.oldNodes, { watch }).catch(ignoring('NO_NODE', 'NO_AUTH')),
      this.#candidates.oldestBefore(FIRST_RELEASE_WITH.queueFormat3),
      zk.getData(layout.oldNodes).catch(ignoring('NO_NODE', 'NO_AUTH')),
      zk.getData(layout.queues.keeper).catch(ignoring('NO_NODE', 'NO_AUTH')),
    ])
    const isPresent = oldest !== undefined && queueFormatOf(oldest.release) === 1
    const address = decodeLeaderAddress(leader)
    const hasLed = address?.queueFormat === 1 && leader!.stat.mzxid > (record?.stat.mzxid ?? 0n)
    const value = parseJson(record?.data ?? null)
    const isAnnounced = isRecord(value) && value['isAnnounced'] === true
    const isNews = hasLed || isPresent !== this.#wasPresent
    this.#wasPresent = isPresent
    // A node that leaves during a downgrade will return.
    if (isNews && (hasLed || isPresent || !isAnnounced) && (await this.#touch(record)))
      return this.#look(watch)
    const reason = isPresent ? whileRuns(oldest) : isAnnounced ? DOWNGRADING : undefined
    this.current = {
      reason,
      format3Reason: reason ?? (oldest && whileRuns(oldest)),
      seenAtMs: record?.stat.mtime,
    }
  }

  /** Resolves to `false` if a command has changed the znode meanwhile. */
  async #touch(record: Znode | undefined): Promise<boolean> {
    const { zk, layout, lease } = this.#term
    const write = applyFenced(zk, lease.check, [putOp(layout.oldNodes, null, record?.stat.version)])
    return (await isWritten(write).catch(ignoring('NO_NODE', 'NO_AUTH'))) ?? false
  }
}
