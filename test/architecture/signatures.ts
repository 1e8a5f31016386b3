// Finds the types that the signatures of a compiled declaration name.

import { parseAst } from 'vitest/node'
import { commentAt, declarationsIn, exportsOf, importedFrom, type DeclaredSymbol } from './declarations.ts'
import { readText } from './repository.ts'

/** A type of ours in a signature. */
export interface Use {
  readonly symbol: DeclaredSymbol
  /**
   * `base`: the declaration extends or renames the type. `result`: users get such a value from a function, a method or a
   * getter, or in their callback. `parameter`: users pass such a value.
   */
  readonly role: 'base' | 'result' | 'parameter' | 'field'
}

// oxlint-disable-next-line typescript/no-explicit-any -- The walk reads the fields of every kind of node.
type SyntaxNode = Readonly<Record<string, any>>

const CALLABLE = /^(TSDeclareFunction|TSMethodSignature|TSEmptyBodyFunctionExpression)$/
const MEMBER = /^(MethodDefinition|PropertyDefinition|TSMethodSignature|TSPropertySignature)$/

/** Identifies a declaration, whichever file exports it. */
export const keyOf = ({ source, name }: DeclaredSymbol): string => `${source}#${name}`

function usesOf(owner: DeclaredSymbol): readonly Use[] {
  const uses: Use[] = []
  const visit = (node: SyntaxNode, role: Use['role']): void => {
    if (isHidden(node, owner) || isExcerpt(node)) return
    const base = node['superClass'] ?? node['expression']
    const reference = node['typeName'] ?? node['qualifier'] ?? base
    for (const symbol of reference ? resolve(owner.file, reference, node['source']?.value) : [])
      uses.push({ symbol, role: reference === base || symbol.name === owner.name ? 'base' : role })
    for (const [key, value] of Object.entries(node))
      for (const child of [value].flat())
        if (typeof child?.type === 'string') visit(child, roleBelow(node['type'], key, role))
  }
  visit(owner.node, 'field')
  return uses
}

function roleBelow(type: string, key: string, role: Use['role']): Use['role'] {
  if (CALLABLE.test(type)) return key === 'returnType' ? 'result' : 'parameter'
  const isCallback = type === 'TSFunctionType' && role === 'parameter'
  return isCallback && key === 'params' ? 'result' : role
}

/** Users call no private or internal member. They construct neither errors nor a class whose constructor names a factory. */
function isHidden(node: SyntaxNode, owner: DeclaredSymbol): boolean {
  if (!MEMBER.test(node['type'])) return false
  const { comment } = commentAt(scopeOf(owner.file).text, node['start'])
  if (node['kind'] === 'constructor' && (owner.name.endsWith('Error') || /\bUse `/.test(comment))) return true
  return (node['accessibility'] ?? 'public') !== 'public' || comment.includes('@internal')
}

/** `Type['member']` and `Pick<Type, 'member'>` show users only some members of a type, which may be internal. */
function isExcerpt(node: SyntaxNode): boolean {
  return (
    node['indexType']?.type === 'TSLiteralType' || (node['typeName'] ?? node['expression'])?.name === 'Pick'
  )
}

/** `reference` is `Name` or `namespace.Name`. `specifier` is that of `import('...').Name`. */
function resolve(file: string, reference: SyntaxNode, specifier?: string): readonly DeclaredSymbol[] {
  const named = (symbols: readonly DeclaredSymbol[], name: string) =>
    symbols.filter(each => each.name === name)
  if (specifier !== undefined) return named(importedFrom(file, specifier), reference['name'])
  const { imports, declarations } = scopeOf(file)
  const local = (reference['left'] ?? reference['object'] ?? reference).name
  const imported = imports.get(local)
  if (imported === undefined) return named(declarations, local)
  const member = (reference['right'] ?? reference['property'])?.name
  return named(importedFrom(file, imported.specifier), imported.name ?? member)
}

interface Scope {
  readonly text: string
  readonly declarations: readonly DeclaredSymbol[]
  /** The import of a namespace has no `name`. */
  readonly imports: ReadonlyMap<string, { readonly specifier: string; readonly name: string | undefined }>
}

const scopes = new Map<string, Scope>()

function scopeOf(file: string): Scope {
  if (!scopes.has(file)) {
    const text = readText(file)
    const imports = parseAst(text, { lang: 'ts' }).body.flatMap(statement =>
      statement.type === 'ImportDeclaration'
        ? statement.specifiers.map((each: SyntaxNode) => {
            const imported = { specifier: statement.source.value, name: each['imported']?.name }
            return [each['local'].name, imported] as const
          })
        : [],
    )
    scopes.set(file, { text, declarations: declarationsIn(file), imports: new Map(imports) })
  }
  return scopes.get(file)!
}

/** Returns the uses that `follows` accepts, and that `roots` lead to directly or through other such uses. */
export function reachedFrom(
  roots: readonly DeclaredSymbol[],
  follows: (use: Use) => boolean,
): readonly Use[] {
  const uses: Use[] = []
  // The loop also visits the symbols that it adds.
  const symbols = new Set(roots)
  for (const symbol of symbols)
    for (const use of usesOf(symbol).filter(follows)) {
      symbols.add(use.symbol)
      uses.push(use)
    }
  return uses
}

/** A generic alias only computes another type, and a type without `export` is a detail of its module. Users name neither. */
export function isHelper(symbol: DeclaredSymbol): boolean {
  const isGenericAlias = symbol.kind === 'type' && Boolean((symbol.node as SyntaxNode)['typeParameters'])
  return isGenericAlias || !exportsOf(symbol.file).some(({ name }) => name === symbol.name)
}
