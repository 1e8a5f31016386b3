import type { ResolveFnOutput } from 'node:module'
import { pathToFileURL } from 'node:url'
import { importKey, isOwn, pathOf, requireKey } from './code-record.ts'
import { commonJsLoader, registerHooks } from './node-loaders.ts'
import type { ScriptWatch } from './script-watch.ts'

type Resolve = (specifier: string, parentUrl: string | undefined, ...rest: unknown[]) => unknown

/** Notes what `import` and `require` resolve to. */
export class ResolutionWatch {
  readonly imports: Record<string, string> = {}
  readonly requires: Record<string, string> = {}
  /** The format of each imported URL, if its resolution has told it. */
  readonly formats: Map<string, string | null | undefined> = new Map()
  /** Each specifier with the path of its parent. */
  readonly requests: (readonly [specifier: string, parent: string])[] = []
  readonly #scripts: ScriptWatch | undefined
  #undo: (() => void)[] = []

  constructor(scripts: ScriptWatch | undefined) {
    this.#scripts = scripts
  }

  /** Goes in front of all loaders that are registered so far, to see their results. */
  attach(): void {
    this.detach()
    this.#undo = [this.#watchRequire(), this.#watchHooks() ?? this.#watchLoader()]
  }

  detach(): void {
    for (const undo of this.#undo.splice(0)) undo()
  }

  #watchRequire(): () => void {
    const original = commonJsLoader._resolveFilename
    let isAttached = true
    const watching: typeof original = (request, parent, ...rest) => {
      const path = original.call(commonJsLoader, request, parent, ...rest)
      if (isAttached && path !== request) {
        this.requires[requireKey(request, parent)] = pathOf(path)
        if (isShared(request, parent?.filename))
          this.requires[requireKey(request, undefined)] ??= pathOf(path)
        this.requests.push([request, parent?.filename ?? ''])
      }
      return path
    }
    commonJsLoader._resolveFilename = watching
    return () => {
      // A package may have wrapped the function meanwhile.
      isAttached = false
      if (commonJsLoader._resolveFilename === watching) commonJsLoader._resolveFilename = original
    }
  }

  #watchHooks(): (() => void) | undefined {
    const hooks = registerHooks?.({
      resolve: (specifier, context, next) => {
        const resolved = next(specifier, context)
        if (![...context.conditions].includes('require')) this.#note(specifier, context.parentURL, resolved)
        return resolved
      },
    })
    return hooks && (() => hooks.deregister())
  }

  /**
   * Before Node.js 22.15, a hook costs a thread, and misses the imports of an ES module that was loaded by `require`. So this wraps
   * the methods of the loader itself. It is internal, but these versions do not change any more.
   */
  #watchLoader(): () => void {
    const found = this.#scripts?.closureVariable(import.meta.resolve, 'loader')
    const loader = Object(found) as Record<string, Resolve | undefined>
    const methods = ['resolve', 'defaultResolve'].filter(name => loader[name] !== undefined)
    for (const name of methods) {
      const original = loader[name]!
      loader[name] = (specifier, parentUrl, ...rest) => {
        const result = original.call(loader, specifier, parentUrl, ...rest)
        const note = (resolved: unknown): void =>
          this.#note(`${specifier}`, parentUrl, resolved as ResolveFnOutput)
        if (result instanceof Promise) result.then(note, () => {})
        else note(result)
        return result
      }
    }
    return () => methods.forEach(name => delete loader[name])
  }

  #note(specifier: string, parentUrl: string | undefined = '', { url, format }: ResolveFnOutput): void {
    if (!url.startsWith('file:')) return
    const parent = pathOf(parentUrl)
    const key = importKey(specifier, pathToFileURL(parent).href)
    if (parentUrl.startsWith('file:') && parentUrl.includes('?')) {
      // A hook may resolve a specifier to a wrapper, and the same specifier in that wrapper to the real module.
      this.imports[`${parentUrl} ${specifier}`] = url
      this.imports[key] ??= url
    } else this.imports[key] = url
    if (isShared(specifier, parent)) this.imports[importKey(specifier, '')] ??= url
    this.formats.set(url, format)
    this.requests.push([specifier, parent])
  }
}

/** The user's files mostly agree on what a package's name means. So a task can import it again from any of them. */
function isShared(specifier: string, parent: string | null | undefined): boolean {
  return !specifier.startsWith('.') && isOwn(parent ?? '')
}
