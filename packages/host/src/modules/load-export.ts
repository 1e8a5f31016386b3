import { existsSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { messageOf, UsageError } from '@conclave/core'
import { oneLine } from '../base/wording.ts'
import { threadImportsFor } from './thread-imports.ts'

/** A kind of value that users pass to a command as `file#name`. */
export interface ExportKind<Value> {
  readonly noun: string
  /** Ends the error for a wrong export. */
  readonly advice: string
  matches(value: object): value is Value & object
}

/** Splits `file#name` at the last `#`, because a path can contain more. Without one, the name is empty. */
export function splitReference(reference: string): { readonly path: string; readonly name: string } {
  const hash = reference.lastIndexOf('#')
  if (hash === -1) return { path: reference, name: '' }
  return { path: reference.slice(0, hash), name: reference.slice(hash + 1) }
}

/** Imports an export such as `./settings.js#limits` into this process. Throws `UsageError` if it is missing or wrong. */
export async function loadExport<Value>(reference: string, kind: ExportKind<Value>): Promise<Value> {
  const { path, name } = splitReference(reference)
  const module = pathToFileURL(path)
  if (name === '' || !existsSync(module)) {
    throw new UsageError(`'${reference}' names no ${kind.noun}: write a file, '#' and the name of its export`)
  }
  let exported: Record<string, unknown>
  try {
    for (const url of threadImportsFor([module])) await import(url)
    exported = (await import(module.href)) as Record<string, unknown>
  } catch (error) {
    throw new UsageError(`${path} cannot be loaded: ${oneLine(messageOf(error))}`, error)
  }
  const value = Object(exported[name]) as object
  if (kind.matches(value)) return value
  throw new UsageError(`${path} exports no ${kind.noun} '${name}': ${kind.advice}`)
}
