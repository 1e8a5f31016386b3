import { UsageError } from '@conclave/core'

/**
 * Keeps large values outside the cluster, for example in an object store. So they survive the loss of all nodes. Each cluster needs
 * its own store, or its own part of a store.
 */
export interface ValueStore {
  /** Resolves when the value is durable. Can be called again with the same key and the same bytes. A key contains no slash. */
  put(key: string, bytes: Uint8Array): Promise<void>
  /** Resolves to `undefined` if there is no such value. */
  get(key: string): Promise<Uint8Array | undefined>
  /** Called when the job or the queued task is gone, by each host that has used the value. Must also succeed if there is no such value. */
  delete(key: string): Promise<void>
}

/** Throws `UsageError` if a method is missing. Without this check, only the first large value would show the mistake. */
export function checkValueStore(store: Partial<ValueStore>): void {
  for (const name of ['put', 'get', 'delete'] as const) {
    if (typeof store[name] !== 'function') throw new UsageError(`valueStore.${name} must be a function`)
  }
}
