import { openPlainStore, type ObjectStore, type OpenS3 } from '@conclave/cluster'
import { messageOf } from '@conclave/core'

const REQUEST_MS = 30_000

/** An object in the store, which tells three lost disks from a first start. */
export class StoreMark {
  readonly #store: ObjectStore
  readonly #name: string
  #isWritten = false

  /** Throws `UsageError`. */
  constructor(url: string, cluster: string, openS3: OpenS3) {
    this.#store = openPlainStore(url, openS3)
    this.#name = `hubs/${cluster.replace(/[^\w-]+/g, '_')}`
  }

  /** Resolves to the reason why no new cluster may begin. */
  async obstacle(signal: AbortSignal): Promise<string | undefined> {
    try {
      if ((await this.#store.get(this.#name, limit(signal))) === undefined) return undefined
      return `no hub has the data of the cluster in the store; bring two disks back, start an empty hub with --restore, or delete the store's object ${this.#name} to begin anew`
    } catch (error) {
      return `the store cannot be read: ${messageOf(error)}`
    }
  }

  /** Does nothing after its first success. The leader reports a store that fails. */
  async write(peers: string, signal: AbortSignal): Promise<void> {
    if (this.#isWritten) return
    const written = this.#store.put(this.#name, Buffer.from(`${peers}\n`), limit(signal))
    this.#isWritten = true
    await written.catch(() => (this.#isWritten = false))
  }

  close(): void {
    this.#store.close()
  }
}

function limit(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(REQUEST_MS)])
}
