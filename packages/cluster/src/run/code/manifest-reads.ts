// Many packages read their own package.json with `readFileSync` while they load, for their version.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Collects the paths of the manifests that are read until `stop`. */
export function watchManifestReads(): { readonly paths: ReadonlySet<string>; stop(): void } {
  const paths = new Set<string>()
  const stop = intercept(path => void (fs.existsSync(path) && paths.add(path)))
  return { paths, stop }
}

export function serveManifestReads(textOf: (path: string) => string | undefined): void {
  intercept(path => (fs.existsSync(path) ? undefined : textOf(path)))
}

function intercept(textOf: (path: string) => string | undefined): () => void {
  const { readFileSync } = fs
  let isActive = true
  const read: typeof readFileSync = (file, options) => {
    const path = file instanceof URL ? fileURLToPath(file) : file
    const isManifest = isActive && typeof path === 'string' && path.endsWith('package.json')
    const text = isManifest ? textOf(resolve(path)) : undefined
    if (text === undefined) return readFileSync(file, options) as never
    const encoding = typeof options === 'string' ? options : options?.encoding
    return (encoding ? Buffer.from(text).toString(encoding) : Buffer.from(text)) as never
  }
  fs.readFileSync = read
  syncBuiltinESMExports()
  return () => {
    // A package may have kept or wrapped the function.
    isActive = false
    if (fs.readFileSync === read) fs.readFileSync = readFileSync
    syncBuiltinESMExports()
  }
}
