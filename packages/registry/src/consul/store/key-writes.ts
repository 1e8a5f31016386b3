import type { Draft, KeyVersion } from './draft.ts'
import { bytesOf } from './store-state.ts'

/** Every serving process keeps the whole store in memory. */
export const STORE_LIMITS = {
  maxKeys: 100_000,
  maxSessions: 10_000,
  maxKeyBytes: 2_048,
  /** As in Consul. */
  maxValueBytes: 512 * 1024,
  maxTotalBytes: 64 * 1024 * 1024,
  /** The record that ends a session names all its keys, and must fit into a znode. */
  maxHeldKeyBytes: 256 * 1024,
} as const

/** The condition of a put. `cas` 0 means that the key must not exist. */
export type PutCondition =
  | { readonly type: 'always' }
  | { readonly type: 'cas'; readonly index: number }
  | { readonly type: 'acquire' | 'release'; readonly session: string }

export type KeyWrite =
  | {
      readonly type: 'put'
      readonly key: string
      readonly value: Buffer
      readonly flags: string
      readonly condition: PutCondition
    }
  | { readonly type: 'delete'; readonly key: string; readonly cas?: number | undefined }
  | { readonly type: 'deleteTree'; readonly prefix: string }

export type Outcome =
  | { readonly type: 'done' }
  /** The condition does not hold. */
  | { readonly type: 'refused' }
  | { readonly type: 'unknownSession'; readonly id: string }
  | { readonly type: 'full'; readonly reason: string }

export const DONE: Outcome = { type: 'done' }
const REFUSED: Outcome = { type: 'refused' }

/** Adds the write's change to the draft, unless the write fails or changes nothing. */
export function writeKey(draft: Draft, write: KeyWrite, nowMs: number): Outcome {
  switch (write.type) {
    case 'put':
      return put(draft, write, nowMs)
    case 'delete': {
      const entry = draft.entry(write.key)
      if (entry === undefined) return DONE
      if (write.cas !== undefined && write.cas !== entry.modifyIndex) return REFUSED
      draft.apply({ type: 'delete', key: write.key, isPrefix: false })
      return DONE
    }
    case 'deleteTree':
      if (draft.entriesBelow(write.prefix).length > 0)
        draft.apply({ type: 'delete', key: write.prefix, isPrefix: true })
      return DONE
  }
}

function put(draft: Draft, write: KeyWrite & { type: 'put' }, nowMs: number): Outcome {
  const { key, value, flags, condition } = write
  const entry = draft.entry(key)
  let session = entry?.session
  let lockIndex = entry?.lockIndex ?? 0
  if (condition.type === 'cas' && condition.index !== (entry?.modifyIndex ?? 0)) return REFUSED
  if (condition.type === 'release') {
    if (session !== condition.session) return REFUSED
    session = undefined
  }
  if (condition.type === 'acquire' && session !== condition.session) {
    if (draft.state.isDelayed(key, nowMs)) return REFUSED
    const asking = draft.state.sessions.get(condition.session)
    if (asking === undefined) return { type: 'unknownSession', id: condition.session }
    if (session !== undefined) return REFUSED
    // A session that the backup lacks may hold the key. It is assumed to have the settings of the asking session.
    if (draft.restoreAgeMs < asking.ttlMs + asking.lockDelayMs) return REFUSED
    session = condition.session
    lockIndex++
    if (Buffer.byteLength(JSON.stringify([...draft.keysOf(session), key])) > STORE_LIMITS.maxHeldKeyBytes) {
      return full(`the names of the keys that a session holds may have ${STORE_LIMITS.maxHeldKeyBytes} bytes`)
    }
  }
  if (
    entry !== undefined &&
    entry.session === session &&
    entry.flags === flags &&
    entry.value.equals(value)
  ) {
    return DONE
  }
  const lack = lackOfRoom(draft, entry, bytesOf(write))
  if (lack !== undefined) return lack
  const createIndex = entry?.createIndex ?? draft.index
  draft.apply({ type: 'set', key, value, flags, session, lockIndex, createIndex })
  return DONE
}

function lackOfRoom(draft: Draft, entry: KeyVersion | undefined, bytes: number): Outcome | undefined {
  const { maxKeys, maxTotalBytes } = STORE_LIMITS
  if (entry === undefined && draft.keyCount >= maxKeys) {
    return full(`there are ${maxKeys} keys, which is the limit`)
  }
  if (draft.totalBytes - (entry === undefined ? 0 : bytesOf(entry)) + bytes > maxTotalBytes) {
    return full(`all keys and values together may have ${maxTotalBytes} bytes`)
  }
  return undefined
}

export function full(reason: string): Outcome {
  return { type: 'full', reason }
}
