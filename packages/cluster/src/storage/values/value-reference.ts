import type { Endpoint } from '@conclave/core'

/** Larger values go to a store, or to the disks of the nodes. The servers keep only a reference. */
export const MAX_INLINE_BYTES = 256 * 1024

/** Identifies a value within its job. */
export interface ValueKey {
  /** The SHA-256 of the JSON text, in hexadecimal. */
  readonly hash: string
  readonly bytes: number
}

/** A node that had the value when it was stored. */
export interface ValueHolder extends Endpoint {
  readonly nodeId: string
}

/** What the servers keep in place of a large value. */
export interface ValueReference extends ValueKey {
  /** Empty if the value is in the cluster's store, or in a `ValueStore`. */
  readonly places: readonly ValueHolder[]
  /** Only for a value of a queue. See `QUEUED_PREFIX`. */
  readonly owner?: string | undefined
}

/** The leading space marks a reference: `JSON.stringify` never begins with one, so no value looks like this. */
export function encodeReference(reference: ValueReference): string {
  return ` ${JSON.stringify(reference)}`
}

export function decodeReference(text: string): ValueReference {
  return JSON.parse(text) as ValueReference
}

/** Whether the text is a reference, and not the value itself. */
export function isReference(text: string): boolean {
  return text.startsWith(' ')
}

/** Whether the text is too large for the servers. */
export function isLarge(text: string): boolean {
  // A UTF-16 code unit takes at most 3 bytes in UTF-8.
  return text.length * 3 > MAX_INLINE_BYTES && Buffer.byteLength(text) > MAX_INLINE_BYTES
}
