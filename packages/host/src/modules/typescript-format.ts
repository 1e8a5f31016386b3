import type { LoadHook, ResolveFnOutput, ResolveHook } from 'node:module'
import { markedFile, withStarExports, type StarHooks } from './star-exports.ts'

/**
 * The resolver of each file that tsx has marked. It is saved here, because Node.js gives a `load` hook no
 * resolver.
 */
const resolvers = new Map<string, StarHooks['resolve']>()

/**
 * Treats a `.ts` file as an ES module even if no `package.json` says so. People write ES modules, and a CommonJS
 * module would hide its functions.
 */
export function asModule(resolved: ResolveFnOutput): ResolveFnOutput {
  const isTypeScript = resolved.format === 'commonjs' && /\.tsx?(\?|$)/.test(resolved.url)
  return isTypeScript ? { ...resolved, format: 'module' } : resolved
}

/** The hooks for `module.register`. */
export const resolve: ResolveHook = async (specifier, context, nextResolve) => {
  const resolved = asModule(await nextResolve(specifier, context))
  if (markedFile(resolved.url) !== undefined) resolvers.set(resolved.url, nextResolve)
  return resolved
}

export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context)
  const { format, source } = loaded
  if (format !== 'commonjs' || typeof source !== 'string') return loaded
  const resolve = resolvers.get(url)
  if (resolve !== undefined)
    return { ...loaded, source: await withStarExports(source, url, { resolve, load: nextLoad }) }
  if (!url.endsWith('.cts')) return loaded
  // Node.js gives the CommonJS text of a hook a `require` that fails on compiled JSON and on ES modules. This restores the usual one.
  // The first line is a banner of tsx, so the source map stays right.
  return {
    ...loaded,
    source: `require = require('node:module').createRequire(${JSON.stringify(url)});${source}`,
  }
}
