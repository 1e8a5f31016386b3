import { uuid, type Random } from '@conclave/core'
import { inputOwnerOf, ownerNameOf } from '../../storage/values/queued-owner.ts'
import type { QueueRoute } from './queue-route.ts'

/**
 * The owner of a large input on its way into a queue. Its ephemeral znode keeps sweeps away. Once that znode
 * is gone, a sweep may delete the value at any later time. So the input then needs another upload, with
 * another name.
 */
export class Upload {
  readonly owner: string
  /** The session of the znode. */
  sessionId: bigint | undefined
  readonly #route: QueueRoute

  constructor(route: QueueRoute, random: Random) {
    this.#route = route
    this.owner = inputOwnerOf(uuid(random))
  }

  /** Creates the znode. Call this once, before the value is written. */
  async begin(signal: AbortSignal): Promise<void> {
    this.sessionId = await this.#route.beginUpload(this.owner, signal)
  }

  end(): void {
    this.sessionId = undefined
    this.#route.release(ownerNameOf(this.owner))
  }
}
