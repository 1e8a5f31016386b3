import { join, resolve } from 'node:path'
import { DEFAULT_HUB_PORT } from '@conclave/client'
import type { ClusterOptions } from '@conclave/cluster'
import { adaptLogger, UsageError, type Endpoint, type Logger } from '@conclave/core'
import type { GatewayOptions } from '@conclave/gateway'
import type { Presets } from './access/access-record.ts'
import { pinOfKey } from './access/hub-key.ts'
import type { BucketAccess } from './backups/backup-destination.ts'
import type { BackupRules } from './backups/backup-plan.ts'
import type { HubEnsemble } from './ensemble/hub-ensemble.ts'

/** The timeout of a seat, and so the grace after a stop. Five sixths of it cover a restart of two minutes. */
export const DEFAULT_WORKER_TIMEOUT_MS = 180_000
export const MIN_WORKER_TIMEOUT_MS = 1_000
const MAX_WORKER_TIMEOUT_MS = 86_400_000

/** @internal */
export interface HubOptions extends Pick<
  ClusterOptions,
  'auth' | 'sasl' | 'cron' | 'openS3' | 'store' | 'storeFolder' | 'logger' | 'signal'
> {
  /** It is created if necessary. */
  readonly dataDir: string
  /** Default `127.0.0.1`. */
  readonly host?: string | undefined
  /** Default 7000. */
  readonly port?: number | undefined
  /** For new URLs. Default: the host and the port. */
  readonly address?: Endpoint | undefined
  /** The further addresses in new URLs. */
  readonly also?: readonly Endpoint[] | undefined
  /** Called once the port is open. Default: the hub runs the embedded server. */
  readonly ensemble?: (() => Promise<HubEnsemble>) | undefined
  /** Default: the only cluster in the folder, or `default`. */
  readonly cluster?: string | undefined
  /** How long a worker may be out of reach before it counts as dead. Default: a short lease, and a longer grace after a stop. */
  readonly workerTimeoutMs?: number | undefined
  /** Default: the hub makes its own key, and has no secrets. */
  readonly presets?: Presets | undefined
  /** Default: no dashboard. */
  readonly dashboard?: Pick<GatewayOptions, 'host' | 'port' | 'tls' | 'admitOwner'> | undefined
  /** The folder may be on S3. Default: no scheduled backups. */
  readonly backups?: (BackupRules & { readonly folder: string }) | undefined
  /** A backup for the first start in this folder. Later starts only warn of it. */
  readonly restore?: string | undefined
  /** Whether the start turns off the store in `storeFolder`, which the hub's new peers cannot read. */
  readonly leavesDefaultStore?: boolean | undefined
}

export interface HubSettings extends HubOptions {
  readonly host: string
  readonly port: number
  readonly workerTimeoutMs: number
  readonly leaseMs: number | undefined
  readonly logger: Logger
  readonly signal: AbortSignal
}

/** Throws `UsageError`. */
export function resolveHub(options: HubOptions): HubSettings {
  const { port = DEFAULT_HUB_PORT, workerTimeoutMs = DEFAULT_WORKER_TIMEOUT_MS, backups, presets } = options
  if (!(workerTimeoutMs >= MIN_WORKER_TIMEOUT_MS && workerTimeoutMs <= MAX_WORKER_TIMEOUT_MS))
    throw new UsageError('the timeout of workers must be from one second to one day')
  if (backups !== undefined && backups.everyMs < 1_000)
    throw new UsageError('backups must be at least one second apart')
  if (presets?.privateKey !== undefined) pinOfKey(presets.privateKey)
  // For Node.js, the empty string of an unset variable would mean every address.
  const host = options.host || '127.0.0.1'
  return {
    ...options,
    dataDir: resolve(options.dataDir),
    host,
    port,
    workerTimeoutMs,
    leaseMs: options.workerTimeoutMs,
    logger: adaptLogger(options.logger),
    signal: options.signal ?? new AbortController().signal,
  }
}

/** The server leaves the files with this prefix alone. */
export function fileOf(
  { dataDir }: Pick<HubOptions, 'dataDir'>,
  ending: 'values' | 'spool' | 'staging' | 'tokens' | 'probe',
): string {
  return join(dataDir, `conclave-server.${ending}`)
}

export function bucketAccessOf(settings: Pick<HubOptions, 'dataDir' | 'openS3'>): BucketAccess {
  return { openS3: settings.openS3, staging: fileOf(settings, 'staging') }
}
