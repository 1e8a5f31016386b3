import type { ZooKeeper } from '@conclave/client'
import { baseName, parentPath } from '@conclave/protocol'
import { WatchedInstances } from './cache/watched-instances.ts'

/** Follows whether another instance of a service is listed as ready. An instance that is not ready asks this before it lists itself. */
export class ReadyPeers {
  /** Resolves when `exist` is known. Never rejects. */
  readonly known: Promise<void>
  readonly #instances: WatchedInstances
  readonly #ids = new Set<string>()
  #isKnown = false

  /**
   * Starts to read once `marked` resolves, when the own znode shows its fallback mark. Two instances that fail together
   * could otherwise each see the other as ready, and both leave.
   */
  constructor(zk: ZooKeeper, ownPath: string, marked: Promise<unknown>, onChange: () => void) {
    this.#instances = new WatchedInstances(zk, parentPath(ownPath))
    this.known = marked
      .then(() =>
        this.#instances.start((id, instance) => {
          const before = this.exist
          if (instance?.status === 'up' && !instance.isFallback && id !== baseName(ownPath)) this.#ids.add(id)
          else this.#ids.delete(id)
          if (this.exist !== before) onChange()
        }, {}),
      )
      // An instance that may not read the list stays listed.
      .catch(() => {})
      .then(() => {
        this.#isKnown = true
        onChange()
      })
  }

  /** `undefined` until the list has been read. */
  get exist(): boolean | undefined {
    return this.#isKnown ? this.#ids.size > 0 : undefined
  }

  close(): void {
    void this.#instances.close()
  }
}
