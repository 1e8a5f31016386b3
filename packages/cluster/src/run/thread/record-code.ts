// A node's first thread records what it has loaded, so that later threads load the same code. See `pinned-code.ts`.

import fs from 'node:fs'
import type { Debugger } from 'node:inspector'
import { createRequire } from 'node:module'
import { sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { isModuleNamespaceObject } from 'node:util/types'
import { isTypeScript, LIBRARY_MARK, type StandIns, type TaskCode } from '../task-code.ts'

/** The inspector keeps the text of scripts that the garbage collector has taken, up to this size. */
const SCRIPT_CACHE_BYTES = 2 ** 26

export interface RecordedCode {
  readonly code: TaskCode
  readonly standIns: StandIns
}

interface LoadedScripts {
  readonly all: readonly string[]
  /** Those that were loaded while the inspector watched. */
  readonly added: readonly string[]
  /** What the user's TypeScript was compiled to. */
  readonly compiled: Omit<StandIns, 'isRemoved'>
}

const NO_SCRIPTS: LoadedScripts = {
  all: [],
  added: [],
  compiled: { modules: new Map(), commonJs: new Map() },
}

/** Call this before the task modules load. The returned function reads the user's files that were loaded since. */
export async function recordCode(modules: readonly string[]): Promise<() => RecordedCode> {
  const { cache } = createRequire(process.execPath)
  const before = new Set(Object.keys(cache))
  const endWatch = await watchScripts().catch(() => undefined)
  return () => {
    const { all, added, compiled } = endWatch?.() ?? NO_SCRIPTS
    const required = Object.keys(cache)
      .filter(name => !before.has(name))
      .map(name => ({ path: pathOf(name), exports: cache[name]!.exports as unknown }))
      .filter(({ path }) => isOwn(path))
    const folder = all.find(url => url.endsWith(LIBRARY_MARK))?.replace(/[^/]*$/, '')
    const library = readAll(all.filter(url => folder !== undefined && url.startsWith(folder)))
    const wrappers = required
      .filter(
        ({ path, exports }) =>
          compiled.commonJs.has(path) || (/\.c?js$/.test(path) && !isModuleNamespaceObject(exports)),
      )
      .map(({ path, exports }) => [path, wrapperOf(path, exports)] as const)
    return {
      code: readAll([...modules, ...added.map(pathOf).filter(isOwn), ...required.map(({ path }) => path)]),
      standIns: {
        isRemoved: true,
        modules: new Map([...library, ...compiled.modules, ...wrappers]),
        commonJs: compiled.commonJs,
      },
    }
  }
}

/** An ES module with the exports of a CommonJS module. Node.js cannot import a CommonJS module without its file. */
function wrapperOf(path: string, exports: unknown): string {
  const names = Object.keys(Object(exports) as object).filter(name => name !== 'default')
  return [
    "import { createRequire } from 'node:module'",
    `const all = createRequire(${JSON.stringify(pathToFileURL(path))})(${JSON.stringify(path)})`,
    'export default all',
    ...names
      .map(name => JSON.stringify(name))
      .map((name, at) => `const e${at} = all[${name}]; export { e${at} as ${name} }`),
  ].join('\n')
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
 * Only the inspector lists the ES modules of a thread. Without it, the code is the task modules alone. It must watch while they load,
 * because it forgets a CommonJS module without functions.
 */
async function watchScripts(): Promise<() => LoadedScripts> {
  const scripts: Debugger.ScriptParsedEventDataType[] = []
  const session = new (await import('node:inspector')).Session()
  session.connect()
  session.on(
    'Debugger.scriptParsed',
    ({ params }) => /^(file|data):/.test(params.url) && scripts.push(params),
  )
  // A session on its own thread answers at once.
  session.post('Debugger.enable', { maxScriptsCacheSize: SCRIPT_CACHE_BYTES })
  session.post('Debugger.setSkipAllPauses', { skip: true })
  const known = scripts.length
  return () => {
    const compiled = { modules: new Map<string, string>(), commonJs: new Map<string, string>() }
    for (const { url, scriptId, isModule } of scripts.slice(known)) {
      const path = pathOf(url)
      // The loader also compiles imported JSON to a module.
      if ((isTypeScript(path) || path.endsWith('.json')) && isOwn(path))
        session.post('Debugger.getScriptSource', { scriptId }, (error, answer) => {
          if (error === null)
            compiled[isModule === true ? 'modules' : 'commonJs'].set(path, answer.scriptSource)
        })
    }
    session.disconnect()
    const all = scripts.map(({ url }) => url)
    return { all, added: all.slice(known), compiled }
  }
}

function pathOf(name: string): string {
  // In a CommonJS package, the loader of TypeScript names an imported module by its text and its path.
  if (name.startsWith('data:')) return decodeURIComponent(/\?filePath=([^?&]+)$/.exec(name)?.[1] ?? '')
  return name.startsWith('file:') ? fileURLToPath(name) : name
}

function isOwn(path: string): boolean {
  return !path.includes(`${sep}node_modules${sep}`)
}

function isText(path: string): boolean {
  return /\.([cm]?[jt]sx?|json)$/.test(path)
}
