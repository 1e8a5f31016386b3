import { descriptorFigures } from './process-figures.ts'
import { quotaFigures, type KeyedFigure } from './quota-figures.ts'
import { nodeCount, VERSION, type ServerFacts } from './server-facts.ts'
import type { LatencyStats } from './server-stats.ts'

/** One metric with Apache's name. A summary combines many values: their number, sum, minimum and maximum. */
export type Figure =
  | { readonly name: string; readonly kind: 'gauge' | 'counter'; readonly value: number }
  | { readonly name: string; readonly kind: 'summary'; readonly values: LatencyStats }
  | KeyedFigure

/** Rounds a value. Returns 0 if nothing was measured. */
export function orZero(value: number): number {
  return Number.isFinite(value) ? Math.round(value) : 0
}

/** Formats a value with one to four decimals. */
export function average(value: number): string {
  const text = value.toFixed(4).replace(/0+$/, '')
  return text.endsWith('.') ? text + '0' : text
}

/** Returns all metrics, for `mntr` and for Prometheus. */
export async function figuresOf(facts: ServerFacts): Promise<readonly Figure[]> {
  const { state, stats, clients, clock } = facts
  const { tree } = state
  const { latency, responseBytes } = stats
  const gauges: Record<string, number> = {
    avg_latency: latency.averageMs,
    max_latency: orZero(latency.maxMs),
    min_latency: orZero(latency.minMs),
    packets_received: stats.received,
    packets_sent: stats.sent,
    num_alive_connections: clients.size,
    outstanding_requests: facts.outstanding(),
    znode_count: nodeCount(facts),
    watch_count: tree.dataWatches.count + tree.childWatches.count,
    ephemerals_count: tree.ephemeralCount,
    approximate_data_size: tree.dataBytes,
    global_sessions: state.sessions.sessions.size,
    local_sessions: 0,
    // Apache has no such metric.
    connected_sessions: facts.connectedSessions(),
    ...(await descriptorFigures()),
    last_client_response_size: responseBytes.lastMs,
    min_client_response_size: orZero(responseBytes.minMs),
    max_client_response_size: responseBytes.maxMs,
    non_mtls_local_conn_count: stats.plainLocalConnections,
    non_mtls_remote_conn_count: stats.plainRemoteConnections,
    auth_failed_count: facts.authFailedCount(),
    uptime: Math.round(clock.nowMs() - facts.startedMs),
  }
  const counters: Record<string, number> = {
    connection_rejected: stats.connectionsRejected,
    connection_request_count: stats.connectionRequests,
    bytes_received_count: stats.receivedBytes,
    response_bytes: responseBytes.totalMs,
    sessionless_connections_expired: stats.sessionlessExpired,
    stale_sessions_expired: stats.sessionsExpired,
    fsync_threshold_exceed_count: stats.slowSyncs,
    digest_mismatches_count: 0,
  }
  const summaries: Record<string, LatencyStats> = {
    fsynctime: stats.syncTime,
    sync_processor_batch_size: stats.batchSize,
    snapshottime: stats.snapshotTime,
  }
  return [
    ...Object.entries(gauges).map(([name, value]) => ({ name, kind: 'gauge' as const, value })),
    ...Object.entries(counters).map(([name, value]) => ({ name, kind: 'counter' as const, value })),
    ...Object.entries(summaries).map(([name, values]) => ({ name, kind: 'summary' as const, values })),
    ...quotaFigures(facts),
  ]
}

/** The lines of `mntr`. Each name begins with `zk_`. */
export function monitorLines(figures: readonly Figure[]): string[] {
  return Object.entries(monitorValues(figures)).map(
    ([name, value]) => `zk_${name}\t${name.startsWith('avg_') ? average(Number(value)) : value}`,
  )
}

/** The metrics as plain values. A summary becomes five values. */
export function monitorValues(figures: readonly Figure[]): Record<string, string | number> {
  const values: Record<string, string | number> = { version: VERSION, server_state: 'standalone' }
  for (const figure of figures) {
    if ('byKey' in figure) {
      for (const [key, value] of figure.byKey) values[`${key}_${figure.name}`] = value
      continue
    }
    if (figure.kind !== 'summary') {
      values[figure.name] = figure.value
      continue
    }
    const { name, values: of } = figure
    values[`avg_${name}`] = of.averageMs
    values[`min_${name}`] = orZero(of.minMs)
    values[`max_${name}`] = orZero(of.maxMs)
    values[`cnt_${name}`] = of.count
    values[`sum_${name}`] = orZero(of.totalMs)
  }
  return values
}

/** The metrics in Prometheus's text format 0.0.4, with those of the process under the conventional names. */
export function prometheusPage(figures: readonly Figure[]): string {
  const { user, system } = process.cpuUsage()
  const all: readonly Figure[] = [
    ...figures,
    { name: 'process_cpu_seconds_total', kind: 'counter', value: (user + system) / 1e6 },
    { name: 'process_resident_memory_bytes', kind: 'gauge', value: process.memoryUsage.rss() },
  ]
  return all.map(figure => `# TYPE ${figure.name} ${figure.kind}\n${samples(figure)}`).join('')
}

function samples(figure: Figure): string {
  const { name } = figure
  // A path has no control characters, so JSON escapes it as Prometheus does.
  if ('byKey' in figure)
    return [...figure.byKey].map(([key, value]) => `${name}{key=${JSON.stringify(key)}} ${value}\n`).join('')
  if (figure.kind !== 'summary') return `${name} ${figure.value}\n`
  return `${name}_count ${figure.values.count}\n${name}_sum ${figure.values.totalMs}\n`
}
