import { abortAfter, type Endpoint } from '@conclave/core'
import type { ClusterClient } from '../connect/cluster-connection.ts'
import { HubCluster } from '../hub/application/hub-cluster.ts'
import { HubConnection } from '../hub/application/hub-connection.ts'
import { hubChildJobs } from '../hub/application/hub-job.ts'
import type { HubRequestOptions } from '../hub/application/hub-requests.ts'
import { scopeRefusal } from '../hub/protocol/scopes.ts'
import { ChildJobResponder } from '../jobs/child-job-responder.ts'
import type { PartitionTokens } from '../partitions/partition-tokens.ts'
import type { ClusterNode } from './worker/cluster-node.ts'
import type { PoolNode } from './handlers/handler-node.ts'
import { HandlerWorkers } from './handlers/handler-workers.ts'
import type { NodeLinks } from './links/node-links.ts'
import { startMember } from './member-node.ts'
import { NO_OFFICE, type MemberHome, type Membership, type WorkerPorts } from './membership.ts'
import { SESSION_MARGIN } from './node-session.ts'
import { keepOffering, watchLink } from './links/offering.ts'
import type { ResolvedJoin } from './worker/options.ts'
import { Watchdog } from './handlers/watchdog/watchdog.ts'
import { WorkerLease } from '../run/permit/worker-lease.ts'
import type { Worker } from './worker/worker.ts'

/** The end of the seat removes the registration too. */
const UNREGISTER_MS = 1_000

/** Starts a node that never leads, and loads no leader. With `shared`, it serves the handlers of that connection, in their thread. */
export function startHubNode<Tasks>(
  resolved: ResolvedJoin,
  shared?: HubConnection,
): Promise<ClusterNode<Tasks> & PoolNode> {
  return startMember<Tasks, HubMembership<Tasks>>(resolved, home => new HubMembership(home, shared))
}

/** The hub registers the node in the session of its seat, and the node opens its link to the leader through the hub. */
class HubMembership<Tasks> implements Membership<Tasks> {
  readonly role = 'worker'
  readonly watchdog: Watchdog | undefined
  cluster: ClusterClient<Tasks> | undefined
  readonly #home: MemberHome
  readonly #isShared: boolean
  readonly #lease: WorkerLease
  readonly #closing = new AbortController()
  readonly #ends: (() => void)[] = []
  #hub: HubConnection | undefined
  #worker: Worker | undefined
  #links: NodeLinks | undefined
  #endOffer: (() => void) | undefined
  #published: Promise<void> = Promise.resolve()
  /** Whether a publication waits for its turn. */
  #isOutdated = false

  constructor(home: MemberHome, shared: HubConnection | undefined) {
    this.#home = home
    this.#hub = shared
    this.#isShared = shared !== undefined
    const { platform, nodeId } = home.options
    this.#lease = new WorkerLease({
      clock: platform.clock,
      connect: () => this.#hub!.dialer.open('link'),
      hasSeat: () => this.isConnected,
      connectForExtension: () => this.#hub!.dialer.open('lease'),
      identity: () => ({ workerId: nodeId, incarnation: this.#worker!.incarnation }),
      publish: () => this.publish(),
    })
    this.watchdog =
      shared &&
      new Watchdog({
        hub: shared,
        nodeId,
        lease: this.#lease.state,
        logger: home.logger,
        onFailure: home.fail,
      })
  }

  get isConnected(): boolean {
    return this.#hub?.seat.isTaken === true
  }

  get endpoint(): Endpoint {
    return { host: this.#hub!.zk.localAddress ?? '127.0.0.1', port: 0 }
  }

  get partitionTokens(): Pick<PartitionTokens, 'take'> {
    return {
      take: ({ path, fencingToken }, signal) =>
        this.#hub!.requests.ask('partition.token', [{ path, fencingToken }], { signal, isPatient: true }),
    }
  }

  async connect(): Promise<WorkerPorts> {
    const { seat, dialer, requests, values } = this.#hub ?? (await this.#open())
    const refusal = scopeRefusal(dialer.grant!, 'work', 'running tasks')
    if (refusal !== undefined) throw refusal
    dialer.hasLease = true
    const timeoutMs = (): number => seat.seated!.timeoutMs
    return {
      listen: undefined,
      network: { listen: dialer.listen, connect: () => dialer.open('link') },
      values,
      newJobResponder: () => new ChildJobResponder(hubChildJobs(requests)),
      queues: () => undefined,
      session: () => seat.seated!.session,
      nodeSession: {
        timeoutMs,
        leftMs: () =>
          Math.max(seat.leftMs, this.watchdog?.leftMs ?? -Infinity) - SESSION_MARGIN * timeoutMs(),
        onExpired: listener => seat.events.on('expired', listener),
      },
      lease: this.#lease,
      officeToken: () => requests.ask('worker.officeToken', [], { signal: this.#closing.signal }),
      role: () => NO_OFFICE,
    }
  }

  async register(worker: Worker, links: NodeLinks): Promise<void> {
    const { events } = this.#hub!.seat
    this.#worker = worker
    this.#links = links
    this.#home.health.on('problem', () => void this.publish())
    this.#ends.push(events.on('replaced', () => worker.forgetLeaders()))
    await Promise.all([this.#sendDescription({}), this.watchdog?.loaded])
  }

  start(): Promise<void> {
    const { options, logger, fail } = this.#home
    const { seat } = this.#hub!
    const { onLeaderless = reason => reason && logger.log('warn', reason) } = options
    const reason = (): string => `this worker gets no tasks: ${seat.trouble ?? 'the hub has no leader'}`
    this.#ends.push(
      seat.events.on('refused', fail),
      seat.events.on('taken', () => {
        void this.publish()
        if (!this.#worker!.isLinked) this.#offer()
      }),
      watchLink(
        options.platform.clock,
        () => this.#worker!.isLinked,
        isLeaderless => onLeaderless(isLeaderless ? reason() : undefined),
      ),
    )
    this.#offer()
    return Promise.resolve()
  }

  /** One request at a time, so that no outdated description arrives last. */
  publish(): Promise<void> {
    if (this.#worker === undefined || this.#isOutdated) return this.#published
    this.#isOutdated = true
    return (this.#published = this.#published
      .then(() => {
        this.#isOutdated = false
        return this.#sendDescription({ isPatient: true })
      })
      .catch((error: unknown) => {
        if (!this.#closing.signal.aborted) this.#home.fail(error)
      }))
  }

  leave(left: Promise<void>): Promise<unknown> {
    return left
  }

  async close(closeWorker: () => Promise<void>): Promise<void> {
    const { nodeId, platform } = this.#home.options
    this.#closing.abort()
    this.#endOffer?.()
    for (const end of this.#ends) end()
    await Promise.all([closeWorker(), this.watchdog?.close(), this.cluster?.close()])
    if (!this.#isShared) return this.#hub?.close()
    const signal = abortAfter(platform.clock, UNREGISTER_MS)
    if (this.isConnected)
      await this.#hub!.requests.ask('worker.unregister', [nodeId], { signal }).catch(() => {})
  }

  async #open(): Promise<HubConnection> {
    const { options, onClient } = this.#home
    const hub = await HubConnection.open({
      ...options,
      session: { ...options.session, drainTimeoutMs: options.drainTimeoutMs },
    })
    this.#hub = hub
    this.cluster = new HubCluster(
      hub,
      new HandlerWorkers(options, resolved => startHubNode(resolved, hub)),
      () => Promise.resolve(),
    )
    onClient(hub.zk)
    return hub
  }

  #sendDescription(options: HubRequestOptions): Promise<void> {
    return this.#hub!.requests.ask('worker.register', [this.#home.describe()], {
      ...options,
      signal: this.#closing.signal,
    })
  }

  /** The link follows the seat, so that the worker first learns of an expiry or a restore. */
  #offer(): void {
    const { seat, dialer } = this.#hub!
    this.#endOffer?.()
    this.#endOffer = keepOffering(this.#home.options.platform, onClose =>
      seat.isTaken ? this.#links!.offer(dialer.endpoint, onClose, this.watchdog?.watchLink) : () => {},
    )
  }
}
