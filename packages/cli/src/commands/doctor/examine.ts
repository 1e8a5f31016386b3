import { isHubUrl, type ConnectOptions, type ConnectTarget, type ZooKeeper } from '@conclave/client'
import { findProblems, readReplicas } from '@conclave/cluster'
import { codeOf, formatEndpoint, isUnixSocket, messageOf, nodeClock, UsageError } from '@conclave/core'
import { askServer, EmbeddedEngine, type Asked } from '@conclave/launcher'
import { lockGraph } from '@conclave/recipes'
import type { ClientConfig } from '@conclave/host/base/client-config'
import { resolveTarget, ZooKeeper as Client } from '@conclave/host/connect/connect'
import { readServiceProblems } from '@conclave/discovery'
import { checkServerRuns } from '../../connecting/existing-cluster.ts'
import { hubsIn, Inquiry, isOutage } from '../../diagnosis/inquiry.ts'
import {
  ANSWER_TIMEOUT_MS,
  observeServer,
  roleOf,
  type ObservedServer,
} from '../../diagnosis/observe-server.ts'
import { attempt } from './attempt.ts'
import { certificateFindings, observeCertificates } from './certificates.ts'
import { examineClusters, type ClusterExamination } from './clusters.ts'
import { examineDisk } from './disk-space.ts'
import { merge, type Examination } from './examination.ts'
import { nameFinding, type Finding } from './finding.ts'
import { shownProblems } from './problem-findings.ts'
import { examineRegistries } from './registries.ts'
import {
  hiddenSettings,
  hubServerFindings,
  refusedWords,
  serverFindings,
  sessionFindings,
  type ObservedClock,
} from './server-findings.ts'
import { observeTree } from './tree.ts'
import { hasWaiters, mayHaveHerd, znodeFindings, type Watchers } from './znode-findings.ts'
import { chrootOf, serversOf } from '../../connecting/servers-of.ts'

export interface ExamineOptions extends Pick<ConnectOptions, 'logger'> {
  readonly maxZnodes: number
  /** Whether to skip the checks that write. */
  readonly readOnly: boolean
  /** Whether findings call replicas by their names instead of their IDs. */
  readonly usesNames: boolean
  readonly signal: AbortSignal
}

/** How long to wait for a session, in milliseconds. */
const ESTABLISH_TIMEOUT_MS = 5_000

const DEFAULT_SESSION_TIMEOUT_MS = 10_000

/** The setting of Apache ZooKeeper that allows four-letter words. */
const WHITELIST = '4lw.commands.whitelist'

/** Checks servers and their znodes. Throws `UsageError` for an invalid connect string. */
export async function examine(
  { connect, ...connection }: ClientConfig,
  options: ExamineOptions,
): Promise<Examination> {
  const target = resolveTarget(connect)
  await checkServerRuns(target)
  using inquiry = new Inquiry(target, options.signal)
  const isHub = isHubUrl(target)
  const targets = isHub ? hubsIn(target).map(({ url }) => url) : [target]
  const asked = (
    await Promise.all(targets.map(each => serversOf(each, connection.tls, options.signal)))
  ).flat()
  const observing = asked.map(each => observeServer(each))
  // A frozen hub must not delay the session on another hub. Other servers may limit the number of connections.
  if (!isHub) await Promise.all(observing)
  const isReachable = await isAnyReachable(observing)
  options.signal.throwIfAborted()
  const certificates = await observeCertificates(asked, ANSWER_TIMEOUT_MS)
  const ofSession: readonly ClusterExamination[] = isReachable
    ? await examineWithSession({ asked, target: await inquiry.chooseTarget(), connection, inquiry }, options)
    : [{ notChecked: ['znodes and clocks: no server can be reached'] }]
  const [servers] = await Promise.all([Promise.all(observing), inquiry.asked])
  const refused = refusedWords(servers).join(', ')
  const { hubs, cluster = 'default', notChecked } = inquiry
  const parts: readonly Partial<Examination>[] = [
    isHub ? hubServerFindings(servers, hubs) : { findings: serverFindings(servers) },
    { findings: certificateFindings(certificates, nodeClock.wallMs()) },
    { findings: target instanceof EmbeddedEngine ? await examineDisk(target.folder) : [] },
    {
      notChecked: refused === '' ? [] : [`some figures: not every server answers ${refused} (${WHITELIST})`],
    },
    { notChecked: hiddenSettings(servers) },
    // The hubs tell their health even if their cluster cannot be read.
    ofSession.some(({ hasHubs }) => hasHubs) ? {} : shownProblems(findProblems({ hubs }), cluster),
    ...ofSession,
    { notChecked },
  ]
  const found = parts.reduce<Examination>(merge, {
    servers: servers.map(summaryOf),
    znodes: 0,
    findings: [],
    notChecked: [],
  })
  if (inquiry.reason === undefined || notChecked.length === 0 || found.findings.length > 0) return found
  const stall: Finding = {
    check: 'hub',
    where: asked.map(formatEndpoint).join(','),
    problem: `Some checks got ${inquiry.reason}.`,
    advice: "Read the hub's log, and check its disk and its load.",
  }
  return merge(found, { findings: [stall] })
}

interface Servers {
  readonly asked: readonly Asked[]
  readonly target: ConnectTarget
  readonly connection: Omit<ClientConfig, 'connect'>
  readonly inquiry: Inquiry
}

async function examineWithSession(
  servers: Servers,
  { logger, ...given }: ExamineOptions,
): Promise<readonly ClusterExamination[]> {
  const { asked, target, connection, inquiry } = servers
  const { signal } = inquiry
  const options = { ...given, signal }
  const requestedTimeoutMs = connection.sessionTimeoutMs ?? DEFAULT_SESSION_TIMEOUT_MS
  let zk: ZooKeeper
  try {
    zk = await Client.connect(target, {
      ...connection,
      sessionTimeoutMs: requestedTimeoutMs,
      establishTimeoutMs: ESTABLISH_TIMEOUT_MS,
      allowReadOnly: true,
      signal,
      logger,
    })
  } catch (error) {
    if (given.signal.aborted || error instanceof UsageError) throw error
    const suspicion = isOutage(error) ? inquiry.suspicion : undefined
    const finding: Finding = {
      check: 'session',
      where: asked.map(formatEndpoint).join(','),
      problem: `No session is possible: ${suspicion ?? inquiry.reason ?? messageOf(error)}.`,
      advice:
        codeOf((error as Error).cause) === 'NO_SASL'
          ? 'Change that on each server, and restart one after the other. The password has not been checked.'
          : 'Solve the other problems first. Then check the credentials and TLS (--client-config).',
    }
    return [{ findings: [finding], notChecked: ['znodes and clocks: there is no session'] }]
  }
  await using _ = inquiry.closing(zk)
  inquiry.watchSession(zk)
  const { usesNames } = options
  // The checks run side by side, so that one that stalls takes no time from the others.
  const readThenWrite = async (): Promise<(Partial<Examination> | undefined)[]> => {
    const ofTree = await inquiry.unlessStalled('znodes', examineTree(zk, servers, options))
    // Reads would wait behind this write, and the walk would find its znode.
    return [ofTree, await inquiry.unlessStalled('clocks', examineSession(zk, requestedTimeoutMs, options))]
  }
  const [ofClusters, ofServices = {}, [ofTree = {}, ofSession = {}]] = await Promise.all([
    examineClusters({ zk, connection: { ...connection, connect: target }, inquiry, usesNames }),
    attempt(inquiry, 'services', examineServices(zk, signal, usesNames)),
    readThenWrite(),
  ])
  return [ofSession, ...ofClusters, ofServices, ofTree]
}

async function examineSession(
  zk: ZooKeeper,
  requestedTimeoutMs: number,
  { readOnly, signal }: ExamineOptions,
): Promise<Partial<Examination>> {
  const { endpoint, session } = zk
  const observed = {
    server: endpoint === undefined ? 'the servers' : formatEndpoint(endpoint),
    requestedTimeoutMs,
    grantedTimeoutMs: session.negotiatedTimeoutMs,
  }
  const clock = readOnly ? '--read-only forbids the znode for it' : await observeClock(zk, signal)
  if (typeof clock !== 'string') return { findings: sessionFindings({ ...observed, clock }) }
  return { findings: sessionFindings(observed), notChecked: [`clocks: ${clock}`] }
}

async function examineTree(
  zk: ZooKeeper,
  { asked, target }: Servers,
  { maxZnodes, signal }: ExamineOptions,
): Promise<Partial<Examination>> {
  // Only one user can connect to a socket, and a hub asks for a secret, so open znodes are no problem there.
  // On Windows, `embedded:` has a port on loopback in place of its socket.
  const isLikeSocket = process.platform === 'win32' && target instanceof EmbeddedEngine
  const withAcl = !asked.every(isUnixSocket) && !isLikeSocket && !isHubUrl(target)
  const { znodes, isComplete } = await observeTree(zk, { maxZnodes, withAcl, signal })
  const watches = mayHaveHerd(znodes) ? await observeWatchers(asked, chrootOf(target)) : undefined
  // The search walks the tree again, and a deadlock needs a contender that waits.
  const graph = hasWaiters(znodes)
    ? await lockGraph(zk, '/', { maxZnodes, signal }).catch(() => undefined)
    : undefined
  return {
    znodes: znodes.length,
    warnings: shownProblems(findProblems({ deadlocks: graph?.cycles })).warnings,
    findings: [...znodeFindings(znodes, watches?.watchers), ...(await examineRegistries(zk, znodes, signal))],
    notChecked: [
      ...(isComplete ? [] : [`znodes after the first ${znodes.length}: --max-znodes sets this limit`]),
      ...(watches?.isComplete === false
        ? [`some herd watches: not every server answers wchp (${WHITELIST})`]
        : []),
    ],
  }
}

/** Resolves at the first answer. */
function isAnyReachable(observing: readonly Promise<ObservedServer>[]): Promise<boolean> {
  return new Promise(resolve => {
    const looks = observing.map(async each => (await each).failure === undefined && resolve(true))
    void Promise.all(looks).then(() => resolve(false))
  })
}

function summaryOf(observed: ObservedServer): Examination['servers'][number] {
  const { server, answerMs } = observed
  return { server, role: roleOf(observed), answerMs: answerMs && Number(answerMs.toFixed(1)) }
}

/** Measures the clock skew with a temporary znode. Returns the reason if the znode cannot be created. */
async function observeClock(zk: ZooKeeper, signal: AbortSignal): Promise<ObservedClock | string> {
  const { clock } = zk.platform
  const beforeMs = clock.wallMs()
  try {
    // If the deletion fails, the znode ends with the session.
    const { path, stat } = await zk.create('/conclave-doctor-', null, { mode: 'ephemeralSequential', signal })
    const afterMs = clock.wallMs()
    await zk.delete(path)
    return { aheadMs: stat.ctime - (beforeMs + afterMs) / 2, uncertaintyMs: (afterMs - beforeMs) / 2 }
  } catch (error) {
    signal.throwIfAborted()
    return messageOf(error)
  }
}

/** Finds the outages that the replicas and callers of services report. */
async function examineServices(
  zk: ZooKeeper,
  signal: AbortSignal,
  usesNames: boolean,
): Promise<Partial<Examination>> {
  const problems = findProblems({ serviceProblems: await readServiceProblems(zk, signal) })
  const directory = usesNames && problems.length > 0 ? await readReplicas(zk, signal) : undefined
  const { findings, warnings } = shownProblems(problems)
  return { findings: findings.map(finding => nameFinding(finding, directory)), warnings }
}

/**
 * Asks the servers for their watches on data. `isComplete` is `false` if a server does not list its watches. `chroot`
 * is the part of the paths that this client does not see.
 */
async function observeWatchers(
  servers: readonly Asked[],
  chroot: string,
): Promise<{ readonly watchers: Watchers; readonly isComplete: boolean }> {
  const watchers = new Map<string, Set<bigint>>()
  let isComplete = true
  for (const asked of servers) {
    const answer = await askServer(asked, 'wchp', ANSWER_TIMEOUT_MS).catch(() => '')
    if (answer === '' || answer.includes('is not executed')) isComplete = false
    // Each path is followed by its sessions, which are indented.
    for (const [, path = '', sessions = ''] of answer.matchAll(/^(\/.*)\n((?:\t0x[0-9a-f]+\n)*)/gm)) {
      if (!path.startsWith(`${chroot}/`)) continue
      const known = watchers.get(path.slice(chroot.length)) ?? new Set()
      for (const id of sessions.split(/\s+/)) if (id !== '') known.add(BigInt.asIntN(64, BigInt(id)))
      watchers.set(path.slice(chroot.length), known)
    }
  }
  return { watchers, isComplete }
}
