import { existsSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import type { Command } from 'commander'
import { DEFAULT_HUB_PORT } from '@conclave/client'
import { codeOf, formatEndpoint, forShell, isRecord, nodeDisk, UsageError } from '@conclave/core'
import {
  parsePresets,
  resolvePeering,
  startHub,
  tellFailure,
  undoFailedMigration,
  untilMigratable,
  withPeers,
  type Hub,
  type HubOptions,
  type Peering,
} from '@conclave/hub'
import { PeerFolder, SECRET_VARIABLE } from '@conclave/hub/peers'
import {
  checkServerFolder,
  closeServerFolder,
  defaultStoreOf,
  lockData,
  PEER_FOLDER,
  unusableFolder,
} from '@conclave/launcher'
import { readClientConfig, type ClientConfig } from '@conclave/host/base/client-config'
import { cron } from '@conclave/host/connect/cron'
import { logsJson } from '@conclave/host/base/json-log'
import { openS3 } from '@conclave/host/s3/open-s3'
import { loadS3Client } from '@conclave/host/s3/s3-store'
import { variable } from '@conclave/host/base/settings'
import { accessOf, auditLogger } from '../../input/access-options.ts'
import { variablesOf } from '../../input/variables.ts'
import { aborted } from '../../interrupt.ts'
import { restartIfFrozen, type QuorumEndpoints } from '../../systemd/restart-if-frozen.ts'
import { takeStartReport } from '../../systemd/start-report.ts'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, portNumber, type HubValues } from './options.ts'
import { stagedBackupOf } from './staged-backup.ts'
import { explainTakenPort } from './taken-port.ts'
import { unusedSettings } from './unused-settings.ts'
import { dataFolderOf } from './with-access.ts'
import { withServers } from './with-servers.ts'

type Placed = HubOptions & { readonly port: number }

export async function serveHub(values: HubValues, command: Command, signal: AbortSignal): Promise<void> {
  // The folder's socket admits everybody who can open it, and backups contain the hub's key.
  process.umask(0o077)
  const options = await optionsOf(values, command)
  const { peers, self, memory, machine } = values
  if (!peers)
    return runHub(withDashboard(options, values), signal).catch((error: unknown) =>
      Promise.reject(explainDeniedPath(error)),
    )

  const given = { peers, secret: process.env[SECRET_VARIABLE], self, machine, memoryBytes: memory, openS3 }
  try {
    await runPeer(options, await resolvePeering(options, given), values, signal)
  } catch (cause) {
    const error = explainDeniedPath(cause)
    await tellFailure(given, options.port, error)
    throw error
  }
}

async function runPeer(
  options: Placed,
  peering: Peering,
  values: HubValues,
  signal: AbortSignal,
): Promise<void> {
  const folder = new PeerFolder(options.dataDir)
  if (folder.data === 'single' && folder.hasPermission) {
    const alone = withDashboard({ ...options, ...peering.listen }, values)
    await runHub(alone, signal, ended => untilMigratable(alone, peering, ended))
    if (signal.aborted) return
    say('Both peers are ready, so this hub restarts as one of three.')
  }
  const otherHubs = peering.peers.filter(peer => peer !== peering.self)
  await runHub(withDashboard(await withPeers(options, peering), values), signal, aborted, {
    server: peering.server,
    otherHubs,
  })
}

/** Runs a hub until the signal aborts, or `until` resolves. `ended` aborts when the hub stops for any reason. */
async function runHub(
  options: HubOptions,
  signal: AbortSignal,
  until: (ended: AbortSignal) => Promise<void> = aborted,
  quorum?: QuorumEndpoints,
): Promise<void> {
  using _watcher = options.ensemble && restartIfFrozen('the hub', quorum)
  await using _lock = options.ensemble && (await lockFolder(options.dataDir))
  closeServerFolder(options.dataDir)
  await using hub = await startHub({ ...options, signal }).catch((error: Error) => {
    if (signal.aborted) return undefined
    const full = [error, error.cause].find(each => codeOf(each) === 'ENOSPC' || codeOf(each) === 'EDQUOT')
    throw full === undefined ? explainTakenPort(error, options) : unusableFolder(options.dataDir, full)
  })
  if (hub === undefined) return
  // A single hub loads its data in this process, so its watcher starts only after that.
  using _lateWatcher = options.ensemble === undefined ? restartIfFrozen('the hub') : undefined
  rmSync(stagedBackupOf(options.dataDir), { force: true })
  // Load the S3 client now. A cluster can get a bucket at any time, also after a deployment has removed the
  // hub's files.
  await loadS3Client().catch(() => {})
  collectLessOften()
  await introduce(hub, options)
  takeStartReport()?.(true)
  const ending = new AbortController()
  await Promise.race([aborted(signal), hub.failure, until(ending.signal)]).finally(() => ending.abort())
}

/**
 * By default, V8 may let the heap grow by only a tenth, and counts short-lived buffers towards that. It then collects the whole
 * heap every second. Call this after the start, because a changed flag voids the code caches of Node.js.
 */
function collectLessOften(): void {
  if ((process.versions['bun'] ?? process.versions['deno']) === undefined)
    setFlagsFromString('--heap-growing-percent=100')
}

/** A single hub leaves this to its embedded server. */
async function lockFolder(dataDir: string): Promise<AsyncDisposable> {
  await nodeDisk.makeFolder(dataDir).catch((error: unknown) => {
    throw codeOf(error) === 'EACCES' ? error : unusableFolder(dataDir, error)
  })
  return lockData(dataDir).catch((error: unknown) => {
    throw codeOf(error) === 'ENOSPC' || codeOf(error) === 'EDQUOT' ? unusableFolder(dataDir, error) : error
  })
}

async function optionsOf(values: HubValues, command: Command): Promise<Placed> {
  const { peers, connect, self, memory, clientConfig } = values
  const config: ClientConfig = clientConfig ? readClientConfig(clientConfig) : {}
  const { auth, sasl, tls } = config
  const logging = auditLogger(command, { showsTimes: true })
  const unused = unusedSettings({ values, config, env: process.env, flagVariables: variablesOf(command) })
  for (const sentence of unused) logging.logger.log('warn', sentence)
  const options: Placed = { ...commonOptionsOf(values), ...logging, auth, sasl }
  if (peers && connect) throw new UsageError('hubs with --peers run their own servers: leave out --connect')
  if (!peers && (self || memory)) throw new UsageError('--self and --memory need --peers')
  await undoFailedMigration(options.dataDir)
  if (!peers || !existsSync(join(options.dataDir, PEER_FOLDER))) await checkServerFolder(options.dataDir)
  return connect ? withServers(connect, tls, options) : options
}

function withDashboard(options: Placed, values: HubValues): HubOptions {
  const { port } = options
  const dashboard = {
    host: values.dashboardHost || '127.0.0.1',
    port: values.dashboardPort ?? (port === 0 || port === 65_535 ? 0 : port + 1),
    tls: accessOf(values, {}).tls,
    admitOwner: values.dashboardTrust !== 'nobody',
  }
  return { ...options, dashboard }
}

function commonOptionsOf(values: HubValues): Placed {
  const { host, address, cluster, store, restore, backups, backupEvery, backupsKept } = values
  const dataDir = dataFolderOf(values)
  const port = values.port ?? platformPort() ?? DEFAULT_HUB_PORT
  if (/^(?!s3:)\w+:\/\//.test(backups ?? ''))
    throw new UsageError('--backups needs a folder, or s3://bucket/prefix')
  if (!backups && (backupEvery ?? backupsKept) !== undefined)
    throw new UsageError('--backup-every and --backups-kept need --backups')
  return {
    ...{ dataDir, host, port, address, cluster, cron, store, openS3 },
    storeFolder: defaultStoreOf(dataDir),
    restore: restore || [stagedBackupOf(dataDir)].find(existsSync),
    workerTimeoutMs: values.workerTimeout,
    presets: {
      privateKey: variable(KEY_VARIABLE) || undefined,
      secrets: parsePresets(variable(ACCESS_VARIABLE) ?? '', ACCESS_VARIABLE),
    },
    backups: backups
      ? {
          folder: backups.includes('://') ? backups : resolve(backups),
          everyMs: backupEvery ?? 3_600_000,
          kept: backupsKept ?? 24,
        }
      : undefined,
  }
}

function platformPort(): number | undefined {
  const text = variable('PORT')
  try {
    return text ? portNumber(text) : undefined
  } catch {
    throw new UsageError('PORT must be a whole number from 0 to 65535')
  }
}

async function introduce(hub: Hub, { dataDir, backups, logger }: HubOptions): Promise<void> {
  // Any other output is a log. So is that of a container's first process, even with a terminal.
  const isWatched = process.stdin.isTTY && process.stdout.isTTY && process.pid !== 1 && !logsJson()
  if (hub.access.secrets.length === 0 && hub.isNew && isWatched) {
    const url = await hub.addSecret({ name: 'app', scope: 'work' })
    say('Give applications this URL. The hub keeps only a hash of its secret, so store it now:')
    await print(`CONCLAVE_CONNECT='${url}'`)
  } else if (hub.access.secrets.length === 0)
    logger?.log(
      'warn',
      `no application can connect yet: 'conclave hub secrets add app --data ${forShell(dataDir)}' prints a URL`,
    )
  say(`The dashboard and the metrics are at ${hub.dashboard!.url}.`)
  say(backups === undefined ? 'The hub takes no backups: see --backups.' : `Backups go to ${backups.folder}.`)
  say(
    `The hub serves cluster '${hub.service.layout.cluster}' on ${formatEndpoint(hub.endpoint)}, with its data in ${dataDir}. Ctrl-C ends it.`,
  )
}

/** Gives a remedy to the error of a file that this user may not write, as on a volume that root owns. */
function explainDeniedPath(error: unknown): unknown {
  if (error instanceof UsageError) return error
  for (let each = error; isRecord(each); each = each['cause']) {
    const { path } = each
    if (codeOf(each) !== 'EACCES' || typeof path !== 'string') continue
    const user = process.getuid === undefined ? 'this user' : `user ${process.getuid()}`
    return new UsageError(
      `${user} may not write to ${path}: make that user the owner of its folder or volume`,
      error,
    )
  }
  return error
}
