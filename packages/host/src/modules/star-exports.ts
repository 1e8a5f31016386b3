// Makes the names behind `export *` importable from a `.ts` file in a package without `"type"`. On older
// versions of Node.js, tsx compiles such a file to CommonJS, and marks its URL if another file imports its
// names. Node.js reads the names from a list at the end of the compiled text, but follows `export *` only
// into CommonJS files. The file must stay CommonJS, because it may use `__dirname`, or import names that only
// `require` finds.

import { isBuiltin, type LoadHook, type ResolveHook } from 'node:module'
import { fileURLToPath } from 'node:url'

export interface StarHooks {
  readonly resolve: Parameters<ResolveHook>[2]
  readonly load: Parameters<LoadHook>[2]
}

const MARK = 'tsx-commonjs-export-preparse=1'
/** The list that esbuild writes, as in `0&&(module.exports={own,...require("./other.js")})`. */
const NAMES = /(?<=\b0&&\(module\.exports=\{)[^{}]*(?=\}\))(?![^]*\b0&&\(module\.exports=\{)/
const STAR = /\.\.\.require\((".*?")\)/g

/** Returns the URL without the mark of tsx, or `undefined` if it has none. */
export function markedFile(url: string): string | undefined {
  return /^file:.*?(?=%3Ftsx-)/.exec(url)?.[0]
}

/** Puts the names behind each `export *` into the list of a compiled file. It runs none of the user's code. */
export async function withStarExports(source: string, url: string, hooks: StarHooks): Promise<string> {
  const own = NAMES.exec(source)?.[0]
  if (own?.includes('...require(') !== true) return source
  const names: string[] = []
  const files = new Set([markedFile(url)!])
  const addList = async (list: string, parentURL: string): Promise<void> => {
    names.push(...list.replace(STAR, '').split(',').filter(Boolean))
    // Ignore a missing or broken module here. Node.js reports it when the file runs.
    for (const [, specifier] of list.matchAll(STAR))
      await addModule(JSON.parse(specifier!) as string, parentURL).catch(() => {})
  }
  const addModule = async (specifier: string, parentURL: string): Promise<void> => {
    const found = await hooks.resolve(specifier, { parentURL, conditions: ['node', 'require'] })
    const file = markedFile(found.url) ?? found.url
    if (files.has(file)) return
    files.add(file)
    if (isBuiltin(file))
      return void names.push(
        ...Object.keys((await import(file)) as object).filter(name => name !== 'default'),
      )
    const { source: text } = await hooks.load(`${file}?${MARK}`, { format: 'commonjs' })
    const list = typeof text === 'string' ? NAMES.exec(text)?.[0] : undefined
    if (list === undefined) names.push(`...require(${JSON.stringify(fileURLToPath(file))})`)
    else await addList(list, file)
  }
  await addList(own, markedFile(url)!)
  return source.replace(NAMES, () => names.join())
}
