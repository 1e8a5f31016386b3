import { isLoopback } from '@conclave/core'

/** Minimum, mean and maximum of a duration in milliseconds, or of another quantity. */
export class LatencyStats {
  count = 0
  totalMs = 0
  minMs = Infinity
  maxMs = 0
  lastMs = 0

  add(latencyMs: number, count: number = 1): void {
    this.count += count
    this.totalMs += latencyMs * count
    this.lastMs = latencyMs
    if (latencyMs < this.minMs) this.minMs = latencyMs
    if (latencyMs > this.maxMs) this.maxMs = latencyMs
  }

  get averageMs(): number {
    return this.count === 0 ? 0 : this.totalMs / this.count
  }

  reset(): void {
    this.count = 0
    this.totalMs = 0
    this.minMs = Infinity
    this.maxMs = 0
    this.lastMs = 0
  }
}

/** Counters that exist for the whole server and for each connection. */
export class TrafficStats {
  received = 0
  sent = 0
  readonly latency = new LatencyStats()

  reset(): void {
    this.received = 0
    this.sent = 0
    this.latency.reset()
  }
}

/** Apache's default: sessions, their end, warnings, and everything without a bit of its own. */
const DEFAULT_TRACE_MASK = 306n

/** Counters for the whole server. */
export class ServerStats extends TrafficStats {
  connectionRequests = 0
  connectionsRejected = 0
  /** Connections without TLS, from this machine and from others. */
  plainLocalConnections = 0
  plainRemoteConnections = 0
  sessionlessExpired = 0
  sessionsExpired = 0
  /** Writes that a hard quota has refused, by namespace. */
  readonly quotaRefusals = new Map<string, number>()
  /** Number of batches whose sync took longer than `slowSyncMs`. */
  slowSyncs = 0
  /** Size in bytes of each reply and event, without the length before it. */
  readonly responseBytes = new LatencyStats()
  receivedBytes = 0
  readonly syncTime = new LatencyStats()
  /** Number of transactions per batch. */
  readonly batchSize = new LatencyStats()
  readonly snapshotTime = new LatencyStats()
  /**
   * In Apache's server, these bits of `ZooTrace` select what is logged. Here the value is only stored, for
   * clients that set and read it.
   */
  traceMask = DEFAULT_TRACE_MASK

  /** `host` is empty for a connection through the Unix socket in the data folder. */
  countConnection(host: string, isSecure: boolean): void {
    if (isSecure) return
    if (host === '' || isLoopback(host)) this.plainLocalConnections++
    else this.plainRemoteConnections++
  }

  countQuotaRefusal(namespace: string): void {
    this.quotaRefusals.set(namespace, (this.quotaRefusals.get(namespace) ?? 0) + 1)
  }

  override reset(): void {
    super.reset()
    this.receivedBytes = 0
    const { responseBytes, syncTime, batchSize, snapshotTime } = this
    for (const stats of [responseBytes, syncTime, batchSize, snapshotTime]) stats.reset()
  }
}

/** Counters for one connection. */
export class ConnectionStats extends TrafficStats {
  /** The wall-clock time of the connection. */
  readonly establishedMs: number
  /** The opcode of the last request. 0 before the first one. */
  lastOpCode = 0
  lastCxid = 0
  lastZxid = 0
  lastResponseMs = 0

  constructor(establishedMs: number) {
    super()
    this.establishedMs = establishedMs
  }
}
