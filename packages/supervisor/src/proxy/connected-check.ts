import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Backends } from './backends.ts'
import { NO_HEALTHY_REPLICA } from './forwarded-request.ts'

/** Answers a load balancer's check at `connectedPath`. It asks no replica, so a full port still passes. */
export class ConnectedCheck {
  isConnected: boolean = false
  isCutOff: boolean = false
  readonly #path: string | undefined
  readonly #backends: Backends

  constructor(path: string | undefined, backends: Backends) {
    this.#path = path
    this.#backends = backends
  }

  matches({ url }: IncomingMessage): boolean {
    return this.#path !== undefined && url!.split('?', 1)[0] === this.#path
  }

  answer(response: ServerResponse): void {
    const problem = this.#problem
    response.statusCode = problem === undefined ? 200 : 503
    response.setHeader('Content-Type', 'text/plain').setHeader('Cache-Control', 'no-store')
    response.end(`${problem ?? 'connected'}\n`)
  }

  get #problem(): string | undefined {
    if (!this.isConnected) return 'no coordination server can be reached'
    if (this.isCutOff) return "this host cannot reach the service's leader"
    return this.#backends.hasHealthy ? undefined : NO_HEALTHY_REPLICA
  }
}
