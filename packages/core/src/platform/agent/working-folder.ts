import { existsSync, mkdtempSync, realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve, sep } from 'node:path'
import { isMainThread } from 'node:worker_threads'
import { nodeClock } from '../node-clock.ts'

/** A deployment removes the folder for less than this time. */
const MAX_GAP_MS = 5_000

/**
 * The working folder by the name that the user has given it. A process stays in its folder when a deployment replaces that
 * folder, or moves a link such as `current`. Its new children must start in the new folder.
 *
 * @internal
 */
export class WorkingFolder {
  readonly #real: string
  /** The absolute name, with its links unresolved. */
  readonly path: string
  #missingSinceMs: number | undefined
  #substitute: string | undefined
  readonly #foundPrograms = new Set<string>()

  /** `path` names another folder than that of this process. */
  constructor(path?: string) {
    this.#real = path === undefined ? process.cwd() : realPathOf(path)
    this.path = path ?? enteredName ?? givenName(this.#real)
  }

  /**
   * Returns the folder for a new process. Throws if it has only just disappeared. After that, an empty folder lets a program with
   * absolute paths work, because Node.js cannot work in a deleted folder.
   */
  forChild(): string {
    this.#missingSinceMs = existsSync(this.path) ? undefined : (this.#missingSinceMs ?? nodeClock.nowMs())
    if (this.#missingSinceMs === undefined) return this.path
    if (nodeClock.nowMs() - this.#missingSinceMs < MAX_GAP_MS)
      throw new Error(`the working folder ${this.path} does not exist`)
    if (this.#substitute === undefined || !existsSync(this.#substitute)) this.#substitute = createSubstitute()
    return this.#substitute
  }

  /** Returns the absolute path of a file. It leads through the folder's name if the file is there. */
  locate(file: string): string {
    const real = resolve(this.#real, file)
    const named = real.startsWith(this.#real + sep) ? join(this.path, real.slice(this.#real.length)) : real
    return existsSync(named) ? named : real
  }

  /** Like `locate`, but throws if the file has gone. Node.js or a loader may find a program under a name that no file has. */
  locateProgram(file: string): string {
    const path = this.locate(file)
    if (existsSync(path)) this.#foundPrograms.add(file)
    else if (this.#foundPrograms.has(file))
      throw new Error(`${path} is gone: put its release back, or start the agent from another one`)
    return path
  }
}

/**
 * Call this before a thread starts. Node.js starts no thread in a deleted folder, so the process moves to an empty one. Relative paths
 * lead to nothing in either folder.
 *
 * @internal
 */
export function leaveDeletedFolder(): void {
  try {
    realpathSync.native('.')
  } catch (error) {
    if (isMainThread && (error as NodeJS.ErrnoException).code === 'ENOENT') process.chdir(createSubstitute())
  }
}

/** Set by `enterFolder`. */
let enteredName: string | undefined

/** Moves this process to `folder`, but keeps `name` for its working folder, although that link leads elsewhere. @internal */
export function enterFolder(folder: string, name: string): void {
  process.chdir(folder)
  enteredName = name
}

/** Resolves the links in a path. A path that leads to nothing stays as it is. @internal */
export function realPathOf(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    return path
  }
}

/** Returns the part of `path` below `folder`, which is empty for the folder itself. Returns `undefined` for a path outside. @internal */
export function pathBelow(folder: string, path: string): string | undefined {
  const prefix = folder.endsWith(sep) ? folder : folder + sep
  return path === folder ? '' : path.startsWith(prefix) ? path.slice(prefix.length) : undefined
}

/** Moves a path from one folder to another. A path outside stays as it is. @internal */
export function movePath(path: string, from: string, to: string): string {
  const rest = pathBelow(from, path)
  return rest === undefined ? path : rest === '' ? to : `${to.endsWith(sep) ? to : to + sep}${rest}`
}

function createSubstitute(): string {
  return mkdtempSync(join(tmpdir(), 'conclave-missing-folder-'))
}

/** Shells set `PWD`. Under systemd, only the path of this program may contain the name. */
function givenName(real: string): string {
  const names = [process.env['PWD'], process.argv[1]?.split(`${sep}node_modules${sep}`)[0]].map(name =>
    resolve(name ?? real),
  )
  return names.find(name => name !== real && existsSync(name) && realpathSync(name) === real) ?? real
}
