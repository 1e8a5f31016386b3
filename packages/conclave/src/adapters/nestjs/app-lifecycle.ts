import type { ModulesContainer, Reflector } from '@nestjs/core'
import { shutdownOf } from '@conclave/client'
import type { ClusterClient, QueueWorker } from '@conclave/cluster'
import { markedMethods } from './marked-methods.ts'
import { OnceTimers } from './once-timers.ts'
import { workByQueue } from './queue-handlers.ts'

/** What one Nest application does with its connection, before and after its own hooks. */
export class AppLifecycle {
  readonly #cluster: ClusterClient
  readonly #ownsConnection: boolean
  readonly #modules: ModulesContainer
  readonly #timers = new OnceTimers()
  readonly #workers: QueueWorker[] = []
  #drained: Promise<void> | undefined
  #stopEndingWebSockets: (() => void) | undefined

  constructor(cluster: ClusterClient, ownsConnection: boolean, modules: ModulesContainer) {
    this.#cluster = cluster
    this.#ownsConnection = ownsConnection
    this.#modules = modules
  }

  get isShuttingDown(): boolean {
    return this.#drained !== undefined
  }

  beforeInit(reflector: Reflector): Promise<void> {
    return this.#closeOnFailure(() =>
      this.#timers.guard(this.#cluster.zk, reflector, markedMethods(this.#modules, 'OncePerCluster')),
    )
  }

  afterInit(): Promise<void> {
    return this.#closeOnFailure(() =>
      this.#timers.restore([...this.#modules.values()].some(({ name }) => name === 'ScheduleModule')),
    )
  }

  /** A signal during a slow start runs the shutdown hooks beside the remaining bootstrap hooks. */
  afterBootstrap(): Promise<void> {
    return this.#closeOnFailure(async () => {
      for (const [queue, { handlers, options }] of workByQueue(
        markedMethods(this.#modules, 'QueueHandler'),
      )) {
        if (this.isShuttingDown) return
        const worker = await this.#cluster.queue(queue).work(handlers, options)
        if (this.isShuttingDown) await worker.close()
        else this.#workers.push(worker)
      }
    })
  }

  /** Tasks and ticks finish while their providers are open. The port stays open, because Nest closes it after any grace period. */
  beforeShutdown(): Promise<void> {
    return (this.#drained ??= this.#drain())
  }

  async afterShutdown(): Promise<void> {
    this.#stopEndingWebSockets?.()
    shutdownOf(this.#cluster.zk).awaitsFramework = false
    if (this.#ownsConnection) await this.#cluster.close()
  }

  async #drain(): Promise<void> {
    const shutdown = shutdownOf(this.#cluster.zk)
    const timeoutMs = shutdown.settings.drainTimeoutMs
    await Promise.all([this.#timers.close(), ...this.#workers.map(worker => worker.close({ timeoutMs }))])
    if (this.#ownsConnection) await shutdown.runThrough('leave')
    shutdown.awaitsFramework = true
    this.#stopEndingWebSockets = shutdown.endWebSockets(server => !server.listening)
  }

  /** Nest runs no shutdown hooks after a failed start, and the open connection would keep the process alive. */
  async #closeOnFailure(step: () => unknown): Promise<void> {
    try {
      await step()
    } catch (error) {
      if (this.#ownsConnection) await this.#cluster.close()
      throw error
    }
  }
}
