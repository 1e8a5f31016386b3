import { messageOf, NewerFormatError, type Logger } from '@conclave/core'
import { decodeInstance } from '@conclave/discovery'
import { baseName } from '@conclave/protocol'
import { isInOffice, successorAmong, TreeCache, type CachedZnode } from '@conclave/recipes'
import type { ClusterSource } from '../../base/members/cluster-nodes.ts'
import { decodePublishedToken } from '../../base/znodes/term-tokens.ts'
import { decodeAgentRecord, type AgentRecord } from '../../fleet/records/agent-record.ts'
import {
  decodePlan,
  decodeSettings,
  NO_SETTINGS,
  type FleetSettings,
  type FleetTarget,
} from '../../fleet/records/fleet-records.ts'
import { decodePrograms, programAt } from '../../fleet/records/program-records.ts'
import { decodeRestartRecord, restartRecordPath } from '../../fleet/records/restart-record.ts'
import { programsOf, type ProgramInfo } from '../../fleet/control/programs.ts'
import { isEmpty } from '../../fleet/control/shares.ts'
import { decodeJobRecord, isAboutJob, isActive, type JobRecord } from '../../jobs/job-record.ts'
import { failedJobDamage, fleetDamage, jobDamage, scheduleDamage } from '../repair/damaged-records.ts'
import { CHANGED, decodeDamage, totalsOf, type Damage } from '../../base/znodes/damage.ts'
import { WORKERS_SERVICE, type ClusterLayout } from '../../base/znodes/layout.ts'
import type { HubsHealth } from '../../base/members/hub-health.ts'
import { unreachableIn, type WorkerAbsence } from '../../base/members/unreachable-workers.ts'
import { candidateOf, refusalOfNode } from '../../base/members/candidate-data.ts'
import { withToken, type LeaderInfo } from '../../base/members/observe-leader.ts'
import { decodeOwners } from '../../partitions/node-partitions.ts'
import { isWorkerPayload, type WorkerPayload } from '../../base/members/worker-payload.ts'
import type { StatusCache } from './status-cache.ts'

/** A worker, as it describes itself. */
export interface WorkerInfo extends WorkerPayload {
  readonly nodeId: string
  readonly address: string
  readonly port: number
  /** Why the leader cannot connect to this worker. Absent if it can. */
  readonly unreachable?: string | undefined
  /** Since when the node is unreachable, and when its last task moves to another node. */
  readonly absence?: WorkerAbsence | undefined
}

/** An agent: a process that keeps one host's replicas alive. */
export interface AgentInfo extends AgentRecord {
  readonly agentId: string
}

/** A job's record, with its id. */
export interface JobInfo extends JobRecord {
  readonly id: string
  /** The unreachable worker that holds tasks of the job longest, and when they move. Only a status has this field. */
  readonly absence?: WorkerAbsence | undefined
}

/** The state of a cluster at one moment. */
export interface ClusterStatus {
  readonly cluster: string
  readonly leader: LeaderInfo | null
  /** The ids of all candidates. The first one leads, and each watches the one before it. */
  readonly candidates: readonly string[]
  /** The candidate that leads next: the first waiting one with the highest `priority`. Absent if none waits. */
  readonly successor?: string | undefined
  readonly workers: readonly WorkerInfo[]
  readonly agents: readonly AgentInfo[]
  /** Absent if no program has an agent or a target. */
  readonly programs?: readonly ProgramInfo[] | undefined
  /** The node to which each partition is assigned. The index is the number of the partition. */
  readonly partitions: readonly string[]
  /** How many nodes the agents without a name keep alive. `null`: each agent keeps its own number. */
  readonly target: FleetTarget | null
  /** The nodes and hosts that get no work. `isEmpty`: no work is left there. */
  readonly drained: readonly { readonly name: string; readonly isEmpty: boolean }[]
  /** The oldest first. */
  readonly jobs: readonly JobInfo[]
  /** The health of the hubs. A client that connects directly to the servers gets it only through an observer. */
  readonly hubs?: HubsHealth | undefined
  /** One sentence for each record of a newer version, and for each node or agent that is too old. Absent if there are none. */
  readonly versionProblems?: readonly string[] | undefined
  /** The damaged records that the leader or this call has found. Absent if there are none. */
  readonly damage?: readonly Damage[] | undefined
  /** All damaged records, and the tasks that they put at risk. `damage` lists only 100 of the queues' records. */
  readonly damageTotals?: { readonly records: number; readonly tasks: number } | undefined
}

/** Reads the status of a cluster. Leaves out, and logs, data that other programs have written. */
export async function readStatus(
  { zk, layout, logger }: ClusterSource,
  cluster: string,
): Promise<ClusterStatus> {
  await using cache = new TreeCache(zk, layout.root, { maxDepth: STATUS_DEPTH })
  await cache.start()
  return statusOf(
    cluster,
    layout,
    {
      get: path => cache.current.get(path),
      childrenOf: path => cache.childrenOf(path),
      scheduleDamage: () =>
        [...cache.childrenOf(layout.schedules)]
          .map(name => layout.schedule(name))
          .flatMap(path => scheduleDamage(path, cache.current.get(path)!.data)),
    },
    logger,
  )
}

/** Below this depth are only the inputs and results of jobs. */
const STATUS_DEPTH = 2

/** Derives the status of a cluster from its znodes. */
export function statusOf(
  cluster: string,
  layout: ClusterLayout,
  cache: Pick<StatusCache, 'get' | 'childrenOf' | 'scheduleDamage'>,
  logger: Logger,
): ClusterStatus {
  const childrenOf = (folder: string): CachedZnode[] =>
    [...cache.childrenOf(folder)].map(name => cache.get(`${folder}/${name}`)!)
  const leaveOut = (what: string, { path }: CachedZnode, reason?: string): [] => {
    logger.log('warn', `${what} that cannot be read is left out`, { path, reason })
    return []
  }
  const candidates = childrenOf(layout.election)
    // Only ephemeral znodes are candidates.
    .filter(({ stat }) => stat.ephemeralOwner !== 0n)
    .sort((a, b) => (a.stat.czxid < b.stat.czxid ? -1 : 1))
  const versionProblems: string[] = []
  const refuse = (problem: string): [] => {
    logger.log('warn', 'the cluster contains another version', { reason: problem })
    versionProblems.push(problem)
    return []
  }
  for (const { data } of candidates) {
    const node = candidateOf(data)
    const refusal = node && refusalOfNode(node)
    if (refusal !== undefined) refuse(refusal.message)
  }
  const leader = leaderOf(candidates[0], cache.get(layout.election), cache.get(layout.leaderToken))
  const { target, drained } = settingsOf(cache.get(layout.fleet), refuse)
  const plan = decodePlan(cache.get(layout.plan)?.data ?? null)
  const unreachable = unreachableIn(cache.get(layout.unreachable)?.data ?? null, leader?.fencingToken)
  const targets = childrenOf(layout.fleet).filter(({ path }) => programAt(path) !== undefined)
  const damage = [
    ...[layout.damage, layout.roster].flatMap(path => decodeDamage(cache.get(path)?.data ?? null)),
    ...cache.scheduleDamage(),
    ...fleetDamage(layout.fleet, cache.get(layout.fleet)?.data ?? null),
    ...targets.flatMap(({ path, data }) => fleetDamage(path, data)),
  ]
  const agents = childrenOf(layout.agents).flatMap(znode => {
    const record = decodeAgentRecord(znode.data)
    if (record === undefined) return leaveOut('an agent', znode)
    if ('refusal' in record) return refuse(record.refusal.message)
    return [{ ...record, agentId: baseName(znode.path) }]
  })
  const programs = programsOf(
    agents,
    { target, drained },
    decodePrograms(targets, error => refuse(messageOf(error))),
    name => {
      const path = restartRecordPath(layout, name)
      try {
        return decodeRestartRecord(cache.get(path)?.data, path).isStopped === true
      } catch (error) {
        refuse(messageOf(error))
        return false
      }
    },
  )
  const status: ClusterStatus = {
    cluster,
    leader,
    target,
    drained: drained.map(name => ({
      name,
      isEmpty: isEmpty(name, {
        plan,
        agents,
        hasCandidates: candidates.length > 0,
      }),
    })),
    candidates: candidates.flatMap(({ data }) => candidateOf(data)?.nodeId ?? []),
    successor: successorOf(candidates.slice(1)),
    workers: childrenOf(`${layout.root}/${WORKERS_SERVICE}`)
      .flatMap(znode => {
        const worker = workerOf(znode)
        return worker === undefined
          ? leaveOut('a worker', znode)
          : [{ ...unreachable.workers.get(worker.nodeId), ...worker }]
      })
      .sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1)),
    agents: agents.map(
      ({
        furtherNodes: _nodes,
        health: _health,
        onlyServes: _serves,
        reports: _reports,
        listen: _listen,
        ...shown
      }) => shown,
    ),
    ...(programs.length > 0 && { programs }),
    partitions: decodeOwners(cache.get(layout.partitions)?.data ?? null),
    jobs: childrenOf(layout.jobs)
      .flatMap(znode => {
        try {
          const record = decodeJobRecord(znode.data, znode.path)
          damage.push(...failedJobDamage(znode.path, znode.data, record))
          const id = baseName(znode.path)
          const absence = isActive(record.state) ? unreachable.jobs.get(id) : undefined
          return [{ ...record, id, ...(absence && { absence }) }]
        } catch (error) {
          if (error instanceof NewerFormatError) return refuse(error.message)
          if (!isAboutJob(error)) throw error
          damage.push(jobDamage(baseName(znode.path), znode.path, CHANGED))
          return leaveOut('a job', znode, error.message)
        }
      })
      .sort((a, b) => a.submittedAtMs - b.submittedAtMs),
  }
  return {
    ...status,
    ...(versionProblems.length > 0 && { versionProblems }),
    ...(damage.length > 0 && {
      damage,
      damageTotals: totalsOf(damage, cache.get(layout.damage)?.data ?? null),
    }),
  }
}

function successorOf(waiting: readonly CachedZnode[]): string | undefined {
  const ids = new Map(waiting.map(({ path, data }) => [baseName(path), candidateOf(data)?.nodeId]))
  return ids.get(successorAmong([...ids.keys()]) ?? '')
}

function settingsOf(znode: CachedZnode | undefined, refuse: (problem: string) => void): FleetSettings {
  try {
    return znode === undefined ? NO_SETTINGS : decodeSettings(znode.data, znode.path)
  } catch (error) {
    refuse(messageOf(error))
    return NO_SETTINGS
  }
}

/** The first candidate leads once it has taken office, and has its fencing token. */
function leaderOf(
  first: CachedZnode | undefined,
  office: CachedZnode | undefined,
  token: CachedZnode | undefined,
): LeaderInfo | null {
  if (first === undefined || office === undefined) return null
  if (!isInOffice(office.data, baseName(first.path))) return null
  return withToken(
    { data: first.data, fencingToken: office.stat.mzxid },
    decodePublishedToken(token?.data ?? null),
  )
}

/**
 * Caches the decoded workers. Each change of the registry needs a new status, but changes only one worker.
 */
const decodedWorkers = new WeakMap<CachedZnode, WorkerInfo | undefined>()

function workerOf(znode: CachedZnode): WorkerInfo | undefined {
  if (!decodedWorkers.has(znode)) decodedWorkers.set(znode, decodeWorker(znode))
  return decodedWorkers.get(znode)
}

function decodeWorker({ path, data }: CachedZnode): WorkerInfo | undefined {
  const instance = decodeInstance(data, baseName(path))
  if (instance === undefined) return undefined
  const { id, address, port, payload } = instance
  if (!isWorkerPayload(payload)) return undefined
  const { presence: _forLeaders, ...shown }: WorkerPayload & { presence?: unknown } = payload
  return { ...shown, nodeId: id, address, port: port ?? 0 }
}
