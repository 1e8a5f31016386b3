import { isUtf8 } from 'node:buffer'
import { existsSync, readFileSync } from 'node:fs'
import { UsageError } from '@conclave/core'

/** The arguments of this process as bytes. Only Linux has this file. */
const RAW_ARGUMENTS = '/proc/self/cmdline'

/** Throws `UsageError` for an argument that is not UTF-8. Node.js has replaced its invalid bytes with U+FFFD. */
export function checkArguments(words: readonly string[]): void {
  const index = words.findIndex(word => word.includes('\uFFFD'))
  if (index === -1 || !existsSync(RAW_ARGUMENTS) || isUtf8(readFileSync(RAW_ARGUMENTS))) return
  throw new UsageError(`argument ${index + 1} is not UTF-8 (it may be Windows-1252): convert it to UTF-8`)
}
