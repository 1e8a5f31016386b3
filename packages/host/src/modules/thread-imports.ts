import { existsSync } from 'node:fs'
import { builtModule } from '../base/built-module.ts'

/**
 * Programs name the built module, as in `new URL('./tasks.js', import.meta.url)`. When they run from their sources, under
 * `tsx` for example, only `./tasks.ts` exists.
 */
export function existingTaskModule(module: URL): URL {
  if (module.protocol !== 'file:' || existsSync(module)) return module
  const source = new URL(module.href.replace(/\.([cm]?)js$/, '.$1ts'))
  return existsSync(source) ? source : module
}

/**
 * The modules that the task threads must import before these modules: a loader if one of them is TypeScript. Every
 * version of Node.js uses the same loader, so a module that works on one works on all. The type stripping of Node.js
 * supports neither enums nor imports of './x.js' that mean './x.ts'.
 */
export function threadImportsFor(modules: readonly URL[]): string[] {
  const hasTypeScript = modules.some(module => /\.[cm]?tsx?$/.test(module.pathname))
  return hasTypeScript ? [builtModule('modules/typescript-loader').href] : []
}
