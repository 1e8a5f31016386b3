// Tells the code that a function for `closeOnSignal` has started from the rest of the program. The storage is first entered
// when such a function runs, so promises cost nothing extra until then.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Server } from 'node:net'

const owners = new AsyncLocalStorage<readonly object[]>()

export function isInHookOf(owner: object): boolean {
  return owners.getStore()?.includes(owner) === true
}

/** The callback of `server.close` counts as part of the hook, although it has the async context of the server's last connection. */
export function runAsHookOf<Result>(
  owner: object,
  busyServers: Iterable<Server>,
  hook: () => Result,
): Result {
  const withOwner = (): readonly object[] => [...(owners.getStore() ?? []), owner]
  for (const server of busyServers) server.prependOnceListener('close', () => owners.enterWith(withOwner()))
  return owners.run(withOwner(), hook)
}
