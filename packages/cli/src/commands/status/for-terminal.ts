// The status for a person: the verdict, a table of the replicas, and then the details. This module loads the package
// `cluster`, so the command imports it on demand.

import { ReplicaDirectory, type ProgramInfo } from '@conclave/cluster'
import { count, duration } from '@conclave/host/base/wording'
import {
  describeDeployment,
  describeTraffic,
  nameOfProgram,
  nounFor,
  ownProgramsOf,
} from '../../terminal/describe-programs.ts'
import { electionName } from '../../terminal/describe-replica.ts'
import { isLastLeader } from '../../terminal/drain-waits.ts'
import { describeTarget, hex } from '../../terminal/output.ts'
import { joinShown, paint, shown, type Shown, type Tone } from '../../terminal/shown.ts'
import { wrap } from '../../terminal/wrap.ts'
import { describeDamage } from './describe-damage.ts'
import { describeHubs } from './describe-hubs.ts'
import { describeJobs } from './describe-jobs.ts'
import { describeQueues } from './describe-queues.ts'
import { describeStore } from './describe-store.ts'
import { taskWorkersOf, type ObservedStatus } from '../../diagnosis/live-status.ts'
import { describeReleases } from '../../diagnosis/releases.ts'
import { replicaRowsOf } from './replica-rows.ts'
import { replicaTable, roughly } from './replica-table.ts'
import { describeSingleCopies } from '../../diagnosis/single-copies.ts'
import { verdictOf } from './verdict.ts'

export const MAX_CONCERNS = 10
const MAX_ADDRESSES = 3
const MAX_ELECTIONS = 10
const LABEL_WIDTH = 9

/** A paragraph below the table. */
type Detail = readonly [label: string, text: string, tone?: Tone]

export function describeForTerminal(status: ObservedStatus, maxWidth: number): Shown {
  const directory = new ReplicaDirectory(status)
  const { tone, title, summary, concerns } = verdictOf(status, directory)
  const paragraph = (prefix: string, text: string, color?: Tone): readonly Shown[] =>
    wrap(prefix, text, maxWidth).map(line => paint(line, color))
  const head = [
    shown`${paint(title, tone)}: ${summary}`,
    ...concerns
      .slice(0, MAX_CONCERNS)
      .flatMap(({ kind, text }) => paragraph(`  ${kind}: `, text, kind === 'problem' ? 'bad' : 'warning')),
    ...(concerns.length > MAX_CONCERNS
      ? [`  and ${concerns.length - MAX_CONCERNS} more; 'conclave status | less' shows all details`]
      : []),
    ...(concerns.length > 0 ? ["  'conclave doctor' suggests the remedies"] : []),
  ]
  const details = [
    ...ownProgramsOf(status).flatMap(program => ofProgram(program, status, directory)),
    ...ofLeaders(status, directory),
    ...ofFleet(status, directory),
  ].flatMap(([label, text, color]) => paragraph(label.padEnd(LABEL_WIDTH), text, color))
  const sections = [
    ...describeHubs(status.hubs),
    ...(status.jobs.length === 0 ? [] : describeJobs(status.jobs, directory)),
    ...describeQueues(status.queues, directory),
    ...describeStore(status.store, directory),
    ...describeSingleCopies(status.singleCopies, status.hubs),
    ...describeDamage(status),
    ...describeReleases(status.releases).map(line => directory.inText(line)),
  ]
  const blocks = [head, replicaTable(replicaRowsOf(status, directory), maxWidth), [...details, ...sections]]
  return joinShown(
    blocks.filter(({ length }) => length > 0).map(lines => joinShown(lines, '\n')),
    '\n\n',
  )
}

function ofProgram(
  program: ProgramInfo,
  { nowMs }: ObservedStatus,
  { replicas }: ReplicaDirectory,
): readonly Detail[] {
  const { name, target, ready, desired, waiting, traffic, releases = [], addresses = [] } = program
  const more = addresses.length > MAX_ADDRESSES ? ' and others' : ''
  const where = addresses.length === 0 ? '' : ` at ${addresses.slice(0, MAX_ADDRESSES).join(', ')}${more}`
  const facts = [
    program.isStopped ? 'stopped' : `${ready} of ${desired} ready`,
    ...(waiting === undefined ? [] : [`${waiting} waiting for restart_delay`]),
    ...(name === null || target === null ? [] : [`target ${describeTarget(target, 'replica')}`]),
    ...(releases.length === 1 ? [`release ${releases[0]!.label}`] : []),
  ]
  const crashes = replicas
    .flatMap(each =>
      each.program === name && each.copy.lastCrash ? { ...each.copy.lastCrash, name: each.name } : [],
    )
    .sort((a, b) => b.atMs - a.atMs)
  return [
    ['program', `${nameOfProgram(program)}${where}: ${facts.join(', ')}`],
    ...(traffic === undefined ? [] : [['', describeTraffic(traffic)] as const]),
    ...describeDeployment(program).map((line): Detail => ['', line, 'news']),
    ...crashes
      .slice(0, 1)
      .map((crash): Detail => [
        '',
        `${crash.name} crashed ${roughly(Math.max(0, nowMs - crash.atMs))} ago: ${crash.cause}`,
      ]),
  ]
}

/** The leaders of the user's elections, and then the cluster's own leader. */
function ofLeaders(status: ObservedStatus, directory: ReplicaDirectory): readonly Detail[] {
  const { elections = [], leader, standIn, workers, nowMs } = status
  // A node without an agent has its ID in the table.
  const nodeIds = new Map(workers.map(({ nodeId, host, pid }) => [`${host}:${pid}`, nodeId]))
  const nameOf = (process: string): string => directory.nameOf(nodeIds.get(process) ?? process)
  const ofElections = elections
    .slice(0, MAX_ELECTIONS)
    .map(({ path, leader: elected, sinceMs, next }): Detail => {
      const age = sinceMs === null ? '' : ` for ${duration(Math.max(0, nowMs - sinceMs))}`
      const office =
        elected === null
          ? `${electionName(path)} has no leader`
          : `${nameOf(elected.id)} has led ${electionName(path)}${age}`
      const line = `${office}${next === null ? '' : `; ${nameOf(next.id)} is next`}`
      return elected === null ? ['leader', line, 'warning'] : ['leader', line]
    })
  const hasMore = elections.length > MAX_ELECTIONS || status.hasMoreElections === true
  const inOffice = standIn ?? leader?.nodeId
  const token = leader === null || standIn !== undefined ? '' : ` (fencing token ${hex(leader.fencingToken)})`
  return [
    ...ofElections,
    ...(hasMore ? [['', "'conclave locks' lists the other elections"] as const] : []),
    ...(inOffice === undefined
      ? []
      : [
          [
            'leader',
            `${directory.nameOf(inOffice)} leads the queues and jobs, with ${count(taskWorkersOf(status).length, 'worker')}${token}`,
          ] as const,
        ]),
  ]
}

function ofFleet(status: ObservedStatus, directory: ReplicaDirectory): readonly Detail[] {
  const { cluster, agents, target, drained, partitions, shards = [] } = status
  const unnamed = agents.filter(({ program }) => program === undefined)
  const hosts = new Set(agents.map(({ host }) => host)).size
  const waitOf = (name: string): string =>
    isLastLeader(name, status) ? 'waits for another node to lead the queues' : 'its tasks are finishing'
  return [
    ...shards.map(({ service, count: total, ownerless, replicas }): Detail => [
      'shards',
      `${service} has ${count(total, 'shard')} on ${count(replicas.length, 'replica')}${ownerless === 0 ? '' : `, ${ownerless} without an owner`}`,
    ]),
    ...drained.map(({ name, isEmpty }): Detail => [
      'drained',
      `${directory.nameOf(name)}: ${isEmpty ? 'empty' : waitOf(name)}`,
    ]),
    ...(target === null ? [] : [['target', describeTarget(target, nounFor(unnamed))] as const]),
    [
      'cluster',
      [
        cluster,
        ...(hosts === 0 ? [] : [`agents on ${count(hosts, 'host')}`]),
        ...(partitions.length === 0 ? [] : [count(partitions.length, 'partition')]),
      ].join(', '),
    ],
  ]
}
