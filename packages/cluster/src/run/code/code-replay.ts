import fs from 'node:fs'
import nodeModule from 'node:module'
import { dirname, isAbsolute, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { messageOf } from '@conclave/core'
import type { TaskCode } from '../task-code.ts'
import { MAX_RECORD_BYTES, requireKey, textAt, type CodeRecord, type RecordIndex } from './code-record.ts'
import { serveManifestReads } from './manifest-reads.ts'
import { commonJsLoader, registerHooks, type SyncHooks } from './node-loaders.ts'

/**
 * The endings that loaders append to a specifier. A task may import a loaded module again, with a specifier
 * that the record lacks.
 */
const ENDINGS = ['', '.js', '.json', '.ts', '.tsx', '/index.js', '/index.json', '/index.ts', '/index.tsx']

/** Only the hooks can resolve this specifier, so importing it shows whether the runtime calls them. */
const CANARY = 'conclave-replay:canary'

/**
 * Module hooks that serve `import` from the record. They are text, because they may run in a thread of Node.js that has no files to
 * load. They repeat `importKey` and `textAt`.
 */
const HOOKS = `
let bytes, imports, imported, endings
const isRequire = ({ conditions = [] }) => [...conditions].includes('require')
const found = url => ({ url, format: imported[url]?.format, shortCircuit: true })
export const initialize = data => void ({ bytes, imports, imported, endings } = data)
export function resolve(specifier, context, next) {
  if (isRequire(context)) return next(specifier, context)
  if (specifier === '${CANARY}') return { url: 'node:os', shortCircuit: true }
  const parent = context.parentURL?.replace(/[?#].*/, '')
  const known = imports[context.parentURL + ' ' + specifier] ?? imports[specifier.startsWith('file:') ? specifier : parent + ' ' + specifier]
  if (known !== undefined) return found(known)
  const guess = error => {
    const name = /^(\\.|file:)/.test(specifier) && URL.canParse(specifier, parent) ? new URL(specifier, parent).href : ''
    const names = [name.replace(/js(x?)$/, 'ts$1'), ...endings.map(ending => name.replace(/[/]$/, '') + ending)]
    const url = names.find(each => Object.hasOwn(imported, each)) ?? imports[' ' + specifier]
    if (url === undefined) throw error
    return found(url)
  }
  try {
    const resolved = next(specifier, context)
    return resolved.catch?.(guess) ?? resolved
  } catch (error) {
    return guess(error)
  }
}
export function load(url, context, next) {
  if (isRequire(context) || !(url in imported)) return next(url, context)
  const { format, text: [start, end] } = imported[url]
  return { format, source: Buffer.from(bytes, start, end - start).toString(), shortCircuit: true }
}`

/** Whether a thread that loads from the disk would get other code than the first thread, or none. */
export function isOutdated(code: TaskCode, { files, links }: CodeRecord): boolean {
  try {
    return (
      files.some(path => !fs.existsSync(path)) ||
      [...links].some(([path, real]) => fs.realpathSync(path) !== real) ||
      [...code].some(([path, text]) => fs.readFileSync(path, 'utf8') !== text)
    )
  } catch {
    return true
  }
}

/** Makes a thread load what is in a `CodeRecord`. Everything else still comes from the disk. */
export class CodeReplay {
  readonly #bytes: SharedArrayBuffer
  readonly #index: RecordIndex

  constructor({ bytes, index }: CodeRecord) {
    this.#bytes = bytes
    this.#index = JSON.parse(textAt(bytes, index)) as RecordIndex
    serveManifestReads(path => {
      const kept = this.#index.required[path]
      return kept && textAt(bytes, kept.text)
    })
  }

  /** Goes in front of all loaders that are registered so far, because the record has their results. */
  async attach(): Promise<void> {
    const { imports, imported, hasSourceMaps } = this.#index
    if (hasSourceMaps) process.setSourceMapsEnabled(true)
    this.#serveRequire()
    const data = { bytes: this.#bytes, imports, imported, endings: ENDINGS }
    if (registerHooks === undefined) {
      nodeModule.register(urlOf(HOOKS), { data })
      await checkHooks()
      return this.#linkRequiredModules()
    }
    const hooks = (await import(urlOf(HOOKS))) as SyncHooks & { initialize(data: unknown): void }
    hooks.initialize(data)
    registerHooks(hooks)
    await checkHooks()
  }

  /** Throws if the thread has loaded other code than the first thread. */
  verify(code: TaskCode, tasks: readonly string[]): void {
    const changed = this.#index.omitted.find(
      path => code.has(path) && fs.readFileSync(path, 'utf8') !== code.get(path),
    )
    if (changed !== undefined) throw new Error(`${changed} has changed, and the node has no copy of it`)
    const missing = this.#index.tasks.find(name => !tasks.includes(name))
    if (missing !== undefined)
      throw new Error(`its files have changed, and the node's copy lacks the task '${missing}'`)
  }

  /** Names the cause if a file is gone that the record lacks. A package that looks for its addon has errors of its own. */
  explain(error: unknown): unknown {
    const gone = this.#index.omitted.filter(path => !fs.existsSync(path))
    const path = gone.find(each => messageOf(error).includes(each)) ?? gone[0]
    if (path === undefined) return error
    const reason = path.endsWith('.node')
      ? 'a node cannot keep a native addon in memory'
      : `it was beyond the ${MAX_RECORD_BYTES / 2 ** 20} MiB of code that a node keeps in memory`
    return new Error(`${path} is gone, and ${reason}, so restart the node from a complete release`, {
      cause: error,
    })
  }

  #serveRequire(): void {
    const { requires, required } = this.#index
    const bytes = this.#bytes
    const isKept = (path: string): boolean => Object.hasOwn(required, path)
    const original = commonJsLoader._resolveFilename
    commonJsLoader._resolveFilename = (request, parent, ...rest) => {
      const known = isKept(request) ? request : requires[requireKey(request, parent)]
      try {
        return known ?? original.call(commonJsLoader, request, parent, ...rest)
      } catch (error) {
        const names = [request.replace(/js(x?)$/, 'ts$1'), ...ENDINGS.map(ending => request + ending)]
        const path =
          request.startsWith('.') || isAbsolute(request)
            ? names.map(name => resolve(parent?.path ?? '', name)).find(isKept)
            : requires[requireKey(request, undefined)]
        if (path === undefined) throw error
        return path
      }
    }
    const { load } = commonJsLoader.prototype
    commonJsLoader.prototype.load = function (path) {
      if (!isKept(path)) return load.call(this, path)
      const { format, text } = required[path]!
      this.filename = path
      this.paths = commonJsLoader._nodeModulePaths(dirname(path))
      if (format === 'json') this.exports = JSON.parse(textAt(bytes, text).replace(/^\uFEFF/, ''))
      else this._compile(textAt(bytes, text), path, format)
      this.loaded = true
    }
  }

  /**
   * `require` loads the imports of an ES module past the hooks of `module.register`, unless the module is linked already. An import
   * that throws first links the modules, and runs none of them ahead of its turn. Before Node.js 20.20 and 22.15, `require` may refuse a
   * module that is only linked, so the modules run at once.
   */
  async #linkRequiredModules(): Promise<void> {
    const paths = Object.keys(this.#index.required).filter(
      path => this.#index.required[path]!.format === 'module',
    )
    const canLink = /^20\.[2-9]\d\./.test(process.versions.node)
    for (const path of paths) {
      const urls = [...(canLink ? [urlOf('throw new Error()')] : []), pathToFileURL(path).href]
      await import(urlOf(urls.map(url => `import ${JSON.stringify(url)}`).join('\n'))).catch(() => {})
    }
  }
}

/** Bun accepts module hooks and ignores them, so its threads would run the changed files under the old `codeVersion`. */
async function checkHooks(): Promise<void> {
  try {
    await import(CANARY)
  } catch (cause) {
    throw new Error('its files have changed or are gone, and this runtime cannot load them from memory', {
      cause,
    })
  }
}

function urlOf(module: string): string {
  return `data:text/javascript,${encodeURIComponent(module)}`
}
