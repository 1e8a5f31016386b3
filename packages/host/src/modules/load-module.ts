import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { LoadedCode } from '@conclave/cluster'
import { messageOf, UsageError } from '@conclave/core'
import { jsonLogger, logsJson } from '../base/json-log.ts'
import { threadImportsFor } from './thread-imports.ts'
import { oneLine } from '../base/wording.ts'

/** Loads a task module in a separate thread, as the nodes do. Throws `UsageError`, and the signal's reason after an abort. */
export async function loadTaskModule(
  module: URL,
  signal?: AbortSignal,
): Promise<LoadedCode & { readonly paths: readonly string[] }> {
  const { inspectTaskModule, TaskModuleError } = await import('@conclave/cluster')
  try {
    const logger = logsJson() ? jsonLogger() : undefined
    return await inspectTaskModule(module, threadImportsFor([module]), signal, logger)
  } catch (error) {
    if (!(error instanceof TaskModuleError)) throw error
    const message = oneLine(messageOf(error)).replace(module.href, () => fileURLToPath(module))
    const place = placeOf(error.cause, module)
    throw new UsageError(place === undefined ? message : `${message} (${place})`, error.cause)
  }
}

/** The message of a syntax error does not contain the source location. */
function placeOf(error: unknown, module: URL): string | undefined {
  if (!(error instanceof Error) || error.name !== 'SyntaxError') return undefined
  return firstPlace(error.stack ?? '') ?? firstPlace(checkSyntax(module))
}

/** Returns `/path/tasks.js:3` if the text begins with such a path, or with such a URL. */
function firstPlace(text: string): string | undefined {
  const [, url, line] = /^(?:file:\/\/)?(\/.*?|[A-Za-z]:\\.*?)(?:\?.*)?:(\d+)\n/.exec(text) ?? []
  return url === undefined ? undefined : `${decodeURIComponent(url)}:${line}`
}

/**
 * Returns what Node.js says about the module. For some syntax errors, only a separate process reports the source
 * location.
 */
function checkSyntax(module: URL): string {
  return spawnSync(process.execPath, ['--check', fileURLToPath(module)], { encoding: 'utf8' }).stderr
}
