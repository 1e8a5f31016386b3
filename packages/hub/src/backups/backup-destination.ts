import { createReadStream } from 'node:fs'
import { access, constants, mkdir, open, readdir, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import {
  BACKUP_PART_BYTES,
  openPlainStore,
  type BackupInfo,
  type ObjectStore,
  type OpenS3,
} from '@conclave/cluster'
import { codeOf, UsageError, type Logger } from '@conclave/core'
import { withRoom } from './room.ts'

const PART = /\.part-\d+$/
const FOLDER = 'backups'

interface NextBackup {
  readonly name: string
  /** The whole backups, oldest first. They may go to make room. */
  readonly earlier: readonly string[]
  readonly write: (file: string) => Promise<BackupInfo>
  readonly logger: Logger
  readonly signal: AbortSignal
}

/** Where scheduled backups go. */
export interface BackupDestination {
  list(signal: AbortSignal): Promise<readonly string[]>
  remove(name: string, signal: AbortSignal): Promise<void>
  /** `file` is what `--restore` takes. */
  add(backup: NextBackup): Promise<{ file: string; info: BackupInfo }>
  close(): void
}

export interface BucketAccess {
  readonly openS3: OpenS3 | undefined
  /** A folder for one backup on its way. It is emptied before and after each use. */
  readonly staging: string
}

/** Throws `UsageError`, so that a wrong place shows at the start. */
export async function openBackupDestination(place: string, bucket: BucketAccess): Promise<BackupDestination> {
  if (place.startsWith('s3://')) return bucketDestination(place, bucket)
  try {
    await mkdir(place, { recursive: true, mode: 0o700 })
    await access(place, constants.W_OK)
  } catch (error) {
    const user = process.getuid === undefined ? 'this user' : `user ${process.getuid()}`
    const remedy = codeOf(error) === 'EACCES' ? `: make ${user} the owner of that folder or volume` : ''
    throw new UsageError(`backups cannot be written to ${place} (${codeOf(error)})${remedy}`, error)
  }
  return {
    list: () => readdir(place),
    remove: name => rm(join(place, name), { force: true }),
    async add({ name, earlier, write, logger }) {
      const file = join(place, name)
      return { file, info: await withRoom({ folder: place, logger }, earlier, () => write(file)) }
    },
    close() {},
  }
}

/** The first part of a backup has its name, and is written last. The other parts follow it in the order of their names. */
function bucketDestination(url: string, { openS3, staging }: BucketAccess): BackupDestination {
  const store = openPlainStore(url, openS3)
  return {
    async list(signal) {
      const names = await namesIn(store, signal)
      const backups = new Set(names.map(name => name.replace(PART, '')))
      return [...backups].map(name => (names.includes(name) ? name : `${name}.parts.unfinished`))
    },
    async remove(listed, signal) {
      const name = listed.replace(/\.parts\.unfinished$/, '')
      const [first, ...others] = await partsOf(store, name, signal)
      for (const objects of [[first!], others]) await store.delete(objects, signal)
    },
    async add({ name, write, signal }) {
      await using staged = await stage(staging)
      const info = await write(staged.file)
      const file = await open(staged.file)
      await using _ = { [Symbol.asyncDispose]: () => file.close() }
      const buffer = Buffer.allocUnsafe(BACKUP_PART_BYTES)
      for (let part = Math.ceil((await file.stat()).size / BACKUP_PART_BYTES) - 1; part >= 0; part--) {
        const { bytesRead } = await file.read(buffer, 0, BACKUP_PART_BYTES, part * BACKUP_PART_BYTES)
        const ending = part === 0 ? '' : `.part-${String(part).padStart(6, '0')}`
        await store.put(`${FOLDER}/${name}${ending}`, buffer.subarray(0, bytesRead), signal)
      }
      return { file: url.replace(/\/*(?=\?|$)/, `/${FOLDER}/${name}`), info }
    },
    close: () => store.close(),
  }
}

interface BackupFile extends AsyncDisposable {
  readonly file: string
}

/**
 * Gives a backup as one file, also if it is on S3, or if its parts were copied from there to a folder. Throws `UsageError`, and the errors
 * of the bucket.
 *
 * @internal
 */
export async function fetchBackup(
  place: string,
  { openS3, staging }: BucketAccess,
  signal: AbortSignal,
): Promise<BackupFile> {
  if (place.startsWith('s3://')) return joined(download(place, openS3, signal), staging)
  const names = await readdir(dirname(place)).catch((): string[] => [])
  const parts = partsAmong(names, basename(place)).map(name => join(dirname(place), name))
  if (parts.length > 1 && names.includes(basename(place))) return joined(readAll(parts), staging)
  return { file: place, [Symbol.asyncDispose]: () => Promise.resolve() }
}

async function* download(
  place: string,
  openS3: OpenS3 | undefined,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const [, root, name, query = ''] = /^([^?]+)\/backups\/([\w.-]+)(\?.*)?$/.exec(place) ?? []
  if (root === undefined)
    throw new UsageError('name a backup on S3 as s3://bucket/prefix/backups/NAME.backup')
  const store = openPlainStore(root + query, openS3)
  try {
    for (const part of await partsOf(store, name!, signal)) {
      const data = await store.get(part, signal)
      if (data === undefined) throw new UsageError(`there is no backup ${root}/${part}`)
      yield data
    }
  } finally {
    store.close()
  }
}

async function* readAll(files: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const file of files) yield* createReadStream(file)
}

async function joined(parts: AsyncIterable<Uint8Array>, staging: string): Promise<BackupFile> {
  const staged = await stage(staging)
  try {
    await writeFile(staged.file, parts, { mode: 0o600 })
    return staged
  } catch (error) {
    await staged[Symbol.asyncDispose]()
    throw error
  }
}

async function stage(folder: string): Promise<BackupFile> {
  const clear = (): Promise<void> => rm(folder, { recursive: true, force: true })
  await clear()
  await mkdir(folder, { mode: 0o700 })
  return { file: join(folder, 'backup'), [Symbol.asyncDispose]: clear }
}

async function partsOf(store: ObjectStore, name: string, signal: AbortSignal): Promise<string[]> {
  return partsAmong(await namesIn(store, signal), name).map(each => `${FOLDER}/${each}`)
}

function partsAmong(names: readonly string[], name: string): string[] {
  return [name, ...names.filter(each => each !== name && each.replace(PART, '') === name).sort()]
}

async function namesIn(store: ObjectStore, signal: AbortSignal): Promise<string[]> {
  const names: string[] = []
  for await (const name of store.list(FOLDER, signal)) names.push(name.slice(FOLDER.length + 1))
  return names
}
