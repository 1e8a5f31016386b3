// Reads and writes the imports of generated code. Each path is relative to `packages` or `lib`, which have the same layout.

import { posix } from 'node:path'
import { manifestOf } from '../workspaces.mjs'

const SPECIFIER =
  /(^(?:(?:import|export|\})[^'"`\n]* from|import) |\b(?:import|require)\(|\.resolve\((?=.@conclave))(['"])([\w@./:-]+)\2/gm

/** Calls `replace` for each specifier that the code imports. */
export function replaceSpecifiers(code, replace) {
  return code.replace(SPECIFIER, (whole, start, quote, specifier, at) => {
    const isComment = /^\s*(\/?\*|\/\/)/.test(code.slice(code.lastIndexOf('\n', at) + 1, at))
    return isComment ? whole : start + quote + replace(specifier) + quote
  })
}

/** Returns the file of a workspace's entry point, or `undefined` for other specifiers. */
export function workspaceFile(specifier, condition = 'default') {
  const [, name, rest] = /^@conclave\/([\w-]+)(.*)/.exec(specifier) ?? []
  if (name === undefined) return undefined
  const { exports } = manifestOf(name)
  return posix.join(name, (exports[`.${rest}`] ?? exports['./*'])[condition].replace('*', rest.slice(1)))
}

/** Returns the relative specifier by which the file at `from` imports the file at `target`. */
export function specifierOf(target, from) {
  const path = posix.relative(posix.dirname(from), target).replace(/\.d\.ts$/, '.js')
  return path.startsWith('.') ? path : `./${path}`
}
