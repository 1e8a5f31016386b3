import type { ZooKeeper } from '@conclave/client'
import { Lifecycle, type Endpoint } from '@conclave/core'
import { CatalogWithoutCopies, DurableRegistry, type ServiceCatalog } from '@conclave/discovery'
import { CheckRunner } from './checks/check-runner.ts'
import { admitCheck } from './checks/probes.ts'
import { consulProtocol } from './consul/consul-protocol.ts'
import { DnsServer } from './dns/dns-server.ts'
import { EurekaProtocol } from './eureka/eureka-protocol.ts'
import type { HttpProtocol } from './http/http-protocol.ts'
import { HttpShell } from './http/http-shell.ts'
import { WaitingRoom } from './http/waiting-room.ts'
import { prometheusProtocol } from './prometheus/prometheus-protocol.ts'
import type { ProtocolContext } from './protocol-context.ts'
import { settingsOf, type RegistryOptions, type RegistryProtocol, type Settings } from './registry-options.ts'

const HTTP_PROTOCOLS: Readonly<
  Record<Exclude<RegistryProtocol, 'dns'>, (context: ProtocolContext) => HttpProtocol | Promise<HttpProtocol>>
> = {
  consul: consulProtocol,
  eureka: context => new EurekaProtocol(context),
  prometheus: prometheusProtocol,
}

/**
 * Serves the registry of a ZooKeeper session to clients of other systems. Any number of processes can do so at once. Resolves
 * when all ports listen. Throws `UsageError` and `ListenError`.
 *
 * @example
 * await using server = await serveRegistry(zk, { consul: 8500, dns: 8600 })
 */
export async function serveRegistry(zk: ZooKeeper, options: RegistryOptions): Promise<RegistryServer> {
  const server = new RegistryServer(zk, options)
  try {
    await server.start()
  } catch (error) {
    await server.close()
    throw error
  }
  return server
}

/** See `serveRegistry`. */
export class RegistryServer {
  readonly #settings: Settings
  readonly #context: ProtocolContext
  readonly #waiting: WaitingRoom
  readonly #lifecycle = new Lifecycle('the registry server')
  readonly #endpoints: Partial<Record<RegistryProtocol, Endpoint>> = {}
  /** What has been started, in that order. */
  readonly #parts: { close(): void | Promise<void> }[] = []
  #admitsOwner = false

  /** Use `serveRegistry` instead. */
  constructor(zk: ZooKeeper, options: RegistryOptions) {
    this.#settings = settingsOf(options)
    const { basePath, datacenter, logger, maxInstances, maxBytes, maxWaiting, allowed } = this.#settings
    const { clock } = zk.platform
    const catalog = new CatalogWithoutCopies(zk, basePath)
    const registry = new DurableRegistry(zk, catalog, {
      maxInstances,
      maxBytes,
      format: this.#settings.format,
      admitCheck: check => admitCheck(check, allowed),
    })
    this.#context = { zk, basePath, catalog, registry, datacenter, clock, logger }
    this.#waiting = new WaitingRoom(clock, maxWaiting)
  }

  /** The address of each protocol. */
  get endpoints(): Readonly<Partial<Record<RegistryProtocol, Endpoint>>> {
    return this.#endpoints
  }

  /** The copy of the registry from which this process answers. */
  get catalog(): ServiceCatalog {
    return this.#context.catalog
  }

  /** The token that allows the most: the write token, or else the read token. Keep it out of logs. */
  get token(): string {
    const { read, write } = this.#settings.access.policy.tokens
    return (write ?? read)!
  }

  /** Whether the user of this process and root need no token: `admitOwner` allows it, and the system tells who connects. */
  get admitsOwner(): boolean {
    return this.#admitsOwner
  }

  /** How many blocking queries wait. */
  get waitingQueries(): number {
    return this.#waiting.size
  }

  /** Resolves when all ports listen. */
  async start(): Promise<void> {
    this.#lifecycle.start()
    const { catalog, registry } = this.#context
    const { access, allowed, logger, readOnly, signal } = this.#settings
    access.start(logger)
    await this.#own(catalog).start({ signal })
    this.#own(registry).start()
    for (const [name, port] of this.#settings.ports) {
      this.#endpoints[name] = await this.#listen(name, { host: this.#settings.host, port })
    }
    if (!readOnly) await this.#own(new CheckRunner(this.#context, allowed)).start(signal)
  }

  /** Answers the waiting queries, and ends all connections. The registered instances stay. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#waiting.close()
      this.#settings.access.close()
      for (const part of this.#parts.splice(0).reverse()) await part.close()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #listen(name: RegistryProtocol, endpoint: Endpoint): Promise<Endpoint> {
    if (name === 'dns') return this.#own(new DnsServer(this.#context)).listen(endpoint)
    const protocol = await HTTP_PROTOCOLS[name](this.#context)
    const shell = this.#own(new HttpShell(protocol, this.#context, this.#settings, this.#waiting))
    const bound = await shell.listen(endpoint)
    this.#admitsOwner = shell.admitsOwner
    return bound
  }

  #own<Part extends { close(): void | Promise<void> }>(part: Part): Part {
    this.#parts.push(part)
    return part
  }
}
