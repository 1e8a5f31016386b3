import { acceptFormat, ConclaveError, isRecord, parseJson } from '@conclave/core'

/** docs/reference/rules/formats.md lists the versions. */
const FORMAT = 1
const LINE_FEED = 0x0a

export interface SessionSettings {
  readonly id: string
  readonly name: string
  readonly node: string
  readonly checks: readonly string[]
  /** What the end of the session does to the keys that it holds. */
  readonly behavior: 'release' | 'delete'
  /** Nobody can acquire these keys for this time after the end. */
  readonly lockDelayMs: number
  /** As the client wrote it. Empty without a time to live. */
  readonly ttl: string
  /** 0 if the session never expires. */
  readonly ttlMs: number
}

export interface KeyContent {
  readonly key: string
  readonly value: Buffer
  /** An unsigned 64-bit integer in decimal digits. A `number` would round it. */
  readonly flags: string
  /** The holder. */
  readonly session: string | undefined
  /** How often the key was acquired. */
  readonly lockIndex: number
  readonly createIndex: number
}

export type KeyChange =
  | ({ readonly type: 'set' } & KeyContent)
  | { readonly type: 'delete'; readonly key: string; readonly isPrefix: boolean }

/** A decided write. It needs no earlier change to be understood, so the log can drop changes that have no effect left. */
export type Change =
  | KeyChange
  | { readonly type: 'open'; readonly session: SessionSettings }
  | ({ readonly type: 'end'; readonly keys: readonly string[] } & Pick<
      SessionSettings,
      'id' | 'behavior' | 'lockDelayMs'
    >)

export interface LogRecord {
  readonly change: Change
  /** The indexes of the records that the same transaction has deleted. */
  readonly drops: readonly number[]
  /**
   * The first and the last record of a transaction with several changes. Clients see the first as the index of all. Each
   * change has its own record, so that the log can drop it alone, and so that readers without transactions understand it.
   */
  readonly span?: readonly [first: number, last: number] | undefined
}

/** One line of JSON, followed by the bytes of the value. */
export function encodeRecord({ change, drops, span }: LogRecord): Buffer {
  const line = JSON.stringify({ format: FORMAT, ...change, value: undefined, drops, span })
  return Buffer.concat([Buffer.from(`${line}\n`), change.type === 'set' ? change.value : Buffer.alloc(0)])
}

export function decodeRecord(data: Buffer | null, path: string): LogRecord {
  const end = data?.indexOf(LINE_FEED) ?? -1
  const json = data === null || end === -1 ? undefined : parseJson(data.subarray(0, end))
  const fields = acceptFormat(json, FORMAT, path)
  if (data === null || !isRecord(fields) || !Array.isArray(fields['drops'])) {
    throw corruptStore(path)
  }
  const { drops, span, ...change } = fields
  const value = change['type'] === 'set' ? { value: data.subarray(end + 1) } : {}
  return {
    change: { ...change, ...value } as Change,
    drops: drops as number[],
    span: span as LogRecord['span'],
  }
}

export function corruptStore(path: string): ConclaveError {
  return new ConclaveError(`${path} is not as the key-value store has written it`, { code: 'CORRUPT_STORE' })
}
