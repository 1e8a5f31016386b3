import { MemoryGauge, type Logger, type Platform, Turns } from '@conclave/core'
import { answerFourLetterWord } from './admin/four-letter-words.ts'
import type { ServerFacts } from './admin/server-facts.ts'
import { ServerStats } from './admin/server-stats.ts'
import { SyncWatch } from './admin/sync-watch.ts'
import type { AuditLog } from './audit/audit-log.ts'
import { maxTransactionBytes } from './limits.ts'
import { MemoryWatch } from './memory-watch.ts'
import { GroupCommit } from './pipeline/group-commit.ts'
import { RequestPipeline } from './pipeline/request-pipeline.ts'
import { DEFAULT_RATIONING } from './rationing.ts'
import type { ServerSettings } from './server-options.ts'
import { Snapshots } from './snapshots.ts'
import type { ServerState } from './server-state.ts'
import { SessionCredentials } from './state/session-credentials.ts'
import type { DataFolder } from './storage/data-folder.ts'
import { InlineSync } from './storage/inline-sync.ts'
import { LogThread } from './storage/log-thread/log-thread.ts'
import { filledBytesOf } from './storage/next-log.ts'
import { recover, syncRecovered } from './storage/recovery.ts'
import { openSessionSecret } from './storage/session-secret.ts'
import { writeSnapshot } from './storage/snapshot-writer.ts'
import { TxnLog } from './storage/txn-log.ts'

/** A server without its ports: everything from the request to the disk. */
export interface ServerCore {
  readonly state: ServerState
  readonly log: TxnLog
  readonly commit: GroupCommit
  readonly snapshots: Snapshots
  readonly pipeline: RequestPipeline
  readonly memory: MemoryWatch
  readonly memoryGauge: MemoryGauge
  readonly facts: ServerFacts
}

/** What the core needs from the server. */
export interface CoreOwner {
  onSessionsConnected(count: number): void
  /** The log has failed. Requests that wait for it never get a reply. */
  onFailure(error: unknown): void
  /** Throws if the server has lost its folder. */
  checkOwner?(): void
  /** The port, or 0 if there is none. For TLS, -1 means none. */
  clientPort(): number
  securePort(): number
}

/**
 * Recovers the state from a data folder, and connects the stages. The process must hold the folder's lock. If
 * `isWritable` is false, transactions are refused until `acceptWrites`.
 */
export async function openCore(
  folder: DataFolder,
  settings: ServerSettings,
  {
    platform,
    logger,
    owner,
    auditLog,
    isWritable,
  }: {
    platform: Platform
    logger: Logger
    owner: CoreOwner
    auditLog: AuditLog | undefined
    isWritable: boolean
  },
): Promise<ServerCore> {
  const { state, replayedCount, isNew } = await recover(folder, settings.expiryStepMs, logger)
  // If the disk refuses writes, the server has only read what was synced before.
  if (isWritable && !isNew) await syncRecovered(folder)
  state.sessions.touchAll(platform.clock.nowMs())
  // Apache's server refuses logs without an initial snapshot, even an empty one.
  if (isNew)
    await writeSnapshot(folder, state, { form: settings.snapshotCompression, isDurable: async () => {} })
  const { apachePasswords } = settings
  if (apachePasswords) logger.log('warn', 'everybody can calculate the session passwords')
  // After a disk failure, the current generation stays valid.
  const secret = await openSessionSecret(folder, platform.random, apachePasswords && isWritable)
  const log = new TxnLog(folder, {
    random: platform.random,
    preallocatedBytes: settings.preAllocBytes,
    filledBytes: filledBytesOf(settings.preAllocBytes),
    startThread: () => LogThread.start(logger),
    checkOwner: () => owner.checkOwner?.(),
    inline: new InlineSync({
      clock: platform.clock,
      isQuiet: (): boolean => pipeline.takeIsQuiet(),
      onStalled: () => pipeline.spareOverdueSessions(),
    }),
  })
  const stats = new ServerStats()
  const syncWatch = new SyncWatch(stats, { clock: platform.clock, logger }, settings.slowSyncMs)
  const commit: GroupCommit = new GroupCommit(
    log,
    {
      onWriting: recordCount => syncWatch.begin(recordCount),
      onDurable() {
        syncWatch.end()
        pipeline.onDurable()
      },
      onFailure: error => owner.onFailure(error),
    },
    { logger, maxTransactionBytes: maxTransactionBytes(settings.maxFrameBytes) },
  )
  const snapshots = new Snapshots(folder, state, commit, {
    every: settings.snapCount,
    maxLogBytes: settings.snapLogBytes,
    isEarly: settings.hasEarlySnapshots,
    keep: settings.snapRetainCount,
    form: settings.snapshotCompression,
    since: replayedCount,
    logger,
    clock: platform.clock,
    time: stats.snapshotTime,
  })
  // Only the user of the data folder can connect to the socket, and may know everything about the server.
  const openWords = settings.fourLetterWords ?? (settings.socket ? ['*'] : undefined)
  const memoryGauge = new MemoryGauge(() => memory.onCollected())
  const { rationing = DEFAULT_RATIONING } = settings
  const memory = new MemoryWatch(state.tree, rationing.memoryShares, {
    gauge: memoryGauge,
    onFill: rationing.onMemoryFill,
    clock: platform.clock,
    logger,
  })
  const pipeline: RequestPipeline = new RequestPipeline(
    state,
    commit,
    { clock: platform.clock, random: platform.random, logger },
    {
      ...settings,
      isWritable,
      memory,
      rationing,
      stats,
      auditLog,
      credentials: new SessionCredentials(secret, platform.random, apachePasswords),
      answerFourLetterWord: (word, argument) => answerFourLetterWord(word, argument, facts, openWords),
      onTransaction: () => snapshots.onTransaction(),
      onSessionsConnected: count => owner.onSessionsConnected(count),
    },
  )
  const facts: ServerFacts = {
    state,
    stats,
    clients: pipeline.clients,
    folder,
    clock: platform.clock,
    startedMs: platform.clock.nowMs(),
    turns: new Turns(),
    settings,
    clientPort: () => owner.clientPort(),
    securePort: () => owner.securePort(),
    outstanding: () => pipeline.waitingCount,
    connectedSessions: () => pipeline.attachedCount,
    authFailedCount: () => pipeline.authentication.failedCount,
    isReadOnly: () => !pipeline.isWritable,
  }
  return { state, log, commit, snapshots, pipeline, memory, memoryGauge, facts }
}

/** Waits for pending writes and sends their replies. Then closes the connections and the log. */
export async function closeCore({
  commit,
  pipeline,
  snapshots,
  log,
  memoryGauge,
}: ServerCore): Promise<void> {
  memoryGauge.close()
  await commit.drain()
  pipeline.stop()
  await commit.drain()
  await snapshots.end()
  // After a failure, the log is complete up to the last durable batch.
  await (commit.failed ? log.abandon().catch(() => {}) : log.close())
}
