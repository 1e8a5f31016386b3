import { existsSync, statSync } from 'node:fs'
import { basename } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { UsageError } from '@conclave/core'
import { loadTaskModule } from '@conclave/host/modules/load-module'
import { splitReference } from '@conclave/host/modules/load-export'

const MODULE_ENDING = /\.[cm]?[jt]sx?$/

/** Returns the URL of a task module. Throws `UsageError` if the file does not exist. */
export function parseTaskModule(path: string): URL {
  const module = pathToFileURL(path)
  if (path === '' || !existsSync(module)) {
    throw new UsageError(`there is no task module '${path}': name a JavaScript or TypeScript file`)
  }
  if (!statSync(module).isFile() || !MODULE_ENDING.test(module.pathname)) {
    throw new UsageError(`'${path}' cannot be a task module: name a JavaScript or TypeScript file`)
  }
  return module
}

/**
 * Returns the URLs of task modules. Throws `UsageError` if a file does not exist, or if two modules would give their
 * tasks the same names.
 */
export function parseTaskModules(paths: readonly string[]): URL[] {
  const modules = new Map<string, URL>()
  for (const path of paths) {
    const module = parseTaskModule(path)
    const name = moduleNameOf(path)
    const other = modules.get(name)
    if (other !== undefined && other.href !== module.href) {
      throw new UsageError(
        `the task modules ${fileURLToPath(other)} and ${fileURLToPath(module)} are both called '${name}': rename one`,
      )
    }
    modules.set(name, module)
  }
  return [...modules.values()]
}

/** Parses `./tasks.js#countWords`. Throws `UsageError` if the file does not exist. Does not check the function. */
export function parseTaskReference(text: string): { readonly module: URL; readonly functionName: string } {
  const { path, name: functionName } = splitReference(text)
  const module = parseTaskModule(path)
  if (functionName === '') throw new UsageError(`'${text}' names no function: write '${path}#' and its name`)
  return { module, functionName }
}

/** Returns the name of a task in a cluster, `tasks#countWords`. The text may also contain the path of the module. */
export function taskNameOf(text: string): string {
  const hash = text.lastIndexOf('#')
  const path = text.slice(0, hash)
  // `user/created #2` is the name of a handler.
  const isPath = MODULE_ENDING.test(path) || /^\S*#[\p{L}_$]\S*$/u.test(text) || /^\.{0,2}\//.test(path)
  if (hash === -1 || !isPath) return text
  return `${moduleNameOf(path)}${text.slice(hash)}`
}

/** Returns the module of `./tasks.js#countWords` if that file exists, and `undefined` for a mere name. */
export function moduleFileOf(text: string): URL | undefined {
  const { path, name } = splitReference(text)
  return name !== '' && MODULE_ENDING.test(path) && existsSync(path) ? pathToFileURL(path) : undefined
}

function moduleNameOf(path: string): string {
  return basename(path).replace(MODULE_ENDING, '')
}

/**
 * Loads a module in a separate thread, as the nodes will, to check that the function exists. Call this before you start
 * anything. Throws `UsageError`, and the signal's reason after an abort.
 */
export async function checkTaskExists(
  module: URL,
  functionName: string,
  signal?: AbortSignal,
): Promise<void> {
  const { tasks } = await loadTaskModule(module, signal)
  const functions = tasks.map(task => splitReference(task).name).sort()
  if (functions.includes(functionName)) return
  const path = fileURLToPath(module)
  const those = functions.length === 0 ? 'it exports no function' : `it exports ${functions.join(', ')}`
  throw new UsageError(`the task module ${path} has no function '${functionName}': ${those}`)
}

/**
 * Loads modules in separate threads to check that the nodes can load them. Throws `UsageError`, and the signal's reason
 * after an abort.
 */
export async function checkTaskModules(modules: readonly URL[], signal?: AbortSignal): Promise<void> {
  await Promise.all(modules.map(module => loadTaskModule(module, signal)))
}
