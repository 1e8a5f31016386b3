import type { Server } from '../contract/servers.ts'

/** What one server has answered. */
export interface Answers {
  readonly address: string
  /** The answers to `srvr`, `mntr` and `isro`, or why there are none. */
  readonly text: string
  readonly failure?: string
  readonly answerMs?: number
}

/** Reads the answers of a server. `lag` and `requestsPerSecond` need more than one answer. */
export function readAnswers({
  address,
  text,
  failure,
  answerMs,
}: Answers): Server & { received: number | null } {
  const find = (pattern: RegExp): string | null => pattern.exec(text)?.[1] ?? null
  const number = (pattern: RegExp): number | null => {
    const found = find(pattern)
    return found === null ? null : Number(found)
  }
  // `srvr` is the only word that every server answers by default.
  const figure = (name: string): number | null => number(new RegExp(`^zk_${name}\\t(-?[\\d.]+)$`, 'm'))
  return {
    address,
    state: failure === undefined ? stateOf(text) : 'unreachable',
    reason: failure ?? null,
    refusedWords: refusedWords(text),
    role: roleOf(find(/^Mode: (.+)$/m)),
    version: find(/^Zookeeper version: ([^-,\s]+(?:-conclave)?)/m),
    zxid: find(/^Zxid: (0x[\da-f]+)$/m),
    lag: null,
    answerMs: answerMs ?? null,
    averageLatencyMs: number(/^Latency min\/avg\/max: [\d.]+\/([\d.]+)\//m),
    maxLatencyMs: number(/^Latency min\/avg\/max: [\d.]+\/[\d.]+\/([\d.]+)$/m),
    requestsPerSecond: null,
    received: number(/^Received: (\d+)$/m),
    waitingRequests: number(/^Outstanding: (\d+)$/m),
    connections: number(/^Connections: (\d+)$/m),
    znodes: number(/^Node count: (\d+)$/m),
    dataBytes: figure('approximate_data_size'),
    ephemerals: figure('ephemerals_count'),
    watches: figure('watch_count'),
    syncMs: figure('avg_fsynctime'),
    transactionsPerSync: figure('avg_sync_processor_batch_size'),
  }
}

function stateOf(text: string): Server['state'] {
  if (text.includes('not currently serving requests')) return 'notServing'
  return /^(ro|Mode: read-only)$/m.test(text) ? 'readOnly' : 'serving'
}

/** Renames ZooKeeper's `leader` to `quorumLeader`, because Conclave uses `leader` for the leader of a cluster. */
function roleOf(mode: string | null): Server['role'] {
  switch (mode) {
    case 'leader':
      return 'quorumLeader'
    case 'standalone':
    case 'follower':
    case 'observer':
      return mode
    default:
      return null
  }
}

/** The four-letter words that the server has refused. */
export function refusedWords(text: string): string[] {
  return Array.from(text.matchAll(/^(\w{4}) is not executed/gm), ([, word]) => word!)
}

/**
 * Returns how many transactions are between two zxids. The number is unknown if the epochs differ. A server can also be
 * ahead, because the servers do not answer at the same moment.
 */
export function lagBetween(leader: string | null, other: string | null): number | null {
  if (leader === null || other === null) return null
  const [ahead, behind] = [BigInt(leader), BigInt(other)]
  if (ahead >> 32n !== behind >> 32n) return null
  return Math.max(0, Number(ahead - behind))
}

/** How many servers the configuration of an ensemble names. */
export function membersIn(config: string): number {
  return config.match(/^server\.\d+=/gm)?.length ?? 0
}
