import { isHubUrl, type ConnectOptions, type ConnectTarget, type ZooKeeper } from '@conclave/client'
import { codeOf, formatEndpoint, isUnixSocket, messageOf, nodeClock, UsageError } from '@conclave/core'
import { EmbeddedEngine, type Asked } from '@conclave/launcher'
import type { ClientConfig } from '../../../api/client-config.ts'
import { resolveTarget, ZooKeeper as Client } from '../../../api/connect.ts'
import { checkServerRuns } from '../../connecting/existing-cluster.ts'
import { certificateFindings, observeCertificates } from './certificates.ts'
import { examineClusters } from './clusters.ts'
import { examineDisk } from './disk-space.ts'
import { merge, type Examination } from './examination.ts'
import type { Finding } from './finding.ts'
import { examineServices } from './problem-findings.ts'
import { examineRegistries } from './registries.ts'
import {
  hiddenSettings,
  refusedWords,
  roleOf,
  serverFindings,
  sessionFindings,
  type ObservedClock,
  type ObservedServer,
} from './server-findings.ts'
import { ANSWER_TIMEOUT_MS, observeServer, observeWatchers } from './servers.ts'
import { observeTree } from './tree.ts'
import { mayHaveHerd, znodeFindings } from './znode-findings.ts'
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
  const { signal, logger, usesNames } = options
  const target = resolveTarget(connect)
  await checkServerRuns(target)
  const asked = await serversOf(target, connection.tls, signal)
  const servers = await Promise.all(asked.map(observeServer))
  signal.throwIfAborted()
  const certificates = await observeCertificates(asked, ANSWER_TIMEOUT_MS)
  const refused = refusedWords(servers).join(', ')
  const ofServers: Examination = {
    servers: servers.map(summaryOf),
    znodes: 0,
    findings: [
      ...serverFindings(servers, isHubUrl(target)),
      ...certificateFindings(certificates, nodeClock.wallMs()),
      ...(target instanceof EmbeddedEngine ? await examineDisk(target.folder) : []),
    ],
    notChecked: [
      ...(refused === '' ? [] : [`some figures: not every server answers ${refused} (${WHITELIST})`]),
      ...hiddenSettings(servers),
    ],
  }
  if (servers.every(({ failure }) => failure !== undefined)) {
    return merge(ofServers, { notChecked: ['znodes and clocks: no server can be reached'] })
  }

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
    if (signal.aborted || error instanceof UsageError) throw error
    const finding: Finding = {
      check: 'session',
      where: asked.map(formatEndpoint).join(','),
      problem: `No session is possible: ${messageOf(error)}.`,
      advice:
        codeOf((error as Error).cause) === 'NO_SASL'
          ? 'Change that on each server, and restart one after the other. The password has not been checked.'
          : 'Solve the other problems first. Then check the credentials and TLS (--client-config).',
    }
    return merge(ofServers, { findings: [finding], notChecked: ['znodes and clocks: there is no session'] })
  }
  await using session = zk
  const ofSession = await examineSession(session, requestedTimeoutMs, options)
  const ofClusters = await examineClusters(session, { ...connection, connect: target, signal }, usesNames)
  const ofServices = await examineServices(session, signal, usesNames)
  const found = [ofSession, ofClusters, ofServices].reduce<Examination>(merge, ofServers)
  return merge(found, await examineTree(session, { asked, target }, options))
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
  { asked, target }: { readonly asked: readonly Asked[]; readonly target: ConnectTarget },
  { maxZnodes, signal }: ExamineOptions,
): Promise<Partial<Examination>> {
  // Only one user can connect to a socket, and a hub asks for a secret, so open znodes are no problem there.
  // On Windows, `embedded:` has a port on loopback in place of its socket.
  const isLikeSocket = process.platform === 'win32' && target instanceof EmbeddedEngine
  const withAcl = !asked.every(isUnixSocket) && !isLikeSocket && !isHubUrl(target)
  const { znodes, isComplete } = await observeTree(zk, { maxZnodes, withAcl, signal })
  const watches = mayHaveHerd(znodes) ? await observeWatchers(asked, chrootOf(target)) : undefined
  return {
    znodes: znodes.length,
    findings: [...znodeFindings(znodes, watches?.watchers), ...(await examineRegistries(zk, znodes, signal))],
    notChecked: [
      ...(isComplete ? [] : [`znodes after the first ${znodes.length}: --max-znodes sets this limit`]),
      ...(watches?.isComplete === false
        ? [`some herd watches: not every server answers wchp (${WHITELIST})`]
        : []),
    ],
  }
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
