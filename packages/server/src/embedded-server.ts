import { resolve } from 'node:path'
import {
  adaptLogger,
  deferred,
  formatEndpoint,
  Lifecycle,
  limitLogger,
  nodePlatform,
  onNextTurn,
  ownIdentity,
  UsageError,
  type Connection,
  type Endpoint,
  type Logger,
  type Platform,
  type Timer,
} from '@conclave/core'
import { removeAddressFile, SOCKET_FILE, writeAddressFile } from './address-file.ts'
import { readTreeAt, type PastTree } from './past-tree.ts'
import { AuditLog } from './audit/audit-log.ts'
import { ClientConnection } from './net/client-connection.ts'
import { closeCore, openCore, type CoreOwner, type ServerCore } from './server-core.ts'
import { ServerPorts } from './server-ports.ts'
import { resolveOptions, type ServerOptions, type ServerSettings } from './server-options.ts'
import { DataFolder } from './storage/data-folder.ts'
import { checkFolderFormat, recordFolderFormat } from './storage/folder-format.ts'
import { fencedDisk, LockFile } from './storage/lock-file.ts'

/** Maximum number of unused znodes that are removed at a time. (Apache's `znode.container.maxPerMinute`) */
const MAX_REMOVED_PER_CHECK = 10_000

/**
 * A standalone ZooKeeper server on a data folder, inside this process.
 *
 * ```ts
 * const server = await EmbeddedServer.start({ dataDir: './data', port: 0 })
 * console.log(server.connectString)
 * await server.close()
 * ```
 */
export class EmbeddedServer {
  /**
   * Resolves when the server has stopped, after `close` or by itself. Rejects if the data folder can no
   * longer be read, or if somebody has removed the server's lock file.
   */
  readonly closed: Promise<void>
  readonly #lifecycle = new Lifecycle('the server')
  readonly #ended = deferred()
  readonly #settings: ServerSettings
  readonly #platform: Platform
  readonly #folder: DataFolder
  readonly #logger: Logger
  readonly #auditLog: AuditLog | undefined
  readonly #timers = new Set<Timer>()
  readonly #ports: ServerPorts
  #lock: LockFile | undefined
  #core: ServerCore | undefined
  #idleTimer: Timer | undefined
  /** Settles when the state was read again after the log has failed. */
  #recovering: Promise<void> | undefined
  /** Settles when the restored tree is in place. */
  #restoring: Promise<unknown> | undefined

  private constructor(options: ServerOptions) {
    this.#settings = resolveOptions(options)
    this.#platform = { ...nodePlatform, ...options.platform }
    const disk = fencedDisk(this.#platform.disk, () => this.#checkOwner())
    this.#folder = new DataFolder(disk, this.#settings.dataDir, options.dataLogDir)
    this.#logger = limitLogger(adaptLogger(options.logger), this.#platform.clock)
    this.#auditLog =
      options.audit === undefined ? undefined : new AuditLog(options.audit, this.#logger, options.superDigest)
    // The lock on the folder guarantees that no other server listens on the socket.
    const socketPath = this.#settings.socket ? resolve(this.#folder.path, SOCKET_FILE) : undefined
    const { network } = this.#platform
    this.#ports = new ServerPorts(this.#settings, socketPath, { network, logger: this.#logger })
    this.closed = this.#ended.promise
    this.closed.catch(() => {})
  }

  /**
   * Reads the data folder, and resolves when clients are served. Rejects with `DataFolderError`,
   * `DataFolderLockedError`, `CorruptDataError`, `NewerFormatError`, `ListenError` or `UsageError`. Then it leaves no open ports,
   * files or locks behind.
   */
  static async start(options: ServerOptions): Promise<EmbeddedServer> {
    const server = new EmbeddedServer(options)
    await checkFolderFormat(server.#platform.disk, server.#folder.path)
    await server.#folder.prepare()
    server.#lock = await LockFile.acquire(server.#platform, server.#folder.path, options.dataLogDir)
    try {
      // The previous owner may have moved the data into an ensemble since the first look.
      await server.#folder.prepare()
      await server.#folder.removeUnfinished()
      await server.#serve()
    } catch (error) {
      await server.#ports.close()
      await server.#lock.release()
      throw error
    }
    return server
  }

  async #serve(): Promise<void> {
    const { pipeline, state } = await this.#open(true)
    await recordFolderFormat(this.#platform.disk, this.#folder.path)
    await this.#ports.open({
      onConnection: connection => this.#accept(connection),
      facts: () => this.#core?.facts,
      actions: {
        takeSnapshot: () => {
          const core = this.#writableCore()
          core.pipeline.holdStores()
          return core.snapshots.takeExact()
        },
        restore: snapshot => this.#restore(snapshot),
      },
    })
    this.#lifecycle.start()
    const isSecure = this.#ports.plainEndpoint === undefined ? { isSecure: true as const } : {}
    const access = this.#settings.requiredSchemes === undefined ? {} : { needsAuthentication: true as const }
    const idle = this.#settings.idleExitMs === undefined ? {} : { endsWhenIdle: true as const }
    const address = {
      ...ownIdentity(),
      lockId: this.#lock!.id,
      ...this.endpoint,
      ...isSecure,
      ...access,
      ...idle,
    }
    await writeAddressFile(this.#platform.disk, this.#folder.path, address)
    this.#lock!.onLost(() => this.#stopIfLockIsLost())
    this.#expireInTime()
    this.#every(this.#settings.containerCheckIntervalMs, () => {
      this.#core?.pipeline.removeUnused(MAX_REMOVED_PER_CHECK)
    })
    this.#onSessionsConnected(pipeline.attachedCount)
    const { path: dataDir } = this.#folder
    this.#auditLog?.serverStarted()
    this.#logger.log('info', 'serving', { ...this.endpoint, dataDir, zxid: state.lastZxid })
  }

  async #open(isWritable: boolean): Promise<ServerCore> {
    const owner: CoreOwner = {
      onSessionsConnected: count => this.#onSessionsConnected(count),
      onFailure: error => {
        this.#recovering = this.#onDiskFailure(error)
      },
      checkOwner: () => this.#checkOwner(),
      clientPort: () => this.#ports.plainEndpoint?.port ?? 0,
      securePort: () => this.secureEndpoint?.port ?? -1,
    }
    const auditLog = this.#auditLog
    const shell = { platform: this.#platform, logger: this.#logger, owner, auditLog, isWritable }
    this.#core = await openCore(this.#folder, this.#settings, shell)
    return this.#core
  }

  #accept(connection: Connection): void {
    const pipeline = this.#core?.pipeline
    if (pipeline === undefined) return connection.destroy()
    pipeline.add(new ClientConnection(connection, pipeline, this.#platform.clock.wallMs()))
  }

  /** The address of the plain port, or of the port with TLS if there is no other. */
  get endpoint(): Endpoint {
    return this.#ports.endpoint
  }

  /** The address of the port with TLS, if there is one. */
  get secureEndpoint(): Endpoint | undefined {
    return this.#ports.secureEndpoint
  }

  /** The address of the admin pages, if they are served. */
  get adminEndpoint(): Endpoint | undefined {
    return this.#ports.adminEndpoint
  }

  /** The address of the separate port for metrics, if there is one. */
  get metricsEndpoint(): Endpoint | undefined {
    return this.#ports.metricsEndpoint
  }

  /** What the server lacks to accept all writes. */
  get shortage(): 'disk' | 'memory' | undefined {
    if (this.#core?.pipeline.isWritable === false) return 'disk'
    return (this.#core?.memory.fullness ?? 'roomy') === 'roomy' ? undefined : 'memory'
  }

  /** The address for `ZooKeeper.connect`: `host:port`, or the path of the Unix socket. */
  get connectString(): string {
    return formatEndpoint(this.endpoint)
  }

  /**
   * Returns the tree right after an earlier transaction. Throws `UsageError` if the logs no longer contain
   * it.
   */
  async treeAt(zxid: number): Promise<PastTree> {
    this.#lifecycle.assertOpen()
    await this.#core?.commit.drain()
    const { dataLogDir } = this.#settings
    const { disk, path } = this.#folder
    return readTreeAt(path, zxid, dataLogDir === undefined ? { disk } : { disk, dataLogDir })
  }

  /**
   * Expires a session now: deletes its ephemeral znodes and closes its connection. Returns `false` if it does
   * not exist. Use this to test how programs handle a lost session.
   */
  expireSession(sessionId: bigint): boolean {
    this.#lifecycle.assertOpen()
    return this.#core?.pipeline.expireSession(sessionId) ?? false
  }

  /**
   * Sets the number of the next sequential znode below `path`. Returns `false` if the path does not exist.
   * Use this to test what happens after 2147483647, where the numbers wrap around. The log does not contain
   * this change.
   */
  presetSequence(path: string, next: number): boolean {
    this.#lifecycle.assertOpen()
    return this.#core?.state.tree.presetSequence(path, next) ?? false
  }

  /** Closes all connections but keeps their sessions. Returns the number of connections. For tests. */
  dropConnections(): number {
    this.#lifecycle.assertOpen()
    const clients = [...(this.#core?.pipeline.clients ?? [])]
    for (const client of clients) client.destroy()
    return clients.length
  }

  /** Closes all connections, completes the log and releases the folder. The sessions stay in the log. */
  close(): Promise<void> {
    return this.#lifecycle.close(() => this.#shutDown())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #shutDown(): Promise<void> {
    this.#auditLog?.serverStops()
    for (const timer of this.#timers) timer.cancel()
    this.#idleTimer?.cancel()
    const stopped = this.#ports.close()
    await this.#restoring
    await this.#recovering
    if (this.#core !== undefined) await closeCore(this.#core)
    // The disk may have failed while the core was being closed.
    await this.#recovering
    await stopped
    if (this.#lock?.loss === undefined) await removeAddressFile(this.#platform.disk, this.#folder.path)
    await this.#lock?.release()
    this.#ended.resolve()
  }

  /**
   * Called when the log has failed, because of the disk or of an unexpected error that made the state
   * inconsistent. No client has seen changes that are not in the log. So the state is read from the disk
   * again. Writes are refused until the disk accepts them.
   */
  async #onDiskFailure(error: unknown): Promise<void> {
    const failed = this.#core
    // A tree is being restored. After that, the folder is read again anyway.
    if (failed === undefined) return
    this.#core = undefined
    failed.memoryGauge.close()
    failed.pipeline.stop()
    await failed.snapshots.end()
    try {
      await failed.log.abandon()
      this.#stopIfLockIsLost()
      if (this.#lifecycle.state !== 'started') return
      await this.#open(false)
      this.#logger.log('error', 'the state was read again from the disk; writes are refused for now', {
        error,
      })
      this.#awaitDisk(error, this.#platform.clock.nowMs())
    } catch (failure) {
      this.#giveUp(failure)
    }
  }

  #writableCore(): ServerCore {
    if (this.#core?.pipeline.isWritable === true && this.#lifecycle.state === 'started') return this.#core
    throw new UsageError('the server accepts no writes now')
  }

  /**
   * Replaces the tree by that of a snapshot. Resolves to its zxid when it is durable. The snapshot is read
   * while clients are served, so an invalid one disturbs nobody. All sessions end, because their ephemeral
   * znodes and watches are gone. Their clients learn this when they reconnect.
   */
  async #restore(snapshot: AsyncIterable<Uint8Array>): Promise<number> {
    if (this.#restoring !== undefined) throw new UsageError('another snapshot is being restored')
    const restored = this.#receive(snapshot)
    const ended = (): void => {
      this.#restoring = undefined
    }
    this.#restoring = restored.then(ended, ended)
    return restored
  }

  async #receive(snapshot: AsyncIterable<Uint8Array>): Promise<number> {
    const { tickTimeMs, snapshotCompression } = this.#settings
    // This code is loaded on demand, because few servers need it.
    const { receiveSnapshot, replaceTree } = await import('./restore.ts')
    const received = await receiveSnapshot(this.#folder, snapshot, tickTimeMs)
    const core = this.#writableCore()
    this.#core = undefined
    let zxid: number
    try {
      await closeCore(core)
      zxid = await replaceTree(this.#folder, received, core.state, {
        form: snapshotCompression,
        nowMs: this.#platform.clock.wallMs(),
      })
    } finally {
      // Read the folder again, whether the tree was replaced or not.
      await this.#open(true).catch((error: unknown) => this.#giveUp(error))
    }
    this.#logger.log('warn', 'a snapshot was restored', { zxid, znodes: received.state.tree.size })
    return zxid
  }

  #checkOwner(): void {
    const loss = this.#lock?.loss
    if (loss !== undefined) throw loss
  }

  #stopIfLockIsLost(): void {
    const loss = this.#lifecycle.state === 'started' ? this.#lock?.loss : undefined
    if (loss !== undefined) this.#giveUp(loss, 'the data folder is no longer locked')
  }

  #giveUp(error: unknown, message: string = 'the data folder cannot be read'): void {
    this.#logger.log('error', message, { error })
    this.#ended.reject(error)
    void this.close()
  }

  /** Tests once per tick whether the disk accepts writes, with a temporary file. */
  #awaitDisk(error: unknown, sinceMs: number): void {
    const timer = this.#platform.clock.setTimer(this.#settings.tickTimeMs, () => {
      this.#timers.delete(timer)
      void this.#folder.isWritable().then(isWritable => {
        if (this.#lifecycle.state !== 'started') return
        if (!isWritable) return this.#awaitDisk(error, sinceMs)
        // If the log is on the same disk, the entries about the failure are lost.
        const refusedMs = Math.round(this.#platform.clock.nowMs() - sinceMs)
        this.#logger.log('warn', 'the disk accepts writes again', { error, refusedMs })
        this.#core?.pipeline.acceptWrites()
      })
    })
    this.#timers.add(timer)
  }

  /** Stops the server after `idleExitMs` without a connected session. */
  #onSessionsConnected(count: number): void {
    const { idleExitMs } = this.#settings
    this.#idleTimer?.cancel()
    if (idleExitMs === undefined || count > 0 || this.#lifecycle.state !== 'started') return
    this.#idleTimer = this.#platform.clock.setTimer(idleExitMs, () => void this.close())
  }

  /**
   * Expires sessions as soon as they are overdue. A new session lives for at least a tick or the minimum
   * timeout, so it is enough to check again after that time.
   */
  #expireInTime(): void {
    const { tickTimeMs, minSessionTimeoutMs } = this.#settings
    const core = this.#core
    let waitMs = Math.min(tickTimeMs, minSessionTimeoutMs)
    // While the disk refuses writes, no session can expire.
    if (core?.pipeline.isWritable === true) {
      const dueInMs = core.state.sessions.nextExpiryMs - this.#platform.clock.nowMs()
      waitMs = Math.max(0, Math.min(waitMs, dueInMs))
    }
    this.#after(waitMs, () => {
      // Process everything that has already arrived before any session expires.
      onNextTurn(() => {
        this.#core?.pipeline.expireSessions()
        // A timer of its own would wake an idle server more often.
        this.#core?.memory.check()
        this.#compactIfShort()
        this.#stopIfLockIsLost()
        this.#expireInTime()
      })
    })
  }

  /** Deleted data stay in the logs and snapshots, and would keep the disk full. */
  #compactIfShort(): void {
    const core = this.#core
    const freeBytes = this.#settings.rationing?.freeBytesIfShort?.()
    if (freeBytes === undefined || core?.pipeline.isWritable !== true) return
    // Half of the space stays for the log.
    if (this.#lifecycle.state === 'started')
      core.snapshots.compact(freeBytes / 2, () => core.pipeline.logNoOp())
  }

  #every(intervalMs: number, action: () => void): void {
    this.#after(intervalMs, () => {
      this.#every(intervalMs, action)
      action()
    })
  }

  /** Runs the action unless the server is stopped first. */
  #after(delayMs: number, action: () => void): void {
    if (this.#lifecycle.state !== 'started') return
    const timer = this.#platform.clock.setTimer(delayMs, () => {
      this.#timers.delete(timer)
      if (this.#lifecycle.state === 'started') action()
    })
    this.#timers.add(timer)
  }
}
