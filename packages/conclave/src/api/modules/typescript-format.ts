import { readFileSync } from 'node:fs'
import type { LoadHook, ResolveFnOutput, ResolveHook } from 'node:module'

const COMMENT = /\/\*[^]*?\*\/|\/\/.*/g
const RE_EXPORT = /export\s*(?:type\s*)?(?:\*(?:\s*as\s+\S+)?|\{[^}]*\})\s*from\s*(['"]).*?\1\s*;?/g

/**
 * Treats a `.ts` file as an ES module even if no `package.json` says so. People write ES modules, and a CommonJS
 * module would hide its functions.
 */
export function asModule(resolved: ResolveFnOutput): ResolveFnOutput {
  if (resolved.format !== 'commonjs') return resolved
  if (/\.tsx?(\?|$)/.test(resolved.url)) return { ...resolved, format: 'module' }
  // On older versions of Node.js, tsx marks a file whose names are imported, and compiles it to CommonJS. That loses `export *`.
  const marked = /^.*?\.tsx?(?=%3Ftsx-)/.exec(resolved.url)?.[0]
  return marked !== undefined && isBarrel(marked) ? { ...resolved, url: marked, format: 'module' } : resolved
}

/** Such a file has no code of its own, so it means the same in both formats. */
function isBarrel(url: string): boolean {
  const code = readFileSync(new URL(url), 'utf8').replace(COMMENT, '')
  return /export\s*\*/.test(code) && code.replace(RE_EXPORT, '').trim() === ''
}

/** The hooks for `module.register`. */
export const resolve: ResolveHook = async (specifier, context, nextResolve) =>
  asModule(await nextResolve(specifier, context))

/** Node.js gives the CommonJS text of a hook a `require` that fails on compiled JSON and on ES modules. This restores the usual one. */
export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context)
  const { format, source } = loaded
  if (format !== 'commonjs' || !url.endsWith('.cts') || typeof source !== 'string') return loaded
  // The first line is a banner of tsx, so the source map stays right.
  return {
    ...loaded,
    source: `require = require('node:module').createRequire(${JSON.stringify(url)});${source}`,
  }
}
