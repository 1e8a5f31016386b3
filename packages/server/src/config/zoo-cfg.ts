import { codeOf, definedOf, UsageError, type TlsOptions } from '@conclave/core'
import { isDeepStrictEqual } from 'node:util'
import type { ServerOptions } from '../server-options.ts'
import { readConfigFile } from './config-file.ts'
import { readJaasUsers } from './jaas.ts'
import { readProperties } from './properties.ts'
import { whyWithoutEffect } from './without-effect.ts'

/** Options from a file or a command line. `dataDir` is optional, because either source may provide it. */
export type PartialOptions = Omit<ServerOptions, 'dataDir'> & { readonly dataDir?: string | undefined }

/** The content of a `zoo.cfg`, as options of this server. */
export interface ZooCfg {
  readonly options: PartialOptions
  /** Whether `audit.enable` asks for an audit log. `ServerOptions.audit` receives it. */
  readonly wantsAudit: boolean
  /** A sentence for each setting that has no effect here, with the reason. */
  readonly warnings: readonly string[]
}

/** The port of Apache's AdminServer. */
const ADMIN_PORT = 8080

/** The settings of a file. Remembers which ones were read. */
class Settings {
  readonly #values: ReadonlyMap<string, string>
  readonly #known = new Set<string>()
  readonly #readFile: (path: string) => string

  constructor(values: ReadonlyMap<string, string>, readFile: (path: string) => string) {
    this.#values = values
    this.#readFile = readFile
  }

  text(name: string): string | undefined {
    this.#known.add(name)
    return this.#values.get(name)
  }

  /** Returns the values of all settings whose names match. */
  all(names: RegExp): readonly string[] {
    return [...this.#values].flatMap(([name, value]) => {
      if (!names.test(name)) return []
      this.#known.add(name)
      return [value]
    })
  }

  /** Returns a whole number. -1 means the default, as with Apache's server. */
  whole(name: string): number | undefined {
    const value = this.text(name)
    if (value === undefined || value === '-1') return undefined
    if (!/^\d+$/.test(value)) throw new UsageError(`${name} must be a whole number, not ${value}`)
    return Number(value)
  }

  flag(name: string): boolean | undefined {
    const value = this.text(name)
    return value === undefined ? undefined : value.toLowerCase() === 'true'
  }

  list(name: string): readonly string[] | undefined {
    return this.text(name)
      ?.split(',')
      .map(word => word.trim())
  }

  /** Returns the content of the file that a setting names. */
  file(name: string): string | undefined {
    const path = this.text(name)
    if (path === undefined) return undefined
    try {
      return this.#readFile(path)
    } catch (error) {
      throw new UsageError(
        `cannot read ${path}, which ${name} names (${codeOf(error) ?? 'unknown error'})`,
        error,
      )
    }
  }

  /** Returns the settings that were never read. */
  unknown(): string[] {
    return [...this.#values.keys()].filter(name => !this.#known.has(name))
  }
}

/**
 * Parses Apache ZooKeeper's configuration file, and reads the keys, certificates and users from the files
 * that it names. Throws `UsageError` for settings that cannot work: an ensemble, an invalid number, or a file
 * that cannot be read.
 */
export function readZooCfg(text: string, readFile: (path: string) => string = readConfigFile): ZooCfg {
  const values = readProperties(text)
  for (const name of values.keys()) {
    if (/^server\.\d+$/.test(name)) {
      throw new UsageError(
        `${name}: this server cannot be part of an ensemble; use Apache ZooKeeper for that`,
      )
    }
  }
  const settings = new Settings(values, readFile)
  const options = definedOf({
    ...basics(settings),
    ...limits(settings),
    ...authentication(settings),
    secure: secure(settings),
    admin: admin(settings),
    metrics: metrics(settings),
  })
  const wantsAudit = settings.flag('audit.enable') === true
  const warnings = settings.unknown().map(name => `${name} has no effect: ${whyWithoutEffect(name)}`)
  return { options, wantsAudit, warnings }
}

function basics(settings: Settings): PartialOptions {
  const retained = settings.whole('autopurge.snapRetainCount')
  const preAllocKb = settings.whole('preAllocSize')
  return {
    dataDir: settings.text('dataDir'),
    dataLogDir: settings.text('dataLogDir'),
    port: settings.whole('clientPort'),
    host: settings.text('clientPortAddress'),
    tickTimeMs: settings.whole('tickTime'),
    snapCount: settings.whole('snapCount'),
    snapLogBytes: kilobytes(settings.whole('snapSizeLimitInKb')),
    // Apache's minimum.
    snapRetainCount: retained === undefined ? undefined : Math.max(3, retained),
    snapshotCompression: snapshotCompression(settings),
    preAllocBytes: preAllocKb === undefined ? undefined : preAllocKb * 1024,
    slowSyncMs: settings.whole('fsync.warningthresholdms'),
    containerCheckIntervalMs: settings.whole('znode.container.checkIntervalMs'),
    fourLetterWords: settings.list('4lw.commands.whitelist'),
  }
}

/** Accepts the names of Apache's server, but refuses unknown ones, which Apache's server ignores. */
function snapshotCompression(settings: Settings): ServerOptions['snapshotCompression'] {
  const method = settings.text('snapshot.compression.method')?.toLowerCase()
  switch (method) {
    case undefined:
      return undefined
    case 'gz':
    case 'snappy':
      return method
    case '':
    case 'checked':
      return 'none'
    default:
      throw new UsageError(`snapshot.compression.method must be gz, snappy or CHECKED, not ${method}`)
  }
}

/** A value that is not positive means no limit, as with Apache's server. */
function kilobytes(count: number | undefined): number | undefined {
  return count === undefined ? undefined : count > 0 ? count * 1024 : Infinity
}

function limits(settings: Settings): PartialOptions {
  return {
    minSessionTimeoutMs: settings.whole('minSessionTimeout'),
    maxSessionTimeoutMs: settings.whole('maxSessionTimeout'),
    maxClientCnxns: settings.whole('maxClientCnxns'),
    maxCnxns: settings.whole('maxCnxns'),
    sessionlessTimeoutMs: settings.whole('nio.sessionlessCnxnTimeout'),
    maxOutstanding: settings.whole('globalOutstandingLimit'),
    maxFrameBytes: settings.whole('jute.maxbuffer'),
    enforceQuota: settings.flag('enforceQuota'),
  }
}

function authentication(settings: Settings): PartialOptions {
  const isEnforced = settings.flag('enforce.auth.enabled') === true
  const schemes = settings.list('enforce.auth.schemes')
  const needsSasl = settings.flag('sessionRequireClientSASLAuth') === true
  if (isEnforced && schemes === undefined)
    throw new UsageError('enforce.auth.enabled needs enforce.auth.schemes')
  return {
    superDigest: settings.text('DigestAuthenticationProvider.superDigest'),
    x509SuperUser: settings.text('X509AuthenticationProvider.superUser'),
    sasl: sasl(settings),
    apachePasswords: settings.flag('conclave.apachePasswords'),
    requiredSchemes: needsSasl ? ['sasl'] : isEnforced ? schemes : undefined,
  }
}

/**
 * Apache's server gets the file with the users from a system property of Java. Here the same name is a
 * setting.
 */
function sasl(settings: Settings): ServerOptions['sasl'] {
  const jaas = settings.file('java.security.auth.login.config')
  const section = settings.text('sasl.serverconfig') ?? 'Server'
  const superPassword = settings.text('SASLAuthenticationProvider.superPassword')
  const superUsers = settings.all(/^superUser(?:\..+)?$/)
  const allowFailedClients = settings.flag('allowSaslFailedClients') === true
  if (jaas === undefined && superPassword === undefined) return undefined
  return {
    users: {
      ...(jaas === undefined ? {} : readJaasUsers(jaas, section)),
      ...(superPassword !== undefined && { super: superPassword }),
    },
    superUsers,
    allowFailedClients,
  }
}

const CLIENT_AUTH = { none: 'none', want: 'request', need: 'require' } as const

function secure(settings: Settings): ServerOptions['secure'] {
  const port = settings.whole('secureClientPort')
  const host = settings.text('secureClientPortAddress')
  const onPlainPort = settings.flag('client.portUnification') === true
  const clientAuth = settings.text('ssl.clientAuth')?.toLowerCase() ?? 'need'
  const wantsReload = settings.flag('client.certReload') === true
  const found = tlsStores(settings)
  if (port === undefined && !onPlainPort) return undefined
  if (found === undefined) throw new UsageError('a port with TLS needs ssl.keyStore.location')
  if (!Object.hasOwn(CLIENT_AUTH, clientAuth)) {
    throw new UsageError(`ssl.clientAuth must be none, want or need, not ${clientAuth}`)
  }
  const withAuth = (options: TlsOptions): TlsOptions => ({
    ...options,
    clientAuth: CLIENT_AUTH[clientAuth as keyof typeof CLIENT_AUTH],
  })
  const tls = wantsReload ? renewed(() => withAuth(tlsStores(settings)!)) : withAuth(found)
  return {
    tls,
    port,
    host,
    onPlainPort,
    // Without a `clientPort`, there is only the port with TLS.
    only: settings.whole('clientPort') === undefined,
  }
}

/**
 * Returns the server's key and certificate, and the authorities that it trusts. Returns `undefined` if no key
 * is configured.
 */
function tlsStores(settings: Settings): TlsOptions | undefined {
  const keyStore = pemFile(settings, 'ssl.keyStore')
  const trustStore = pemFile(settings, 'ssl.trustStore')
  if (keyStore === undefined) return undefined
  return {
    cert: keyStore.pem,
    key: keyStore.pem,
    passphrase: keyStore.password,
    ca: trustStore?.pem,
  }
}

/** Reads the files again for each connection. Returns the same object while they are unchanged. */
function renewed(read: () => TlsOptions): () => TlsOptions {
  let last = read()
  return () => {
    const next = read()
    if (!isDeepStrictEqual(next, last)) last = next
    return last
  }
}

/** Returns the content of a key store or trust store. Node.js can only read PEM files. */
function pemFile(
  settings: Settings,
  store: string,
): { pem: string; password: string | undefined } | undefined {
  const path = settings.text(`${store}.location`)
  const type = settings.text(`${store}.type`)?.toUpperCase()
  const plainPassword = settings.text(`${store}.password`)
  const password = settings.file(`${store}.passwordPath`)?.trim() ?? plainPassword
  if (path === undefined) return undefined
  if (type === undefined || type === '' ? !path.endsWith('.pem') : type !== 'PEM') {
    throw new UsageError(
      `${store}.location must be a PEM file, as ${path} is not; 'openssl pkcs12 -in store.p12 -nodes' makes one`,
    )
  }
  const pem = settings.file(`${store}.location`)
  return pem === undefined ? undefined : { pem, password }
}

/** The pages are served unless the file disables them, as with Apache's server. */
function admin(settings: Settings): ServerOptions['admin'] {
  const isEnabled = settings.flag('admin.enableServer') !== false
  const port = settings.whole('admin.serverPort')
  const host = settings.text('admin.serverAddress')
  const commandPath = settings.text('admin.commandURL')
  const hostNames = settings.list('admin.hostNames')
  const snapshotEnabled = settings.flag('admin.snapshot.enabled')
  const restoreEnabled = settings.flag('admin.restore.enabled')
  const rateLimitMs = settings.whole('admin.rateLimiterIntervalInMS')
  if (!isEnabled) return undefined
  return {
    port: port ?? ADMIN_PORT,
    host,
    commandPath,
    hostNames,
    snapshotEnabled,
    restoreEnabled,
    rateLimitMs,
    // The server must start even if this default port is taken.
    isOptional: port === undefined,
  }
}

function metrics(settings: Settings): ServerOptions['metrics'] {
  const className = settings.text('metricsProvider.className')
  if (className?.endsWith('PrometheusMetricsProvider') !== true) return undefined
  const port = settings.whole('metricsProvider.httpPort')
  const host = settings.text('metricsProvider.httpHost')
  if (port === undefined) throw new UsageError('metricsProvider.className needs metricsProvider.httpPort')
  return { port, host }
}
