import { MultiError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { codeOf, ConclaveError, uuid } from '@conclave/core'
import { Candidates } from '../../base/members/candidates.ts'
import { oustOps } from '../repair/repair-right.ts'
import { applyOnce } from '../../base/znodes/apply-once.ts'
import { isMark, newMark } from '../../base/znodes/deletion.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { listPaths } from '../../base/znodes/requests.ts'
import { decodeLastRestore, encodeLastRestore } from '../../base/znodes/restoring.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'

const DELETES_PER_WRITE = 250
/** The data of a restore's mark, until the restore knows that it may replace what the cluster has. */
const UNDECIDED = 'undecided'

/**
 * The exclusive right to replace the data of a cluster. From `begin` to `end`, the root has a mark, which outlasts this process.
 * No leader works, and no process adds anything, while the mark is there. A later restore takes the right over.
 */
export class ClusterRewrite {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #signal: AbortSignal | undefined
  readonly #restoreId: string
  /** A version cannot tell this root from that of a later cluster with the same name. */
  readonly #mark: string
  #version = -1

  constructor(zk: ZooKeeper, layout: ClusterLayout, signal: AbortSignal | undefined) {
    this.#zk = zk
    this.#layout = layout
    this.#signal = signal
    this.#restoreId = uuid(zk.platform.random)
    this.#mark = newMark(zk, layout.root)
  }

  /** Fails once another restore has begun. */
  get fence(): Extract<TransactionOp, { op: 'check' }> {
    return { op: 'check', path: this.#mark }
  }

  /**
   * Stops the cluster, and resolves to the time of the servers. If `refuse` throws, the cluster goes on. It is not asked about what an
   * interrupted restore has left, which is nobody's data.
   */
  async begin(refuse: (() => Promise<void>) | undefined): Promise<number> {
    const zk = this.#zk
    const { root, queues } = this.#layout
    await this.#ask(() => this.#takeOver())
    const [{ stat }, mark] = await this.#ask(() =>
      Promise.all([zk.getData(root), zk.getData(this.#mark).catch(ignoring('NO_NODE'))]),
    )
    if (mark?.stat.czxid !== stat.mzxid) throw this.takenOver()
    this.#version = stat.version
    await this.#ask(() => this.#endTerm())
    // An empty address tells producers to register again. Without their folder they cannot, and the inbox takes no frame.
    if ((await this.#ask(() => zk.exists(queues.keeper))) !== null)
      await this.write([{ op: 'setData', path: queues.keeper, data: null }])
    await this.remove([queues.producers])
    if (String(mark.data) === UNDECIDED) {
      await refuse?.().catch(async (error: unknown) => {
        await this.end()
        throw error
      })
      await this.write([{ op: 'setData', path: this.#mark, data: null }])
    }
    return stat.mtime
  }

  /** Applies a transaction once. See `applyOnce`. */
  async write(ops: readonly TransactionOp[]): Promise<void> {
    // Each restore changes the version of the root.
    const fences: TransactionOp[] = [
      this.fence,
      { op: 'check', path: this.#layout.root, expectedVersion: this.#version },
    ]
    const isFence = (index: number): boolean => index < fences.length
    try {
      await applyOnce(this.#zk, [...fences, ...ops], { isFence, signal: this.#signal })
    } catch (error) {
      throw error instanceof MultiError && isFence(error.index) ? this.takenOver() : error
    }
  }

  /** Deletes these znodes with their descendants. Other processes may still create or delete some. */
  async remove(paths: readonly string[]): Promise<void> {
    for (let at = 0; at < paths.length; at += DELETES_PER_WRITE) {
      const some = paths.slice(at, at + DELETES_PER_WRITE)
      for (let isDone = false; !isDone;) {
        const stats = await this.#ask(() => Promise.all(some.map(path => this.#zk.exists(path))))
        for (const [i, path] of some.entries()) if ((stats[i]?.numChildren ?? 0) > 0) await this.clear(path)
        const ops = some.flatMap((path, i): TransactionOp[] =>
          stats[i] === null ? [] : [{ op: 'delete', path }],
        )
        isDone = (await this.write(ops).then(() => true, ignoring('NO_NODE', 'NOT_EMPTY'))) ?? false
      }
    }
  }

  /** Deletes the descendants of a znode. */
  async clear(path: string): Promise<void> {
    await this.remove(await this.#ask(() => listPaths(this.#zk, path)))
  }

  /** Lets the cluster work again. */
  end(): Promise<void> {
    const zk = this.#zk
    const { root, queues } = this.#layout
    const data = encodeLastRestore({ restoreId: this.#restoreId, isRestoring: false })
    return this.#ask(async () => {
      const [now, hasQueues] = await Promise.all([zk.getData(root), zk.exists(queues.root)])
      const { restoreId, isRestoring } = decodeLastRestore(now.data, root)
      if (restoreId !== this.#restoreId) throw this.takenOver()
      if (!isRestoring) return
      const ops: TransactionOp[] = hasQueues === null ? [] : [{ op: 'create', path: queues.producers }]
      await zk
        .multi([
          { op: 'setData', path: root, data, expectedVersion: this.#version },
          { op: 'delete', path: this.#mark },
          ...ops,
        ])
        .catch((error: unknown) => {
          throw error instanceof MultiError && error.index < 2 ? this.takenOver() : error
        })
    })
  }

  takenOver(): ConclaveError {
    return new ConclaveError(`another restore has taken cluster '${this.#layout.cluster}' over`, {
      code: 'RESTORING',
    })
  }

  async #takeOver(): Promise<void> {
    const zk = this.#zk
    const { root } = this.#layout
    const [now, { children }] = await Promise.all([zk.getData(root), zk.getChildren(root)])
    const { restoreId, isRestoring } = decodeLastRestore(now.data, root)
    if (restoreId === this.#restoreId) return
    const ousting = oustOps(this.#layout, children)
    try {
      const marks = await Promise.all(
        ousting
          .filter(({ path }) => isMark(path))
          .map(async ({ path }) => ({ path, ...(await zk.getData(path)) })),
      )
      const isUndecided =
        !isRestoring ||
        marks.some(({ data, stat }) => String(data) === UNDECIDED && stat.czxid === now.stat.mzxid)
      const data = encodeLastRestore({ restoreId: this.#restoreId, isRestoring: true })
      await zk.multi([
        { op: 'setData', path: root, data, expectedVersion: now.stat.version },
        ...marks.map(({ path, stat }): TransactionOp => ({
          op: 'check',
          path,
          expectedVersion: stat.version,
        })),
        ...ousting,
        { op: 'create', path: this.#mark, data: isUndecided ? UNDECIDED : null },
      ])
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE' && codeOf(error) !== 'BAD_VERSION') throw error
      await this.#takeOver()
    }
  }

  /** A write to the first candidate's znode fences the leader. Its next term waits for the end of the restore. */
  async #endTerm(): Promise<void> {
    const zk = this.#zk
    const [first] = (await new Candidates(zk, this.#layout).read().catch(ignoring('NO_NODE'))) ?? []
    const znode = first && (await zk.getData(first.path).catch(ignoring('NO_NODE')))
    if (znode !== undefined) await zk.setData(first!.path, znode.data).catch(ignoring('NO_NODE'))
  }

  #ask<T>(ask: () => Promise<T>): Promise<T> {
    return untilAnswered(this.#zk, ask, this.#signal)
  }
}
