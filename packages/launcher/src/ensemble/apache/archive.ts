import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '@conclave/core'
import { hashOfFile, listChecksums } from './checksums.ts'
import { isUrl, load, shown } from './load.ts'
import { CHECKSUMS_FILE, RELEASE_ARCHIVE, ZOOKEEPER_VERSION } from './pinned.ts'
import { installationError, runTool } from './run-tool.ts'

/** Apache's own archive of the release. */
export interface Archive {
  /** A file, or an HTTP URL. */
  readonly from: string
  /** Default: the content of the file `.sha512` that Apache publishes beside the archive. */
  readonly sha512?: string | undefined
}

/** Without these settings, the archive's logger writes every detail. */
const LOGGER_SETTINGS = 'conf/logback.xml'

/** Verifies the archive, and moves what a server needs into `target`. Leaves the rest in `scratch`. */
export async function unpackArchive(
  { from, sha512 }: Archive,
  { scratch, target }: { scratch: string; target: string },
  signal: AbortSignal,
): Promise<void> {
  // The check and tar read this private copy, so the archive cannot change between them.
  const copy = join(scratch, RELEASE_ARCHIVE)
  writeFileSync(copy, await load(from, signal, `name ${RELEASE_ARCHIVE} with --from`))
  if (hashOfFile('sha512', copy) !== (sha512 ?? (await publishedChecksum(from, signal))).toLowerCase()) {
    throw installationError(`${shown(from)} does not match its SHA-512: download it again`)
  }
  await runTool('tar', ['-xzf', RELEASE_ARCHIVE, '--no-same-owner'], { cwd: scratch, signal }).catch(
    (error: Error) => {
      signal.throwIfAborted()
      throw installationError(error.message)
    },
  )
  const top = join(scratch, RELEASE_ARCHIVE.replace('.tar.gz', ''))
  if (!existsSync(join(top, `lib/zookeeper-${ZOOKEEPER_VERSION}.jar`))) {
    throw new UsageError(
      `${shown(from)} is not ${RELEASE_ARCHIVE}: for another release, unpack it and name its folder in CONCLAVE_ZOOKEEPER_HOME`,
    )
  }
  const names = readdirSync(join(top, 'lib')).map(name => `lib/${name}`)
  if (existsSync(join(top, LOGGER_SETTINGS))) names.push(LOGGER_SETTINGS)
  for (const name of ['lib', 'conf']) mkdirSync(join(target, name))
  for (const name of names) renameSync(join(top, name), join(target, name))
  const used = names.filter(name => /\.(jar|xml)$/.test(name))
  writeFileSync(join(target, CHECKSUMS_FILE), listChecksums(target, used))
}

async function publishedChecksum(from: string, signal: AbortSignal): Promise<string> {
  const place = isUrl(from) ? from.replace(/\?|$/, '.sha512$&') : `${from}.sha512`
  const advice = "put Apache's checksum file there, or pass its content with --sha512"
  const text = (await load(place, signal, advice)).toString('latin1')
  // PowerShell writes UTF-16, in which each digit has a zero byte.
  const found = /\b[\da-f]{128}\b/i.exec(text.replaceAll('\0', ''))
  if (found === null) throw new UsageError(`${shown(place)} contains no SHA-512: ${advice}`)
  return found[0]
}
