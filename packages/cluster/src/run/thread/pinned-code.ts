import fs from 'node:fs'
import nodeModule from 'node:module'
import { sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Script } from 'node:vm'
import type { TaskCode } from '../task-code.ts'

/** The name of a script that does nothing. All scripts with a higher id belong to the user. */
const MARK = 'conclave:tasks-begin'

/** Each entry point of an installation imports this module. See scripts/assemble.mjs. */
const LIBRARY_MARK = '/lib/shipped-files.js'

export interface RecordedCode {
  readonly code: TaskCode
  /** The modules of Conclave's installation, if the task modules import it. */
  readonly library: TaskCode
}

/** Module hooks that serve the given texts in place of the files. Node.js reads CommonJS modules without hooks. */
const HOOKS = `
let texts
const textOf = url => texts.get(url.replace(/[?#].*/, ''))
function entryOf(specifier) {
  const topic = /^conclave(?:$|\\/(.+))/.exec(specifier)
  const mark = [...texts.keys()].find(url => url.endsWith('${LIBRARY_MARK}'))
  return topic && mark ? new URL('entries/' + (topic[1] ?? 'index') + '.js', mark).href : ''
}
export const initialize = data => void (texts = data)
export async function resolve(specifier, context, next) {
  try {
    return await next(specifier, context)
  } catch (error) {
    const url = entryOf(specifier) || (URL.canParse(specifier, context.parentURL) ? new URL(specifier, context.parentURL).href : '')
    if (textOf(url) === undefined) throw error
    return { url, format: 'module', shortCircuit: true }
  }
}
export async function load(url, context, next) {
  const source = textOf(url)
  if (source === undefined) return next(url, context)
  const { format } = await next(url, { ...context, source }).catch(() => ({ format: context.format ?? 'module' }))
  return format === 'commonjs' ? next(url, context) : { format, source, shortCircuit: true }
}`

/** Call this before the task modules load. The returned function reads the user's files that were loaded since. */
export function recordCode(modules: readonly string[]): () => Promise<RecordedCode> {
  const { cache } = nodeModule.createRequire(process.execPath)
  const before = new Set(Object.keys(cache))
  const mark = new Script('() => {}', { filename: MARK }).runInThisContext() as () => void
  return async () => {
    const scripts = await loadedScripts(mark)
    const imported = [...scripts.afterMark, ...Object.keys(cache).filter(path => !before.has(path))]
    const own = imported.map(pathOf).filter(path => !path.includes(`${sep}node_modules${sep}`))
    const folder = scripts.all.find(url => url.endsWith(LIBRARY_MARK))?.replace(/[^/]*$/, '')
    const library = scripts.all.filter(url => folder !== undefined && url.startsWith(folder))
    return { code: readAll([...modules, ...own]), library: readAll(library) }
  }
}

function readAll(names: readonly string[]): TaskCode {
  const code = new Map<string, string>()
  for (const path of names.map(pathOf).filter(isText)) {
    const real = fs.existsSync(path) ? fs.realpathSync(path) : undefined
    if (real !== undefined) code.set(real, fs.readFileSync(real, 'utf8'))
  }
  return code
}

/**
 * Makes this thread load the node's code, even if the files have changed. Call it before any loader is registered. Call the
 * returned function when the modules are loaded.
 */
export function pinCode(code: TaskCode): () => void {
  const changed = new Map([...code].filter(([path, text]) => currentText(path) !== text))
  // Hooks cost a thread of their own.
  if (changed.size === 0) return () => {}
  const data = new Map([...changed].map(([path, text]) => [pathToFileURL(path).href, text]))
  nodeModule.register(`data:text/javascript,${encodeURIComponent(HOOKS)}`, { data })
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

/** Only the inspector lists the ES modules that a thread has loaded. Without it, the code is the task modules alone. */
async function loadedScripts(mark: () => void): Promise<{ all: string[]; afterMark: string[] }> {
  const scripts: { readonly url: string; readonly scriptId: string }[] = []
  try {
    const session = new (await import('node:inspector')).Session()
    session.connect()
    session.on('Debugger.scriptParsed', ({ params }) => scripts.push(params))
    session.post('Debugger.enable')
    session.disconnect()
  } catch {
    return { all: [], afterMark: [] }
  }
  // The inspector lists only scripts that are still in use.
  mark()
  const first = Number(scripts.find(({ url }) => url === MARK)?.scriptId)
  const files = scripts.filter(({ url }) => url.startsWith('file:'))
  const afterMark = files.filter(({ scriptId }) => Number(scriptId) > first)
  return { all: files.map(({ url }) => url), afterMark: afterMark.map(({ url }) => url) }
}

function pathOf(name: string): string {
  return name.startsWith('file:') ? fileURLToPath(name) : name
}

function isText(path: string): boolean {
  return /\.([cm]?[jt]sx?|json)$/.test(path)
}

function currentText(path: string): string | undefined {
  try {
    return fs.readFileSync(path, 'utf8')
  } catch {
    return undefined
  }
}
