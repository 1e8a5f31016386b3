import type { ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { pathProblem, STORE_HOLD_NAME } from '@conclave/protocol'

const SEGMENT_DIGITS = 10

/** The parent of all clusters. */
export const CLUSTERS_PATH = '/conclave'

/** The key and the secrets of a hub. They are outside its cluster, so that no restore brings a revoked secret back. @internal */
export const HUB_ACCESS_PATH = '/conclave-hub'

/** The id of the node that leads in a hub. @internal */
export const HUB_NODE_ID = 'hub'

/** Whether the node belongs to a hub. Such a node registers as a worker while another hub leads, but runs no tasks. @internal */
export function isHubNode(nodeId: string): boolean {
  return nodeId.split('@')[0] === HUB_NODE_ID
}

/** Whether the znode contains the keys of a cluster or a hub. Whoever knows a key can run code on the nodes. @internal */
export function isClusterSecret(path: string): boolean {
  // The cluster may be below a chroot that this client does not use.
  return /\/conclave\/[^/]+\/secret$/.test(path) || path.endsWith(HUB_ACCESS_PATH)
}

/** Returns the number of a job's page of failed attempts, or `undefined` for any other child of the job. */
export function attemptsPageOf(name: string): number | undefined {
  const digits = /^attempts-(0|[1-9]\d*)$/.exec(name)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** The service name of the workers. The registry keeps their znodes in a folder of this name in the cluster's root. */
export const WORKERS_SERVICE = 'workers'

/**
 * The paths of a cluster in ZooKeeper:
 *
 *     /conclave/<cluster>                     the format version that a process must know, and the last restore
 *                        /election            candidates: the lowest leads
 *                        /workers             the registry of the workers
 *                        /agents              one ephemeral per host agent
 *                        /secret              the pre-shared key of the links between nodes. While it changes: the new one, then the old one
 *                        /values              names the folder of large values on each host
 *                        /store               where the cluster's store is
 *                        /store/values        each writer of a large value to the store touches it
 *                        /store-spare         a second copy of `store`
 *                        /store-hold          until when snapshots of the servers need the objects of the store
 *                        /store-keeping       how long the store keeps unused objects
 *                        /store-claims        the claims that this history has written to the store
 *                        /value-marks/<name>  a mark that this history has left in a host's folder of large values
 *                        /identity            a copy of `values`, with the birth of the root
 *                        /counter             the next number for ids, tickets and fencing tokens
 *                        /leader-token        the fencing token of the elected leader
 *                        /old-nodes           the announcement of a downgrade to 0.3.0, which only leaders up to 0.10.0 read
 *                        /audit/<n>           an audit line that no leader has logged yet
 *                        /backups             one ephemeral per backup that is being written; each whole backup touches the parent
 *                        /value-copies/<name> a large value that only one host has, in parts
 *                        /damage              the damaged records of the queues that the leader has found
 *                        /repair              ephemeral, while a command waits for the leader to set them aside
 *                        /roster              the jobs and schedules that are missing; its two folders name those that should exist
 *                        /set-aside/<name>    a copy of a damaged znode
 *                        /unreachable         the workers that the leader cannot connect to
 *                        /leases              what the next leader must know about the leases of a hub's workers
 *                        /module-claims       the names and jobs that wait for a task module, although a handler could run them
 *                        /schedules/<name>    a schedule
 *                        /partitions          the owner of each partition
 *                        /fleet               how many nodes people want, and which ones are drained
 *                        /fleet/program-<name> the target of a named program
 *                        /plan                how many nodes each agent keeps alive, as the leader has decided
 *                        /restart             ephemeral, while a command asks one agent after the other to replace its copies
 *                        /usage               the bytes of all jobs, as the leader has counted them
 *                        /queues              see `QueueLayout`
 *                        /jobs/<id>           the job's record
 *                        /jobs/<id>/inputs    after a restore: when the job was created
 *                        /jobs/<id>/inputs/N  input segments; N is the index of the first task in it
 *                        /jobs/<id>/results/N result segments, numbered without a gap from 0
 *                        /jobs/<id>/begun     tasks that a leader has begun in its own process
 *                        /jobs/<id>/attempts-N failed attempts of the tasks without a result, one page for 256 tasks
 *                        /jobs/<id>/mark-<id> tells the job from other jobs of that id: see `deletion.ts`
 *                        /jobs/<id>/submitter ephemeral, while the inputs are being written
 */
export class ClusterLayout {
  /** The name of the cluster. */
  readonly cluster: string
  readonly root: string
  readonly election: string
  readonly agents: string
  readonly workers: string
  readonly secret: string
  readonly values: string
  readonly store: string
  readonly storedValues: string
  readonly storeSpare: string
  readonly storeHold: string
  readonly storeKeeping: string
  readonly storeClaims: string
  readonly valueMarks: string
  readonly identity: string
  readonly counter: string
  readonly leaderToken: string
  readonly oldNodes: string
  readonly audit: string
  readonly backups: string
  readonly valueCopies: string
  readonly damage: string
  readonly repair: string
  readonly roster: string
  readonly setAside: string
  readonly unreachable: string
  readonly leases: string
  readonly moduleClaims: string
  readonly schedules: string
  readonly partitions: string
  readonly fleet: string
  readonly plan: string
  readonly restart: string
  readonly usage: string
  readonly jobs: string
  readonly queues: QueueLayout

  /** Throws `UsageError` if the name cannot be part of a path. */
  constructor(cluster: string) {
    const problem = cluster.includes('/')
      ? 'it must not contain /'
      : pathProblem(`${CLUSTERS_PATH}/${cluster}`)
    if (problem !== undefined)
      throw new UsageError(`'${cluster}' cannot be the name of a cluster: ${problem}`)
    this.cluster = cluster
    this.root = `${CLUSTERS_PATH}/${cluster}`
    this.election = `${this.root}/election`
    this.agents = `${this.root}/agents`
    this.workers = `${this.root}/${WORKERS_SERVICE}`
    this.secret = `${this.root}/secret`
    this.values = `${this.root}/values`
    this.store = `${this.root}/store`
    this.storedValues = `${this.store}/values`
    this.storeSpare = `${this.root}/store-spare`
    this.storeHold = `${this.root}/${STORE_HOLD_NAME}`
    this.storeKeeping = `${this.root}/store-keeping`
    this.storeClaims = `${this.root}/store-claims`
    this.valueMarks = `${this.root}/value-marks`
    this.identity = `${this.root}/identity`
    this.counter = `${this.root}/counter`
    this.leaderToken = `${this.root}/leader-token`
    this.oldNodes = `${this.root}/old-nodes`
    this.audit = `${this.root}/audit`
    this.backups = `${this.root}/backups`
    this.valueCopies = `${this.root}/value-copies`
    this.damage = `${this.root}/damage`
    this.repair = `${this.root}/repair`
    this.roster = `${this.root}/roster`
    this.setAside = `${this.root}/set-aside`
    this.unreachable = `${this.root}/unreachable`
    this.leases = `${this.root}/leases`
    this.moduleClaims = `${this.root}/module-claims`
    this.partitions = `${this.root}/partitions`
    this.schedules = `${this.root}/schedules`
    this.fleet = `${this.root}/fleet`
    this.plan = `${this.root}/plan`
    this.restart = `${this.root}/restart`
    this.usage = `${this.root}/usage`
    this.jobs = `${this.root}/jobs`
    this.queues = new QueueLayout(`${this.root}/queues`)
  }

  /** The entry of a job or a schedule in the roster, or the folder of such entries. */
  entryOf(path: string): string {
    return this.roster + path.slice(this.root.length)
  }

  schedule(name: string): string {
    return `${this.schedules}/${name}`
  }

  job(jobId: string): string {
    return `${this.jobs}/${jobId}`
  }

  inputs(jobId: string): string {
    return `${this.jobs}/${jobId}/inputs`
  }

  results(jobId: string): string {
    return `${this.jobs}/${jobId}/results`
  }

  begun(jobId: string): string {
    return `${this.jobs}/${jobId}/begun`
  }

  attempts(jobId: string, page: number): string {
    return `${this.jobs}/${jobId}/attempts-${page}`
  }

  submitter(jobId: string): string {
    return `${this.jobs}/${jobId}/submitter`
  }

  /** `firstIndex` is the index of the first task in the segment. */
  inputSegment(jobId: string, firstIndex: number): string {
    return `${this.inputs(jobId)}/${String(firstIndex).padStart(SEGMENT_DIGITS, '0')}`
  }

  resultSegment(jobId: string, number: number): string {
    return `${this.results(jobId)}/${String(number).padStart(SEGMENT_DIGITS, '0')}`
  }
}

/**
 * The paths of a cluster's queues. No znode belongs to a single task, and none is sequential.
 *
 *     queues/head                   the manifest of the last fold
 *           /keeper                 the address of the node that serves the queues
 *           /pause-all              a restore asks the next leader to pause all queues
 *           /log/<generation>/<n>   one commit
 *           /pages/<n>              live tasks, or outcomes; their parent lists the generations of the log
 *           /pages/spare-<n>        a second copy of the manifest
 *           /pages/log-<n>.queues-* the queues that some commits have changed
 *           /inbox/<frame>          adds that no leader has taken yet; their parent has their tally
 *           /usage                  how full the queues are, for producers without a link
 *           /producers/<n>          one ephemeral per producer; n is its first id
 *           /producers/input-<id>   ephemeral, while the add of a large input is on its way
 */
export class QueueLayout {
  readonly root: string
  readonly head: string
  readonly keeper: string
  readonly pauseAll: string
  readonly log: string
  readonly pages: string
  readonly inbox: string
  readonly usage: string
  readonly producers: string

  constructor(root: string) {
    this.root = root
    this.head = `${root}/head`
    this.keeper = `${root}/keeper`
    this.pauseAll = `${root}/pause-all`
    this.log = `${root}/log`
    this.pages = `${root}/pages`
    this.inbox = `${root}/inbox`
    this.usage = `${root}/usage`
    this.producers = `${root}/producers`
  }

  generation(number: number): string {
    return `${this.log}/${number}`
  }

  commit(generation: number, index: number): string {
    return `${this.log}/${generation}/${index}`
  }

  page(name: number | string): string {
    return `${this.pages}/${name}`
  }

  producer(name: number | string): string {
    return `${this.producers}/${name}`
  }
}

/** A session, and the cluster that it works on. */
export interface ClusterZnodes {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
}
