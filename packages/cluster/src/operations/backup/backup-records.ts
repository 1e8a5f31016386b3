import type { ProgramRecord } from '../../fleet/records/program-records.ts'
import { ConclaveError, messageOf } from '@conclave/core'
import type { Damage } from '../../base/znodes/damage.ts'
import type { TreeZnode } from './trees/tree-znode.ts'

/**
 * A backup is `MAGIC` and then records. A record is two lengths of four bytes, its head as JSON, and its data. The writer only
 * appends, so a later record can replace or drop a znode. The data of the last record are the SHA-256 of all bytes before them.
 */
export const MAGIC: Buffer = Buffer.from('CONCLAVE BACKUP\n')
export const LENGTHS_BYTES = 8
/** docs/reference/rules/formats.md lists the versions. Every version keeps the frame above. */
export const BACKUP_FORMAT = 1
/** A hub writes a backup to S3 in parts of this size, because it writes each object from memory. @internal */
export const BACKUP_PART_BYTES: number = 32 * 1024 * 1024

/** A znode. Its path is relative to the root of the cluster. */
export interface ZnodeHead {
  readonly type: 'znode'
  readonly path: string
  /** Decimal. A restore creates the znodes in this order. */
  readonly czxid: string
  readonly ctime: number
  /** Tells a znode without data from one whose data are empty. */
  readonly isNull?: true | undefined
}

/** Where data are in the file. */
export interface Extent {
  readonly position: number
  readonly bytes: number
}

export type SavedZnode = ZnodeHead & Extent

/** A backup that is being written or read. */
export interface BackupFile {
  /** By path. */
  readonly znodes: ReadonlyMap<string, SavedZnode>
  /** The pages of the store, by their names. */
  readonly objects: ReadonlyMap<string, Extent>
  read(extent: Extent): Promise<Buffer>
}

export type Gaps = Pick<BackupInfo, 'lacks' | 'damage' | 'externalValues'>

/** The moment that a backup shows. */
export interface Moment {
  readonly cluster: string
  /** By the clock of the servers. */
  readonly takenAtMs: number
  /** Above all ids and fencing tokens until then. */
  readonly nextNumber: number
  /** The highest fencing token of the locks and elections outside of clusters until then, in decimal. */
  readonly lockToken?: string | undefined
  /** The data of `HUB_ACCESS_PATH`, so that the URLs of a hub survive the loss of its disk. */
  readonly hubAccess?: string | undefined
  /** The targets of the named programs. */
  readonly programs?: Readonly<Record<string, ProgramRecord>> | undefined
  readonly stoppedPrograms?: readonly string[] | undefined
  /** The result of `leaveMark`. It and the next two fields are present if the file has the znodes of a hub's applications. */
  readonly mark?: string | undefined
  readonly znodes?: number | undefined
  readonly hiddenZnodes?: readonly string[] | undefined
  /** Whether `auth` or `sasl` protected the cluster. */
  readonly isProtected: boolean
  /** The hosts whose large values are missing. */
  readonly missingHosts: readonly string[]
  readonly damagedValues: number
  readonly lostObjects: number
  readonly gaps: Gaps
}

type LaterField = 'lostObjects' | 'gaps'

/** A backup of 0.4.0 may lack these fields. `BackupReader` derives them. */
export type StoredMoment = Omit<Moment, LaterField> & Partial<Pick<Moment, LaterField>>

export type RecordHead =
  | ZnodeHead
  | { readonly type: 'drop'; readonly path: string }
  /** A part of a large value. `value` names the chunks since the last one with `isFirst`. */
  | { readonly type: 'chunk'; readonly isFirst: boolean; readonly znode?: undefined }
  /** A znode of a hub's applications. It is stored as a chunk that no `value` follows. */
  | { readonly type: 'chunk'; readonly isFirst: true; readonly znode: TreeZnode }
  | { readonly type: 'value'; readonly name: string }
  /** A page in the cluster's store. */
  | { readonly type: 'object'; readonly name: string }
  | (StoredMoment & { readonly type: 'end'; readonly format: number })

/** What a backup contains. */
export interface BackupInfo {
  /** The name of the cluster that was saved. */
  readonly cluster: string
  /** The moment that the backup shows, by the clock of the servers, in milliseconds since the epoch. */
  readonly takenAtMs: number
  /** The size of the file. */
  readonly bytes: number
  readonly hasQueues: boolean
  readonly jobs: number
  readonly schedules: number
  readonly largeValues: number
  /** How many objects of the store have tasks or outcomes. A restore of these needs a cluster with a store. */
  readonly objects: number
  /** Whether `auth` or `sasl` protected the cluster. */
  readonly isProtected: boolean
  /** The hosts whose large values are missing, because of `allowMissingValues`. */
  readonly missingHosts: readonly string[]
  /** How many large values are left out, because each of their copies is damaged or missing. */
  readonly damagedValues: number
  /** How many objects that the queues need were missing or damaged in the store. `conclave doctor` names them. */
  readonly lostObjects: number
  /** What the file lacks, such as `2 objects of the store, with at least 90 tasks`. Absent if the backup is whole. */
  readonly lacks?: string | undefined
  /** The first 100 records, objects and large values that the file lacks. */
  readonly damage: readonly Damage[]
  /** How many large values are not in the file, and must be in your `valueStore`. */
  readonly externalValues: number
  /** How many znodes of applications the file has, such as configurations. Absent unless it is a hub's backup, from release 0.6.0 on. */
  readonly znodes?: number | undefined
  /** The znodes whose data or password digests the backup was not allowed to read. A hub may read all znodes of its own servers. */
  readonly hiddenZnodes?: readonly string[] | undefined
  /** The programs that `conclave stop` had stopped. Absent if there were none, and in backups before 0.9.0. */
  readonly stoppedPrograms?: readonly string[] | undefined
}

export function backupInfoOf(
  moment: Moment,
  file: BackupFile & { readonly values: { readonly size: number } },
  bytes: number,
): BackupInfo {
  const { cluster, takenAtMs, isProtected, missingHosts, damagedValues, lostObjects, gaps } = moment
  const { znodes, hiddenZnodes, stoppedPrograms } = moment
  const paths = [...file.znodes.keys()]
  const count = (pattern: RegExp): number => paths.filter(path => pattern.test(path)).length
  return {
    cluster,
    takenAtMs,
    bytes,
    hasQueues: paths.includes('queues/head'),
    jobs: count(/^jobs\/[^/]+$/),
    schedules: count(/^schedules\/[^/]+$/),
    largeValues: file.values.size,
    objects: file.objects.size,
    isProtected,
    missingHosts,
    damagedValues,
    lostObjects,
    ...gaps,
    ...(stoppedPrograms !== undefined && { stoppedPrograms }),
    ...(znodes !== undefined && { znodes, hiddenZnodes }),
  }
}

export function backupFailed(reason: string, cause?: unknown): ConclaveError {
  const message = cause === undefined ? reason : `${reason}: ${messageOf(cause)}`
  return new ConclaveError(message, { code: 'BACKUP_FAILED', retryable: true, cause })
}
