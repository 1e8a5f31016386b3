import { findProblems, type HubsHealth } from '@conclave/cluster'
import { ZOOKEEPER_VERSION } from '@conclave/launcher'
import { roleOf, serverFactsOf, type ObservedServer } from '../../diagnosis/observe-server.ts'
import type { Examination } from './examination.ts'
import { formatNumber, seconds, type Finding } from './finding.ts'
import { shownProblems } from './problem-findings.ts'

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

/** Finds problems of the servers that `--connect` names. */
export function serverFindings(servers: readonly ObservedServer[]): readonly Finding[] {
  const { findings } = shownProblems(findProblems({ servers: servers.map(serverFactsOf) }))
  return [
    ...servers.flatMap(observed => [
      ...findings.filter(({ where }) => where === observed.server),
      ...findingsOf(observed, servers.length > 1),
    ]),
    ...versionFindings(servers),
  ]
}

/**
 * Finds problems of the servers behind the addresses of a hub's URL. A hub knows best what ails its disk, so its own
 * report replaces the guesses from the figures of its server.
 */
export function hubServerFindings(
  servers: readonly ObservedServer[],
  hubs: HubsHealth | undefined,
): Partial<Examination> {
  const facts = servers.map(observed => ({ ...serverFactsOf(observed), isHub: true }))
  const { findings, warnings } = shownProblems(findProblems({ servers: facts }))
  const knowsDisk = hubs?.members.some(({ problems }) => problems.some(({ check }) => check === 'disk'))
  const own = servers
    .flatMap(observed => findingsOf(observed, false))
    .filter(({ check }) => check !== 'disk' || knowsDisk !== true)
  return {
    findings: [...findings, ...own],
    warnings: [...warnings, ...versionFindings(servers)],
  }
}

function findingsOf(observed: ObservedServer, hasOthers: boolean): readonly Finding[] {
  const { server: where, answerMs = 0, report = '' } = observed
  const findings: Finding[] = []
  const add = (check: Finding['check'], problem: string, advice: string): void =>
    void findings.push({ check, where, problem, advice })
  if (observed.closesConnections === true) {
    add(
      'reachability',
      'It runs, but closes each connection without an answer. This host has probably reached its limit of connections.',
      'Close clients on this host, or raise maxClientCnxns (60 by default) on the server. If the port needs TLS, use --client-config.',
    )
  }
  if (/^ro$/m.test(report) && roleOf(observed) === 'standalone') {
    add(
      'disk',
      'It refuses writes and new sessions, because its disk is full or has failed.',
      'Free some space on its disk. The server and the nodes then go on by themselves.',
    )
  }
  if (roleOf(observed) === 'standalone' && hasOthers) {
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
      "Give its transaction log (dataLogDir, or a hub's --data) a faster disk, or one that no other program uses.",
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
