import { spawn } from 'node:child_process'
import { closeSync, fstatSync, openSync, readFileSync, renameSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import {
  environmentWithoutOwner,
  findFolderOwner,
  nodeClock,
  nodeDisk,
  shippedFile,
  sleep,
} from '@conclave/core'
import type { ServerAddress } from '@conclave/server'
import { readServerAddress } from './address.ts'
import { serverFile } from './folder.ts'

/** The exit code of a server that can never work with its arguments. */
export const USAGE_EXIT_CODE = 2

/** The exit code of a server whose folder belongs to another live server. */
export const LOCKED_EXIT_CODE = 3

/** How often to check whether the server listens, in milliseconds. */
const POLL_MS = 10

/** If the log in the folder is larger than this, the next start of the server begins a new one. */
const MAX_LOG_BYTES = 1_000_000

/** How to start a server process. */
export interface Launch {
  /** Its command line, after `--data-dir`. */
  readonly args: readonly string[]
  readonly cwd: string
  /** The file that it writes its log to. Default: `conclave-server.log` in the folder. */
  readonly log?: string | undefined
  /** Aborts the start, and ends the process. */
  readonly signal?: AbortSignal
}

/** A server that listens, or how the process ended before that. */
export type Launched =
  | { readonly address: ServerAddress }
  | { readonly exitCode: number | null; readonly sentence: string; readonly address?: undefined }

/**
 * Starts the embedded server on a folder, as a process that outlives this one. Resolves when the server listens or has
 * ended. After an abort, rejects with the signal's reason once the process has ended. Throws the system's error if the
 * log is not writable.
 */
export async function launchServer(
  folder: string,
  { args, cwd, log = freshLog(folder), signal }: Launch,
): Promise<Launched> {
  signal?.throwIfAborted()
  const path = program()
  const output = openSync(log, 'a', 0o644)
  const logBefore = fstatSync(output)
  const startedBefore = readServerAddress(folder)?.startedAt
  // Detached, so that the server outlives this process, and Ctrl-C on this terminal does not reach it.
  const child = spawn(process.execPath, [path, '--data-dir', folder, ...args], {
    cwd,
    detached: true,
    env: environmentWithoutOwner(),
    stdio: ['ignore', output, output],
    windowsHide: true,
  })
  closeSync(output)
  let end: { readonly exitCode: number | null; readonly reason: string } | undefined
  child.once('error', error => (end = { exitCode: null, reason: error.message }))
  child.once('exit', (exitCode, killer) => {
    end = { exitCode, reason: killer === null ? `it ended with exit code ${exitCode}` : `${killer} ended it` }
  })
  const onAbort = (): boolean => child.kill('SIGTERM')
  signal?.addEventListener('abort', onAbort, { once: true })
  let address: ServerAddress | undefined
  while (end === undefined && (address === undefined || signal?.aborted === true)) {
    await sleep(nodeClock, POLL_MS)
    const found = readServerAddress(folder)
    // A dead server with the same pid may have left its address.
    if (found === undefined || found.pid !== child.pid || found.startedAt === startedBefore) continue
    // A server in another container may have the same pid, too.
    if ((await findFolderOwner(nodeDisk, folder))?.verdict === 'here') address = found
  }
  signal?.removeEventListener('abort', onAbort)
  child.unref()
  if (address !== undefined && end === undefined) return { address }
  signal?.throwIfAborted()
  const { exitCode, reason } = end!
  const said = exitCode !== null && logBefore.isFile() ? lastSentence(log, logBefore.size) : ''
  return { exitCode, sentence: said || reason }
}

function program(): string {
  const locate = (): URL =>
    new URL(
      '../dist/program/bin.cjs',
      pathToFileURL(createRequire(import.meta.url).resolve('@conclave/server')),
    )
  return fileURLToPath(shippedFile('the embedded server', locate))
}

/** Returns the path of the log in the folder. Renames a log that has become too long; the next rename replaces it. */
function freshLog(folder: string): string {
  const log = serverFile(folder, 'log')
  if ((statSync(log, { throwIfNoEntry: false })?.size ?? 0) > MAX_LOG_BYTES) renameSync(log, `${log}.old`)
  return log
}

/** Returns the last line that a process wrote for people. Lines of JSON are its log. */
function lastSentence(log: string, offset: number): string {
  const lines = readFileSync(log).subarray(offset).toString('utf8').trim().split('\n')
  return lines.findLast(line => !line.startsWith('{')) ?? ''
}
