import {
  AccessControl,
  adaptLogger,
  checkOptions,
  isCount,
  isLoopback,
  UsageError,
  type Logger,
  type OptionNames,
  type TlsFiles,
  type Tokens,
} from '@conclave/core'
import { instanceFormatOf, type InstanceFormat } from '@conclave/discovery'
import { AllowedAddresses } from './checks/allowed-addresses.ts'

/** The protocols that `serveRegistry` speaks. */
export type RegistryProtocol = (typeof PROTOCOLS)[number]

export const PROTOCOLS = ['consul', 'eureka', 'prometheus', 'dns'] as const

/** Name at least one protocol. Port 0 means any free port. */
export interface RegistryOptions {
  /** The port of Consul's HTTP API, usually 8500. */
  readonly consul?: number | undefined
  /** The port of Eureka's HTTP API, usually 8761. */
  readonly eureka?: number | undefined
  /** The port for `http_sd_configs` of Prometheus. */
  readonly prometheus?: number | undefined
  /** The port of DNS for UDP and TCP, usually 8600. */
  readonly dns?: number | undefined
  /** The address to listen on. Default `127.0.0.1`. On an address that others can reach, the HTTP protocols need a token. */
  readonly host?: string | undefined
  /** The path of the registry. Default `/services`. */
  readonly basePath?: string | undefined
  /** `spring` writes instances for consumers with Spring Cloud ZooKeeper, but plain Curator cannot read them. Default `curator`. */
  readonly format?: InstanceFormat | undefined
  /** The name of the data centre in Consul's answers and in DNS. Default `dc1`. */
  readonly datacenter?: string | undefined
  /**
   * The tokens that allow clients to read, or to read and write. Default: a random one, in `RegistryServer.token`. Every user
   * of this machine may then look up services.
   */
  readonly tokens?: Tokens | undefined
  /** The path of a file of named tokens with the scopes `read` and `operate`. Its changes apply within a second. Default none. */
  readonly tokensFile?: string | undefined
  /** Serves HTTPS instead of HTTP. DNS stays unencrypted. Default none. */
  readonly tls?: TlsFiles | undefined
  /** Whether the user of this process and root need no token on the loopback address. Default: true without any tokens. */
  readonly admitOwner?: boolean | undefined
  /** Refuses all writes of clients, and runs no checks. Default: false. */
  readonly readOnly?: boolean | undefined
  /**
   * The addresses that checks may call: addresses, networks such as `10.1.0.0/16`, `loopback` and `private`.
   * Default: `private`, and `loopback` if `host` is a loopback address. Give all processes the same list.
   */
  readonly allowChecks?: readonly string[] | undefined
  /** Refuses new instances when the registry has this many. Default 20,000. */
  readonly maxInstances?: number | undefined
  /** Refuses new and growing instances when all instances together would exceed this size. Default 128 MiB. */
  readonly maxBytes?: number | undefined
  /** The number of blocking queries that may wait. Default 10,000. */
  readonly maxWaiting?: number | undefined
  /** The size of a request's body. Default 512 KiB. */
  readonly maxBodyBytes?: number | undefined
  /** Gets an audit line for each change except heartbeats. Default: silent. */
  readonly logger?: Logger | undefined
  /** Ends the wait for the servers at the start. */
  readonly signal?: AbortSignal | undefined
}

type Defaulted = Exclude<
  keyof RegistryOptions,
  RegistryProtocol | 'tokens' | 'tokensFile' | 'tls' | 'admitOwner' | 'allowChecks' | 'signal'
>

export type Settings = { readonly [Name in Defaulted]: NonNullable<RegistryOptions[Name]> } & {
  readonly ports: ReadonlyMap<RegistryProtocol, number>
  readonly access: AccessControl
  readonly allowed: AllowedAddresses
  readonly signal: AbortSignal | undefined
}

const OPTIONS: OptionNames<RegistryOptions> = {
  consul: true,
  eureka: true,
  prometheus: true,
  dns: true,
  host: true,
  basePath: true,
  format: true,
  datacenter: true,
  tokens: true,
  tokensFile: true,
  tls: true,
  admitOwner: true,
  readOnly: true,
  allowChecks: true,
  maxInstances: true,
  maxBytes: true,
  maxWaiting: true,
  maxBodyBytes: true,
  logger: true,
  signal: true,
}

/** Throws `UsageError` as `serveRegistry` would, without a session. @internal */
export function checkRegistryOptions(options: RegistryOptions): void {
  settingsOf(options)
}

/** Applies the defaults. Throws `UsageError`. */
export function settingsOf(options: RegistryOptions): Settings {
  checkOptions('serveRegistry', options, OPTIONS)
  const { host = '127.0.0.1', basePath = '/services', datacenter = 'dc1', readOnly = false } = options
  const {
    maxInstances = 20_000,
    maxBytes = 128 << 20,
    maxWaiting = 10_000,
    maxBodyBytes = 512 << 10,
  } = options
  const { allowChecks = isLoopback(host) ? ['private', 'loopback'] : ['private'] } = options
  const limits = { maxInstances, maxBytes, maxWaiting, maxBodyBytes }
  for (const [name, limit] of Object.entries(limits)) {
    if (!isCount(limit)) throw new UsageError(`${name} must be a whole number from 0, not ${String(limit)}`)
  }
  if (!/^[a-z0-9_-]{1,63}$/.test(datacenter))
    throw new UsageError(`${JSON.stringify(datacenter)} cannot be a data centre: use a to z, digits, - and _`)
  if (basePath === '/') throw new UsageError('the registry needs a path below the root, such as /services')
  const ports = portsOf(options)
  const access = new AccessControl(options)
  if (!isLoopback(host) && !access.policy.hasGivenToken && [...ports.keys()].some(name => name !== 'dns'))
    throw new UsageError(`others can reach ${host}, so the registry needs a token there`)
  const allowed = new AllowedAddresses(allowChecks)
  return {
    host,
    basePath,
    format: instanceFormatOf(options.format),
    datacenter,
    readOnly,
    allowed,
    logger: adaptLogger(options.logger),
    ports,
    access,
    signal: options.signal,
    ...limits,
  }
}

function portsOf(options: RegistryOptions): ReadonlyMap<RegistryProtocol, number> {
  const ports = new Map<RegistryProtocol, number>()
  for (const name of PROTOCOLS) {
    const port = options[name]
    if (port === undefined) continue
    if (!isCount(port) || port > 65_535)
      throw new UsageError(
        `the port of ${name} must be a number from 0 to 65535, not ${JSON.stringify(port)}`,
      )
    ports.set(name, port)
  }
  if (ports.size === 0) throw new UsageError(`give a port to at least one protocol: ${PROTOCOLS.join(', ')}`)
  return ports
}
