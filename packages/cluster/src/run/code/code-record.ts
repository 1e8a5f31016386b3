// A node's first thread records each resolution and each source that it loads. A later thread replays the record if the files have
// changed or gone. See docs/state-machines/run.md.

import { sep } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The limit for the texts in one record: 64 MiB. */
export const MAX_RECORD_BYTES = 0x400_0000

/** The place of a text in `CodeRecord.bytes`. */
export type Span = readonly [start: number, end: number]

/** All threads of a node share one record. A thread that finds its files unchanged reads only `files` and `links`. */
export interface CodeRecord {
  /** The paths of all files that the first thread has loaded. */
  readonly files: readonly string[]
  /** Paths that lead to the files through a symbolic link, each with its real path. */
  readonly links: ReadonlyMap<string, string>
  readonly bytes: SharedArrayBuffer
  /** The `RecordIndex`, as JSON. */
  readonly index: Span
}

export interface RecordIndex {
  /** The URL that an `import` has resolved to, by `importKey`. The imports of a URL with a query also have a key with that whole URL. */
  readonly imports: Record<string, string>
  /** What an `import` has loaded, by URL. A CommonJS module has an ES module that wraps it. */
  readonly imported: Record<string, { readonly format: 'module' | 'json'; readonly text: Span }>
  /** The path that a `require` has resolved to, by `requireKey`. */
  readonly requires: Record<string, string>
  /** What a `require` has loaded, by path. */
  readonly required: Record<string, { readonly format: 'commonjs' | 'module' | 'json'; readonly text: Span }>
  /** The paths of native addons, and of the files beyond the limit. */
  readonly omitted: string[]
  readonly hasSourceMaps: boolean
  /** The full names of the tasks that the first thread has found. */
  readonly tasks: readonly string[]
}

/** A URL means the same for all parents. The parent of a task module is the thread's program, whose URL changes. */
export function importKey(specifier: string, parentUrl: string): string {
  return specifier.startsWith('file:') ? specifier : `${parentUrl.replace(/[?#].*/, '')} ${specifier}`
}

/** Node.js caches the resolutions of `require` by folder, so a second file in the folder may never ask. */
export function requireKey(request: string, parent: { readonly path?: string } | null | undefined): string {
  return `${parent?.path ?? ''}\n${request}`
}

export function textAt(bytes: SharedArrayBuffer, [start, end]: Span): string {
  return Buffer.from(bytes, start, end - start).toString()
}

/** Returns the file behind the name of a module, or '' if it has none. */
export function pathOf(name: string): string {
  // In a CommonJS package, the loader of TypeScript names an imported module by its text and its path, or adds a query to the path.
  if (name.startsWith('data:'))
    return pathOf(decodeURIComponent(/\?filePath=([^?&]+)$/.exec(name)?.[1] ?? ''))
  return (name.startsWith('file:') ? fileURLToPath(name) : name).replace(/\?tsx-.*/, '')
}

export function isOwn(path: string): boolean {
  return !path.includes(`${sep}node_modules${sep}`)
}
