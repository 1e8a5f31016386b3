// Tells the code that a function for `closeOnSignal` has started from the rest of the program. The storage is first entered
// when such a function runs, so promises cost nothing extra until then.

import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter } from 'node:events'

const owners = new AsyncLocalStorage<readonly object[]>()

export function isInHookOf(owner: object): boolean {
  return owners.getStore()?.includes(owner) === true
}

/**
 * The events of open sockets and servers count as part of the hook. Calls such as `pool.end(done)` call back from those events,
 * which have the async context of the socket's creation. Promises and timers elsewhere in the program keep their own context.
 */
export function runAsHookOf<Result>(owner: object, hook: () => Result): Result {
  const enter = <T>(work: () => T): T =>
    isInHookOf(owner) ? work() : owners.run([...(owners.getStore() ?? []), owner], work)
  for (const handle of activeHandles()) {
    if (!(handle instanceof EventEmitter)) continue
    const emit = handle.emit.bind(handle) as (...event: unknown[]) => boolean
    handle.emit = (...event: unknown[]) => enter(() => emit(...event))
  }
  return enter(hook)
}

/** Node.js has no public call that returns the handles themselves. */
function activeHandles(): readonly unknown[] {
  return (process as { _getActiveHandles?(): unknown[] })['_getActiveHandles']?.() ?? []
}
