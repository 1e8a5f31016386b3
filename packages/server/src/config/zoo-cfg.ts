import { definedOf } from '@conclave/core'
import type { ServerOptions } from '../server-options.ts'
import { readClientPorts } from './client-ports.ts'
import { readConfigFile } from './config-file.ts'
import { readJaasUsers } from './jaas.ts'
import type { PartialOptions } from './partial-options.ts'
import { refuseLostProtections } from './security-guard.ts'
import { Settings } from './settings.ts'
import { readSecureOptions } from './tls-settings.ts'
import { whyWithoutEffect } from './without-effect.ts'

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
/** The port of Apache's exporter for Prometheus, up to release 3.9. */
const METRICS_PORT = 7000

const JAAS_FILE = 'java.security.auth.login.config'
const SUPER_DIGEST = 'DigestAuthenticationProvider.superDigest'

/**
 * Parses Apache ZooKeeper's configuration file as Java does, and reads the keys, certificates and users from
 * the files that it names. Throws `UsageError` for settings that cannot work: an ensemble, an invalid number or
 * flag, a protection that would have no effect, or a file that cannot be read.
 */
export function readZooCfg(text: string, readFile: (path: string) => string = readConfigFile): ZooCfg {
  return zooCfgOf(new Settings(text, 'the configuration', readFile))
}

/** See `readZooCfg`. */
export function zooCfgOf(settings: Settings): ZooCfg {
  const ports = readClientPorts(settings)
  const options = definedOf({
    ...ports.plain,
    ...basics(settings),
    ...limits(settings),
    ...authentication(settings),
    secure: readSecureOptions(settings, ports),
    admin: admin(settings),
    metrics: metrics(settings),
  })
  const wantsAudit = settings.flag('audit.enable') === true
  const warnings = settings.unread().map(name => `${name} has no effect: ${whyWithoutEffect(name)}`)
  refuseLostProtections(settings, options)
  return { options, wantsAudit, warnings: [...warnings, ...commentsInFolders(settings)] }
}

/** Java takes such a comment as a part of the name, and so does this server. */
function commentsInFolders(settings: Settings): string[] {
  return ['dataDir', 'dataLogDir']
    .filter(name => /\s#/.test(settings.text(name) ?? ''))
    .map(name => `the # and the text after it belong to ${name}: a comment needs a line of its own`)
}

/** A negative number means the default, as -1 does with Apache's server. */
function orDefault(value: number | undefined): number | undefined {
  return value === undefined || value < 0 ? undefined : value
}

function basics(settings: Settings): PartialOptions {
  const retained = settings.decimal('autopurge.snapRetainCount')
  const snapCount = orDefault(settings.anyRadix('snapCount'))
  // With 0, Apache's server preallocates nothing. This server always does.
  const preAllocKb = orDefault(settings.decimal('preAllocSize')) || undefined
  return {
    dataDir: settings.text('dataDir'),
    dataLogDir: settings.text('dataLogDir'),
    tickTimeMs: orDefault(settings.decimal('tickTime')),
    // Apache's minimum.
    snapCount: snapCount === undefined ? undefined : Math.max(2, snapCount),
    snapLogBytes: kilobytes(settings.anyRadix('snapSizeLimitInKb')),
    // Apache's minimum.
    snapRetainCount: retained === undefined ? undefined : Math.max(3, retained),
    snapshotCompression: snapshotCompression(settings),
    preAllocBytes: preAllocKb === undefined ? undefined : preAllocKb * 1024,
    slowSyncMs: orDefault(settings.anyRadix('fsync.warningthresholdms')),
    containerCheckIntervalMs: orDefault(settings.anyRadix('znode.container.checkIntervalMs')),
    fourLetterWords: fourLetterWords(settings),
  }
}

/** Apache's server adds the words that its own tools send: `srvr` for `zkServer.sh`, and `isro` for read-only clients. */
function fourLetterWords(settings: Settings): string[] | undefined {
  const listed = settings.list('4lw.commands.whitelist')
  if (listed === undefined) return undefined
  return [
    ...new Set([...listed, 'srvr', ...(settings.text('readonlymode.enabled') === 'true' ? ['isro'] : [])]),
  ]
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
      throw settings.wrongValue('snapshot.compression.method', 'gz, snappy or CHECKED')
  }
}

/** A value that is not positive means no limit, as with Apache's server. */
function kilobytes(count: number | undefined): number | undefined {
  return count === undefined ? undefined : count > 0 ? count * 1024 : Infinity
}

function limits(settings: Settings): PartialOptions {
  const perAddress = settings.decimal('maxClientCnxns')
  return {
    minSessionTimeoutMs: orDefault(settings.decimal('minSessionTimeout')),
    maxSessionTimeoutMs: orDefault(settings.decimal('maxSessionTimeout')),
    // Apache's server has no limit unless the number is positive.
    maxClientCnxns: perAddress === undefined ? undefined : Math.max(0, perAddress),
    maxCnxns: orDefault(settings.anyRadix('maxCnxns')),
    sessionlessTimeoutMs: orDefault(settings.anyRadix('nio.sessionlessCnxnTimeout')),
    maxOutstanding: orDefault(settings.decimal('globalOutstandingLimit')),
    maxFrameBytes: orDefault(settings.anyRadix('jute.maxbuffer')),
    enforceQuota: settings.flag('enforceQuota'),
  }
}

function authentication(settings: Settings): PartialOptions {
  const isEnforced = settings.flag('enforce.auth.enabled') === true
  const schemes = settings.list('enforce.auth.schemes')
  const needsSasl = settings.flag('sessionRequireClientSASLAuth') === true
  if (isEnforced && !needsSasl && (schemes ?? []).length === 0) {
    throw settings.refusal('enforce.auth.enabled', 'enforce.auth.enabled needs enforce.auth.schemes')
  }
  return {
    superDigest: superDigest(settings),
    x509SuperUser: settings.text('X509AuthenticationProvider.superUser'),
    sasl: sasl(settings),
    apachePasswords: settings.flag('conclave.apachePasswords'),
    requiredSchemes: needsSasl ? ['sasl'] : isEnforced ? schemes : undefined,
  }
}

function superDigest(settings: Settings): string | undefined {
  const digest = settings.text(SUPER_DIGEST) || undefined
  if (digest === undefined || /^[^:]*:[A-Za-z\d+/]+=*$/.test(digest)) return digest
  throw settings.refusal(SUPER_DIGEST, `${SUPER_DIGEST} must be a name, a colon, and a hash in base64`)
}

/**
 * Apache's server gets the file with the users from a system property of Java. Here the same name is a
 * setting.
 */
function sasl(settings: Settings): ServerOptions['sasl'] {
  const jaas = settings.file(JAAS_FILE)
  const section = settings.text('sasl.serverconfig') ?? 'Server'
  const superPassword = settings.text('SASLAuthenticationProvider.superPassword')
  const superUsers = settings.names(/^superUser(?:\..+)?$/).map(name => settings.text(name)!)
  const allowFailedClients = settings.flag('allowSaslFailedClients') === true
  if (jaas === undefined && superPassword === undefined) return undefined
  return {
    users: {
      ...(jaas === undefined ? {} : readJaasUsers(jaas, section, settings.text(JAAS_FILE)!)),
      ...(superPassword !== undefined && { super: superPassword }),
    },
    superUsers,
    allowFailedClients,
  }
}

/** The pages are served unless the file disables them, as with Apache's server. */
function admin(settings: Settings): ServerOptions['admin'] {
  const isEnabled = settings.flag('admin.enableServer') !== false
  const port = orDefault(settings.anyRadix('admin.serverPort'))
  const host = settings.host('admin.serverAddress')
  const commandPath = settings.text('admin.commandURL')
  const hostNames = settings.list('admin.hostNames')
  const snapshotEnabled = settings.flag('admin.snapshot.enabled')
  const restoreEnabled = settings.flag('admin.restore.enabled')
  const rateLimitMs = orDefault(settings.decimal('admin.rateLimiterIntervalInMS'))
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
  // A file that asks only for HTTPS must not open a plain port.
  const wantsTls = settings.unread().includes('metricsProvider.httpsPort')
  const port =
    orDefault(settings.decimal('metricsProvider.httpPort')) ?? (wantsTls ? undefined : METRICS_PORT)
  const host = settings.host('metricsProvider.httpHost')
  if (port === undefined)
    throw settings.refusal(
      'metricsProvider.className',
      'metricsProvider.className needs metricsProvider.httpPort',
    )
  return { port, host }
}
