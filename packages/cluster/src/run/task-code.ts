import { createHash } from 'node:crypto'

/** Enough to tell the versions of one program apart. Each recorded result contains the version. */
const VERSION_CHARS = 8

/** The text of the task modules, and of the files that they import from outside `node_modules`, by path. */
export type TaskCode = ReadonlyMap<string, string>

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

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
