import { isHubUrl } from '@conclave/client'
import { ClosedError, onNextTurn, silentLogger } from '@conclave/core'
import type { ClosingSteps } from '../../connect/base-cluster.ts'
import type { ResolvedConnection } from '../../connect/options.ts'
import { warnOfUnused } from '../../connect/unused-options.ts'
import { checkRuntime } from '../../base/link/runtime.ts'
import { runOutsideTasks } from '../../run/thread/current-attempt.ts'
import { ThreadResources } from '../../run/thread/resources.ts'
import type { CloseWorkerOptions, QueueWorker, WorkOptions } from '../../base/tasks/queue-worker.ts'
import { summaryOf } from '../../base/tasks/task-error.ts'
import { DRAIN_TIMEOUT_MS } from '../worker/options.ts'
import type { StartNode } from './handler-node.ts'
import { HandlerTable } from './handler-table.ts'
import { HandlerWorker } from './handler-worker.ts'
import { withoutOwnAttempt } from './inner-close.ts'
import type { NodeSettings, StartedNode } from './node-calls.ts'
import { NodeHandle } from './node-handle.ts'
import { checkSameNode, closeTimeoutOf, resolveWork } from './work-options.ts'

/** Resources belong to a thread. They close after its last worker, whichever connection that has. */
const thread = { resources: new ThreadResources(), workers: 0 }

interface SharedNode {
  readonly handle: NodeHandle
  readonly settings: NodeSettings
  readonly started: Promise<StartedNode>
}

/** The workers of one connection. The first one starts their node, which stays until the connection closes: it may lead. */
export class HandlerWorkers {
  readonly #connection: ResolvedConnection
  readonly #startNode: StartNode
  /** By the names of their pools. */
  readonly #workers = new Map<string, HandlerWorker>()
  #node: SharedNode | undefined
  #nodeClosed: Promise<void> | undefined
  #isClosed = false
  /** Why the node has no leader. `isLogged`: the logger or the process has been told. */
  #outage: { readonly message: string; isLogged: boolean } | undefined

  constructor(connection: ResolvedConnection, startNode: StartNode) {
    this.#connection = connection
    this.#startNode = startNode
  }

  get isUsed(): boolean {
    return this.#node !== undefined || this.#isClosed
  }

  work(queue: string, given: unknown, options: WorkOptions): Promise<QueueWorker> {
    return runOutsideTasks(() => this.#work(queue, given, options))
  }

  async #work(queue: string, given: unknown, options: WorkOptions): Promise<QueueWorker> {
    if (!isHubUrl(this.#connection.connect)) checkRuntime()
    const handlers = new HandlerTable(queue, given)
    const work = resolveWork(options)
    warnOfUnused(options, this.#connection)
    this.#assertOpen()
    const { handle, settings, started } = (this.#node ??= this.#start(work.settings))
    checkSameNode(settings, work.settings)
    const node = await started
    this.#assertOpen()
    let name = queue
    for (let number = 2; this.#workers.has(name); number++) name = `${queue}/${number}`
    const { resources } = thread
    const onClosed = (): Promise<void> => this.#forget(name)
    const worker = new HandlerWorker({
      ...work,
      ...node,
      connection: this.#connection,
      queue,
      name,
      handlers,
      node: handle.calls,
      resources,
      onClosed,
    })
    this.#workers.set(name, worker)
    thread.workers++
    try {
      await worker.open()
      this.#assertOpen()
    } catch (error) {
      await worker.stop(0)
      throw error
    }
    // The caller can add its listener first.
    if (this.#outage !== undefined) onNextTurn(() => this.#warn([worker]))
    return worker
  }

  /** Starts the node before any worker. */
  async lead(settings: NodeSettings): Promise<void> {
    checkRuntime()
    await (this.#node ??= this.#start(settings)).started
  }

  close(options: CloseWorkerOptions | boolean, { afterTasks, disconnect }: ClosingSteps = {}): Promise<void> {
    const timeoutMs = closeTimeoutOf(options) ?? this.#connection.session.drainTimeoutMs ?? DRAIN_TIMEOUT_MS
    const closing = this.#close(timeoutMs, afterTasks).then(disconnect)
    const workers = [...this.#workers.values()]
    return withoutOwnAttempt(
      closing,
      () => workers.flatMap(({ running }) => running),
      this.#connection.platform.clock,
    )
  }

  async #close(timeoutMs: number, afterTasks: ClosingSteps['afterTasks']): Promise<void> {
    this.#isClosed = true
    await this.#node?.started.catch(() => {})
    await this.#stop(timeoutMs, afterTasks)
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new ClosedError(`the connection to cluster ${this.#connection.layout.cluster}`)
  }

  #start(settings: NodeSettings): SharedNode {
    const handle = new NodeHandle({
      connection: this.#connection,
      settings,
      startNode: this.#startNode,
      onLeaderless: message => {
        this.#outage = message === undefined ? undefined : { message, isLogged: false }
        this.#warn([...this.#workers.values()].filter(({ isOpen }) => isOpen))
      },
      onFailure: error => this.#fail(error),
    })
    const started = handle.calls.call('start', [settings]).catch(async (error: unknown) => {
      await this.#stop(0)
      throw error
    })
    return { handle, settings, started }
  }

  async #stop(timeoutMs: number, afterTasks?: ClosingSteps['afterTasks']): Promise<void> {
    await Promise.all([...this.#workers.values()].map(worker => worker.stop(timeoutMs)))
    await afterTasks?.()
    const node = this.#node
    this.#node = undefined
    if (node !== undefined) this.#nodeClosed = node.handle.close()
    await this.#nodeClosed
  }

  async #forget(name: string): Promise<void> {
    this.#workers.delete(name)
    if (--thread.workers > 0) return
    for (const error of await thread.resources.close())
      this.#connection.logger.log('warn', 'a resource failed to close', { reason: summaryOf(error) })
  }

  #warn(workers: readonly HandlerWorker[]): void {
    const { logger } = this.#connection
    if (this.#outage === undefined || workers.length === 0) return
    const { message, isLogged } = this.#outage
    const heard = workers.map(worker => worker.emit('warning', { message }))
    this.#outage.isLogged = true
    if (isLogged) return
    logger.log('warn', message)
    if (logger === silentLogger && !heard.includes(true)) process.emitWarning(message, 'ConclaveWarning')
  }

  /** A process whose workers have silently ended would look healthy for ever. */
  #fail(error: Error): void {
    const heard = [...this.#workers.values()].map(worker => worker.emit('error', error))
    void this.#stop(0)
    if (heard.length > 0 && !heard.includes(true))
      queueMicrotask(() => {
        throw error
      })
  }
}
