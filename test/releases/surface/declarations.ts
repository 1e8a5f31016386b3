import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseAst } from 'vitest/node'

/** A node of a syntax tree. Its other fields depend on `type`. */
export interface Node {
  readonly type: string
  readonly start: number
  readonly end: number
  // oxlint-disable-next-line typescript/no-explicit-any -- the parser's own types distinguish about 200 kinds of nodes
  readonly [field: string]: any
}

/** All statements of a file that declare one name: overloads, or a type and a value. */
export interface Declaration {
  readonly name: string
  readonly file: DeclarationFile
  readonly nodes: Node[]
}

/** What a name stands for. `foreign` is the text that refers to it in another project's package. */
export type Meaning =
  | { readonly declaration: Declaration; readonly isTypeOnly: boolean }
  | { readonly namespace: DeclarationFile }
  | { readonly foreign: string }

/** The compiled declarations of a built checkout. */
export class Declarations {
  /** The file of each specifier that a program can import. */
  readonly entries = new Map<string, string>()
  /** The folder with the declarations of each private package. Other packages import those file by file. */
  readonly #private = new Map<string, string>()
  readonly #files = new Map<string, DeclarationFile>()

  constructor(checkout: string) {
    for (const name of readdirSync(join(checkout, 'packages'))) {
      const folder = join(checkout, 'packages', name)
      if (!existsSync(join(folder, 'package.json'))) continue
      const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
      if (manifest.private === true) {
        this.#private.set(manifest.name, join(folder, 'dist'))
        continue
      }
      for (const [path, target] of Object.entries<{ types?: string }>(manifest.exports ?? {})) {
        if (target.types === undefined) continue
        const file = join(folder, target.types)
        // A pattern stands for each declaration file in a folder.
        const stems = file.includes('*')
          ? readdirSync(dirname(file)).flatMap(each => /^(.+)\.d\.ts$/.exec(each)?.[1] ?? [])
          : ['']
        for (const stem of stems)
          this.entries.set((manifest.name + path.slice(1)).replace('*', stem), file.replace('*', stem))
      }
    }
  }

  /** Returns `undefined` for another project's package. */
  open(specifier: string, importer = ''): DeclarationFile | undefined {
    const path = specifier.startsWith('.')
      ? join(dirname(importer), specifier.replace(/\.[jt]s$/, '.d.ts'))
      : (this.entries.get(specifier) ?? this.#privateFile(specifier))
    if (path === undefined) return undefined
    if (!this.#files.has(path)) this.#files.set(path, new DeclarationFile(this, path))
    return this.#files.get(path)
  }

  #privateFile(specifier: string): string | undefined {
    const [, name = '', stem] = /^(@[^/]+\/[^/]+)\/(.+)/.exec(specifier) ?? []
    const folder = this.#private.get(name)
    return folder && join(folder, `${stem}.d.ts`)
  }
}

/** One `.d.ts` file. */
export class DeclarationFile {
  readonly text: string
  readonly #all: Declarations
  readonly #path: string
  readonly #statements: readonly Node[]
  readonly #declared = new Map<string, Declaration>()
  #exports: Map<string, Meaning> | undefined

  constructor(all: Declarations, path: string) {
    this.#all = all
    this.#path = path
    this.text = readFileSync(path, 'utf8')
    this.#statements = parse(this.text)
    for (const node of this.#statements.map(statement => statement.declaration ?? statement)) {
      const name = declaredName(node)
      if (name === undefined) continue
      if (!this.#declared.has(name)) this.#declared.set(name, { name, file: this, nodes: [] })
      this.#declared.get(name)!.nodes.push(node)
    }
  }

  get exports(): ReadonlyMap<string, Meaning> {
    return (this.#exports ??= this.#findExports())
  }

  /** Returns `undefined` for a global name or a type parameter. */
  lookUp(name: string): Meaning | undefined {
    const declaration = this.#declared.get(name)
    if (declaration !== undefined) return { declaration, isTypeOnly: false }
    for (const { type, specifiers, source } of this.#statements) {
      const found = type === 'ImportDeclaration' && specifiers.find(({ local }: Node) => local.name === name)
      if (found) return this.imported(source.value, found.imported?.name)
    }
    return undefined
  }

  /** Without a name, returns the whole module. */
  imported(specifier: string, name?: string): Meaning {
    const file = this.#all.open(specifier, this.#path)
    if (file === undefined)
      return { foreign: `import('${specifier}')${name === undefined ? '' : `.${name}`}` }
    return name === undefined ? { namespace: file } : file.exports.get(name)!
  }

  #findExports(): Map<string, Meaning> {
    const starred = new Map<string, Meaning>()
    const named = new Map<string, Meaning>()
    for (const statement of this.#statements) {
      const { type, source, declaration, exported, specifiers, exportKind } = statement
      if (type === 'ExportAllDeclaration' && exported) named.set(exported.name, this.imported(source.value))
      else if (type === 'ExportAllDeclaration') {
        for (const [name, meaning] of this.#all.open(source.value, this.#path)!.exports)
          starred.set(name, meaning)
      } else if (type === 'ExportNamedDeclaration' && declaration) {
        named.set(declaredName(declaration)!, this.lookUp(declaredName(declaration)!)!)
      } else if (type === 'ExportNamedDeclaration') {
        for (const each of specifiers) {
          const meaning = source
            ? this.imported(source.value, each.local.name)
            : this.lookUp(each.local.name)!
          const isTypeOnly = exportKind === 'type' || each.exportKind === 'type'
          named.set(each.exported.name, isTypeOnly ? { ...meaning, isTypeOnly } : meaning)
        }
      }
    }
    return new Map([...starred, ...named])
  }
}

export function parse(text: string): readonly Node[] {
  return parseAst(text, { lang: 'ts' }).body as Node[]
}

export function declaredName(node: Node): string | undefined {
  return (node.declarations?.[0] ?? node).id?.name
}

export function declaresValue({ type }: Node): boolean {
  return type !== 'TSInterfaceDeclaration' && type !== 'TSTypeAliasDeclaration'
}

/** Returns the children of a node with the names of their fields, in the order of the text. */
export function childrenOf(node: Node): readonly (readonly [field: string, child: Node])[] {
  return Object.entries(node)
    .flatMap(([field, value]) => [value].flat().map(child => [field, child] as const))
    .filter(([, child]) => typeof child?.type === 'string')
    .sort(([, a], [, b]) => a.start - b.start)
}
