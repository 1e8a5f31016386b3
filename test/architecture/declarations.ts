import { readdirSync } from 'node:fs'
import { join, posix } from 'node:path'
import { parseAst } from 'vitest/node'
import { CONTAINED } from '../../scripts/workspaces.mjs'
import { ENTRY_POINTS } from './entry-points.ts'
import { readText, root } from './repository.ts'

/** A symbol or a public member, and whether it has a doc comment. */
export interface Declared {
  readonly name: string
  readonly isDocumented: boolean
  /** Its doc comment on one line, without the stars. */
  readonly comment: string
}

/** A symbol with its members, if it is a class or an interface. */
export interface DeclaredSymbol extends Declared {
  readonly kind: 'class' | 'interface' | 'type' | 'function' | 'constant'
  /** The path of its source from the root of the repository. */
  readonly source: string
  readonly members: readonly Declared[]
  /**
   * The classes and interfaces that it extends or implements. Members documented there need no comment here.
   */
  readonly bases: readonly string[]
  /** The compiled file with its declaration, and that declaration. */
  readonly file: string
  readonly node: object
}

type Statement = ReturnType<typeof parseAst>['body'][number]
type Declaration = Extract<Statement, { type: 'ExportNamedDeclaration' }>['declaration'] & {}
type Class = Extract<Declaration, { readonly body: { readonly type: 'ClassBody' } }>
type Member =
  | Class['body']['body'][number]
  | Extract<Declaration, { type: 'TSInterfaceDeclaration' }>['body']['body'][number]

/** Returns what a package declares and exports. `conclave` and its private packages export through the entry points. */
export function publicSymbolsOf(folder: string): readonly DeclaredSymbol[] {
  const files = ['conclave', ...CONTAINED].includes(folder)
    ? ENTRY_POINTS.map(({ declarations }) => declarations)
    : [`packages/${folder}/dist/index.d.ts`]
  return files.flatMap(exportsOf).filter(({ source }) => source.startsWith(`packages/${folder}/`))
}

/**
 * Returns the exports of a file with compiled declarations. A name that is declared twice, such as a record and its codec,
 * occurs twice in the result.
 */
export function exportsOf(file: string): readonly DeclaredSymbol[] {
  const text = readText(file)
  const { body } = parseAst(text, { lang: 'ts' })
  const named = body.flatMap((statement): readonly DeclaredSymbol[] => {
    if (statement.type === 'ExportAllDeclaration' && statement.exported !== null) {
      const namespace = {
        name: nameOf(statement.exported),
        kind: 'constant' as const,
        members: [],
        bases: [],
      }
      return [
        { ...namespace, ...commentAt(text, statement.start), source: sourceOf(file), file, node: statement },
      ]
    }
    if (statement.type !== 'ExportNamedDeclaration') return []
    if (statement.declaration !== null) return declared(file, statement.start, statement.declaration)
    const from = statement.source === null ? declarationsIn(file) : importedFrom(file, statement.source.value)
    return statement.specifiers.flatMap(({ local, exported }) =>
      from
        .filter(({ name }) => name === nameOf(local))
        .map(symbol => ({ ...symbol, name: nameOf(exported) })),
    )
  })
  const starred = body.flatMap(statement =>
    statement.type === 'ExportAllDeclaration' && statement.exported === null
      ? importedFrom(file, statement.source.value)
      : [],
  )
  return [...named, ...starred.filter(({ name }) => !named.some(symbol => symbol.name === name))]
}

const exportsByFile = new Map<string, readonly DeclaredSymbol[]>()

/** Returns nothing for the modules of Node.js and of other people. */
export function importedFrom(file: string, specifier: string): readonly DeclaredSymbol[] {
  if (!/^(\.|@conclave\/)/.test(specifier)) return []
  const [, folder, entry = 'index'] = /^@conclave\/(\w+)(?:\/([\w/-]+))?$/.exec(specifier) ?? []
  const target =
    folder === undefined
      ? posix.join(posix.dirname(file), specifier.replace(/\.[jt]s$/, '.d.ts'))
      : `packages/${folder}/dist/${entry}.d.ts`
  if (!exportsByFile.has(target)) exportsByFile.set(target, exportsOf(target))
  return exportsByFile.get(target)!
}

function sourceOf(file: string): string {
  return file.replace('/dist/', '/src/').replace(/\.d\.ts$/, '.ts')
}

/**
 * Returns all declarations of a package, exported or not, including the hidden base classes of public ones.
 */
export function allSymbolsOf(folder: string): readonly DeclaredSymbol[] {
  const dist = join('packages', folder, 'dist')
  const files = readdirSync(join(root, dist), { recursive: true, encoding: 'utf8' })
  return files.filter(file => file.endsWith('.d.ts')).flatMap(file => declarationsIn(join(dist, file)))
}

export function declarationsIn(file: string): readonly DeclaredSymbol[] {
  return parseAst(readText(file), { lang: 'ts' }).body.flatMap(statement => {
    if (statement.type === 'ExportNamedDeclaration') {
      return statement.declaration === null ? [] : declared(file, statement.start, statement.declaration)
    }
    const isDeclaration = 'id' in statement || statement.type === 'VariableDeclaration'
    return isDeclaration ? declared(file, statement.start, statement as Declaration) : []
  })
}

function declared(file: string, start: number, declaration: Declaration): readonly DeclaredSymbol[] {
  const text = readText(file)
  const symbol = {
    ...commentAt(text, start),
    source: sourceOf(file),
    members: [],
    bases: [],
    file,
    node: declaration,
  }
  switch (declaration.type) {
    case 'VariableDeclaration':
      return declaration.declarations.map(({ id }) => ({ ...symbol, name: nameOf(id), kind: 'constant' }))
    case 'ClassDeclaration': {
      const name = nameOf(declaration.id)
      const bases = [
        declaration.superClass,
        ...(declaration.implements ?? []).map(({ expression }) => expression),
      ]
      const members = membersOf(text, declaration.body.body)
      return [
        { ...symbol, name, members, kind: 'class', bases: bases.filter(base => base !== null).map(nameOf) },
      ]
    }
    case 'TSInterfaceDeclaration': {
      const name = nameOf(declaration.id)
      const bases = declaration.extends.map(({ expression }) => nameOf(expression))
      return [{ ...symbol, name, bases, kind: 'interface', members: membersOf(text, declaration.body.body) }]
    }
    case 'FunctionDeclaration':
    case 'TSDeclareFunction':
      return [{ ...symbol, name: nameOf(declaration.id), kind: 'function' }]
    case 'TSTypeAliasDeclaration':
      return [{ ...symbol, name: nameOf(declaration.id), kind: 'type' }]
    default:
      throw new TypeError(`a ${declaration.type} is exported, which this test does not know`)
  }
}

/** Omits constructors, computed names and private members. */
function membersOf(text: string, members: readonly Member[]): readonly Declared[] {
  return members.flatMap(member => {
    if (!('key' in member) || member.computed || member.key.type !== 'Identifier') return []
    if (member.key.name === 'constructor') return []
    if ('accessibility' in member && (member.accessibility ?? 'public') !== 'public') return []
    return [{ name: member.key.name, ...commentAt(text, member.start) }]
  })
}

function nameOf(node: object | null): string {
  if (node !== null && 'name' in node && typeof node.name === 'string') return node.name
  return ''
}

export function commentAt(text: string, start: number): { isDocumented: boolean; comment: string } {
  const before = text.slice(0, start).trimEnd()
  if (!before.endsWith('*/')) return { isDocumented: false, comment: '' }
  const lines = before.slice(before.lastIndexOf('/**') + 3, -2)
  return { isDocumented: true, comment: lines.replaceAll(/(?:\s*\n\s*\*?)+\s*/g, ' ').trim() }
}
