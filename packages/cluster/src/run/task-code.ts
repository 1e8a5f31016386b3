import { createHash } from 'node:crypto'

/** Enough to tell the versions of one program apart. Each recorded result contains the version. */
const VERSION_CHARS = 8

/** Each entry point of an installation imports this module. See scripts/assemble.mjs. */
export const LIBRARY_MARK = '/lib/shipped-files.js'

/** The text of the task modules, and of the files that they import from outside `node_modules`, by path. */
export type TaskCode = ReadonlyMap<string, string>

/** What a later thread loads in place of files that it cannot load itself. */
export interface StandIns {
  /** Whether Conclave's installation is gone, with its loader of TypeScript. Otherwise only the changed files need stand-ins. */
  readonly isRemoved: boolean
  /** ES modules for Conclave's files, the user's TypeScript and the user's CommonJS modules. */
  readonly modules: TaskCode
  /** The user's TypeScript that was compiled to CommonJS. */
  readonly commonJs: TaskCode
}

/**
 * While the installation exists, a thread need not copy its megabytes. It needs only the modules that wrap TypeScript in a CommonJS
 * package, because the loader reads such files past all hooks.
 */
export function whileInstalled({ modules, commonJs }: StandIns): StandIns {
  const wrappers = [...modules].filter(([path]) => commonJs.has(path))
  return { isRemoved: false, modules: new Map(wrappers), commonJs: new Map() }
}

/** What a thread has loaded. @internal */
export interface LoadedCode {
  /** The full names of the tasks. */
  readonly tasks: readonly string[]
  readonly codeVersion: string
  /** A short hash of each file. */
  readonly fileHashes: readonly string[]
}

/** The hashes ignore the paths, so all hosts with the same files get the same version. */
export function describeCode(tasks: readonly string[], code: TaskCode): LoadedCode {
  const hashes = [...code.values()].map(hashOf).sort()
  const shorten = (hash: string): string => hash.slice(0, VERSION_CHARS)
  return { tasks, codeVersion: shorten(hashOf(hashes.join())), fileHashes: hashes.map(shorten) }
}

export function isTypeScript(path: string): boolean {
  return /\.[cm]?tsx?$/.test(path)
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
