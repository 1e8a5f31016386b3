import { codeOf } from '@conclave/core'
import { baseName, childPath, OPEN_ACL, parentPath, sequenceOf, type Stat } from '@conclave/protocol'
import type { Operations } from '../operations.ts'
import type { TransactionOp } from '../requests/multi.ts'
import type { ZnodeLine } from './znode-line.ts'

export type CounterWriter = Partial<Pick<Operations, 'getAcl' | 'multi'>>

/** It exists only within a transaction, so only watches can notice it. */
const FILLER = '.import'
/** The size of a transaction, and of a creation with its deletion besides their paths. */
const TRANSACTION_BYTES = 128 << 10
const PAIR_BYTES = 64
/** The maximum number of parents in flight. */
const WINDOW = 16

/** After these, the counter stays low, and the import goes on. */
const REFUSALS: ReadonlySet<string | undefined> = new Set([
  'NO_AUTH',
  'QUOTA_EXCEEDED',
  'NODE_EXISTS',
  'NO_NODE',
  'NO_CHILDREN_FOR_EPHEMERALS',
  'BAD_ARGUMENTS',
  'REQUEST_TOO_LARGE',
])

/** The number of the next sequential child, which is the number of creations. `cversion` counts deletions, too. @internal */
export function counterOf({ cversion, numChildren }: Stat): number {
  return (cversion + numChildren) >>> 1
}

/**
 * Lets sequential znodes continue after an import. The protocol cannot set the counter of a parent, but each creation of a
 * child raises it. So transactions create and delete a child for each missing number.
 */
export class SequenceCounters {
  readonly #stated = new Map<string, number>()
  /** One above the highest child, for exports of releases that state no counter. */
  readonly #derived = new Map<string, number>()

  /** Call this for each line, with its path on the server. */
  note({ path, counter }: ZnodeLine): void {
    if (counter !== undefined) this.#stated.set(path, counter)
    const sequence = path === '/' ? undefined : sequenceOf(baseName(path))
    if (sequence !== undefined && sequence >= (this.#derived.get(parentPath(path)) ?? 0))
      this.#derived.set(parentPath(path), sequence + 1)
  }

  /** Returns the parents whose counters stay too low. */
  async raise(zk: CounterWriter, maxGap: number, signal: AbortSignal | undefined): Promise<string[]> {
    const raiseOne = async (path: string, counter: number): Promise<boolean> => {
      if (zk.getAcl === undefined || zk.multi === undefined) return false
      // Unlike other reads, this one works with the rights of `InterimAcls`.
      const gap = counter - counterOf((await zk.getAcl(path, { signal })).stat)
      if (gap > maxGap) return false
      for (const ops of fillers(path, gap)) await zk.multi(ops, { signal })
      return true
    }
    const wanted = [...new Map([...this.#derived, ...this.#stated])]
    const low: string[] = []
    for (let start = 0; start < wanted.length; start += WINDOW) {
      const window = wanted.slice(start, start + WINDOW)
      const results = await Promise.allSettled(window.map(([path, counter]) => raiseOne(path, counter)))
      for (const [at, result] of results.entries()) {
        if (result.status === 'rejected' && !REFUSALS.has(codeOf(result.reason))) throw result.reason
        if (result.status === 'rejected' || !result.value) low.push(window[at]![0])
      }
    }
    return low
  }
}

function* fillers(parent: string, count: number): Generator<TransactionOp[]> {
  const path = childPath(parent, FILLER)
  const pair: TransactionOp[] = [
    { op: 'create', path, acl: OPEN_ACL },
    { op: 'delete', path },
  ]
  const atOnce = Math.ceil(TRANSACTION_BYTES / (PAIR_BYTES + 2 * Buffer.byteLength(path)))
  for (let left = count; left > 0; left -= atOnce)
    yield Array.from({ length: Math.min(left, atOnce) }, () => pair).flat()
}
