import type { StoreMeter } from '../store/store-meter.ts'
import type { ValueStore } from './value-store.ts'

/** Counts a node's requests to a program's own store. */
export function watchedStore(store: ValueStore, meter: StoreMeter): ValueStore {
  return {
    put: (key, bytes) => meter.watch(() => store.put(key, bytes)),
    get: key => meter.watch(() => store.get(key)),
    delete: key => meter.watch(() => store.delete(key)),
  }
}
