import { uuid } from '@conclave/core'
import { ignoring } from '../../znodes/ignoring.ts'
import { untilAnswered } from '../../znodes/until-answered.ts'
import { inputOwnerOf, ownerNameOf } from '../../values/queued-owner.ts'
import type { QueueSource } from './leader-connection.ts'
import { ensureQueues } from './registration.ts'

/**
 * The owner of a large input on its way into a queue. Its ephemeral znode keeps sweeps away. Once that znode
 * is gone, a sweep may delete the value at any later time. So the input then needs another upload, with
 * another name.
 */
export class Upload {
  readonly owner: string
  /** The session of the znode. */
  sessionId: bigint | undefined
  readonly #source: QueueSource
  readonly #path: string

  constructor(source: QueueSource) {
    this.#source = source
    this.owner = inputOwnerOf(uuid(source.platform.random))
    this.#path = source.layout.queues.producer(ownerNameOf(this.owner))
  }

  /** Creates the znode. Call this once, before the value is written. */
  begin(signal: AbortSignal): Promise<void> {
    const { zk } = this.#source
    const create = async (): Promise<void> => {
      await ensureQueues(this.#source)
      signal.throwIfAborted()
      const created = await zk.create(this.#path, null, { mode: 'ephemeral' }).catch(ignoring('NODE_EXISTS'))
      this.sessionId = (created?.stat ?? (await zk.exists(this.#path)))?.ephemeralOwner
    }
    return untilAnswered(zk, create, signal)
  }

  /** The znode ends with its session at the latest. */
  end(): void {
    const { zk } = this.#source
    this.sessionId = undefined
    untilAnswered(zk, () => zk.delete(this.#path)).catch(() => {})
  }
}
