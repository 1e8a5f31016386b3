import { MultiError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { Backoff, isCount, parseJson, sleep } from '@conclave/core'
import { ignoring } from './ignoring.ts'
import type { ClusterLayout } from './layout.ts'
import { putOp } from './requests.ts'

/** Numbers stay below 10^15 until 2056. */
const EPOCH_MS = Date.UTC(2025, 0, 1)
const NUMBERS_PER_MS = 1_000
/** Above the ids of release 0.3.0, even if the clock of the servers is before the epoch. */
const FIRST_NUMBER = 2 ** 40

/** The lowest number that the counter gives out at this time. */
export function numberAt(serverTimeMs: number): number {
  return Math.max(FIRST_NUMBER, (serverTimeMs - EPOCH_MS) * NUMBERS_PER_MS)
}

export interface Reservation {
  readonly count: number
  /** No number is lower. Pass `numberAt` of a recent write. */
  readonly floor: number
  /** Returns further operations of the transaction. Their failure is thrown as a `MultiError`. */
  readonly alongWith?: (first: number) => readonly TransactionOp[]
}

/**
 * Takes consecutive numbers from the cluster's counter, and returns the first. Ids of tasks, tickets and fencing tokens all come
 * from here. The counter never goes back while the servers keep their data, whatever their clock does. A restore turns it back,
 * but the floor then moves it past all earlier numbers, because a cluster uses fewer than one per microsecond.
 */
export async function reserveNumbers(
  zk: ZooKeeper,
  layout: ClusterLayout,
  { count, floor, alongWith }: Reservation,
): Promise<number> {
  const path = layout.counter
  const backoff = new Backoff(zk.platform.random, { baseMs: 2, maxMs: 500 })
  for (;;) {
    const { next, version } = await readCounter(zk, layout)
    const first = Math.max(next, floor)
    try {
      await zk.multi([putOp(path, String(first + count), version), ...(alongWith?.(first) ?? [])])
      return first
    } catch (error) {
      const wasOvertaken = error instanceof MultiError && error.index === 0 && OVERTAKEN.includes(error.code)
      if (!wasOvertaken) throw error
    }
    await sleep(zk.platform.clock, backoff.nextDelayMs())
  }
}

const OVERTAKEN: readonly string[] = ['BAD_VERSION', 'NODE_EXISTS']

/** A missing or damaged counter counts as 0, so the floor takes over. */
export async function readCounter(
  zk: ZooKeeper,
  { counter }: ClusterLayout,
): Promise<{ readonly next: number; readonly version?: number }> {
  const znode = await zk.getData(counter).catch(ignoring('NO_NODE'))
  if (znode === undefined) return { next: 0 }
  const next = parseJson(znode.data)
  return { next: isCount(next) && next < 2 ** 52 ? next : 0, version: znode.stat.version }
}
