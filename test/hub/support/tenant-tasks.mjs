import { AsyncLocalStorage } from 'node:async_hooks'

const tenants = new AsyncLocalStorage()

/** Returns the tenant that other code has left behind. */
export function enter(tenant) {
  const before = tenants.getStore() ?? null
  tenants.enterWith(tenant)
  return before
}
