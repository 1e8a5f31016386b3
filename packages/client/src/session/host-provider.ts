import { formatEndpoint, shuffle, UsageError, type Endpoint, type Network, type Random } from '@conclave/core'
import { isHubUrl, parseHubUrl } from '../hub/hub-url.ts'
import { parseConnectString } from './connect-string.ts'
import { rebalance } from './rebalance.ts'

/** Finds the servers. */
export interface HostProvider {
  /**
   * Returns the servers in the order to try them. The client calls it for each round of attempts. `signal` aborts a lookup
   * that takes longer than the session timeout.
   */
  resolve(signal: AbortSignal): Promise<readonly Endpoint[]>
  /** Returns all servers in a fixed order, by their names instead of their addresses. Default: what `resolve` returns. */
  list?(signal: AbortSignal): Promise<readonly Endpoint[]>
}

/**
 * The servers: `host:port,host:port/chroot`, or `dns-srv://name/chroot` for a DNS SRV name, or the `conclave://` URL of a hub,
 * or an object that finds them.
 */
export type ConnectTarget = string | HostProvider

/** The parts of the platform that find servers. */
export interface LookupPlatform {
  readonly network: Pick<Network, 'lookup' | 'lookupService'>
  readonly random: Random
}

/**
 * A fixed list of names. Each round looks up all addresses of all names again, in case they have changed. It shuffles the
 * addresses, so that the clients spread over the servers.
 *
 * @internal
 */
export class StaticHostProvider implements HostProvider {
  #endpoints: readonly Endpoint[]
  /** The servers to try first in the next round, to balance the load after a change of the list. */
  #preferred: readonly Endpoint[] = []
  readonly #platform: LookupPlatform

  constructor(endpoints: readonly Endpoint[], platform: LookupPlatform) {
    if (endpoints.length === 0) throw new UsageError('a list of servers cannot be empty')
    this.#endpoints = endpoints
    this.#platform = platform
  }

  list(): Promise<readonly Endpoint[]> {
    return Promise.resolve(this.#endpoints)
  }

  async resolve(): Promise<readonly Endpoint[]> {
    const preferred = this.#preferred
    this.#preferred = []
    const isPreferred = ({ host, port }: Endpoint): boolean =>
      preferred.some(endpoint => endpoint.host === host && endpoint.port === port)
    const others = this.#endpoints.filter(endpoint => !isPreferred(endpoint))
    const [first, rest] = await Promise.all([this.#lookUp(preferred), this.#lookUp(others)])
    const found = [...first.found, ...rest.found]
    const failure = first.failure ?? rest.failure
    if (found.length === 0 && failure !== undefined) throw failure
    return found
  }

  async #lookUp(endpoints: readonly Endpoint[]): Promise<{ found: Endpoint[]; failure: Error | undefined }> {
    const lookups = await Promise.allSettled(
      endpoints.map(async ({ host, port }) => {
        const addresses = await this.#platform.network.lookup(host)
        return addresses.map(address =>
          address === host ? { host, port } : { host: address, port, name: host },
        )
      }),
    )
    const found = lookups.flatMap(lookup => (lookup.status === 'fulfilled' ? lookup.value : []))
    const failed = lookups.find(lookup => lookup.status === 'rejected')
    return { found: shuffle(this.#platform.random, found), failure: failed?.reason as Error | undefined }
  }

  /** Sets a new list. Returns `true` if a client at `current` should move, to balance the load. */
  update(endpoints: readonly Endpoint[], current: Endpoint | undefined): boolean {
    if (endpoints.length === 0) throw new UsageError('a list of servers cannot be empty')
    const connected =
      current === undefined ? undefined : keyOf({ ...current, host: current.name ?? current.host })
    const move = rebalance(this.#endpoints.map(keyOf), endpoints.map(keyOf), connected, this.#platform.random)
    this.#endpoints = endpoints
    this.#preferred = endpoints.filter(endpoint => move?.has(keyOf(endpoint)))
    return move !== undefined
  }
}

function keyOf({ host, port }: Endpoint): string {
  return formatEndpoint({ host, port })
}

/** The servers of a DNS SRV name. Each round looks them up again. @internal */
export class SrvHostProvider implements HostProvider {
  readonly #name: string
  readonly #platform: LookupPlatform

  constructor(name: string, platform: LookupPlatform) {
    if (name === '') throw new UsageError('dns-srv:// names nothing')
    this.#name = name
    this.#platform = platform
  }

  async list(): Promise<readonly Endpoint[]> {
    const { lookupService } = this.#platform.network
    if (lookupService === undefined) throw new UsageError('this platform has no DNS')
    const found = await lookupService(this.#name)
    if (found.length === 0) throw new Error(`${this.#name} has no SRV records`)
    return found
  }

  async resolve(): Promise<readonly Endpoint[]> {
    return new StaticHostProvider(await this.list(), this.#platform).resolve()
  }
}

const SRV_SCHEME = 'dns-srv://'

/** Parses a target into a provider and a chroot. */
export function toHostProvider(
  target: ConnectTarget,
  platform: LookupPlatform,
): { readonly hosts: HostProvider; readonly chroot: string } {
  if (typeof target !== 'string') return { hosts: target, chroot: '/' }
  if (isHubUrl(target)) {
    // The first address stands for the hub. `HubDialer` looks the names up, and tries the others.
    const endpoints = parseHubUrl(target).endpoints.slice(0, 1)
    return { hosts: { resolve: () => Promise.resolve(endpoints) }, chroot: '/' }
  }
  if (target.startsWith(SRV_SCHEME)) {
    const [name = '', ...path] = target.slice(SRV_SCHEME.length).split('/')
    return { hosts: new SrvHostProvider(name, platform), chroot: `/${path.join('/')}` }
  }
  const { endpoints, chroot } = parseConnectString(target)
  return { hosts: new StaticHostProvider(endpoints, platform), chroot }
}
