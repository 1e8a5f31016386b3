import type { ModulesContainer, Reflector } from '@nestjs/core'
import { shutdownOf } from '@conclave/client'
import type { ClusterClient, QueueWorker } from '@conclave/cluster'
import { markedMethods } from './marked-methods.ts'
import { OnceTimers } from './once-timers.ts'
import { workByQueue } from './queue-handlers.ts'

/** What one Nest application does with its connection, before and after its own hooks. */
export class AppLifecycle {
  isShuttingDown: boolean = false
  readonly #cluster: ClusterClient
  readonly #ownsConnection: boolean
  readonly #modules: ModulesContainer
  readonly #timers = new OnceTimers()
  readonly #workers: QueueWorker[] = []
  #stopEndingWebSockets: (() => void) | undefined

  constructor(cluster: ClusterClient, ownsConnection: boolean, modules: ModulesContainer) {
    this.#cluster = cluster
    this.#ownsConnection = ownsConnection
    this.#modules = modules
  }

  beforeInit(reflector: Reflector): void {
    this.#timers.guard(this.#cluster.zk, reflector, markedMethods(this.#modules, 'OncePerCluster'))
  }

  afterInit(): void {
    this.#timers.restore([...this.#modules.values()].some(({ name }) => name === 'ScheduleModule'))
  }

  async afterBootstrap(): Promise<void> {
    for (const [queue, { handlers, options }] of workByQueue(markedMethods(this.#modules, 'QueueHandler')))
      this.#workers.push(await this.#cluster.queue(queue).work(handlers, options))
  }

  /** Tasks and ticks finish while their providers are open. The port stays open, because Nest closes it after any grace period. */
  async beforeShutdown(): Promise<void> {
    if (this.isShuttingDown) return
    this.isShuttingDown = true
    const shutdown = shutdownOf(this.#cluster.zk)
    const timeoutMs = shutdown.settings.drainTimeoutMs
    await Promise.all([this.#timers.close(), ...this.#workers.map(worker => worker.close({ timeoutMs }))])
    if (this.#ownsConnection) await shutdown.runThrough('leave')
    shutdown.awaitsFramework = true
    this.#stopEndingWebSockets = shutdown.endWebSockets(server => !server.listening)
  }

  async afterShutdown(): Promise<void> {
    this.#stopEndingWebSockets?.()
    shutdownOf(this.#cluster.zk).awaitsFramework = false
    if (this.#ownsConnection) await this.#cluster.close()
  }
}
