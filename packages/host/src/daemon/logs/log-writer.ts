// Appends to log files in the background, so that a slow or full disk never blocks an app. Each batch opens its file by name.
// So logrotate may rename or truncate the file, and a deployment may move a link, without a signal to the agent.

import { constants, existsSync, type Stats } from 'node:fs'
import { mkdir, open, rename, stat, statfs, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { codeOf, messageOf, nodeClock, pathBelow, sleep } from '@conclave/core'

/** How much output may wait for one file. Further lines are dropped, and the file says so. */
export const MAX_WAITING_BYTES = 32 * 1024 * 1024
/** Logs leave this much of a disk free, or a twentieth of a smaller disk. */
export const RESERVE_BYTES = 256 * 1024 * 1024
const RESERVE_SHARE = 0.05
/** The pause after a small batch. It bounds the number of system calls for a talkative app. */
const BATCH_INTERVAL_MS = 20
const SMALL_BATCH_BYTES = 64 * 1024
/** A cause gets another warning only after this long without a failure. */
const WARNING_INTERVAL_MS = 3_600_000
/** A hanging disk delays the end of the agent for at most this long. */
const FLUSH_TIMEOUT_MS = 5_000
/** Bounds the work if a file system reports unstable inodes. */
const MAX_REOPENS = 2
/** Without `O_NONBLOCK`, a named pipe without a reader would block a thread for ever. */
const APPEND = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | (constants.O_NONBLOCK ?? 0)

export interface LogTarget {
  readonly path: string
  /** Set for the agent's own files, which only its user can read. At this size, the file replaces `PATH.old`. */
  readonly maxBytes?: number | undefined
  /** The writer never creates this folder, because a deployment may be replacing it. */
  readonly appFolder?: string | undefined
}

interface Backlog {
  readonly chunks: string[]
  bytes: number
  droppedBytes: number
  writing?: Promise<void> | undefined
}

export class LogWriter {
  readonly #warn: (sentence: string) => void
  readonly #backlogs = new Map<string, Backlog>()
  /** When each cause has last occurred. A full disk is one cause for all files. */
  readonly #failedAtMs = new Map<string, number>()

  constructor(warn: (sentence: string) => void) {
    this.#warn = warn
  }

  /** `text` has whole lines, with one byte in each character. */
  append(target: LogTarget, text: string): void {
    const backlog = this.#backlogs.get(target.path) ?? { chunks: [], bytes: 0, droppedBytes: 0 }
    this.#backlogs.set(target.path, backlog)
    if (backlog.bytes + text.length > MAX_WAITING_BYTES) {
      backlog.droppedBytes += text.length
      return this.#fail(target.path, `the log ${target.path} loses lines, because its disk is too slow`)
    }
    backlog.chunks.push(text)
    backlog.bytes += text.length
    backlog.writing ??= this.#drain(target, backlog)
  }

  /** Resolves when all lines are written or dropped. */
  async flush(): Promise<void> {
    const done = new AbortController()
    await Promise.race([
      Promise.all([...this.#backlogs.values()].flatMap(({ writing }) => writing ?? [])),
      sleep(nodeClock, FLUSH_TIMEOUT_MS, done.signal).catch(() => {}),
    ])
    done.abort()
  }

  async #drain(target: LogTarget, backlog: Backlog): Promise<void> {
    while (backlog.chunks.length > 0) {
      const batch = takeBatch(backlog, target.maxBytes ?? Infinity)
      const { droppedBytes } = backlog
      const note =
        droppedBytes === 0 ? '' : `conclave | dropped ${droppedBytes} bytes that could not be written\n`
      try {
        await appendTo(target, Buffer.from(note + batch, 'latin1'))
        backlog.droppedBytes -= droppedBytes
      } catch (error) {
        backlog.droppedBytes += batch.length
        this.#onError(target.path, error)
      }
      if (backlog.bytes < SMALL_BATCH_BYTES) await sleep(nodeClock, BATCH_INTERVAL_MS)
    }
    backlog.writing = undefined
    if (backlog.droppedBytes === 0) this.#backlogs.delete(target.path)
  }

  #onError(path: string, error: unknown): void {
    const code = codeOf(error)
    if (code === 'ENOSPC' || code === 'EDQUOT')
      this.#fail(
        'full',
        `the disk of ${path} is nearly full, so its logs pause until there is room; the apps keep running`,
      )
    else this.#fail(path, `cannot write the log ${path} (${code ?? messageOf(error)}); the app keeps running`)
  }

  #fail(cause: string, sentence: string): void {
    const nowMs = nodeClock.nowMs()
    if (nowMs - (this.#failedAtMs.get(cause) ?? -Infinity) >= WARNING_INTERVAL_MS) this.#warn(sentence)
    this.#failedAtMs.set(cause, nowMs)
  }
}

/** Takes at least one chunk. */
function takeBatch(backlog: Backlog, maxBytes: number): string {
  let [count, bytes] = [0, 0]
  for (const { length } of backlog.chunks) {
    if (count > 0 && bytes + length > maxBytes) break
    count++
    bytes += length
  }
  backlog.bytes -= bytes
  return backlog.chunks.splice(0, count).join('')
}

async function appendTo(target: LogTarget, bytes: Buffer, reopens = 0): Promise<void> {
  const { path, maxBytes = Infinity } = target
  const file = await openCreating(target)
  let isFull: boolean
  try {
    const stats = await file.stat()
    if (!stats.isFile()) return await file.appendFile(bytes)
    isFull = stats.size > 0 && stats.size + bytes.length > maxBytes
    const append = async (): Promise<boolean> =>
      reopens < MAX_REOPENS
        ? appendUnlessRotated(path, file, stats, bytes)
        : file.appendFile(bytes).then(() => true)
    if (!isFull && (await withRoom(path, stats.dev, bytes.length, append))) return
  } finally {
    await file.close()
  }
  if (isFull) await rename(path, `${path}.old`)
  return appendTo(target, bytes, reopens + 1)
}

/** Resolves to `false` if the batch needs a new file. On a busy machine, logrotate can compress and delete the file since its opening. */
async function appendUnlessRotated(
  path: string,
  file: FileHandle,
  opened: Stats,
  bytes: Buffer,
): Promise<boolean> {
  if ((await stat(path).catch(() => undefined))?.ino !== opened.ino) return false
  // The check runs beside the write. A turn of the event loop later, it would repeat batches that the archive already has.
  const [, { nlink }] = await Promise.all([file.appendFile(bytes), file.stat()])
  return nlink > 0 || opened.nlink === 0
}

async function openCreating({ path, maxBytes, appFolder }: LogTarget): Promise<FileHandle> {
  const [fileMode, folderMode] = maxBytes === undefined ? [0o666, 0o777] : [0o600, 0o700]
  try {
    return await open(path, APPEND, fileMode)
  } catch (error) {
    const isAppGone =
      appFolder !== undefined && pathBelow(appFolder, path) !== undefined && !existsSync(appFolder)
    if (codeOf(error) !== 'ENOENT' || isAppGone) throw error
    await mkdir(dirname(path), { recursive: true, mode: folderMode })
    return open(path, APPEND, fileMode)
  }
}

/** The bytes of the writes in flight, by device. Otherwise several files would each count on the same free space. */
const claimedBytes = new Map<number, number>()

async function withRoom(
  path: string,
  device: number,
  bytes: number,
  write: () => Promise<boolean>,
): Promise<boolean> {
  const claimed = (claimedBytes.get(device) ?? 0) + bytes
  claimedBytes.set(device, claimed)
  try {
    await checkRoom(path, claimed)
    return await write()
  } finally {
    claimedBytes.set(device, claimedBytes.get(device)! - bytes)
  }
}

async function checkRoom(path: string, bytes: number): Promise<void> {
  const disk = await statfs(path).catch(() => undefined)
  // Some file systems report no size.
  if (disk === undefined || disk.blocks === 0) return
  if (!hasRoom({ totalBytes: disk.blocks * disk.bsize, freeBytes: disk.bavail * disk.bsize }, bytes))
    throw Object.assign(new Error('the disk is nearly full'), { code: 'ENOSPC' })
}

export function hasRoom(
  disk: { readonly totalBytes: number; readonly freeBytes: number },
  bytes: number,
): boolean {
  return disk.freeBytes - bytes >= Math.min(RESERVE_BYTES, RESERVE_SHARE * disk.totalBytes)
}
