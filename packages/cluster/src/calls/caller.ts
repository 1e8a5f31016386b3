import { closedClusterError } from '@conclave/client'
import {
  codeOf,
  deferred,
  Lifecycle,
  MachineRunner,
  onNextTurn,
  orAborted,
  TimeoutError,
  UsageError,
  uuid,
  YoungMap,
  type Cancellation,
  type Deferred,
  type Network,
} from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import type { LinkSource } from '../base/secret/cluster-network.ts'
import type { TaskError } from '../base/tasks/task-error.ts'
import { decodeValue } from '../base/tasks/value-encoding.ts'
import { cannotReach, ServiceLink } from '../base/link/service-link.ts'
import type { CallAnswer, CallerMessage } from './call-messages.ts'
import { CallFailedError, CallLostError, NoTaskNodeError } from './call-errors.ts'
import { OverloadedError } from '../base/tasks/overloaded-error.ts'
import type { CallerEffect, CallerEvent, CallAttempt } from './caller-events.ts'
import { CallerMachine } from './caller-machine.ts'
import { ClusterNodes, type CallableNode, type ReachableNode } from '../base/members/cluster-nodes.ts'
import { decodeClaims, moduleAwaited } from '../base/members/module-claims.ts'
import { actingLeaderOf } from '../queues/model/leader-address.ts'
import { nodeIdOf } from '../base/link/messages.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import { within } from '../base/znodes/within.ts'
import { limitCall } from './limit-call.ts'
import type { LocalNode } from '../base/link/own-link.ts'
import { namesOn } from './known-tasks.ts'

/** The limit of calls in flight, because each call holds its input in memory. Further calls fail at once. */
const MAX_CALLS = 10_000
/** How long the call of an unknown task waits for the servers, before it fails. */
const READ_POOLS_MS = 2_000
/** Receipts are batched for this long. A node keeps each answer until its receipt arrives. */
const RECEIPT_MS = 100
const RESOLVED = Promise.resolve()

export interface CallRequest {
  readonly task: string
  /** The input as JSON text. */
  readonly input: string
  readonly attempts: number
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  /** Like `signal`, but far cheaper. */
  readonly cancellation?: Cancellation | undefined
  /**
   * The attempts that earlier requests for the same call have used. They only raise the number that the task
   * sees.
   */
  readonly usedAttempts?: number | undefined
  /** Learns of each attempt that another caller could adopt. Such an attempt outlasts `close`. */
  readonly onPlace?: ((place: CallAttempt) => void) | undefined
  /** A large result leaves its node only when this has resolved. It is called at most once, and must not reject. */
  readonly makeRoom?: ((chars: number) => Promise<void>) | undefined
  /** The call only waits for the answer of this attempt. Without one, it throws `CallLostError`. */
  readonly adopts?: CallAttempt | undefined
}

interface OpenCall {
  readonly request: CallRequest
  readonly answer: Deferred<unknown>
  readonly timeoutAtMs: number
  /** The number of nodes that have started the call. */
  usedAttempts: number
  /** Whether the last node keeps the answer until it has a receipt. */
  isResumable?: boolean
  /** Set if the last node that refused the call fails its health checks. */
  refusal?: string | undefined
  room?: Promise<void> | undefined
}

/** Calls tasks on the nodes of a cluster, and gets the answers directly from them. Connects at the first call. */
export class Caller {
  /** Set in a hub. Calls that this node forwards need no socket to it, and concurrent calls share their writes. */
  hubNode: LocalNode | undefined
  readonly #options: LinkSource
  readonly #machine: CallerMachine
  readonly #runner: MachineRunner<CallerEvent, CallerEffect>
  readonly #links = new Map<string, ServiceLink>()
  /** Why the last link to each of these nodes has not opened. */
  readonly #failures = new Map<string, string>()
  readonly #calls = new YoungMap<string, OpenCall>()
  readonly #lifecycle = new Lifecycle('the connection to the cluster')
  #starting: Promise<void> | undefined
  #reading: Promise<void> | undefined
  #network: Network | undefined
  #nodes: ClusterNodes | undefined
  #claims: NodeCache | undefined
  #keeper: NodeCache | undefined

  constructor(options: LinkSource) {
    const { clock, random } = options.platform
    this.#options = options
    this.#machine = new CallerMachine(random)
    this.#runner = new MachineRunner(this.#machine, clock, {
      run: effect => this.#perform(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
  }

  /** Resolves to what the task returns. */
  async call(request: CallRequest): Promise<unknown> {
    const { task, attempts, adopts } = request
    this.#lifecycle.assertOpen()
    if (this.#calls.size >= MAX_CALLS) throw new OverloadedError('this process has')
    const { clock, random } = this.#options.platform
    const timeoutAtMs = clock.nowMs() + request.timeoutMs
    const call: OpenCall = { request, answer: deferred<unknown>(), timeoutAtMs, usedAttempts: 0 }
    const run = async (ending: Cancellation): Promise<unknown> => {
      ending.throwIfAborted()
      if (this.#network === undefined) await orAborted(this.#start(), ending.signal)
      const callId = adopts?.callId ?? uuid(random)
      // Reject an earlier request for the same call. Its application has returned to this hub, and no longer
      // waits for that request.
      this.#calls.get(callId)?.answer.reject(new CallLostError(task, 1))
      this.#calls.set(callId, call)
      try {
        this.#runner.step({ type: 'called', call: { callId, task, attempts, adoptsFrom: adopts?.nodeId } })
        ending.onAbort(call.answer.reject)
        return await call.answer.promise
      } finally {
        ending.detach()
        if (this.#calls.get(callId) === call) {
          this.#calls.delete(callId)
          this.#runner.step({ type: 'cancelled', callId })
        }
      }
    }
    try {
      return await limitCall(clock, request, run, () => call.usedAttempts > 0)
    } catch (error) {
      const reason = error instanceof TimeoutError ? this.#whyUnreached(task) : undefined
      if (reason !== undefined) (error as Error).message += `; ${reason}`
      throw error
    }
  }

  /** Ends all calls. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      // Cancel the calls that nobody can adopt, or their nodes would wait for a new link.
      for (const [callId, { request }] of this.#calls)
        if ((request.onPlace ?? request.adopts) === undefined)
          this.#runner.step({ type: 'cancelled', callId })
      this.#runner.close()
      for (const { answer, usedAttempts } of this.#calls.values())
        answer.reject(closedClusterError(usedAttempts > 0 ? 'unknown' : 'not-applied'))
      // A hub's last messages leave in microtasks.
      if (this.hubNode !== undefined) await new Promise<void>(onNextTurn)
      for (const link of this.#links.values()) link.close()
      await Promise.all([this.#nodes?.close(), this.#claims?.close(), this.#keeper?.close()])
    })
  }

  #start(): Promise<void> {
    this.#starting ??= untilAnswered(this.#options.zk, () => this.#connect()).catch((error: unknown) => {
      this.#starting = undefined
      throw error
    })
    return this.#starting
  }

  async #connect(): Promise<void> {
    this.#lifecycle.assertOpen()
    const network = await this.#options.network.open()
    const nodes = new ClusterNodes(this.#options, () => this.#list())
    const claims = new NodeCache(this.#options.zk, this.#options.layout.moduleClaims)
    const onClaims = (): void =>
      this.#runner.step({
        type: 'claims',
        tasks: decodeClaims(claims.current?.data).names.map(({ task }) => task),
      })
    for (const name of ['added', 'changed', 'removed'] as const) claims.on(name, onClaims)
    const keeper = new NodeCache(this.#options.zk, this.#options.layout.queues.keeper)
    for (const name of ['added', 'changed'] as const) keeper.on(name, () => this.#list())
    try {
      await Promise.all([nodes.start(), claims.start(), keeper.start()])
      this.#lifecycle.assertOpen()
    } catch (error) {
      await Promise.all([nodes.close(), claims.close(), keeper.close()])
      throw error
    }
    this.#nodes = nodes
    this.#claims = claims
    this.#keeper = keeper
    this.#network = network
    onClaims()
    this.#list()
  }

  get #callable(): readonly ReachableNode[] {
    return this.#nodes?.callable(actingLeaderOf(this.#nodes.leader, this.#keeper?.current)) ?? []
  }

  #list(): void {
    if (this.#nodes === undefined) return
    const nodes = this.#callable
    for (const id of this.#failures.keys())
      if (!nodes.some(({ nodeId }) => nodeId === id)) this.#failures.delete(id)
    this.#runner.step({ type: 'nodes', nodes, hasLeader: this.#nodes.leader !== undefined })
  }

  #perform(effect: CallerEffect): void {
    switch (effect.type) {
      case 'connect':
        return this.#link(effect.nodeId)
      case 'disconnect':
        return this.#unlink(effect.nodeId)
      case 'send':
        return this.#sendCall(effect)
      case 'cancel':
        return this.#send(effect.nodeId, { type: 'cancel', callId: effect.callId })
      case 'ambiguous':
        return this.#calls.get(effect.callId)?.answer.reject(new UsageError(effect.message))
      case 'fail':
        return void this.#fail(effect)
    }
  }

  #sendCall({ nodeId, callId, attempt: own, earlierLinks }: CallerEffect & { readonly type: 'send' }): void {
    const call = this.#calls.get(callId)!
    const { task, input, usedAttempts = 0, onPlace } = call.request
    const attempt = usedAttempts + own
    const pool = nodeId.slice(nodeIdOf(nodeId).length + 1) || undefined
    const adopts = call.request.adopts && true
    const fetches = call.request.makeRoom && true
    call.usedAttempts = own
    call.isResumable = earlierLinks !== undefined
    if (earlierLinks?.length === 0) onPlace?.({ callId, nodeId, attempt })
    const leftMs = Math.round(call.timeoutAtMs - this.#options.platform.clock.nowMs())
    // JSON cannot carry `Infinity`.
    const timeoutMs = Math.min(Math.max(leftMs, 0), Number.MAX_SAFE_INTEGER)
    this.#send(
      nodeId,
      { type: 'call', pool, callId, task, attempt, earlierLinks, adopts, fetches, timeoutMs },
      [input],
    )
  }

  /** A call right after `queue.work` can overtake the news of its handler. */
  async #fail(effect: CallerEffect & { readonly type: 'fail' }): Promise<void> {
    const { callId, reason } = effect
    const call = this.#calls.get(callId)
    if (call === undefined) return
    const { task, attempts } = call.request
    if (reason === 'noNode' && !this.#machine.knows(task)) {
      // A reading that is under way may have begun too early.
      await this.#reading
      await (this.#reading ??= this.#readPools().finally(() => (this.#reading = undefined)))
      if (!this.#calls.has(callId)) return
      if (this.#machine.knows(task))
        return this.#runner.step({ type: 'called', call: { callId, task, attempts } })
    }
    call.answer.reject(this.#errorOf(effect))
  }

  async #readPools(): Promise<void> {
    const { clock } = this.#options.platform
    const reading = within(clock, 'the workers', { timeoutMs: READ_POOLS_MS }, () => this.#nodes!.readPools())
    this.#runner.step({ type: 'poolsRead', pools: await reading.catch(() => []) })
  }

  #errorOf({ callId, reason, attempts }: CallerEffect & { readonly type: 'fail' }): Error {
    const { request, refusal } = this.#calls.get(callId)!
    const { task, usedAttempts = 0 } = request
    const outcome = usedAttempts + attempts > 0 ? 'unknown' : 'not-applied'
    switch (reason) {
      case 'full':
        if (refusal !== undefined) return new NoTaskNodeError(task, [], outcome, refusal)
        return new OverloadedError(`all nodes with the task '${task}' have`, outcome)
      case 'noNode':
        return new NoTaskNodeError(task, this.#machine.tasks, outcome, this.#whyUnreached(task))
      case 'lost':
        return new CallLostError(task, usedAttempts + attempts)
    }
  }

  /** Says why no node with this task gets the call. */
  #whyUnreached(task: string): string | undefined {
    const nodes = this.#callable.filter(node => node.tasks === undefined || namesOn(node, task).length > 0)
    const handlers = nodes.flatMap(node => (node.pool === undefined ? [] : namesOn(node, task)))
    const hasModule = nodes.some(({ pool, tasks }) => pool === undefined && tasks !== undefined)
    if (handlers.length > 0 && !hasModule && this.#machine.isClaimed(task))
      return moduleAwaited(task, handlers)
    if (
      nodes.some(({ pool }) => pool?.isResting) &&
      nodes.every(({ pool, tasks }) => pool?.isResting ?? tasks === undefined)
    )
      return `the workers with the task '${task}' are paused, blocked or closing`
    const failed = nodes.filter(({ nodeId }) => this.#failures.has(nodeId))
    if (failed.length === 0 || nodes.some(node => this.#links.has(node.nodeId) && !failed.includes(node)))
      return undefined
    const { nodeId, endpoint } = failed[0]!
    return cannotReach(`node ${nodeId}`, endpoint, this.#failures.get(nodeId)!)
  }

  #send(nodeId: string, message: CallerMessage, lines?: readonly string[]): void {
    const link = this.#links.get(nodeId)
    if (this.hubNode === undefined) return link?.send(message, lines)
    // The place of an attempt leaves in a microtask, and must leave first. Otherwise a hub that dies in between loses the call.
    void RESOLVED.then(() => link?.sendSoon(message, lines))
  }

  #unlink(nodeId: string): void {
    const link = this.#links.get(nodeId)
    this.#links.delete(nodeId)
    if (this.hubNode === undefined) return link?.close()
    // The cancellation of the node's last call may still wait in `#send`.
    void RESOLVED.then(() => link?.closeSoon())
  }

  #link(nodeId: string): void {
    const node = this.#callable.find(each => each.nodeId === nodeId)
    if (node === undefined) return this.#runner.step({ type: 'unlinked', nodeId })
    const { clock } = this.#options.platform
    const { endpoint } = node
    if (!this.#failures.has(nodeId)) this.#failures.set(nodeId, 'it does not answer')
    const answered: string[] = []
    const confirm = (): void => {
      const [callId, ...others] = answered.splice(0)
      link.send({ type: 'cancel', callId: callId!, others } satisfies CallerMessage)
    }
    const local = node.relay === this.hubNode?.id ? this.hubNode : undefined
    const link: ServiceLink = new ServiceLink(
      { network: this.#network!, clock, endpoint, nodeId: nodeIdOf(nodeId), service: 'calls', local },
      {
        onOpen: (tasks, linkId) => {
          if (this.#links.get(nodeId) !== link) return
          this.#failures.delete(nodeId)
          this.#runner.step({ type: 'linked', nodeId, tasks, linkId })
        },
        onMessage: (message, lines) => {
          const answer = message as CallAnswer
          const isKept = this.#calls.get(answer.callId)?.isResumable === true && isResult(answer)
          if (isKept && answered.push(answer.callId) === 1)
            clock.setTimer(RECEIPT_MS, confirm, { unref: true })
          this.#onAnswer(nodeId, answer, lines)
        },
        onClose: error => {
          if (this.#links.get(nodeId) !== link) return
          this.#links.delete(nodeId)
          if (this.#failures.has(nodeId) && error !== undefined) this.#failures.set(nodeId, error.message)
          this.#options.logger.log('info', 'no link for calls', { nodeId, reason: error?.message })
          this.#runner.step({ type: 'unlinked', nodeId, node: verdictOn(node, link, error) })
        },
      },
    )
    this.#links.set(nodeId, link)
  }

  #onAnswer(
    nodeId: string,
    { callId, end, healthProblem, chars = 0 }: CallAnswer,
    [json = 'null']: readonly string[],
  ): void {
    const call = this.#calls.get(callId)
    if (call === undefined) return
    if (end === 'waiting')
      return void (call.room ??= call.request.makeRoom?.(chars))?.then(() =>
        this.#send(nodeId, { type: 'fetch', callId }),
      )
    call.refusal =
      healthProblem === undefined ? undefined : `node ${nodeId} fails a health check: ${healthProblem}`
    if (end === 'lost') return this.#runner.step({ type: 'lost', callId })
    if (end === 'full' || end === 'leaving')
      return this.#runner.step({ type: 'refused', callId, reason: end })
    this.#runner.step({ type: 'answered', callId })
    this.#calls.delete(callId)
    const value = decodeValue(json)
    if (end === 'succeeded') call.answer.resolve(value)
    else call.answer.reject(new CallFailedError(call.request.task, nodeId, value as TaskError))
  }
}

function verdictOn(
  { relay }: CallableNode,
  link: ServiceLink,
  error: Error | undefined,
): 'dead' | 'blocked' | 'unreached' | undefined {
  if (relay !== undefined && !link.hasConnected) return 'unreached'
  if (codeOf(error) === 'ECONNREFUSED') return 'dead'
  return link.isNodeBlocked ? 'blocked' : undefined
}

function isResult({ end }: CallAnswer): boolean {
  return end === 'succeeded' || end === 'failed'
}
