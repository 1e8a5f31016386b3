// What the scripts that make packages know about the workspaces.

import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('..', import.meta.url))

/** The folders in `packages` that have an `index.ts` and a bundle. */
export const WORKSPACES = readdirSync(join(root, 'packages')).filter(
  name => manifestOf(name).private !== true,
)

/** The private workspaces that `conclave` contains. Its bundles have their code. */
export const CONTAINED = ['host', 'cli']

export function manifestOf(name) {
  return JSON.parse(readFileSync(join(root, 'packages', name, 'package.json'), 'utf8'))
}

/** Returns the files that a workspace's manifest lists, relative to its folder and with `/`. */
export function releasedFiles(name) {
  const folder = join(root, 'packages', name)
  const filesAt = path =>
    statSync(join(folder, path)).isDirectory()
      ? readdirSync(join(folder, path)).flatMap(entry => filesAt(`${path}/${entry}`))
      : [path]
  return manifestOf(name).files.flatMap(filesAt)
}
