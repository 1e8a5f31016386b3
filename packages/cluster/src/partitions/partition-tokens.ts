import type { ZooKeeper } from '@conclave/client'
import type { Lease } from '@conclave/recipes'
import { numberAt, reserveNumbers } from '../base/znodes/counter.ts'
import { coalesced } from '../base/znodes/in-parallel.ts'
import type { ClusterLayout } from '../base/znodes/layout.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'

/** Takes the fencing tokens of a node's partitions from the cluster's counter. Partitions that arrive together share a token. */
export class PartitionTokens {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  #floor = 0

  constructor(zk: ZooKeeper, layout: ClusterLayout) {
    this.#zk = zk
    this.#layout = layout
  }

  /** Resolves to `undefined` if the lease has ended. */
  take(lease: Pick<Lease, 'path' | 'fencingToken'>, signal: AbortSignal): Promise<bigint | undefined> {
    const zk = this.#zk
    const take = async (): Promise<bigint | undefined> => {
      const granted = await zk.exists(lease.path)
      this.#floor = Math.max(this.#floor, numberAt(granted?.ctime ?? 0), Number(lease.fencingToken) + 1)
      const token = await this.#reserve()
      // The next owner may have reserved its token first, unless this lease has outlasted the reservation.
      return (await zk.exists(lease.path)) === null ? undefined : token
    }
    return untilAnswered(zk, take, signal)
  }

  /** Resolves to a number that was reserved after this call. */
  readonly #reserve = coalesced(async () => {
    return BigInt(await reserveNumbers(this.#zk, this.#layout, { count: 1, floor: this.#floor }))
  })
}
