import { replicaConditionOf, type NamedReplica, type ReplicaDirectory } from '@conclave/cluster'
import { describeLeads } from '../../terminal/describe-replica.ts'
import type { Tone } from '../../terminal/shown.ts'
import { taskWorkersOf, type ObservedStatus } from '../../diagnosis/live-status.ts'

/** A replica, or a node that no agent runs as a replica. */
export interface ReplicaRow {
  readonly name: string
  readonly host: string
  readonly isReplica: boolean
  readonly state: string
  readonly tone: Tone
  /** What it leads, or else whether it runs tasks. */
  readonly role: string
  readonly isLeading: boolean
  readonly shards?: number | undefined
  readonly release?: string | undefined
  readonly port?: number | undefined
  readonly uptimeMs?: number | undefined
  readonly restarts?: number | undefined
  readonly crashedAgoMs?: number | undefined
  readonly memoryBytes?: number | undefined
}

const TONES: Readonly<Record<string, Tone>> = {
  up: 'good',
  trial: 'news',
  starting: 'news',
  down: 'bad',
  absent: 'bad',
  sick: 'bad',
}

/** Lists the replicas, and then the other nodes. A hub has a section of its own. */
export function replicaRowsOf(status: ObservedStatus, directory: ReplicaDirectory): readonly ReplicaRow[] {
  const { workers, reports, candidates, hubs, nowMs } = status
  const leaderId = status.standIn ?? status.leader?.nodeId
  const workerById = new Map(workers.map(worker => [worker.nodeId, worker]))
  const reportById = new Map(reports.map(report => [report.nodeId, report]))
  const drained = new Set(status.drained.map(({ name }) => name))
  const sick = new Set(reports.flatMap(({ sickWorkers }) => sickWorkers))
  const ownerOf = (process: string): NamedReplica | string => directory.aliases.get(process) ?? process
  const shards = new Map<NamedReplica | string, number>()
  for (const share of (status.shards ?? []).flatMap(({ replicas }) => replicas))
    shards.set(ownerOf(share.process), (shards.get(ownerOf(share.process)) ?? 0) + share.shards)

  const stateOfNode = (nodeId: string, host: string): string => {
    const [worker, report] = [workerById.get(nodeId), reportById.get(nodeId)]
    if (worker?.unreachable !== undefined) return 'absent'
    if (report?.isLeaving) return 'leaving'
    if (drained.has(nodeId) || drained.has(host)) return 'drained'
    if (sick.has(nodeId) || (report ?? worker)?.healthProblem !== undefined) return 'sick'
    return status.silent.includes(nodeId) ? 'silent' : 'up'
  }
  const common = (
    state: string,
    leads: string | undefined,
    isWorker: boolean,
  ): Pick<ReplicaRow, 'state' | 'tone' | 'role' | 'isLeading'> => ({
    state,
    tone: TONES[state] ?? 'warning',
    role: leads ?? (isWorker ? 'worker' : ''),
    isLeading: leads !== undefined,
  })

  const ofReplicas = directory.replicas.map((replica): ReplicaRow => {
    const { name, host, copy } = replica
    const condition = replicaConditionOf(copy)
    const leadsQueues = leaderId !== undefined && directory.aliases.get(leaderId) === replica
    const state = condition === 'up' && copy.isNode ? stateOfNode(copy.name, host) : condition
    return {
      name,
      host,
      isReplica: true,
      ...common(state, describeLeads(copy.leads ?? [], leadsQueues), workerById.has(copy.name)),
      shards: shards.get(replica),
      release: releaseOf(replica, status),
      port: copy.port,
      uptimeMs: copy.startedAtMs && Math.max(0, nowMs - copy.startedAtMs),
      restarts: copy.restarts,
      crashedAgoMs: copy.lastCrash && Math.max(0, nowMs - copy.lastCrash.atMs),
      memoryBytes: replica.memoryBytes,
    }
  })

  const copies = new Map(status.agents.flatMap(agent => (agent.copies ?? []).map(copy => [copy.name, copy])))
  const nodeIds = new Set([
    ...(hubs === undefined ? candidates : []),
    ...taskWorkersOf(status).map(({ nodeId }) => nodeId),
  ])
  const ofNodes = [...nodeIds]
    .filter(nodeId => !directory.aliases.has(nodeId))
    .sort()
    .map((nodeId): ReplicaRow => {
      const [report, copy] = [reportById.get(nodeId), copies.get(nodeId)]
      const { host = '', pid, codeVersion } = report ?? workerById.get(nodeId) ?? {}
      const process = `${host}:${pid}`
      const led = (status.elections ?? [])
        .filter(({ leader }) => leader?.id === process)
        .map(({ path }) => path)
      return {
        name: host === '' ? nodeId : `${nodeId} on ${host}`,
        host,
        isReplica: false,
        ...common(stateOfNode(nodeId, host), describeLeads(led, nodeId === leaderId), true),
        shards: shards.get(process),
        release: codeVersion,
        port: workerById.get(nodeId)?.port || undefined,
        uptimeMs: report?.uptimeMs,
        restarts: copy?.restarts,
        crashedAgoMs: copy?.lastCrash && Math.max(0, nowMs - copy.lastCrash.atMs),
        memoryBytes: report?.memoryBytes,
      }
    })
  return [...ofReplicas, ...ofNodes]
}

/** Returns the folder's name, or the restart's ID if the program runs several releases from folders of that name. */
function releaseOf(
  { program, copy: { release } }: NamedReplica,
  { programs = [] }: ObservedStatus,
): string | undefined {
  if (release === undefined) return undefined
  const { releases = [] } = programs.find(({ name }) => name === program) ?? {}
  const isShared = releases.filter(({ folder }) => folder === release.folder).length > 1
  return (isShared ? release.restartId?.slice(0, 8) : undefined) ?? release.folder
}
