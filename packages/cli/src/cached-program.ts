// Loading and compiling the modules takes most of a short command's time, and Node.js 20 has no compile cache. So the daily
// commands run from `program/daily.cjs`, which has the command line in one file, with V8's code cache. That file cannot
// import users' modules, and shares no classes with them. This module imports nothing of ours.

import { createHash } from 'node:crypto'
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import { gunzipSync } from 'node:zlib'

const DAILY_COMMANDS = ['status', 'logs', 'restart', 'scale', 'stop', 'start', 'down']
/** Each command has a file with its own functions. A user may also have two installations, or versions of Node.js. */
const MAX_CACHE_FILES = 16
const DIGEST_BYTES = 20

/** `up` counts only while it waits for a detached agent. That agent has an IPC channel, and would keep 13 MB of this code for ever. */
export function isDailyCommand([command = '', ...args]: readonly string[]): boolean {
  if ('bun' in process.versions || 'deno' in process.versions) return false
  if (command !== 'up') return DAILY_COMMANDS.includes(command)
  const flags = args.includes('--') ? args.slice(0, args.indexOf('--')) : args
  return flags.includes('--detach') && process.send === undefined
}

export function loadCachedProgram(command: string): { readonly run: () => Promise<void> } {
  const filename = fileURLToPath(new URL('../../conclave/dist/program/daily.cjs', import.meta.url))
  // The installed package has the file compressed, which saves 2 MB.
  const isCompressed = !existsSync(filename)
  const stored = readFileSync(isCompressed ? `${filename}.gz` : filename)
  const source = isCompressed ? gunzipSync(stored, { chunkSize: 4 * stored.length }) : stored
  const cacheFile = cacheFileOf(stored, command)
  const cachedData = cacheFile === undefined ? undefined : readCache(cacheFile)
  const script = new Script(`(function (module, require, __filename) {${source.toString()}\n})`, {
    filename,
    ...(cachedData && { cachedData }),
  })
  // At the exit, the cache also has the functions that the command has called.
  if (cacheFile !== undefined && (cachedData === undefined || script.cachedDataRejected === true))
    process.once('exit', () => writeCache(cacheFile, script))
  const module = { exports: {} as ReturnType<typeof loadCachedProgram> }
  const load = script.runInThisContext() as (...parts: unknown[]) => void
  load(module, createRequire(filename), filename)
  return module.exports
}

function digestOf(bytes: Buffer): Buffer {
  return createHash('sha1').update(bytes).digest()
}

/** V8 compares only the length of the source, so the name has its hash. Returns `undefined` for a user without a home folder. */
function cacheFileOf(source: Buffer, command: string): string | undefined {
  try {
    const folder = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'conclave', 'code')
    return join(folder, `${digestOf(source).toString('hex')}-${process.version}-${process.arch}-${command}`)
  } catch {
    return undefined
  }
}

/** The cache is code, and V8 does not check it. So it must be whole, and nobody else may have been able to write it. */
function readCache(path: string): Buffer | undefined {
  try {
    const file = openSync(path, 'r')
    try {
      const { uid, mode } = fstatSync(file)
      if (process.getuid !== undefined && (uid !== process.getuid() || (mode & 0o022) !== 0)) return undefined
      const bytes = readFileSync(file)
      const data = bytes.subarray(DIGEST_BYTES)
      return digestOf(data).equals(bytes.subarray(0, DIGEST_BYTES)) ? data : undefined
    } finally {
      closeSync(file)
    }
  } catch {
    return undefined
  }
}

function writeCache(path: string, script: Script): void {
  const [folder, draft] = [dirname(path), `${path}.${process.pid}`]
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    const data = script.createCachedData()
    writeFileSync(draft, Buffer.concat([digestOf(data), data]), { mode: 0o600, flag: 'wx' })
    renameSync(draft, path)
    const files = readdirSync(folder).map(name => join(folder, name))
    for (const old of files.sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs).slice(MAX_CACHE_FILES))
      rmSync(old)
  } catch {
    // Without the cache, the next command is only slower.
  }
}
