import { NoAuthError, NoNodeError, type ReadOptions, type Stat, type ZooKeeper } from '@conclave/client'
import { parseJson } from '@conclave/core'
import { decodeRecord } from '../record-format.ts'
import { historyPathOf } from './config-history.ts'
import { originOf, type StoredVersion } from './config-version.ts'

/**
 * The znodes of a configuration at one time. The value is alone in its own znode. The parent of the history names the author
 * of the last write. One transaction writes both, so they belong together exactly if they have the same `mzxid`.
 */
export interface ConfigState {
  /** `null` without a value. Its `value` is `undefined` if the data are not JSON. */
  readonly current: StoredVersion | null
  /** The znode of the value. Without a value, it can still be the parent of other configurations. */
  readonly stat: Stat | null
  /** The last write by any `Config`. `null` if there was none, or if this client may not read the history. */
  readonly lastWrite: LastWrite | null
}

export interface LastWrite extends Omit<StoredVersion, 'value'> {
  /** The number of writes since the history was created. */
  readonly count: number
  /** Differs after a purge of the history. */
  readonly historyId: bigint
}

/** How often to read again if somebody replaces the value meanwhile. */
const MAX_READS = 3

/** Reads the state. A watch reports the next change of the value. Throws `NewerFormatError`. */
export async function readState(
  zk: ZooKeeper,
  path: string,
  { watch, level, signal }: ReadOptions,
): Promise<ConfigState> {
  for (let reads = 1; ; reads++) {
    // The server executes them in this order, so the second result is not older than the first.
    const [found, mark] = await Promise.all([
      getData(zk, path, { watch, level, signal }),
      getData(zk, historyPathOf(path), { signal }).catch(nullIfForbidden),
    ])
    const author = originOf(decodeRecord(mark?.data ?? null, historyPathOf(path)))
    const lastWrite = mark && {
      ...timesOf(mark.stat),
      ...author,
      count: mark.stat.version,
      historyId: mark.stat.czxid,
    }
    if (found === null || found.stat.dataLength === 0) {
      return { current: null, stat: found?.stat ?? null, lastWrite }
    }
    const { stat, data } = found
    const isBehind = lastWrite !== null && lastWrite.version > stat.mzxid
    if (isBehind && reads < MAX_READS) continue
    const origin = originOf(lastWrite?.version === stat.mzxid ? lastWrite : undefined)
    const value = parseJson(data)
    const text = value === undefined ? undefined : new TextDecoder().decode(data!)
    return { current: { value, text, ...timesOf(stat), ...origin }, stat, lastWrite }
  }
}

/** Like the client's `getData`, but for a missing znode it returns `null`, and a watch reports the creation. */
async function getData(
  zk: ZooKeeper,
  path: string,
  options: ReadOptions,
): Promise<{ readonly data: Buffer | null; readonly stat: Stat } | null> {
  for (;;) {
    try {
      return await zk.getData(path, options)
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error
    }
    if (options.watch === undefined || (await zk.exists(path, options)) === null) return null
  }
}

function nullIfForbidden(error: unknown): null {
  if (error instanceof NoAuthError) return null
  throw error
}

function timesOf({ mzxid, mtime }: Stat): { readonly version: bigint; readonly timeMs: number } {
  return { version: mzxid, timeMs: mtime }
}
