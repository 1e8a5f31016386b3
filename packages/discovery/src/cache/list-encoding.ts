import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { parseJson } from '@conclave/core'
import { encodeInstance, toInstance, type ServiceInstance } from '../service-instance.ts'

/** Limits the decompressed size, so that a decompression bomb cannot exhaust the memory. */
const MAX_LIST_BYTES = 64 << 20

/**
 * Compresses the descriptions of the instances, because they differ little. A znode of 1 MB has room for more than
 * 10,000 instances.
 */
export function encodeList(instances: readonly ServiceInstance[]): Buffer {
  return deflateRawSync(`[${instances.map(instance => encodeInstance(instance)).join()}]`)
}

/** Returns `undefined` for data of other programs. */
export function decodeList(data: Buffer | null): readonly ServiceInstance[] | undefined {
  const list = parseJson(inflate(data ?? Buffer.alloc(0)))
  if (!Array.isArray(list)) return undefined
  return list.map(toInstance).filter(instance => instance !== undefined)
}

function inflate(data: Buffer): Buffer | null {
  try {
    return inflateRawSync(data, { maxOutputLength: MAX_LIST_BYTES })
  } catch {
    return null
  }
}
