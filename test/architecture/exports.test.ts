// @module-tag quick

import { describe, expect, test } from 'vitest'
import { exportsOf, publicSymbolsOf, type DeclaredSymbol } from './declarations.ts'
import { ENTRY_POINTS } from './entry-points.ts'
import { listedNamesOf } from './reference-pages.ts'
import { findFiles, packages, readText } from './repository.ts'

/** The names in the records of all releases, such as `conclave_core.assert`. */
const released = new Set(
  findFiles('test/releases', 'exports.d.ts').flatMap(
    record => readText(record).match(/(?<=^\/\*\* [^*]*)\bconclave\w*\.\w+/gm) ?? [],
  ),
)

const isInternal = ({ comment }: DeclaredSymbol) => comment.includes('@internal')
const isAlias = ({ source }: DeclaredSymbol) => source.startsWith('packages/conclave/src/deprecated/')
const namesOf = (symbols: readonly DeclaredSymbol[]) => [...new Set(symbols.map(({ name }) => name))]

describe.each(ENTRY_POINTS)('exports - $specifier', ({ specifier, source, declarations }) => {
  const symbols = exportsOf(declarations)

  test('exports - are listed by name', () => {
    const starred = [...readText(source).matchAll(/^export (?:type )?\* from '(.*)'/gm)].map(
      ([, from]) => from!,
    )
    expect(starred.filter(from => !/\/(entries|deprecated)\//.test(from))).toEqual([])
  })

  test('exports - contain no internal name', () => {
    expect(
      namesOf(symbols.filter(isInternal)),
      `Whatever a release exports stays for ever. Remove these names from ${source}`,
    ).toEqual([])
  })

  test('exports - keep an internal name only if a release had it, and deprecate it', () => {
    const wasReleased = ({ name }: DeclaredSymbol) => released.has(`${specifier.replace('/', '_')}.${name}`)
    const aliases = symbols.filter(isAlias)
    expect(namesOf(aliases.filter(each => !wasReleased(each)))).toEqual([])
    expect(namesOf(aliases.filter(({ comment }) => !comment.startsWith('@deprecated ')))).toEqual([])
  })
})

test('exports - each export of a workspace is either listed or internal', () => {
  const listed = new Set(namesOf(ENTRY_POINTS.flatMap(({ declarations }) => exportsOf(declarations))))
  const symbols = packages.flatMap(({ folder }) => publicSymbolsOf(folder))
  const internal = new Set(namesOf(symbols.filter(isInternal)))
  expect(
    namesOf(symbols).filter(name => !listed.has(name) && !internal.has(name)),
    'If users need these names, list them in packages/conclave/src/entries. Otherwise add @internal to their comments',
  ).toEqual([])
})

test('exports - the main entry point lists at most 150 names', () => {
  expect(listedNamesOf().length, 'List rare names only in their topic').toBeLessThanOrEqual(150)
})

test('exports - a deprecated name has the value of the original', async () => {
  const [main, core, protocol] = await Promise.all([
    import('conclave'),
    import('@conclave/core'),
    import('@conclave/protocol'),
  ])
  expect(main.assert).toBe(core.assert)
  expect(main.YoungMap).toBe(core.YoungMap)
  expect(main.ping).toBe(protocol.ping)
})

test('exports - no class shows users a new internal member', () => {
  const members = packages
    .flatMap(({ folder }) => publicSymbolsOf(folder))
    .filter(symbol => symbol.kind === 'class' && !isInternal(symbol))
    .flatMap(({ members }) => members.filter(({ comment }) => comment.includes('@internal')))
  const records = findFiles('test/releases', 'exports.d.ts').map(readText).join()
  expect(
    members.map(({ name }) => name).filter(name => !new RegExp(`[;{] (\\w+ )*${name}\\??:`).test(records)),
  ).toEqual([])
})
