// A task thread imports this before its task modules, so that they can be TypeScript on every version of Node.js.

import * as nodeModule from 'node:module'
import { register as registerForRequire } from 'tsx/cjs/api'
import { register as registerForImport } from 'tsx/esm/api'
import { asModule } from './typescript-format.ts'

/** Replaces `module.register`, which is deprecated since Node.js 26. Older versions lack it. */
type RegisterHooks = (hooks: {
  resolve: (
    specifier: string,
    context: nodeModule.ResolveHookContext,
    nextResolve: (specifier: string, context: nodeModule.ResolveHookContext) => nodeModule.ResolveFnOutput,
  ) => nodeModule.ResolveFnOutput
}) => void

registerForRequire()
registerForImport()
const { registerHooks } = nodeModule as { registerHooks?: RegisterHooks }
if (hasHookThread()) nodeModule.register('./typescript-format.js', import.meta.url)
registerHooks?.({ resolve: (specifier, context, next) => asModule(next(specifier, context)) })

/** Whether tsx uses `module.register`. It does so before 22.22.3, 24.11.1 and 25.1.0. */
function hasHookThread(): boolean {
  const [major, minor, patch] = process.versions.node.split('.').map(Number) as [number, number, number]
  const first = { 22: 22_003, 24: 11_001, 25: 1_000 }[major] ?? (major < 26 ? Infinity : 0)
  return minor * 1_000 + patch < first
}
