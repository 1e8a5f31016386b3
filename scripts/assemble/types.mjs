// Chooses the declarations that the entry points lead to. It relies on the compiler's layout: each statement
// begins in the first column, and an import takes one line.

import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { root } from '../workspaces.mjs'
import { replaceSpecifiers, specifierOf, workspaceFile } from './specifiers.mjs'

/** The only bundled package whose types are public: `contract` has its schemas. Its files stay whole. */
const ZOD = '../node_modules/zod/'
const ALL = '*'

const BETWEEN_STATEMENTS =
  /(?<=[;}]\n)(?=(?:\/\*\*(?:(?!\*\/)[^])*\*\/\s*)*(?:import|export|declare|interface|type) )/
const COMMENT = /\/\*\*[^]*?\*\/\s*/g
const LIST = /^(import|export) (?:type )?\{(.*)\}(?: from ['"](.*)['"])?;/
const STAR = /^(import|export) (?:type )?\*(?: as (\w+))? from ['"](.*)['"];/
const DECLARATION = /^(export )?(?:declare |abstract )*(?:class|const|function|interface|type) ([\w$]+)/
/** A name or an `import()`, and the member behind it. */
const REFERENCE = /(?:import\(['"]([^'"]*)['"]\)|([\w$]+))(?:\.([\w$]+))?/g

const INDENTATION = /^(?: {4})+/gm
const tabsFor = spaces => '\t'.repeat(spaces.length / 4)

/** Returns the path in `lib` of a file with declarations. */
export function placeOfTypes(path) {
  return posix.join('types', path.replace(ZOD, 'zod/').replace('/dist/', '/'))
}

/** Returns the text of each file that `entries` need, by its path in `lib`. Leaves out the statements that nothing uses. */
export function typesOf(entries) {
  const [paths, kept, asked] = [new Set(), new Set(), new Set()]
  const want = (path, name = ALL) => {
    if (path === undefined || asked.has(`${path} ${name}`)) return
    asked.add(`${path} ${name}`)
    paths.add(path)
    for (const part of partsOf(path)) {
      if (part.name === undefined || provides(part, name)) keep(path, part, part.name === ALL ? name : ALL)
    }
  }
  const keep = (path, part, member) => {
    want(part.target, part.original ?? member)
    if (kept.has(part)) return
    kept.add(part)
    if (part.name === undefined) replaceSpecifiers(part.text, specifier => want(targetOf(specifier, path)))
    for (const [, specifier, word, behind] of part.code?.matchAll(REFERENCE) ?? []) {
      if (specifier !== undefined) want(targetOf(specifier, path), behind)
      else for (const other of partsOf(path)) if (other.name === word) keep(path, other, behind)
    }
  }
  for (const entry of entries) want(entry)
  return [...paths].map(path => [placeOfTypes(path), print(path, kept).replace(INDENTATION, tabsFor)])
}

function provides(part, name) {
  if (!part.isExported) return false
  if (name === ALL || part.name === name) return true
  return part.name === ALL && partsOf(part.target).some(other => provides(other, name))
}

function print(path, kept) {
  const texts = partsOf(path).flatMap(part => (kept.has(part) ? part.text : []))
  // Without the last line, the file would also export its local declarations.
  return replaceSpecifiers(`${texts.join('')}export {};\n`, specifier => {
    const target = targetOf(specifier, path)
    return target === undefined ? specifier : specifierOf(placeOfTypes(target), placeOfTypes(path))
  })
}

const partsByPath = new Map()

/** A part declares, imports or re-exports one name. A part without a name always stays. */
function partsOf(path) {
  if (!partsByPath.has(path)) {
    const text = readFileSync(join(root, 'packages', path), 'utf8')
    partsByPath.set(
      path,
      path.startsWith(ZOD) ? [{ text }] : text.split(BETWEEN_STATEMENTS).flatMap(each => parse(each, path)),
    )
  }
  return partsByPath.get(path)
}

function parse(text, path) {
  const code = text.replace(COMMENT, '')
  if (STAR.test(code)) {
    const [, keyword, name = ALL, specifier] = STAR.exec(code)
    return [{ text, name, isExported: keyword === 'export', target: targetOf(specifier, path) }]
  }
  if (LIST.test(code)) {
    const [, keyword, list, specifier] = LIST.exec(code)
    return [...list.matchAll(/(?:type )?([\w$]+)(?: as ([\w$]+))?/g)].map(
      ([item, original, name = original]) => ({
        text: code.replace(list, () => ` ${item} `),
        name,
        isExported: keyword === 'export',
        ...(specifier === undefined ? { code: original } : { original, target: targetOf(specifier, path) }),
      }),
    )
  }
  const [, keyword, name] = DECLARATION.exec(code) ?? []
  return [{ text, code, name, isExported: keyword !== undefined }]
}

/** Returns `undefined` for the modules of Node.js and for peers. */
function targetOf(specifier, from) {
  if (specifier.startsWith('.')) return posix.join(from, '..', specifier.replace(/\.[jt]s$/, '.d.ts'))
  if (/^zod(\/|$)/.test(specifier)) return posix.join(ZOD, specifier.slice('zod'.length), 'index.d.ts')
  return workspaceFile(specifier, 'types')
}
