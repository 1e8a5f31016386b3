import {
  Inject,
  Injectable,
  type BeforeApplicationShutdown,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
} from '@nestjs/common'
import type { ClusterClient, Queue, QueueWorker } from 'conclave'
import { Mailer, type Mail } from './mailer.js'

export const CLUSTER = Symbol('cluster')

@Injectable()
export class MailQueue implements OnApplicationBootstrap, BeforeApplicationShutdown, OnApplicationShutdown {
  readonly #queue: Queue<Pick<Mailer, 'send'>>
  #worker: QueueWorker | undefined

  constructor(
    @Inject(CLUSTER) private readonly cluster: ClusterClient,
    @Inject(Mailer) private readonly mailer: Mailer,
  ) {
    this.#queue = cluster.queue<Pick<Mailer, 'send'>>('mails')
  }

  async add(mail: Mail): Promise<string> {
    return (await this.#queue.add('send', mail)).id
  }

  async onApplicationBootstrap(): Promise<void> {
    this.#worker = await this.#queue.work({ send: mail => this.mailer.send(mail) }, { concurrency: 20 })
  }

  /** The running tasks finish while their services are still open. */
  async beforeApplicationShutdown(): Promise<void> {
    await this.#worker?.close({ timeoutMs: 20_000 })
  }

  /** The HTTP server has closed by now, so no request needs the cluster. */
  async onApplicationShutdown(): Promise<void> {
    await this.cluster.close()
  }
}
