// `restart FILE` and `restart all`. The agent of the file starts and ends apps, and each other app gets an ordinary restart.

import { hostname } from 'node:os'
import { basename, resolve } from 'node:path'
import { isHubUrl } from '@conclave/client'
import type { ApplyOrder, ClusterStatus } from '@conclave/cluster'
import { ConclaveError, definedOf, forShell, oldReleaseError, realPathOf, UsageError } from '@conclave/core'
import type { Command } from 'commander'
import { describeEntry, readEntries, type AgentEntry } from '@conclave/host/daemon/entries/agent-entries'
import { verified } from '@conclave/host/daemon/control/control-client'
import { FileSession, type FilePlan, type Outcome } from '@conclave/host/daemon/control/file-session'
import { agentsOfFolder, matchAgents } from '@conclave/host/daemon/entries/match-agents'
import { areSameServers, serversNameOf } from '@conclave/host/daemon/entries/servers-name'
import type { Variables } from '@conclave/host/daemon/plan/caller-variables'
import { describeNoMatch, noAgent } from '../../agents/find-agents.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { isEcosystemFile } from '../../input/ecosystem-name.ts'
import { connectionOf } from '../../input/connection-options.ts'
import { interruptSignal } from '../../interrupt.ts'
import { describeOverride } from '../../terminal/describe-override.ts'
import { say, warn } from '../../terminal/output.ts'
import { isInReplica } from './outlive-replica.ts'

export interface FileValues extends ClusterValues {
  readonly name?: string | undefined
  readonly allHosts?: true
  readonly prune?: true
  readonly env?: string
  readonly bake?: number | undefined
  /** No flag sets this. */
  readonly apply?: ApplyOrder | undefined
}

/** Restarts one program, with all other flags of the command. */
export type RestartProgram<Values> = (
  host: string | undefined,
  values: Values,
  command: Command,
) => Promise<void>

interface Scope {
  /** The agents on this host that get the caller's variables. */
  readonly entries: readonly AgentEntry[]
  readonly status: ClusterStatus
  readonly reach: 'this host' | 'all hosts' | 'all programs'
}

/** `word` is an ecosystem file, `all`, a host or nothing. */
export async function restartAny<Values extends FileValues>(
  word: string | undefined,
  values: Values,
  command: Command,
  restart: RestartProgram<Values>,
): Promise<void> {
  if (word !== undefined && isEcosystemFile(word)) return restartFile(word, values, command, restart)
  if ((values.allHosts ?? values.prune ?? values.env) !== undefined)
    throw new UsageError(
      "--all-hosts, --prune and --env need an ecosystem file, as in 'conclave restart ecosystem.config.js'",
    )
  if (word === 'all' && values.name === undefined) {
    const status = await statusOf(values, command)
    const isHost = status.agents.some(({ host, agentId }) => host === word || agentId === word)
    const entries = matchAgents(readEntries(), undefined, process.cwd()).filter(
      entry => entry.file !== undefined && status.agents.some(agent => isAgentOf(entry, agent)),
    )
    if (!isHost && status.agents.length > 0)
      return apply({ entries, status, reach: 'all programs' }, values, command, restart)
  }
  await warnOfIgnoredVariables(values)
  return restart(word, values, command)
}

async function restartFile<Values extends FileValues>(
  file: string,
  given: Values,
  command: Command,
  restart: RestartProgram<Values>,
): Promise<void> {
  const entries = await findAgentsOfFile(file, given, command)
  const [first] = entries as [AgentEntry]
  if (given.name !== undefined && given.name !== first.alias)
    throw new UsageError(`give either ${file} for all its apps, or --name for one app`)
  const isConnected = connectionOf(given).connect !== undefined
  if (!isConnected && isHubUrl(first.servers))
    throw new UsageError(
      `the agent of ${describeEntry(first)} uses the hub ${first.servers}; set CONCLAVE_CONNECT to its URL with a secret`,
    )
  const servers = isConnected
    ? {}
    : definedOf({ connect: first.servers, clientConfig: given.clientConfig ?? first.clientConfig })
  const values = { ...given, ...servers, cluster: first.cluster }
  const status = await statusOf(values, command)
  await apply(
    { entries, status, reach: values.allHosts ? 'all hosts' : 'this host' },
    values,
    command,
    restart,
  )
}

async function apply<Values extends FileValues>(
  scope: Scope,
  values: Values,
  command: Command,
  restart: RestartProgram<Values>,
): Promise<void> {
  const prunes = values.prune === true
  const sessions: FileSession[] = []
  using _sessions = { [Symbol.dispose]: () => sessions.forEach(session => session[Symbol.dispose]()) }
  for (const entry of scope.entries) sessions.push(await FileSession.open(entry, interruptSignal()))
  const request = { variables: process.env as Variables, prunes, environment: values.env }
  const plans = await Promise.all(sessions.map(session => session.call('plan', request)))
  if (plans.some(({ canRollBack }) => canRollBack !== true))
    throw oldReleaseError('the agent', '0.9.0 or older')
  for (const { warnings, apps } of plans) {
    warnings.forEach(warn)
    for (const { name, instances: nodes } of apps)
      describeOverride(scope.status, { name, nodes }, `${name}'s instances:`).forEach(warn)
  }
  if (values.bake !== undefined) checkBake(scope, plans)
  const pending = restartsOf(scope, plans)
  try {
    for (const session of sessions) tell(await session.call('start'))
    while (pending.length > 0) {
      const { name, host } = pending.shift()!
      say(`Restarting ${name ?? 'the unnamed program'}`)
      await restart(
        host,
        { ...values, name, apply: scope.reach === 'this host' ? undefined : { prunes } },
        command,
      )
    }
    for (const session of sessions) tell(await session.call('finish'))
  } catch (error) {
    if (pending.length > 0)
      say(`Not restarted: ${pending.map(({ name }) => name ?? '(unnamed)').join(', ')}.`)
    await Promise.all(sessions.map(rollBack))
    if (interruptSignal().aborted)
      say("The agent keeps or undoes the changes so far. 'conclave status' shows which apps run.")
    throw error
  }
  if (scope.reach === 'all hosts') describeUnreached(scope, plans).forEach(warn)
  if (prunes) describeLeftTargets(scope, plans).forEach(warn)
}

/** Only warns, because the command fails with its first error. An agent whose session is lost rolls back by itself. */
async function rollBack(session: FileSession): Promise<void> {
  const outcome = await session.call('rollBack').catch(() => undefined)
  if (outcome !== undefined)
    tell({ ...outcome, warnings: [...outcome.warnings, ...outcome.failures], failures: [] })
}

/** Another host applies its file only for the apps of this host's file. Its other programs may or may not belong to that file. */
function describeUnreached({ status: { agents }, entries }: Scope, plans: readonly FilePlan[]): string[] {
  const names = new Set<string | undefined>(plans.flatMap(({ apps }) => apps.map(({ name }) => name)))
  const removed = new Set(plans.flatMap(plan => plan.removed))
  const isReached = ({ host, pid }: (typeof agents)[number]): boolean =>
    agents.some(each => each.host === host && each.pid === pid && names.has(each.program))
  const unreached = agents.flatMap(agent => {
    const { program, host } = agent
    if (program === undefined || names.has(program) || entries.some(entry => isAgentOf(entry, agent)))
      return []
    return removed.has(program) && isReached(agent) ? [] : `${program} on ${host}`
  })
  if (unreached.length === 0) return []
  return [
    `these programs stay as they are, because this host's file lacks them: ${unreached.join(', ')}; if they come from that file, run this command on their hosts too`,
  ]
}

function describeLeftTargets({ status: { programs = [] } }: Scope, plans: readonly FilePlan[]): string[] {
  return plans
    .flatMap(({ removed }) => removed)
    .filter(name => programs.some(each => each.name === name && each.target))
    .map(
      name =>
        `${name} keeps its scaling target, which is a problem once no host runs it; 'conclave scale --name ${name} --reset' removes the target`,
    )
}

/** Only a restart can bake. Throws `UsageError` for a running app that would get a new agent instead, and warns of each added app. */
function checkBake({ entries }: Scope, plans: readonly FilePlan[]): void {
  const started = plans.flatMap(({ apps }) => apps).filter(({ isKept }) => !isKept)
  const replaced = started.find(({ name }) => entries.some(({ programs }) => programs.includes(name)))
  if (replaced !== undefined)
    throw new UsageError(
      `--bake cannot judge ${replaced.name}, because its port changes; apply that edit without --bake first`,
    )
  for (const { name } of started) warn(`${name} is a new app, so it starts without a bake`)
}

/** Lists the restarts in the order of the file. A restart for one of several hosts is a canary, so a single host is not named. */
function restartsOf(
  { entries, status: { agents }, reach }: Scope,
  plans: readonly FilePlan[],
): { readonly name: string | undefined; readonly host?: string | undefined }[] {
  const isLocal = (agent: (typeof agents)[number]): boolean => entries.some(entry => isAgentOf(entry, agent))
  const apps = plans.flatMap(plan => plan.apps)
  const ofFile = apps.flatMap(({ name, isKept }) => {
    const all = agents.filter(({ program }) => program === name)
    const hasOthers = !all.every(isLocal)
    if (reach !== 'this host') return isKept || hasOthers ? { name } : []
    return isKept ? { name, host: hasOthers ? (all.find(isLocal)?.agentId ?? hostname()) : undefined } : []
  })
  if (reach !== 'all programs') return ofFile
  const known = new Set<string | undefined>([
    ...apps.map(({ name }) => name),
    ...plans.flatMap(({ removed }) => removed),
  ])
  const others = new Set(agents.map(({ program }) => program).filter(name => !known.has(name)))
  return [...ofFile, ...[...others].map(name => ({ name }))]
}

/** Throws if an app has not started. */
function tell({ news, warnings, failures, output }: Outcome): void {
  for (const sentence of news) say(`${sentence}.`)
  process.stderr.write(output, 'latin1')
  warnings.forEach(warn)
  if (failures.length > 0) throw new ConclaveError(failures.join('; '), { code: 'RESTART_FAILED' })
}

async function statusOf(values: ClusterValues, command: Command): Promise<ClusterStatus> {
  let status: ClusterStatus | undefined
  await withCluster(values, command, async cluster => void (status = await cluster.status()))
  return status!
}

function isAgentOf(entry: AgentEntry, { host, pid }: ClusterStatus['agents'][number]): boolean {
  return entry.host === host && entry.process.pid === pid
}

/** Returns at least one agent, and all belong to one cluster. Several agents share a file if each has its own `--only`. */
async function findAgentsOfFile(
  file: string,
  values: FileValues,
  command: Command,
): Promise<readonly AgentEntry[]> {
  const isGiven = (name: string): boolean => ['cli', 'env'].includes(command.getOptionValueSource(name) ?? '')
  const servers = isGiven('connect') ? serversNameOf(values.connect!) : undefined
  const all = (await verified(readEntries())).filter(
    entry =>
      areSameServers(entry.servers, servers ?? entry.servers) &&
      (!isGiven('cluster') || entry.cluster === values.cluster),
  )
  const exact = all.filter(
    entry => entry.file !== undefined && realPathOf(entry.file) === realPathOf(resolve(file)),
  )
  // A replica runs in the folder of its own release, which a link such as `current` may have left.
  const isReplica = isInReplica() && servers !== undefined
  const sameNamed = all.filter(entry => isReplica && basename(entry.file ?? '') === file)
  const [first, ...others] = exact.length === 0 && sameNamed.length === 1 ? sameNamed : exact
  if (first === undefined) {
    const [near] = agentsOfFolder(all, process.cwd(), false).filter(entry => entry.file === undefined)
    throw noAgent(
      near === undefined
        ? `no agent runs ${file}; start it with 'conclave up ${forShell(file)} --detach' (${await describeNoMatch(undefined)})`
        : `the agent of ${describeEntry(near)} has no file; use 'conclave restart --name NAME', or 'conclave down' and 'conclave up'`,
    )
  }
  if (
    others.some(
      ({ servers: own, cluster }) => cluster !== first.cluster || !areSameServers(own, first.servers),
    )
  )
    throw new UsageError(`agents of several clusters run ${file}; choose one with --connect and --cluster`)
  return [first, ...others]
}

/** `restart --name` uses the agent's variables. A failure of this comparison must not stop the restart. */
async function warnOfIgnoredVariables(values: FileValues): Promise<void> {
  const { name, cluster } = values
  const { connect } = connectionOf(values)
  if (name === undefined) return
  const entries = readEntries().filter(
    entry => entry.file !== undefined && entry.cluster === cluster && entry.programs.includes(name),
  )
  const own =
    connect === undefined
      ? matchAgents(entries, name, process.cwd())
      : entries.filter(({ servers }) => areSameServers(servers, serversNameOf(connect)))
  const compare = async (entry: AgentEntry): Promise<readonly string[]> => {
    using session = await FileSession.open(entry, interruptSignal())
    return await session.call('compare', { name, variables: process.env as Variables })
  }
  const warnings = await Promise.all(own.map(entry => compare(entry).catch(() => [])))
  new Set(warnings.flat()).forEach(warning => warn(warning))
}
