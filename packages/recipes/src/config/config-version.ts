import { isRecord } from '@conclave/core'

/** A value of a configuration, with its origin. */
export interface ConfigVersion<T = unknown> {
  readonly value: T
  /** The zxid of the write that stored the value. ZooKeeper's own tools show it as `mZxid`. */
  readonly version: bigint
  /** The author of the value. `undefined` for a program that does not use `Config`. */
  readonly author: string | undefined
  /** When the value was stored, by the server's clock, in milliseconds since the Unix epoch. */
  readonly timeMs: number
}

/** A version as the znodes describe it. Its `value` is not validated. */
export interface StoredVersion extends ConfigVersion {
  /** Identifies the write. A writer that has lost a reply searches for this id. */
  readonly writeId: string | undefined
  /** The JSON of the value, as its author has written it. */
  readonly text?: string | undefined
}

/** Converts a version for JSON. */
export function versionToJson({
  version,
  timeMs,
  text: _text,
  ...rest
}: ConfigVersion & Partial<StoredVersion>): object {
  return { version: `0x${version.toString(16)}`, time: new Date(timeMs).toISOString(), ...rest }
}

/** Reads a version from JSON. Returns `undefined` if somebody else has written the JSON. */
export function versionFromJson(json: unknown): StoredVersion | undefined {
  if (!isRecord(json)) return undefined
  const { value, version, time } = json
  const timeMs = Date.parse(String(time))
  if (typeof version !== 'string' || !/^0x[\da-f]{1,16}$/.test(version) || Number.isNaN(timeMs))
    return undefined
  return { value, version: BigInt(version), timeMs, ...originOf(json) }
}

/** Reads the author and the write id from JSON. */
export function originOf(json: unknown): Pick<StoredVersion, 'author' | 'writeId'> {
  const { author, writeId } = isRecord(json) ? json : {}
  return {
    author: typeof author === 'string' ? author : undefined,
    writeId: typeof writeId === 'string' ? writeId : undefined,
  }
}
