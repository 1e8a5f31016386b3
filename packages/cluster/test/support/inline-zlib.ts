import { syncBuiltinESMExports } from 'node:module'
import zlib from 'node:zlib'

const POOLED = { deflateRaw: zlib.deflateRaw, inflateRaw: zlib.inflateRaw }
const INLINE = {
  deflateRaw: withCallback(zlib.deflateRawSync),
  inflateRaw: withCallback(zlib.inflateRawSync),
}

const users = new Set<Disposable>()

/**
 * Keeps zlib in this thread until the result is disposed. It usually works in other threads, where no virtual clock can wait for it.
 * The change also reaches modules that an earlier test file has loaded, which `vi.mock` does not.
 */
export function inlineZlib(): Disposable {
  const user: Disposable = {
    [Symbol.dispose]: () => void (users.delete(user) && users.size === 0 && install(POOLED)),
  }
  if (users.size === 0) install(INLINE)
  users.add(user)
  return user
}

function install(functions: object): void {
  Object.assign(zlib, functions)
  syncBuiltinESMExports()
}

function withCallback(convert) {
  return (...parameters) => {
    const callback = parameters.pop()
    callback(null, convert(...parameters))
  }
}
