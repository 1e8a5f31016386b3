// Makes a thread load the code that the node's first thread has recorded, even if the files have changed or gone.

import fs from 'node:fs'
import nodeModule from 'node:module'
import { dirname, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isTypeScript, LIBRARY_MARK, type StandIns, type TaskCode } from '../task-code.ts'

/** What `require` and the loader of TypeScript append to a name. */
const ENDINGS = ['', '.js', '.json', '.ts', '.tsx', '/index.js', '/index.json', '/index.ts', '/index.tsx']

/** Module hooks that serve the given texts in place of the files. Node.js reads CommonJS modules without hooks. */
const HOOKS = `
let texts, standIns
const plain = url => url.replace(/([?#]|%3Ftsx-).*/, '')
function entryOf(specifier) {
  const topic = /^conclave(?:$|\\/(.+))/.exec(specifier)
  const mark = [...standIns.keys()].find(url => url.endsWith('${LIBRARY_MARK}'))
  return topic && mark ? new URL('entries/' + (topic[1] ?? 'index') + '.js', mark).href : ''
}
export const initialize = data => void ({ texts, standIns } = data)
export async function resolve(specifier, context, next) {
  try {
    return await next(specifier, context)
  } catch (error) {
    const name = entryOf(specifier) || (URL.canParse(specifier, context.parentURL) ? new URL(specifier, context.parentURL).href : '')
    const names = [name, name.replace(/js(x?)$/, 'ts$1'), ...${JSON.stringify(ENDINGS)}.map(ending => name.replace(/[/]$/, '') + ending)]
    const url = names.find(each => standIns.has(plain(each)) || texts.has(plain(each)))
    if (url === undefined) throw error
    return { url, format: url.endsWith('.json') ? 'json' : 'module', shortCircuit: true }
  }
}
export async function load(url, context, next) {
  if (standIns.has(plain(url))) return { format: 'module', source: standIns.get(plain(url)), shortCircuit: true }
  const source = texts.get(plain(url))
  if (source === undefined) return next(url, context)
  const { format } = await next(url, { ...context, source }).catch(() => ({ format: context.format ?? 'module' }))
  return format === 'commonjs' ? next(url, context) : { format, source, shortCircuit: true }
}`

/** The members of `node:module` through which each `require` passes. */
interface CommonJsLoader {
  _load(request: string, ...rest: unknown[]): unknown
  _resolveFilename(
    request: string,
    parent: { filename?: string | null } | undefined,
    ...rest: unknown[]
  ): string
}

/** Call this before any loader is registered. Call the returned function when the modules are loaded. */
export async function pinCode(code: TaskCode, standIns?: StandIns): Promise<() => void> {
  const changed = new Map([...code].filter(([path, text]) => currentText(path) !== text))
  const isRemoved = standIns?.isRemoved === true
  const isNeeded = (path: string): boolean =>
    isRemoved ? !/\.[cm]?js$/.test(path) || !fs.existsSync(path) : changed.has(path)
  const needed = new Map([...(standIns?.modules ?? [])].filter(([path]) => isNeeded(path)))
  // Hooks cost a thread of their own.
  if (changed.size + needed.size === 0) return () => {}
  const data = { texts: byUrl(changed), standIns: byUrl(needed) }
  nodeModule.register(`data:text/javascript,${encodeURIComponent(HOOKS)}`, { data })
  for (const [path, text] of standIns?.commonJs ?? []) changed.set(path, text)
  if (isRemoved) await serveRequire(changed, needed)
  const { readFileSync } = fs
  const readPinned: typeof readFileSync = (path, options) => {
    const text = typeof path === 'string' ? changed.get(path) : undefined
    if (text === undefined) return readFileSync(path, options) as never
    const encoding = typeof options === 'string' ? options : options?.encoding
    return (encoding ? Buffer.from(text).toString(encoding) : Buffer.from(text)) as never
  }
  fs.readFileSync = readPinned
  return () => {
    if (fs.readFileSync === readPinned) fs.readFileSync = readFileSync
  }
}

/** Leaves out the loader of TypeScript if it has gone with the installation. */
export function neededImports(imports: readonly string[], standIns: StandIns | undefined): readonly string[] {
  const isCompiled = standIns?.isRemoved === true && [...standIns.modules.keys()].some(isTypeScript)
  return isCompiled ? imports.filter(url => !url.startsWith('file:') || fs.existsSync(new URL(url))) : imports
}

/** Lets `require` find Conclave and the user's files after their removal. */
async function serveRequire(files: TaskCode, standIns: TaskCode): Promise<void> {
  const entries = new Map<string, unknown>()
  for (const path of standIns.keys()) {
    const topic = /\/lib\/entries\/([^/]+)\.js$/.exec(path.replaceAll(sep, '/'))?.[1]
    if (topic !== undefined && !files.has(path))
      entries.set(
        topic === 'index' ? 'conclave' : `conclave/${topic}`,
        await import(pathToFileURL(path).href),
      )
  }
  const loader = nodeModule as unknown as CommonJsLoader
  const [load, resolveFilename] = [loader._load.bind(loader), loader._resolveFilename.bind(loader)]
  loader._load = (request, ...rest) => entries.get(request) ?? load(request, ...rest)
  loader._resolveFilename = (request, parent, ...rest) => {
    try {
      return resolveFilename(request, parent, ...rest)
    } catch (error) {
      const names = [...ENDINGS.map(ending => request + ending), request.replace(/js(x?)$/, 'ts$1')]
      const path = names
        .map(name => resolve(dirname(parent?.filename ?? ''), name))
        .find(each => files.has(each))
      if (path === undefined) throw error
      return path
    }
  }
}

function byUrl(code: TaskCode): TaskCode {
  return new Map([...code].map(([path, text]) => [pathToFileURL(path).href, text]))
}

function currentText(path: string): string | undefined {
  try {
    return fs.readFileSync(path, 'utf8')
  } catch {
    return undefined
  }
}
