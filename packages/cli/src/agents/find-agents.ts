import { homedir } from 'node:os'
import { isHubUrl } from '@conclave/client'
import { ConclaveError, forShell, realPathOf, UsageError } from '@conclave/core'
import { defaultDataFolder, EmbeddedEngine } from '@conclave/launcher'
import type { Command } from 'commander'
import { describeEntry, readEntries, type AgentEntry } from '@conclave/host/daemon/entries/agent-entries'
import { ask, verified } from '@conclave/host/daemon/control/control-client'
import { agentsOfFolder, isInReach, matchAgents, runs } from '@conclave/host/daemon/entries/match-agents'
import { areSameServers, serversNameOf } from '@conclave/host/daemon/entries/servers-name'
import { connectionOf, type ConnectionValues } from '../input/connection-options.ts'
import { describeProgramUnits } from '../systemd/program-units.ts'
import { say } from '../terminal/output.ts'

export interface AgentValues extends ConnectionValues {
  readonly name?: string | undefined
  readonly cluster: string
}

/**
 * Points a command without a connect setting to the servers of a matching agent. It does so only if the project's own embedded
 * server does not run or lacks the cluster, or with `changesProgram` if that cluster has no agent.
 */
export async function followLocalAgent(command: Command, changesProgram: boolean): Promise<void> {
  const values = command.optsWithGlobals<AgentValues>()
  const entries = readEntries()
  if (entries.length === 0 || connectionOf(values).connect !== undefined) return
  const engine = new EmbeddedEngine(defaultDataFolder())
  const matches = matchAgents(inCluster(entries, command), values.name, process.cwd())
  const isDefault = ({ servers, cluster }: AgentEntry): boolean =>
    servers === `embedded:${engine.folder}` && cluster === values.cluster
  if (
    matches.length === 0 ||
    matches.some(isDefault) ||
    (await canAnswer(engine, values.cluster, changesProgram))
  )
    return
  const running = await verified(matches)
  const [entry, ...others] = running.filter(
    each => !changesProgram || values.name !== undefined || isInReach(each, process.cwd(), realHome()),
  )
  if (entry === undefined) {
    for (const each of running)
      say(`The agent of ${describeEntry(each)} belongs to another folder, so this command leaves it alone.`)
    return
  }
  if (others.some(other => !isSameCluster(entry, other))) throw ambiguous([entry, ...others])
  if (isHubUrl(entry.servers))
    throw new UsageError(
      `the agent of ${describeEntry(entry)} uses the hub ${entry.servers}; set CONCLAVE_CONNECT to its URL with a secret`,
    )
  say(`Using the agent of ${describeEntry(entry)}.`)
  const settings = {
    connect: entry.servers,
    cluster: entry.cluster,
    clientConfig: values.clientConfig ?? entry.clientConfig,
  }
  for (const each of [command, command.parent!])
    for (const [key, value] of Object.entries(settings))
      if (value !== each.getOptionValue(key) && each.options.some(option => option.attributeName() === key))
        each.setOptionValueWithSource(key, value, 'implied')
}

/**
 * Returns the agents for a command that talks to their control ports. With `needsFolderOrName`, a command without a name reaches
 * only the agents of its folder. Throws `UsageError` if several clusters match.
 */
export async function findAgents(
  values: AgentValues,
  command: Command,
  needsFolderOrName: boolean,
  among: readonly AgentEntry[] = readEntries(),
): Promise<readonly AgentEntry[]> {
  const { name } = values
  const cwd = process.cwd()
  const entries = await verified(candidatesOf(among, values, command))
  const own = agentsOfFolder(entries, cwd, needsFolderOrName)
  if (own.length > 0 || (needsFolderOrName && name === undefined)) return own
  const found = connectionOf(values).connect === undefined ? matchAgents(entries, name, cwd) : entries
  if (found.some(entry => !isSameCluster(entry, found[0]!))) throw ambiguous(found)
  for (const entry of found) say(`Using the agent of ${describeEntry(entry)}.`)
  return found
}

/** Keeps the entries that fit the command's name, servers and cluster. */
export function candidatesOf<Entry extends AgentEntry>(
  entries: readonly Entry[],
  values: AgentValues,
  command: Command,
): readonly Entry[] {
  const { connect } = connectionOf(values)
  const servers = connect && serversNameOf(connect)
  return inCluster(entries, command).filter(
    entry => runs(entry, values.name) && areSameServers(entry.servers, servers ?? entry.servers),
  )
}

/** Says that no agent matches, and which agents this user has on this host. */
export async function describeNoMatch(name: string | undefined): Promise<string> {
  const others = await verified(readEntries())
  const fact =
    name === undefined ? 'no agent of yours runs for this folder' : `no agent of yours runs ${name} here`
  return others.length === 0
    ? fact + describeProgramUnits()
    : `${fact}; this host has the agents of ${others.map(describeEntry).join('; ')}`
}

/** Prints the last output of a local replica that has failed since `sinceMs`. Otherwise says where to find it. */
export async function showFailure(
  { name, cluster }: AgentValues,
  sinceMs: number,
  host: string | undefined,
  isOfRestart: boolean = false,
): Promise<void> {
  if (name === undefined) return
  const chunks: Buffer[] = []
  for (const entry of readEntries())
    if (entry.cluster === cluster && entry.programs.includes(name) && entry.host === (host ?? entry.host))
      await ask(
        entry,
        { type: 'failure', name, sinceMs, isOfRestart },
        { onOutput: bytes => chunks.push(bytes) },
      ).catch(() => {})
  const output = Buffer.concat(chunks)
  if (output.length > 0) {
    say('The last output of the new replica:')
    process.stderr.write(output)
  } else if (host !== undefined && chunks.length === 0)
    say(`For the replica's output, run 'conclave logs --name ${name}' on ${host}.`)
}

export function noAgent(sentence: string): ConclaveError {
  return new ConclaveError(sentence, { code: 'NO_AGENT' })
}

/** Returns `undefined` for a user without a home folder. */
function realHome(): string | undefined {
  try {
    return realPathOf(homedir())
  } catch {
    return undefined
  }
}

function inCluster<Entry extends AgentEntry>(entries: readonly Entry[], command: Command): readonly Entry[] {
  const giver = [command, command.parent!].find(each => each.getOptionValueSource('cluster') === 'cli')
  return entries.filter(({ cluster }) => giver === undefined || cluster === giver.getOptionValue('cluster'))
}

function isSameCluster(a: AgentEntry, b: AgentEntry): boolean {
  return areSameServers(a.servers, b.servers) && a.cluster === b.cluster
}

function ambiguous(entries: readonly AgentEntry[]): UsageError {
  const choices = entries.map(entry => {
    const cluster = entry.cluster === 'default' ? '' : ` --cluster ${forShell(entry.cluster)}`
    return `${describeEntry(entry)}, with --connect ${isHubUrl(entry.servers) ? `and the URL of ${entry.servers}` : forShell(entry.servers)}${cluster}`
  })
  return new UsageError(
    `several agents match, so go to the folder of one, or name its servers: ${choices.join('; ')}`,
  )
}

async function canAnswer(connect: EmbeddedEngine, name: string, needsAgent: boolean): Promise<boolean> {
  if ((await connect.find()) === undefined) return false
  const { connectCluster } = await import('@conclave/host/connect/connect')
  const { clusterNames } = await import('@conclave/cluster')
  await using cluster = await connectCluster({ connect, cluster: name, lead: false })
  const names = await clusterNames(cluster.zk)
  if (needsAgent) return names.includes(name) && (await cluster.status()).agents.length > 0
  // Services and elections need no cluster.
  return names.length === 0 || names.includes(name)
}
