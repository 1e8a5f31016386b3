// The parts of Node.js through which all modules pass.

import nodeModule, { type ResolveFnOutput, type ResolveHookContext } from 'node:module'

export interface CommonJsModule {
  readonly path: string
  filename: string
  paths: string[]
  exports: unknown
  loaded: boolean
  load(path: string): void
  _compile(text: string, path: string, format: string): unknown
}

interface CommonJsLoader {
  readonly prototype: CommonJsModule
  readonly _cache: Record<string, CommonJsModule | undefined>
  _nodeModulePaths(folder: string): string[]
  _resolveFilename(request: string, parent: CommonJsModule | null | undefined, ...rest: unknown[]): string
}

export interface SyncHooks {
  resolve(
    specifier: string,
    context: ResolveHookContext,
    next: (specifier: string, context: ResolveHookContext) => ResolveFnOutput,
  ): ResolveFnOutput
}

export const commonJsLoader = nodeModule as unknown as CommonJsLoader

/** Absent before Node.js 22.15. Unlike the hooks of `module.register`, these need no thread of their own. */
export const registerHooks = (nodeModule as { registerHooks?: (hooks: SyncHooks) => { deregister(): void } })
  .registerHooks
