// @module-tag quick

// The entry points offer what users need: the names that the docs show, the errors, and the types in their signatures.

import { describe, expect, test } from 'vitest'
import { exportsOf, type DeclaredSymbol } from './declarations.ts'
import { ENTRY_POINTS } from './entry-points.ts'
import { findFiles, readText } from './repository.ts'
import { isHelper, keyOf, reachedFrom, type Use } from './signatures.ts'

const exported = new Map(
  ENTRY_POINTS.map(({ specifier, declarations }) => [specifier, exportsOf(declarations)]),
)
const all = [...exported.values()].flat()
const main = exported.get('conclave')!

const namesOf = (symbols: readonly DeclaredSymbol[]): string[] => [
  ...new Set(symbols.map(({ name }) => name)),
]
const offers = (specifier: string, name: string): boolean =>
  exported.get(specifier)?.some(symbol => symbol.name === name) === true

/** Signatures contain these types, but users need no name for them. */
const UNNAMED = [
  // `StepInfo['kind']`, `StoredSchedule['keys']` and `ZooCfg['options']` name them.
  'EntryKind',
  'StoredKeys',
  'PartialOptions',
  // Only the server passes this optional cache to `JuteReader`.
  'StringCache',
]

/** Returns the types of `uses` that users cannot import from among `symbols`. */
function missingIn(symbols: readonly DeclaredSymbol[], uses: readonly Use[]): string[] {
  const keys = new Set(symbols.map(keyOf))
  const needed = uses.filter(({ role }) => role !== 'base').map(({ symbol }) => symbol)
  // The exported `ZooKeeper` is an alias of the client's class.
  return namesOf(
    needed.filter(each => !keys.has(keyOf(each)) && !isHelper(each) && each.name !== 'ZooKeeper'),
  )
}

describe.each(ENTRY_POINTS)('exports - $specifier', ({ specifier, source }) => {
  test('exports - are listed by name', () => {
    expect(readText(source)).not.toMatch(/^export (type )?\*/m)
  })

  test('exports - contain no internal name', () => {
    const internal = exported.get(specifier)!.filter(({ comment }) => comment.includes('@internal'))
    expect(namesOf(internal), `Remove these names from ${source}`).toEqual([])
  })
})

test('exports - include each type that a public signature needs', () => {
  const uses = reachedFrom(all, ({ symbol }) => !UNNAMED.includes(symbol.name))
  expect(namesOf(uses.map(({ symbol }) => symbol))).toEqual(
    expect.arrayContaining(['Stat', 'AddOptions', 'Lesson']),
  )
  expect(missingIn(all, uses), 'List these names in packages/conclave/src/entries').toEqual([])
})

test('exports - conclave itself has the types that its functions and methods return', () => {
  const uses = reachedFrom(main, ({ role }) => role === 'result' || role === 'base')
  expect(namesOf(uses.map(({ symbol }) => symbol))).toEqual(
    expect.arrayContaining(['Service', 'Shards', 'OwnedShard']),
  )
  expect(missingIn(main, uses), 'List these names in packages/conclave/src/index.ts').toEqual([])
})

test('exports - conclave has each error class, unless docs/errors.md names another entry point', () => {
  const errors = readText('docs/errors.md')
    .split(/^(?=## )/m)
    .flatMap(section => {
      const specifier = /^Import .* from `(conclave\/\w+)`/m.exec(section)?.[1] ?? 'conclave'
      return [...section.matchAll(/^\| `[A-Z_]+` *\| `(\w+)`/gm)].map(([, name]) => ({
        specifier,
        name: name!,
      }))
    })
  expect(errors).toContainEqual({ specifier: 'conclave', name: 'ClosedError' })
  expect(errors.filter(({ specifier, name }) => !offers(specifier, name))).toEqual([])
})

const IMPORT = /\{([^{}]*)\} (?:from |= require\(|= await import\()'(conclave(?:\/[\w.]+)?)'/g

test('exports - include each name that the docs and the examples import', () => {
  const files = [
    ...findFiles('.', '.md'),
    ...['.ts', '.js', '.mjs', '.cjs'].flatMap(ending => findFiles('examples', ending)),
  ]
  const imports = files.flatMap(file =>
    [...readText(file).matchAll(IMPORT)].flatMap(([, list, specifier]) =>
      [...list!.matchAll(/(?:^|,)\s*(?:type )?(\w+)/g)].map(([, name]) => ({
        file,
        specifier: specifier!,
        name: name!,
      })),
    ),
  )
  expect(imports.map(({ name }) => name)).toEqual(expect.arrayContaining(['connectCluster', 'messageOf']))
  expect(imports.filter(({ specifier, name }) => !offers(specifier, name))).toEqual([])
})
