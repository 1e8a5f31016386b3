import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { processName, uuid } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { PersistentNode } from '@conclave/recipes'
import { encodeProblemRecord, folderOf, type Failure, type RecordKind } from './problem-record.ts'

/** One problem record of this process. It is best effort: no failure here reaches the program. */
export class OwnRecord {
  readonly #zk: ZooKeeper
  readonly #prefix: string
  #znode: PersistentNode | undefined

  constructor(zk: ZooKeeper, serviceName: string, kind: RecordKind) {
    this.#zk = zk
    this.#prefix = childPath(folderOf(serviceName), `${kind}-`)
  }

  get isPublished(): boolean {
    return this.#znode !== undefined
  }

  /** An empty list withdraws the record. */
  publish(failures: readonly Failure[]): void {
    const [zk, znode] = [this.#zk, this.#znode]
    if (failures.length === 0) {
      this.#znode = undefined
      znode?.close().catch(() => {})
      return
    }
    // Errors during a shutdown are no outage.
    if (zk.state === 'closed' || shutdownOf(zk).hasBegun('leave')) return
    const data = encodeProblemRecord({ process: processName(), failures })
    if (znode !== undefined) {
      if (znode.data !== data) znode.setData(data).catch(() => {})
      return
    }
    const created = new PersistentNode(zk, this.#prefix + uuid(zk.platform.random), { data })
    this.#znode = created
    created.start().catch(() => {
      if (this.#znode === created) this.#znode = undefined
    })
  }
}
