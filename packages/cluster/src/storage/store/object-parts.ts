// A large value can have 512 MiB. So the processes that only pass it on, such as a hub, handle it in parts.

import { createHash } from 'node:crypto'
import type { ByteRange, ChunkedObject, ObjectStore } from './object-store.ts'

/**
 * The size of a part. It is large enough for a request to S3, and small enough that hashing it does not stall
 * the thread.
 */
export const PART_BYTES = 4 * 1024 * 1024

/** Reads one range of an object, like `getRange`. */
export type RangeReader = (range: ByteRange) => Promise<Uint8Array | undefined>

export interface ScannedObject {
  readonly bytes: number
  /** The SHA-256, in hexadecimal. */
  readonly hash: string
  /** Absent if the object has more than `PART_BYTES`. */
  readonly whole: Uint8Array | undefined
}

/** If the store lacks `getRange`, the result has all bytes from the offset on, and so may exceed the range. */
export async function getRange(
  store: ObjectStore,
  name: string,
  range: ByteRange,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  if (store.getRange !== undefined) return store.getRange(name, range, signal)
  return (await store.get(name, signal))?.subarray(range.offset)
}

/** If the store lacks `putChunks`, this buffers the whole object in memory. */
export async function putChunks(
  store: ObjectStore,
  name: string,
  object: ChunkedObject,
  signal: AbortSignal,
): Promise<void> {
  if (store.putChunks !== undefined) return store.putChunks(name, object, signal)
  const whole = Buffer.allocUnsafe(object.bytes)
  let filled = 0
  for await (const chunk of object.chunks) {
    whole.set(chunk, filled)
    filled += chunk.length
  }
  await store.put(name, whole.subarray(0, filled), signal)
}

/** Yields nothing for a missing object, and at least one part for any other. Throws if the object vanishes meanwhile. */
export async function* partsOf(read: RangeReader): AsyncGenerator<Uint8Array, void, undefined> {
  for (let offset = 0; ; offset += PART_BYTES) {
    const part = await read({ offset, bytes: PART_BYTES })
    if (part === undefined) return offset === 0 ? undefined : vanished()
    if (part.length > 0 || offset === 0) yield part
    if (part.length !== PART_BYTES) return
  }
}

/** Reads all chunks, and keeps them only if they are small. Resolves to `undefined` if there is no chunk. */
export async function scan(chunks: ChunkedObject['chunks']): Promise<ScannedObject | undefined> {
  const hash = createHash('sha256')
  const kept: Uint8Array[] = []
  let bytes: number | undefined
  for await (const chunk of chunks) {
    hash.update(chunk)
    bytes = (bytes ?? 0) + chunk.length
    if (bytes <= PART_BYTES) kept.push(chunk)
  }
  if (bytes === undefined) return undefined
  return { bytes, hash: hash.digest('hex'), whole: bytes <= PART_BYTES ? Buffer.concat(kept) : undefined }
}

/** A no-op for a missing object. */
export async function copyInParts(
  name: string,
  from: Required<Pick<ObjectStore, 'sizeOf' | 'getRange'>>,
  to: ObjectStore,
  signal: AbortSignal,
): Promise<void> {
  const bytes = await from.sizeOf(name, signal)
  if (bytes === undefined) return
  await putChunks(
    to,
    name,
    { bytes, chunks: partsOfPresent(range => from.getRange(name, range, signal)) },
    signal,
  )
}

/** Like `partsOf`, but throws for a missing object. A caller would otherwise write an empty copy. */
export function partsOfPresent(read: RangeReader): AsyncGenerator<Uint8Array, void, undefined> {
  return partsOf(async range => (await read(range)) ?? vanished())
}

function vanished(): never {
  throw new Error('an object has vanished while it was read')
}
