import { ZOOKEEPER_VERSION } from '@conclave/launcher'
import { formatNumber, seconds, type Finding } from './finding.ts'

/** What a server has answered. */
export interface ObservedServer {
  readonly server: string
  /** Why the connection failed. The other fields are then absent. */
  readonly failure?: string
  /** The server has answered no four-letter word, not even with a refusal. */
  readonly closesConnections?: boolean
  /** The time to connect and to get an answer, in milliseconds. */
  readonly answerMs?: number
  /** The answers to `srvr`, `mntr` and `isro`. A server may refuse them. */
  readonly report?: string
}

/** What a session has shown about the servers. */
export interface ObservedSession {
  /** The server to which the session is connected. */
  readonly server: string
  readonly requestedTimeoutMs: number
  readonly grantedTimeoutMs: number
  /** Absent if no znode could be created. */
  readonly clock?: ObservedClock
}

/** The servers' clock, compared with that of this machine. */
export interface ObservedClock {
  /** Negative if the servers' clock is behind. */
  readonly aheadMs: number
  /** `aheadMs` can be wrong by this much, because the request took time. */
  readonly uncertaintyMs: number
}

/** A busy client machine, or TLS with a distant server, can add a few hundred milliseconds to each answer. */
const SLOW_ANSWER_MS = 500

/** A server is reported above this fraction of its file descriptor limit. Each connection needs a descriptor. */
const MANY_FILES = 0.8

/** Synchronized clocks differ by much less. */
const MAX_SKEW_MS = 1_000

/** Releases that can lose writes while a follower catches up, with Apache's report of the fault. */
const LOSING_RELEASES: readonly (readonly [versions: RegExp, report: string])[] = [
  [/^3\.([5-7]\.\d+|8\.[0-3]|9\.[01])$/, 'ZOOKEEPER-4785'],
  [/^3\.9\.3$/, 'ZOOKEEPER-4925'],
]

/** `standalone`, `leader`, `follower` or `observer`. `undefined` if the server does not report its role. */
export function roleOf({ report = '' }: ObservedServer): string | undefined {
  return /^Mode: (.+)$/m.exec(report)?.[1]
}

function isInEnsemble(server: ObservedServer): boolean {
  return ['leader', 'follower', 'observer'].includes(roleOf(server) ?? '')
}

function versionIn(report: string): string | undefined {
  return /^Zookeeper version: ([\d.]+)/m.exec(report)?.[1]
}

/** The four-letter words that some server refuses. */
export function refusedWords(servers: readonly ObservedServer[]): readonly string[] {
  const words = servers.flatMap(({ report = '' }) =>
    [...report.matchAll(/^(\w{4}) is not executed/gm)].map(([, word = '']) => word),
  )
  return [...new Set(words)]
}

/** Apache's servers report these settings in no four-letter word, so an operator has to look. */
export function hiddenSettings(servers: readonly ObservedServer[]): readonly string[] {
  if (!servers.some(isInEnsemble)) return []
  return [
    'zoo.cfg, which servers do not reveal: with sslQuorum, locks need leader.closeSocketAsync=true, and db.autocreate=false keeps empty servers from voting',
  ]
}

const REACH_A_HUB =
  'Start the hub, and check its address and the firewall. One of three hubs refuses connections while it has no quorum, ' +
  'or another hub is better off. Its log and its dashboard then name the cause.'

/** Finds problems of the servers that `--connect` names. */
export function serverFindings(
  servers: readonly ObservedServer[],
  isHub: boolean = false,
): readonly Finding[] {
  return [...servers.flatMap(observed => findingsOf(observed, servers, isHub)), ...versionFindings(servers)]
}

function findingsOf(
  observed: ObservedServer,
  servers: readonly ObservedServer[],
  isHub: boolean,
): readonly Finding[] {
  const { server: where, failure, answerMs = 0, report = '' } = observed
  const findings: Finding[] = []
  const add = (check: Finding['check'], problem: string, advice: string): void =>
    void findings.push({ check, where, problem, advice })
  if (failure !== undefined) {
    add(
      'reachability',
      `It cannot be reached: ${failure}.`,
      isHub ? REACH_A_HUB : 'Start it, check its address and the firewall, or remove it from --connect.',
    )
  }
  if (observed.closesConnections === true) {
    add(
      'reachability',
      'It runs, but closes each connection without an answer. This host has probably reached its limit of connections.',
      'Close clients on this host, or raise maxClientCnxns (60 by default) on the server. If the port needs TLS, use --client-config.',
    )
  }
  if (report.includes('not currently serving requests')) {
    add(
      'quorum',
      'It runs, but it serves no requests, because its ensemble has no quorum.',
      'Start the other servers, so that more than half of them run and reach each other. With db.autocreate=false, empty servers do not count: see their logs.',
    )
  } else if (/^ro$/m.test(report) && roleOf(observed) === 'standalone') {
    add(
      'disk',
      'It refuses writes and new sessions, because its disk is full or has failed.',
      'Free some space on its disk. The server and the nodes then go on by themselves.',
    )
  } else if (/^ro$/m.test(report)) {
    add('quorum', 'It refuses writes.', 'Start the other servers of its ensemble.')
  }
  if (roleOf(observed) === 'standalone' && servers.length > 1) {
    add(
      'quorum',
      'It belongs to no ensemble, so it does not share its data with the other servers in --connect.',
      'Make the servers one ensemble (server.N in zoo.cfg), or name only one server.',
    )
  }
  const version = versionIn(report) ?? ''
  const fault = LOSING_RELEASES.find(([versions]) => versions.test(version))?.[1]
  if (fault !== undefined && isInEnsemble(observed)) {
    add(
      'version',
      `Its ZooKeeper ${version} can lose acknowledged writes when the leader changes (${fault}).`,
      `Restart one server after the other with ${ZOOKEEPER_VERSION}: see 'conclave ensemble upgrade', or 'conclave ensemble install' for hubs and local ensembles.`,
    )
  }
  if (answerMs > SLOW_ANSWER_MS) {
    add(
      'latency',
      `It needs ${Math.round(answerMs)} ms for an answer.`,
      'Check its load and the network, or run it nearer to its clients.',
    )
  }
  const slowSyncs = figureIn(report, 'zk_fsync_threshold_exceed_count')
  if (slowSyncs > 0) {
    add(
      'disk',
      `Since its start, its disk needed more than a second for a write (number of times: ${slowSyncs}).`,
      'Give its transaction log (dataLogDir) a faster disk, or one that no other program uses.',
    )
  }
  const voters = figureIn(report, 'zk_quorum_size')
  if (roleOf(observed) === 'leader' && voters % 2 === 0 && voters > 0) {
    add(
      'quorum',
      `Its ensemble has ${voters} voting servers. It survives no more failures than with ${voters - 1}.`,
      'Add a server or remove one, so that their number is odd.',
    )
  }
  const [files, maxFiles] = ['open', 'max'].map(each => figureIn(report, `zk_${each}_file_descriptor_count`))
  if (files! > MANY_FILES * maxFiles! && maxFiles! > 0) {
    add(
      'files',
      `It has ${formatNumber(files!)} open files and connections, and may have ${formatNumber(maxFiles!)}.`,
      'Raise the limit of its process (ulimit -n, or LimitNOFILE in systemd), or close idle clients.',
    )
  }
  return findings
}

/** Returns a metric from `mntr`, or 0 if the server does not report the metric. */
function figureIn(report: string, name: string): number {
  return Number(new RegExp(`^${name}\\t(\\d+)`, 'm').exec(report)?.[1] ?? 0)
}

function versionFindings(servers: readonly ObservedServer[]): readonly Finding[] {
  const versions = new Map<string, string[]>()
  for (const { server, report = '' } of servers) {
    const version = versionIn(report)
    if (version !== undefined) versions.set(version, [...(versions.get(version) ?? []), server])
  }
  if (versions.size < 2) return []
  return [
    {
      check: 'version',
      where: servers.map(({ server }) => server).join(','),
      problem: `The servers have different versions: ${[...versions].map(([version, those]) => `${version} (${those.join(', ')})`).join(', ')}.`,
      advice: 'Finish the upgrade. Until then, use no feature that only the newer version has.',
    },
  ]
}

/** Finds problems that only a session can show. */
export function sessionFindings(session: ObservedSession): readonly Finding[] {
  const { server: where, requestedTimeoutMs, grantedTimeoutMs, clock } = session
  const findings: Finding[] = []
  if (grantedTimeoutMs !== requestedTimeoutMs) {
    const limit = grantedTimeoutMs > requestedTimeoutMs ? 'minSessionTimeout' : 'maxSessionTimeout'
    findings.push({
      check: 'session',
      where,
      problem: `It grants a session timeout of ${seconds(grantedTimeoutMs)} instead of ${seconds(requestedTimeoutMs)}.`,
      advice: `Change ${limit} on the servers, or ask for ${seconds(grantedTimeoutMs)} (--session-timeout).`,
    })
  }
  if (clock !== undefined && Math.abs(clock.aheadMs) - clock.uncertaintyMs > MAX_SKEW_MS) {
    const direction = clock.aheadMs > 0 ? 'ahead of' : 'behind'
    findings.push({
      check: 'clock',
      where,
      problem: `The servers' clock is ${seconds(Math.abs(clock.aheadMs))} ${direction} the clock of this machine.`,
      advice: 'Synchronize the clocks of all machines, for example with chrony.',
    })
  }
  return findings
}
