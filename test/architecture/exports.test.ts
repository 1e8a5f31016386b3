// @module-tag quick

import { describe, expect, test } from 'vitest'
import { exportsOf, publicSymbolsOf, type DeclaredSymbol } from './declarations.ts'
import { ENTRY_POINTS } from './entry-points.ts'
import { packages, readText } from './repository.ts'

const isInternal = ({ comment }: DeclaredSymbol) => comment.includes('@internal')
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
