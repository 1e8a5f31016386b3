import { UsageError, type Disk, type Logger } from '@conclave/core'
import { DIGEST_VERSION, OpCode, type ZxidDigest } from '@conclave/protocol'
import { ServerState } from '../server-state.ts'
import type { DataFolder, ZxidFile } from './data-folder.ts'
import { isOurLog, readLog } from './log-reader.ts'
import { readSnapshot } from './snapshot-reader.ts'
import { SMALL_WINDOW_BYTES, WINDOW_BYTES } from './snapshot-window.ts'
import { CorruptDataError } from './storage-errors.ts'
import type { TxnRecord } from './txn-record.ts'

/** The state of a data folder. */
export interface Recovered {
  readonly state: ServerState
  /** Number of transactions that were replayed after the snapshot. */
  readonly replayedCount: number
  /** Whether the folder was empty. */
  readonly isNew: boolean
}

/**
 * Reads the newest complete snapshot and replays the transactions after it. The last log may end with an
 * incomplete record if the server died. It is cut off there, because nothing after it was acknowledged. Any
 * other damage throws `CorruptDataError`: it is better not to start than to lose data silently.
 */
export async function recover(folder: DataFolder, expiryStepMs: number, logger: Logger): Promise<Recovered> {
  const logs = await folder.logs()
  const snapshots = await folder.snapshots()
  const snapshot = await newestSnapshot(folder, snapshots, expiryStepMs, logger, Infinity)
  const isNew = snapshot === undefined && logs.length === 0
  const { state, digest } = snapshot ?? { state: new ServerState(expiryStepMs), digest: undefined }
  const firstLog = logs[0]
  if (snapshot === undefined && firstLog !== undefined && firstLog.zxid > 1) {
    throw new CorruptDataError(firstLog.path, 0, 'the snapshot before this log is missing')
  }
  const replayedCount = await replay(folder, logs, state, logger, { upTo: Infinity, digest })
  if (!state.tree.digest.isKnown) state.tree.countDigest()
  state.removeOrphans()
  return { state, replayedCount, isNew }
}

/**
 * Returns the state right after a transaction, from the logs and the newest snapshot that contains nothing
 * later. Changes no file, so it works while a server uses the folder. Throws `UsageError` if the transaction
 * is not in the logs, or no longer.
 */
export async function recoverAt(
  folder: DataFolder,
  zxid: number,
  expiryStepMs: number,
  logger: Logger,
): Promise<ServerState> {
  // List the logs before the snapshots, which take longer to read. Logs that a purge renames meanwhile can
  // still be read.
  const logs = await folder.logs()
  const snapshot = await newestSnapshot(folder, await folder.snapshots(), expiryStepMs, logger, zxid)
  if (snapshot !== undefined) {
    await replay(folder, logs, snapshot.state, logger, { upTo: zxid, digest: undefined })
    if (snapshot.state.lastZxid === zxid) return snapshot.state
  }
  throw new UsageError(`the logs of ${folder.path} do not contain zxid 0x${zxid.toString(16)}`)
}

/**
 * Returns the newest complete snapshot that contains nothing later than `upTo`. At a start (`Infinity`) the
 * digest is taken from the snapshot's own record: calculating it for a million znodes takes longer than the
 * rest of the reading.
 */
async function newestSnapshot(
  folder: DataFolder,
  snapshots: readonly ZxidFile[],
  expiryStepMs: number,
  logger: Logger,
  upTo: number,
): Promise<{ state: ServerState; digest: ZxidDigest | undefined } | undefined> {
  let failure: unknown
  for (const file of snapshots.toReversed()) {
    const state = new ServerState(expiryStepMs)
    try {
      if (file.zxid > upTo) continue
      const options =
        upTo === Infinity
          ? { windowBytes: WINDOW_BYTES, countsDigest: false }
          : { windowBytes: SMALL_WINDOW_BYTES, countsDigest: true }
      const { lastZxid, digest } = await readSnapshot(folder.disk, file, state, options)
      if (lastZxid <= upTo) return { state, digest }
    } catch (error) {
      if (!(error instanceof CorruptDataError)) throw error
      logger.log('warn', 'damaged snapshot skipped', { file: file.path, error })
      failure = error
    }
  }
  if (failure !== undefined) throw failure
  return undefined
}

async function replay(
  folder: DataFolder,
  logs: readonly ZxidFile[],
  state: ServerState,
  logger: Logger,
  { upTo, digest }: { readonly upTo: number; readonly digest: ZxidDigest | undefined },
): Promise<number> {
  takeDigest(state, digest)
  const snapshotZxid = state.lastZxid
  const first = await firstNeeded(folder.disk, logs, snapshotZxid)
  let replayedCount = 0
  let previous = snapshotZxid
  for (const [i, file] of logs.entries()) {
    if (i < first) continue
    const isApaches = !(await isOurLog(folder.disk, file))
    const apply = (record: TxnRecord, offset: number): void => {
      const { zxid } = record.header
      if (zxid > upTo) return
      checkNoHole(file, offset, previous, record)
      // Apache's server applies a transaction before it updates the digest, and writes snapshots in another thread. So the
      // snapshot can contain one transaction more than its digest covers.
      const isDigestInDoubt = isApaches && previous === digest?.zxid
      previous = zxid
      if (isDigestInDoubt) state.tree.digest.forget()
      state.apply(record.header, record.txn)
      if (isDigestInDoubt) state.tree.countDigest()
      replayedCount++
      if (!state.tree.digest.isKnown) return takeDigest(state, digest)
      if (!hasDigest(state, record)) {
        logger.log('debug', 'tree digest differs from the log', { zxid, file: file.path, offset })
      }
    }
    // Only the owner of the folder may cut off the end of the last log. For others, a server may still be
    // writing it.
    const isLast = i === logs.length - 1 && upTo === Infinity
    const end = await readLog(folder.disk, file, apply, { isLast, after: snapshotZxid })
    if (isLast && (end.torn || end.endOffset === 0)) await cut(folder, file, end.endOffset, logger)
  }
  return replayedCount
}

/** Returns the index of the first log that can contain transactions after the zxid `after`. */
async function firstNeeded(disk: Disk, logs: readonly ZxidFile[], after: number): Promise<number> {
  const index = logs.findLastIndex(({ zxid }) => zxid <= after + 1)
  const log = logs[index]
  if (log === undefined || index === 0 || log.zxid <= after) return Math.max(0, index)
  // The log begins right after `after`. Apache's servers log an unreadable request with the zxid of the
  // previous transaction. So in their logs, the transaction itself can be the last one of the previous log.
  return (await isOurLog(disk, log)) ? index : index - 1
}

/**
 * Takes the digest from the snapshot once the state has reached the transaction to which the digest belongs.
 * 0 means none.
 */
function takeDigest({ tree, lastZxid }: ServerState, digest: ZxidDigest | undefined): void {
  if (tree.digest.isKnown || digest === undefined || digest.version !== DIGEST_VERSION) return
  if (digest.zxid === 0 || digest.zxid !== lastZxid) return
  tree.digest.set(digest.digest)
}

/**
 * Makes the recovered transactions durable before clients see them: a killed process may have written them
 * without a sync.
 */
export async function syncRecovered(folder: DataFolder): Promise<void> {
  const log = (await folder.logs()).at(-1)
  if (log !== undefined) {
    const handle = await folder.disk.open(log.path, 'existing')
    try {
      await handle.sync()
    } finally {
      await handle.close()
    }
  }
  await folder.sync()
}

/** Zxids increase by one, except when a new leader of an ensemble begins the next epoch. */
function checkNoHole(file: ZxidFile, offset: number, before: number, record: TxnRecord): void {
  const { zxid, type } = record.header
  const epoch = Math.floor(zxid / 0x1_0000_0000)
  if (zxid === before + 1 || epoch > Math.floor(before / 0x1_0000_0000)) return
  // Apache's servers log an unreadable request with the zxid of the previous transaction.
  if (zxid === before && type === OpCode.error) return
  throw new CorruptDataError(
    file.path,
    offset,
    `zxid 0x${zxid.toString(16)} follows 0x${before.toString(16)}: transactions are missing`,
  )
}

/** Whether the tree's digest matches the log, or the log has none. */
function hasDigest({ tree }: ServerState, { digest }: TxnRecord): boolean {
  return digest === undefined || (digest.high === tree.digest.high && digest.low === tree.digest.low)
}

/** Cuts the log after its last complete record, so that Apache ZooKeeper can read it, too. */
async function cut(folder: DataFolder, file: ZxidFile, offset: number, logger: Logger): Promise<void> {
  logger.log('warn', 'incomplete end of the log removed', { file: file.path, offset })
  if (offset === 0) return folder.disk.remove(file.path)
  const handle = await folder.disk.open(file.path, 'existing')
  try {
    await handle.truncate(offset)
    await handle.sync()
  } finally {
    await handle.close()
  }
}
