import type { ConfigVersion } from '@conclave/recipes'
import { hex } from '../../terminal/output.ts'

/** Converts a version to JSON, in the format of the HTTP API. */
export function versionAsJson({ version, timeMs, author, value }: ConfigVersion): object {
  return { value, version: hex(version), author: author ?? null, timeMs }
}

/** Formats the number, time and author of a version as one line. */
export function describeOrigin({ version, timeMs, author }: ConfigVersion): string {
  // Escape quotes and control characters, because another program may have written the name.
  const who = author === undefined ? 'another program' : JSON.stringify(author).slice(1, -1)
  return `${hex(version)}  ${new Date(timeMs).toISOString()}  ${who}`
}
