import { types } from 'node:util'
import { isRecord, UsageError } from '@conclave/core'

// In the encoding `rich`, each JSON array is a tag followed by items, such as ["Set",1,2] or ["Array",1,2]. All other JSON
// stands for itself. So no data of a user can look like a tag.

const TYPED_ARRAYS = {
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
} as const

/** A value that JSON cannot represent. */
export interface TaggedValue {
  readonly tag: string
  readonly items: () => readonly unknown[]
}

/** Returns `undefined` for JSON's own values, and for values that no encoding carries. */
export function toTagged(value: unknown): TaggedValue | undefined {
  if (value === undefined) return { tag: 'undefined', items: () => [] }
  if (typeof value === 'bigint') return { tag: 'BigInt', items: () => [String(value)] }
  if (typeof value === 'number' && !Number.isFinite(value))
    return { tag: 'Number', items: () => [String(value)] }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
  if (types.isDate(value)) return { tag: 'Date', items: () => [value.getTime()] }
  if (types.isMap(value)) return { tag: 'Map', items: () => [...value] }
  if (types.isSet(value)) return { tag: 'Set', items: () => [...value] }
  if (types.isArrayBuffer(value))
    return { tag: 'ArrayBuffer', items: () => [Buffer.from(value).toString('base64')] }
  if (!types.isTypedArray(value) || !(value[Symbol.toStringTag] in TYPED_ARRAYS)) return undefined
  return {
    tag: Buffer.isBuffer(value) ? 'Buffer' : value[Symbol.toStringTag],
    items: () => [Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')],
  }
}

/** Restores the values in parsed JSON. Reuses its objects. */
export function fromTagged(json: unknown): unknown {
  if (isRecord(json)) {
    for (const key of Object.keys(json)) (json as Record<string, unknown>)[key] = fromTagged(json[key])
    return json
  }
  if (!Array.isArray(json)) return json
  const tag = String(json[0])
  const items = json.slice(1).map(fromTagged)
  switch (tag) {
    case 'Array':
      return items
    case 'undefined':
      return undefined
    case 'BigInt':
      return BigInt(items[0] as string)
    case 'Number':
      return Number(items[0])
    case 'Date':
      return new Date(items[0] as number)
    case 'Map':
      return new Map(items as [unknown, unknown][])
    case 'Set':
      return new Set(items)
    default:
      return bytesOf(tag, items[0] as string)
  }
}

function bytesOf(tag: string, base64: string): unknown {
  if (tag !== 'Buffer' && tag !== 'ArrayBuffer' && !Object.hasOwn(TYPED_ARRAYS, tag)) {
    throw new UsageError(`a value has the type '${tag}', which this version does not know; upgrade Conclave`)
  }
  const bytes = Buffer.from(base64, 'base64')
  if (tag === 'Buffer') return bytes
  // A small `Buffer` shares its memory with others, so copy it.
  const { buffer } = new Uint8Array(bytes)
  return tag === 'ArrayBuffer' ? buffer : new TYPED_ARRAYS[tag as keyof typeof TYPED_ARRAYS](buffer)
}

/**
 * Converts a result or an input of the encoding `rich` for output as JSON. A map becomes a list of pairs, a set becomes a list,
 * and bytes become Base64. Dates, big integers, `NaN` and infinities become strings.
 */
export function toPlainData(value: unknown): unknown {
  if (value === undefined) return undefined
  if (types.isDate(value)) return value.toJSON()
  if (Array.isArray(value)) return value.map(toPlainData)
  const tagged = toTagged(value)
  if (tagged?.tag === 'Map' || tagged?.tag === 'Set') return tagged.items().map(toPlainData)
  if (tagged !== undefined) return tagged.items()[0]
  if (!isRecord(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, toPlainData(field)]))
}
