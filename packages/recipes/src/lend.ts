import { isDeepStrictEqual } from 'node:util'

const copies = new WeakMap<object, unknown>()

/**
 * Returns a copy that a user may modify. The copy stays the same object until somebody modifies it, so users can compare
 * values by identity. Instances of other classes than `Buffer`, `Uint8Array`, `Date`, `Map` and `Set` are shared.
 *
 * @internal
 */
export function lend<T>(original: T): T {
  if (typeof original !== 'object' || original === null) return original
  if (!isDeepStrictEqual(copies.get(original), original)) copies.set(original, copyOf(original))
  return copies.get(original) as T
}

/** Unlike `structuredClone`, this keeps the classes of values, and takes functions. */
export function copyOf(value: unknown, seen: Map<object, object> = new Map()): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (seen.has(value)) return seen.get(value)
  if (Buffer.isBuffer(value)) return Buffer.from(value)
  const prototype = Object.getPrototypeOf(value) as object | null
  if (prototype === Uint8Array.prototype) return (value as Uint8Array).slice()
  if (prototype === Date.prototype) return new Date(value as Date)
  if (prototype === Set.prototype) return new Set(value as Set<unknown>)
  if (prototype === Map.prototype) return new Map(value as Map<unknown, unknown>)
  if (prototype !== Object.prototype && prototype !== Array.prototype) return value
  const copy = Array.isArray(value) ? [...(value as unknown[])] : { ...value }
  seen.set(value, copy)
  for (const [key, each] of Object.entries(copy)) Reflect.set(copy, key, copyOf(each, seen))
  return copy
}
