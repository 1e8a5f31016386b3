import type { ServiceProvider, ServiceRegistry } from '@conclave/discovery'
import type { DiscoveryClientView } from '@conclave/gateway'

type SentRequest = DiscoveryClientView['requests'][number]

/** The page shows one square for each. */
const KEPT_REQUESTS = 48

/** A way to find the instances of a service. */
export interface Client {
  readonly knownIds: string[]
  /** Never rejects. */
  send(signal: AbortSignal): Promise<SentRequest>
}

/** Takes turns among the addresses that it got at its start. */
export class ListClient implements Client {
  readonly #instances: readonly { readonly id: string; readonly url: string }[]
  #turn = 0

  constructor(instances: readonly { readonly id: string; readonly url: string }[]) {
    this.#instances = instances
  }

  get knownIds(): string[] {
    return this.#instances.map(({ id }) => id)
  }

  async send(signal: AbortSignal): Promise<SentRequest> {
    const { id, url } = this.#instances[this.#turn++ % this.#instances.length]!
    const answer = await textOf(fetch(url, { signal }))
    return { instanceId: id, outcome: answer === id ? 'answered' : 'failed' }
  }
}

/** Uses a `ServiceProvider` with its defaults. It sends one request at a time. */
export class RegistryClient implements Client {
  readonly provider: ServiceProvider
  #attempts = 0

  constructor(registry: ServiceRegistry, serviceName: string) {
    this.provider = registry.provider(serviceName, {
      fetch: (url, init) => {
        this.#attempts++
        return fetch(url, init)
      },
    })
  }

  get knownIds(): string[] {
    return this.provider.current.map(({ id }) => id).sort()
  }

  async send(signal: AbortSignal): Promise<SentRequest> {
    this.#attempts = 0
    const instanceId = await textOf(this.provider.fetch('/', { signal }))
    if (instanceId === undefined) return { instanceId: '', outcome: 'failed' }
    return { instanceId, outcome: this.#attempts > 1 ? 'repeated' : 'answered' }
  }
}

/** What has become of the requests of one client. */
export class RequestLog {
  #requests: SentRequest[] = []
  #sent = 0
  #failed = 0

  add(request: SentRequest): void {
    this.#requests = [...this.#requests, request].slice(-KEPT_REQUESTS)
    this.#sent++
    if (request.outcome === 'failed') this.#failed++
  }

  viewOf(client: Client | undefined): DiscoveryClientView {
    return {
      knownIds: client?.knownIds ?? [],
      requests: this.#requests,
      sent: this.#sent,
      failed: this.#failed,
    }
  }
}

async function textOf(response: Promise<Response>): Promise<string | undefined> {
  try {
    return await (await response).text()
  } catch {
    return undefined
  }
}
