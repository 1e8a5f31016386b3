import fs from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { isAbsolute, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { TaskCode } from '../task-code.ts'
import {
  isOwn,
  MAX_RECORD_BYTES,
  pathOf,
  type CodeRecord,
  type RecordIndex,
  type Span,
} from './code-record.ts'
import { watchManifestReads } from './manifest-reads.ts'
import { commonJsLoader } from './node-loaders.ts'
import { RecordTexts } from './record-texts.ts'
import { ResolutionWatch } from './resolution-watch.ts'
import { ScriptWatch, type Script } from './script-watch.ts'

/** A loaded file. A loader may have compiled it to both kinds of modules. */
interface LoadedFile {
  module?: Script
  commonjs?: Script
  /** Set if the file is in the cache of `require`. */
  required?: { readonly exports: unknown }
}

type FileTexts = Partial<Record<'module' | 'commonjs' | 'json', Span>>

/** Makes the `CodeRecord` in a node's first thread. */
export class CodeRecorder {
  readonly #watch: ScriptWatch | undefined
  readonly #resolutions: ResolutionWatch
  readonly #reads = watchManifestReads()
  readonly #texts = new RecordTexts(MAX_RECORD_BYTES)
  /** The files that were loaded before the first `attach`, and before the task modules. */
  #unrecorded: ReadonlySet<string> | undefined
  #preloaded: ReadonlySet<string> = new Set()

  private constructor(watch: ScriptWatch | undefined) {
    this.#watch = watch
    this.#resolutions = new ResolutionWatch(watch)
  }

  static async open(): Promise<CodeRecorder> {
    return new CodeRecorder(await ScriptWatch.open())
  }

  /** Call this before each import that may follow the registration of a loader. */
  attach(): void {
    this.#unrecorded ??= new Set(this.#loadedFiles().keys())
    this.#resolutions.attach()
  }

  /** The files that were loaded so far do not count for the version of the code. */
  beginTaskCode(): void {
    this.#preloaded = new Set(this.#loadedFiles().keys())
  }

  async close(
    modules: readonly string[],
    tasks: readonly string[],
  ): Promise<{ readonly code: TaskCode; readonly record: CodeRecord }> {
    this.#resolutions.detach()
    this.#reads.stop()
    const { imports, requires, formats, requests } = this.#resolutions
    const files = this.#loadedFiles()
    const entries = modules.map(pathOf).flatMap(path => realPathOf(path) ?? [])
    // Without an inspector, no other ES modules are known.
    for (const path of entries) if (!files.has(path)) files.set(path, { module: { url: path, scriptId: '' } })
    const added = [...files.keys()].filter(path => isOwn(path) && !this.#preloaded.has(path))
    const code = readAll([...entries, ...added])
    const imported = [...formats.keys()].map(pathOf)
    for (const path of [...imported, ...this.#reads.paths])
      if (path.endsWith('.json')) files.set(path, files.get(path) ?? {})
    const used = new Set([...this.#reads.paths, ...Object.values(requires), ...imported])
    // Put the user's files first, so that the limit leaves out only packages.
    const paths = [...new Set([...code.keys(), ...files.keys()])].filter(
      path => files.has(path) && (used.has(path) || !this.#unrecorded!.has(path)),
    )
    const texts = new Map(paths.map(path => [path, this.#keep(path, files.get(path)!)]))
    const variants = this.#keepVariants()
    this.#watch?.close()

    const omitted = paths.filter(path => Object.keys(texts.get(path)!).length === 0)
    const hasSourceMaps = process.sourceMapsEnabled
    const index: RecordIndex = {
      imports,
      requires,
      imported: {},
      required: {},
      omitted,
      hasSourceMaps,
      tasks,
    }
    for (const [path, kept] of texts) {
      const format = (['json', 'commonjs', 'module'] as const).find(each => kept[each] !== undefined)
      if (format !== undefined && (format !== 'module' || files.get(path)!.required !== undefined))
        index.required[path] = { format, text: kept[format]! }
    }
    // No resolution may be known for a module that `require` has loaded.
    const plain = paths
      .filter(path => texts.get(path)!.module !== undefined)
      .map(path => pathToFileURL(path).href)
    for (const url of new Set([...formats.keys(), ...plain])) {
      const path = pathOf(url)
      const { module, commonjs, json } = variants.get(url) ?? texts.get(path) ?? {}
      const isWrapped = commonjs !== undefined && (module === undefined || formats.get(url) === 'commonjs')
      const text = isWrapped
        ? this.#texts.add(wrapperOf(path, await exportsOf(url, files.get(path)!)))
        : (module ?? json)
      if (text !== undefined) index.imported[url] = { format: text === json ? 'json' : 'module', text }
      else if (isWrapped) omitted.push(path)
    }
    const links = linksAmong([...modules.map(pathOf), ...packageFolders(requests)])
    // A module may have removed a temporary file that it had loaded.
    const present = paths.filter(path => fs.existsSync(path))
    return { code, record: { files: present, links, ...this.#texts.finish(JSON.stringify(index)) } }
  }

  #loadedFiles(): Map<string, LoadedFile> {
    const files = new Map<string, LoadedFile>()
    const add = (name: string, facts: LoadedFile): void => {
      const path = pathOf(name)
      if (isAbsolute(path)) files.set(path, { ...files.get(path), ...facts })
    }
    for (const [url, required] of Object.entries(commonJsLoader._cache)) {
      const isAssumed = this.#watch === undefined && /\.c?js$/.test(url)
      add(url, { required: required!, ...(isAssumed && { commonjs: { url, scriptId: '' } }) })
    }
    for (const script of this.#watch?.scripts ?? [])
      if (!this.#isVariant(script))
        add(script.url, script.isModule === true ? { module: script } : { commonjs: script })
    return files
  }

  /** Whether this is a second module with the path of an imported file, such as the wrapper that an instrumentation hook generates. */
  #isVariant({ url, isModule }: Script): boolean {
    return isModule === true && url.includes('?') && this.#resolutions.formats.has(url.replace(/\?.*/, ''))
  }

  /** Returns the texts by URL. */
  #keepVariants(): Map<string, FileTexts> {
    const variants = new Map<string, FileTexts>()
    for (const script of this.#watch?.scripts.filter(each => this.#isVariant(each)) ?? []) {
      const text = this.#watch!.textOf(script)
      const module = text === undefined ? undefined : this.#texts.add(text)
      variants.set(script.url, module === undefined ? {} : { module })
    }
    return variants
  }

  #keep(path: string, file: LoadedFile): FileTexts {
    const kept: FileTexts = {}
    const size = fs.statSync(path, { throwIfNoEntry: false })?.size
    const read = (): Span | undefined =>
      size !== undefined && this.#texts.hasRoom(size) ? this.#texts.add(fs.readFileSync(path)) : undefined
    const json = path.endsWith('.json') ? read() : undefined
    if (json !== undefined) kept.json = json
    for (const format of ['module', 'commonjs'] as const) {
      const script = file[format]
      if (script === undefined || !this.#texts.hasRoom(script.length ?? 0)) continue
      // Read an uncompiled file from the disk, which is several times faster than asking the inspector.
      const isUncompiled = /\.[cm]?js$/.test(path) && (script.length ?? size) === size
      const compiled = isUncompiled ? undefined : this.#watch?.textOf(script)
      const text = isUncompiled ? read() : compiled === undefined ? undefined : this.#texts.add(compiled)
      if (text !== undefined) kept[format] = text
    }
    return kept
  }
}

/** Returns the names that an `import` gets from a CommonJS module. The loader of TypeScript would run a URL with a query again. */
async function exportsOf(url: string, { required }: LoadedFile): Promise<string[]> {
  const exports: unknown = url.includes('?') ? required?.exports : await import(url).catch(() => undefined)
  return Object.keys(Object(exports) as object).filter(name => name !== 'default')
}

/** An ES module with the exports of a CommonJS module. Node.js cannot import a CommonJS module without its file. */
function wrapperOf(path: string, names: readonly string[]): string {
  return [
    // An instrumentation hook would wrap an import of `node:module` with code that imports this module.
    "const { createRequire } = process.getBuiltinModule('node:module')",
    `const all = createRequire(${JSON.stringify(pathToFileURL(path))})(${JSON.stringify(path)})`,
    "const get = name => { try { return name === 'module.exports' ? all : all[name] } catch {} }",
    'export default all',
    ...names
      .map(name => JSON.stringify(name))
      .map((name, at) => `const e${at} = get(${name}); export { e${at} as ${name} }`),
  ].join('\n')
}

/** Returns the folders in `node_modules` where the user's files have found packages. pnpm and workspaces put links there. */
function packageFolders(requests: ResolutionWatch['requests']): string[] {
  return requests.flatMap(([specifier, parent]) => {
    const name = /^(@[^/]+\/)?[\w-][^/:]*(?=\/|$)/.exec(specifier)?.[0]
    if (name === undefined || isBuiltin(specifier) || !isAbsolute(parent) || !isOwn(parent)) return []
    const folders = createRequire(parent).resolve.paths(specifier) ?? []
    return folders.map(folder => join(folder, name)).find(folder => fs.existsSync(folder)) ?? []
  })
}

function linksAmong(paths: readonly string[]): Map<string, string> {
  const pairs = [...new Set(paths)].map(path => [path, realPathOf(path) ?? path] as const)
  return new Map(pairs.filter(([path, real]) => path !== real))
}

function readAll(paths: readonly string[]): TaskCode {
  const texts = paths
    .filter(path => /\.([cm]?[jt]sx?|json)$/.test(path))
    .flatMap(path => realPathOf(path) ?? [])
  return new Map(texts.map(path => [path, fs.readFileSync(path, 'utf8')]))
}

function realPathOf(path: string): string | undefined {
  return fs.existsSync(path) ? fs.realpathSync(path) : undefined
}
