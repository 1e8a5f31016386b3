import { readFile } from 'node:fs/promises'
import { codeOf, messageOf, UsageError } from '@conclave/core'

/** Reads a file, or downloads a URL. The error has the advice only if nothing is at that place. */
export async function load(place: string, signal: AbortSignal, advice: string): Promise<Buffer> {
  try {
    if (!isUrl(place)) return await readFile(place, { signal })
    const { download } = await import('../../download/download.ts')
    return await download(place, signal)
  } catch (error) {
    signal.throwIfAborted()
    if (!isUrl(place)) throw new UsageError(`cannot read ${place} (${codeOf(error)}): ${advice}`)
    const { status } = ((error as Error).cause ?? {}) as { readonly status?: number }
    const isMissing = status === 404
    throw new UsageError(
      `cannot download ${shown(place)}: ${messageOf(error)}${isMissing ? `: ${advice}` : ''}`,
    )
  }
}

export function isUrl(place: string): boolean {
  return /^https?:\/\//i.test(place)
}

/** A URL can have a password, or a signature in its query. */
export function shown(place: string): string {
  return isUrl(place) ? place.replace(/\/\/[^/]*@/, '//').replace(/\?.*/s, '') : place
}
