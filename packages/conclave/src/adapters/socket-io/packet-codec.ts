// A packet is JSON with binary data. A binary value becomes the string `~TYPE:BASE64`, and a text that starts with `~` gets another.
// In an array, `~` alone stands for `undefined`.

import { types } from 'node:util'

const ESCAPE = '~'

/** Throws `TypeError` for a cycle or a `BigInt`. */
export function encodePacket(packet: unknown): string {
  return JSON.stringify(packet, function (this: Readonly<Record<string, unknown>>, key, value: unknown) {
    if (typeof value === 'string') return value.startsWith(ESCAPE) ? ESCAPE + value : value
    if (value === undefined && Array.isArray(this)) return ESCAPE
    // Look at the original, because `toJSON` has already turned a `Buffer` into a plain object.
    return encodeBinary(this[key]) ?? encodeBinary(value) ?? value
  })
}

export function decodePacket(text: string): unknown {
  if (!text.includes(`"${ESCAPE}`)) return JSON.parse(text)
  return JSON.parse(text, (_, value: unknown) => {
    if (typeof value !== 'string' || !value.startsWith(ESCAPE)) return value
    if (value === ESCAPE) return undefined
    return value.startsWith(ESCAPE, 1) ? value.slice(1) : decodeBinary(value)
  })
}

function encodeBinary(value: unknown): string | undefined {
  if (typeof value !== 'object') return undefined
  if (types.isAnyArrayBuffer(value)) return `${ESCAPE}ArrayBuffer:${Buffer.from(value).toString('base64')}`
  if (!ArrayBuffer.isView(value)) return undefined
  const type = Buffer.isBuffer(value) ? 'Buffer' : Object.prototype.toString.call(value).slice(8, -1)
  return `${ESCAPE}${type}:${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')}`
}

function decodeBinary(text: string): unknown {
  const colon = text.indexOf(':')
  const [type, bytes] = [text.slice(1, colon), Buffer.from(text.slice(colon + 1), 'base64')]
  if (type === 'Buffer') return bytes
  // Copy the bytes, because a small `Buffer` shares its memory with others.
  const { buffer } = new Uint8Array(bytes)
  if (type === 'ArrayBuffer') return buffer
  const View: unknown =
    /^(?:\w+\dArray|Uint8ClampedArray|DataView)$/.test(type) && Reflect.get(globalThis, type)
  // An older Node.js may lack the sender's type.
  return typeof View === 'function' ? Reflect.construct(View, [buffer]) : bytes
}
