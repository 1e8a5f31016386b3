import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../workspaces.mjs'

/** Returns the code of the packages and the tests, sorted by path. Paths are relative to the clone, with `/`. */
export function readSources() {
  return ['packages', 'test']
    .flatMap(codeIn)
    .sort((a, b) => (a < b ? -1 : 1))
    .map(path => ({ path, text: readFileSync(join(root, path), 'utf8') }))
}

function codeIn(folder) {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap(entry => {
    const path = `${folder}/${entry.name}`
    if (/^(dist$|node_modules$|\.)/.test(entry.name)) return []
    if (entry.isDirectory()) return codeIn(path)
    return /\.[cm]?[jt]sx?$/.test(path) ? [path] : []
  })
}
