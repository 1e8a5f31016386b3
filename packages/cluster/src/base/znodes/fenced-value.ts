import type { TransactionOp, ZooKeeper } from '@conclave/client'
import { messageOf, type Logger } from '@conclave/core'
import { applyFenced } from './apply-fenced.ts'
import { coalesced } from './in-parallel.ts'

export interface FencedValueOptions {
  readonly zk: ZooKeeper
  readonly logger: Logger
  readonly path: string
  /** Fails if this leader has been deposed. */
  readonly fence: TransactionOp
}

/** A znode that only the present leader writes. If values come faster than the servers store them, only the newest counts. */
export class FencedValue {
  readonly #options: FencedValueOptions
  #data = ''

  constructor(options: FencedValueOptions) {
    this.#options = options
  }

  publish(value: unknown): void {
    this.#data = JSON.stringify(value)
    void this.#write()
  }

  readonly #write = coalesced(async () => {
    const { zk, logger, path, fence } = this.#options
    try {
      await zk.ensurePath(path)
      await applyFenced(zk, fence, [{ op: 'setData', path, data: this.#data }])
    } catch (error) {
      // The jobs do not depend on this znode, so the term goes on.
      logger.log('info', `${path} could not be written`, { reason: messageOf(error) })
    }
  })
}
