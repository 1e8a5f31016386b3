import type { TransactionOp, ZooKeeper } from '@conclave/client'
import { messageOf, type Logger } from '@conclave/core'
import { applyOnce } from './apply-once.ts'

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
  #next: string | undefined
  #isWriting = false

  constructor(options: FencedValueOptions) {
    this.#options = options
  }

  publish(value: unknown): void {
    this.#next = JSON.stringify(value)
    if (!this.#isWriting) void this.#writeAll()
  }

  async #writeAll(): Promise<void> {
    const { zk, logger, path, fence } = this.#options
    this.#isWriting = true
    try {
      while (this.#next !== undefined) {
        const data = this.#next
        this.#next = undefined
        await zk.ensurePath(path)
        await applyOnce(zk, [fence, { op: 'setData', path, data }], { isFence: index => index === 0 })
      }
    } catch (error) {
      // The jobs do not depend on this znode, so the term goes on.
      logger.log('info', `${path} could not be written`, { reason: messageOf(error) })
    } finally {
      this.#isWriting = false
    }
  }
}
