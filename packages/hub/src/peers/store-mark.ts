import { openPlainStore, type ObjectStore, type OpenS3 } from '@conclave/cluster'
import { acceptFormat, messageOf, NewerFormatError, orAborted, parseJson } from '@conclave/core'

const REQUEST_MS = 30_000
/**
 * The time limit of the check. It is short, because a hub with data must also start while its store is down.
 */
const CHECK_MS = 2_000
/** docs/reference/rules/formats.md lists the versions. A mark of 0.5.0 has the peers as plain text. */
const MARK_FORMAT = 1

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

  /** Throws `NewerFormatError`. If the store does not answer soon, `write` makes up for this check. */
  async check(signal: AbortSignal): Promise<void> {
    await this.#exists(limit(signal, CHECK_MS)).catch(throwIfNewer)
  }

  /** Resolves to the reason why no new cluster may begin. Throws `NewerFormatError`. */
  async obstacle(signal: AbortSignal): Promise<string | undefined> {
    try {
      if (!(await this.#exists(limit(signal)))) return undefined
      return `no hub has the data of the cluster in the store; bring two disks back, start an empty hub with --restore, or delete the store's object ${this.#name} to begin anew`
    } catch (error) {
      throwIfNewer(error)
      return `the store cannot be read: ${messageOf(error)}`
    }
  }

  /** Does nothing after its first success. Throws only `NewerFormatError`: the leader reports a store that fails. */
  async write(peers: string, signal: AbortSignal): Promise<void> {
    if (this.#isWritten) return
    this.#isWritten = true
    try {
      // A newer object must not be replaced.
      await this.#exists(limit(signal))
      await this.#store.put(
        this.#name,
        Buffer.from(JSON.stringify({ format: MARK_FORMAT, peers })),
        limit(signal),
      )
    } catch (error) {
      this.#isWritten = false
      throwIfNewer(error)
    }
  }

  close(): void {
    this.#store.close()
  }

  /** Throws `NewerFormatError`. */
  async #exists(signal: AbortSignal): Promise<boolean> {
    const data = await orAborted(this.#store.get(this.#name, signal), signal)
    if (data !== undefined) acceptFormat(parseJson(data), MARK_FORMAT, `the store's object ${this.#name}`)
    return data !== undefined
  }
}

function throwIfNewer(error: unknown): void {
  if (error instanceof NewerFormatError) throw error
}

function limit(signal: AbortSignal, timeoutMs = REQUEST_MS): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)])
}
