import { hubOf } from '@conclave/client'
import type { ReplicaDirectory } from '@conclave/cluster'
import type { ElectionState, LockContender, LockGraph, LockWait } from '@conclave/recipes'
import { Argument, Command } from 'commander'
import { duration } from '@conclave/host/base/wording'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { listSome, LOCKS_BLOCKED } from '../../terminal/describe-backup.ts'
import { describeElection } from '../../terminal/describe-election.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { say, toJson } from '../../terminal/output.ts'
import { paint, shown, type Shown } from '../../terminal/shown.ts'
import { withRunningServers } from '../../connecting/with-running-servers.ts'
import { checkPath } from '../../input/znode-path.ts'
import { acquireCommand, extendCommand, releaseAllCommand, releaseCommand } from './ttl-commands.ts'
import { unblockCommand } from './unblock-command.ts'
import { withLockServers } from './with-lock-servers.ts'

const OWN_ZNODE = /^\/conclave(-hub$|\/)/

interface LocksValues extends ConnectionValues {
  readonly json?: boolean
}

/** `conclave locks`: who holds and awaits which locks. */
export function locksCommand(): Command {
  return addConnectionOptions(
    new Command('locks').addArgument(
      new Argument('[path]', 'the subtree to search')
        .default('/')
        .argParser((path: string) => checkPath(path)),
    ),
  )
    .description(
      'show active locks and elections with their holders, waiters and deadlocks, or manage TTL locks',
    )
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
Examples:
  $ conclave locks --connect zk1:2181,zk2:2181 /app
  $ conclave locks acquire /deploys staging --owner pipeline-81 --ttl 30m
  $ conclave locks release /deploys staging --owner pipeline-81`,
    )
    .addCommand(acquireCommand())
    .addCommand(extendCommand())
    .addCommand(releaseCommand())
    .addCommand(releaseAllCommand())
    .addCommand(unblockCommand())
    .action(showLocks)
}

async function showLocks(path: string, options: LocksValues, command: Command): Promise<void> {
  const { locksAndElections, ttlLocksBlockedSince } = await import('@conclave/recipes')
  const { resolveTarget } = await import('@conclave/host/connect/connect')
  const { hasEmbeddedData } = await import('../../connecting/existing-cluster.ts')
  // Locks with a time to live also outlive an embedded server.
  const withServers = hasEmbeddedData(resolveTarget(connectionOf(options).connect))
    ? withLockServers
    : withRunningServers
  await withServers(options, command, async zk => {
    const graph = await locksAndElections(zk, path)
    const usesNames = process.stdout.isTTY && options.json !== true
    const directory = usesNames ? await (await import('@conclave/cluster')).readReplicas(zk) : undefined
    const output = await LineWriter.open(undefined)
    const lines = options.json === true ? [toJson(graph)] : describe(graph, graph.elections, directory)
    for (const line of lines) await output.write(line)
    await output.end()
    if (options.json === true) return
    if (graph.locks.length === 0) say('No lock is in use.')
    const sinceMs = await ttlLocksBlockedSince(zk)
    if (sinceMs !== undefined)
      say(`The servers were restored ${duration(Math.max(0, Date.now() - sinceMs))} ago. ${LOCKS_BLOCKED}`)
    // Do not mention a hub's own znodes. Applications cannot write there, so they contain no lock.
    const hidden = graph.hidden.filter(each => each === path || !hubOf(zk) || !OWN_ZNODE.test(each))
    if (hidden.length > 0) say(`Not searched, because of missing permissions: ${listSome(hidden)}`)
  })
}

function describe(
  { locks, cycles }: LockGraph,
  elections: readonly ElectionState[],
  directory: ReplicaDirectory | undefined,
): readonly Shown[] {
  const nameOf = (owner: string): string => directory?.inText(owner) ?? owner
  // A TTL lock keeps its owner, because `locks release --owner` needs that text.
  const named = (each: LockContender): LockContender =>
    each.expiresAtMs === undefined ? { ...each, owner: nameOf(each.owner) } : each
  const describeWait = ({ waiter, holder, lock }: LockWait): string =>
    `${nameOf(waiter)} waits for ${lock}, which ${nameOf(holder)} holds`
  return [
    ...locks.flatMap(({ path, holders, waiters }) => [
      shown`${path}`,
      ...holders.map(each => shown`  ${describeHolder(named(each))}`),
      ...waiters.map(each => shown`  awaited by ${describeContender(named(each))}, for ${ageOf(each)}`),
    ]),
    ...elections.flatMap(election => [
      shown`${election.path}`,
      shown`  ${describeElection(election, directory)}`,
    ]),
    ...cycles.map(cycle => shown`${paint('Deadlock', 'bad')}: ${cycle.map(describeWait).join(', ')}`),
  ]
}

function describeHolder(holder: LockContender): string {
  const { owner, expiresAtMs } = holder
  if (expiresAtMs === undefined)
    return `held by ${describeContender(holder)}, which asked for it ${ageOf(holder)} ago`
  if (expiresAtMs === null) return `held by ${owner} for ${ageOf(holder)}, until its release`
  const leftMs = expiresAtMs - Date.now()
  if (leftMs <= 0) return `expired ${duration(-leftMs)} ago, last held by ${owner}`
  return `held by ${owner} for ${ageOf(holder)}, expires in ${duration(leftMs)}`
}

function describeContender({ owner, isReader }: LockContender): string {
  return `${owner}${isReader ? ' (shared)' : ''}`
}

/** The time since the contender joined the queue. For a holder, this includes the time spent waiting. */
function ageOf({ sinceMs }: LockContender): string {
  // The clocks of the servers can be ahead.
  return duration(Math.max(0, Date.now() - sinceMs))
}
