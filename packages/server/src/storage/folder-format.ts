import { codeOf, NewerFormatError, type Disk } from '@conclave/core'
import { FILE_VERSION } from '@conclave/protocol'
import { readFile } from './read-file.ts'

/**
 * The version of what Conclave adds to the files of Apache ZooKeeper. docs/reference/rules/formats.md lists the versions. It has a
 * file of its own, because Apache's server accepts only its own version in the headers.
 */
const FOLDER_FORMAT = 1
const NAME = 'conclave-server.format'

/** Throws `NewerFormatError` if a newer server has used the folder. Changes nothing. */
export async function checkFolderFormat(disk: Disk, path: string): Promise<void> {
  const format = Number(await readIfPresent(disk, `${path}/${NAME}`))
  if (format > FOLDER_FORMAT) throw new NewerFormatError(`the data folder ${path}`, format, FOLDER_FORMAT)
}

/** Throws `NewerFormatError` if a header, or the name of the files' folder, has a newer version. Such a file must not be skipped as damaged. */
export function checkFileVersion(path: string, version: number): void {
  if (version > FILE_VERSION) throw new NewerFormatError(path, version, FILE_VERSION)
}

/** A missing or empty file also means version 1. So this needs no sync, and a full disk does not stop the server. */
export async function recordFolderFormat(disk: Disk, path: string): Promise<void> {
  try {
    const file = await disk.open(`${path}/${NAME}`, 'create')
    try {
      await file.write(Buffer.from(`${FOLDER_FORMAT}\n`), 0)
    } finally {
      await file.close()
    }
  } catch (error) {
    if (codeOf(error) === undefined) throw error
  }
}

async function readIfPresent(disk: Disk, path: string): Promise<string> {
  try {
    return (await readFile(disk, path)).toString('latin1')
  } catch (error) {
    // `DataFolder.prepare` reports a folder that cannot be used.
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(codeOf(error) ?? '')) return ''
    throw error
  }
}
