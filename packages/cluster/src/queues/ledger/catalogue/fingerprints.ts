// Shelves store these numbers, so the functions must never change.

import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { KindEntry, QueueEntry } from './catalogue.ts'

/** A short hash of a key. Collisions are rare, but possible. */
export type Fingerprint = number & { readonly kind: 'fingerprint' }

export const FINGERPRINT_BYTES = 5
/** Tasks with neighbouring ids mostly share a few shelves. */
export const IDS_PER_RANGE = 1_024

/** The keys by which somebody can name a task. */
export type NameType = 'ownId' | 'dedupKey'

export type Names = { readonly [Type in NameType]?: string | undefined }

export function orderFingerprint(queue: QueueEntry, orderKey: string): Fingerprint {
  return hash(queue.name, orderKey, 1)
}

/** Identifies a key queue by its kind and `key`. The empty string stands for the tasks without a key. */
export function keyFingerprint(kind: KindEntry, key = ''): Fingerprint {
  return hash('', key, 4 + kind.number)
}

export function nameFingerprint(queue: QueueEntry, type: NameType, name: string): Fingerprint {
  return hash(queue.name, name, type === 'ownId' ? 2 : 3)
}

export function nameFingerprintsOf(queue: QueueEntry, names: Names): Fingerprint[] {
  return (['ownId', 'dedupKey'] as const).flatMap(type =>
    names[type] === undefined ? [] : nameFingerprint(queue, type, names[type]),
  )
}

export function rangeFingerprint(id: TaskId): Fingerprint {
  return Math.floor(id / IDS_PER_RANGE) as Fingerprint
}

function hash(scope: string, text: string, seed: number): Fingerprint {
  let low = Math.imul(seed, 0x9e3779b1) ^ scope.length
  let high = Math.imul(seed, 0x7feb352d) ^ text.length
  for (let at = 0; at < scope.length + text.length; at++) {
    const code = at < scope.length ? scope.charCodeAt(at) : text.charCodeAt(at - scope.length)
    low = Math.imul(low ^ code, 0x85ebca6b)
    low ^= low >>> 15
    high = Math.imul(high + code, 0xc2b2ae35)
    high ^= high >>> 13
  }
  return ((Math.imul(high, 0x27d4eb2f) >>> 24) * 2 ** 32 + (low >>> 0)) as Fingerprint
}
