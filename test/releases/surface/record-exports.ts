// Writes the exports of a release into one declaration file, one declaration per line.
//
// A line refers to other exports as a program does: by importing them. When the record is checked, `client.Stat` therefore
// means the `Stat` of the checked version. So each line is compared on its own, and private members are no obstacle.
//
// The comment of a line lists the names of the export. It also says in which direction the values of a type travel:
// programs receive `out` types, and build `in` types.

import {
  childrenOf,
  Declarations,
  declaresValue,
  type Declaration,
  type DeclarationFile,
  type Meaning,
  type Node,
} from './declarations.ts'

type Direction = 'in' | 'out'

/** Programs pass these on, but do not build them. The same holds for the instances of a class. */
const RECEIVED_ONLY = new Set(['Cluster', 'Lease', 'TaskContext'])

interface Export {
  /** For example `client.Stat`. */
  readonly name: string
  readonly isTypeOnly: boolean
}

/**
 * Returns the content of `exports.d.ts` for a built checkout. An export with `@internal` is left out, unless one of the
 * `earlier` records has it. The records up to 0.5.0 have all exports.
 */
export function recordExports(checkout: string, earlier: readonly string[] = []): string {
  const promised = earlier.flatMap(record => record.match(/(?<=^\/\*\* [^*]*)\b\w+\.[\w$]+/gm) ?? [])
  return new Recorder(new Declarations(checkout), new Set(promised)).record()
}

class Recorder {
  readonly #imports: string[] = []
  readonly #namespaces: string[] = []
  readonly #exports = new Map<Declaration, Export[]>()
  /** All declarations that a program can reach. */
  readonly #directions = new Map<Declaration, Set<Direction>>()
  /** The declarations that a `typeof` refers to. */
  readonly #queried = new Set<Declaration>()
  readonly #names = new Map<Declaration, string>()

  constructor(declarations: Declarations, promised: ReadonlySet<string>) {
    // The packages with a scope come first. `conclave` repeats their exports.
    const specifiers = [...declarations.entries.keys()].sort()
    for (const specifier of specifiers) {
      const alias = specifier.replace('@conclave/', '').replaceAll(/\W/g, '_')
      this.#imports.push(`import type * as ${alias} from '${specifier}'`)
      for (const [name, meaning] of declarations.open(specifier)!.exports)
        if (!isInternal(meaning) || promised.has(`${alias}.${name}`)) this.#addExport(alias, name, meaning)
    }
  }

  record(): string {
    for (const [declaration, exports] of this.#exports) {
      const isValue = exports.some(each => !each.isTypeOnly) && declaration.nodes.some(declaresValue)
      if (isValue) this.#reach(declaration, 'out', declaration.nodes.filter(declaresValue))
    }
    for (const declaration of this.#exports.keys()) {
      if (!this.#directions.has(declaration)) this.#reach(declaration, 'out')
    }
    const taken = new Map<string, number>()
    const declarations = [...new Set([...this.#exports.keys(), ...this.#directions.keys()])]
    for (const declaration of declarations) {
      const count = (taken.get(declaration.name) ?? 0) + 1
      taken.set(declaration.name, count)
      this.#names.set(declaration, count === 1 ? declaration.name : `${declaration.name}$${count}`)
    }
    const lines = declarations.flatMap(declaration => this.#linesOf(declaration))
    return `${[...this.#imports, ...lines, ...this.#namespaces].join('\n')}\n`
  }

  #addExport(alias: string, name: string, meaning: Meaning): void {
    if ('declaration' in meaning) {
      const { declaration, isTypeOnly } = meaning
      const others = this.#exports.get(declaration) ?? []
      this.#exports.set(declaration, [...others, { name: `${alias}.${name}`, isTypeOnly }])
    } else if ('namespace' in meaning) {
      const values = [...meaning.namespace.exports]
        .filter(([, each]) => 'declaration' in each && each.declaration.nodes.some(declaresValue))
        .map(([member]) => `${member}: unknown`)
      this.#namespaces.push(
        `/** ${alias}.${name} */ declare const ${alias}_${name}: { ${values.join('; ')} }`,
      )
    }
  }

  /** Without `nodes`, the declaration is used as a type. */
  #reach(declaration: Declaration, direction: Direction, nodes?: readonly Node[]): void {
    const isClass = declaration.nodes.some(({ type }) => type === 'ClassDeclaration')
    const actual = isClass || RECEIVED_ONLY.has(declaration.name) ? 'out' : direction
    if (nodes === undefined) {
      const known = this.#directions.get(declaration) ?? new Set()
      if (known.has(actual)) return
      this.#directions.set(declaration, known.add(actual))
    }
    for (const node of nodes ?? declaration.nodes) this.#walk(declaration.file, node, actual)
  }

  #walk(file: DeclarationFile, node: Node, direction: Direction): void {
    if (!this.#isUsable(file, node)) return
    const meaning = referenceIn(file, node)?.meaning
    if (meaning !== undefined && 'declaration' in meaning) {
      this.#reach(meaning.declaration, direction)
      if (node.type === 'TSTypeQuery') this.#queried.add(meaning.declaration)
    }
    const opposite = direction === 'in' ? 'out' : 'in'
    for (const [field, child] of childrenOf(node)) {
      this.#walk(
        file,
        child,
        field === 'params' && !node.type.startsWith('TSTypeParameter') ? opposite : direction,
      )
    }
  }

  /** Programs cannot use private members, nor a constructor that needs an instance of a class that is not exported. */
  #isUsable(file: DeclarationFile, node: Node): boolean {
    if (node.key?.type === 'PrivateIdentifier' || (node.accessibility ?? 'public') !== 'public') return false
    return node.kind !== 'constructor' || !this.#needsHiddenClass(file, node, new Set())
  }

  #needsHiddenClass(file: DeclarationFile, node: Node, seen: Set<Declaration>): boolean {
    const meaning = referenceIn(file, node)?.meaning
    const target = meaning !== undefined && 'declaration' in meaning ? meaning.declaration : undefined
    if (target !== undefined && !this.#exports.has(target) && !seen.has(target)) {
      seen.add(target)
      const needs = (each: Node): boolean =>
        each.type === 'ClassDeclaration' || this.#needsHiddenClass(target.file, each, seen)
      if (target.nodes.some(needs)) return true
    }
    return childrenOf(node).some(([, child]) => this.#needsHiddenClass(file, child, seen))
  }

  #linesOf(declaration: Declaration): readonly string[] {
    const { file, nodes } = declaration
    const name = this.#names.get(declaration)!
    const exports = this.#exports.get(declaration) ?? []
    const comment = (words: readonly string[]): string =>
      exports.length === 0 ? '' : `/** ${words.join(' ')} */ `
    const directions = [...(this.#directions.get(declaration) ?? ['out'])].sort()
    const asType = comment([...exports.map(each => each.name), ...directions])
    const values = exports.filter(each => !each.isTypeOnly).map(each => each.name)
    const asValue = values.length === 0 ? '' : comment(values)
    const print = (node: Node | null | undefined): string => (node ? this.#print(file, node) : '')
    return nodes.flatMap(node => {
      const generic = name + print(node.typeParameters)
      switch (node.type) {
        case 'TSInterfaceDeclaration':
          return `${asType}interface ${generic} ${extending(node.extends.map(print))}${print(node.body)}`
        case 'TSTypeAliasDeclaration':
          return `${asType}type ${generic} = ${print(node.typeAnnotation)}`
        case 'TSDeclareFunction':
          return `${asValue}declare function ${name}${this.#signature(file, node)}`
        case 'VariableDeclaration': {
          const { id, init } = node.declarations[0]
          return `${asValue}declare const ${name}${init ? `: ${print(init)}` : print(id.typeAnnotation)}`
        }
        default: {
          const base = node.superClass
            ? [this.#nameOf(file.lookUp(node.superClass.name), node.superClass.name)]
            : []
          const members = node.body.body.filter((each: Node) => !each.static && each.kind !== 'constructor')
          const body = this.#members(file, members).join('; ')
          const bases = base.map(each => each + print(node.superTypeArguments))
          const instance = `${asType}interface ${generic} ${extending(bases)}{ ${body} }`
          if (values.length === 0 && !this.#queried.has(declaration)) return instance
          return [
            instance,
            `${asValue}declare const ${name}: { ${this.#statics(file, node, values[0] ?? name)} }`,
          ]
        }
      }
    })
  }

  #statics(file: DeclarationFile, node: Node, exported: string): string {
    const parameters: string[] = node.typeParameters?.params.map(({ name }: Node) => name.name) ?? []
    const instance = (names: readonly string[]): string =>
      exported + (names.length > 0 ? `<${names.join(', ')}>` : '')
    const generic = node.typeParameters ? this.#print(file, node.typeParameters) : ''
    const constructors = node.body.body
      .filter((each: Node) => each.kind === 'constructor' && !node.abstract && this.#isUsable(file, each))
      .map(({ value }: Node) => `new ${generic}${this.#signature(file, value)}: ${instance(parameters)}`)
    const statics = node.body.body.filter((each: Node) => each.static)
    const prototype = `prototype: ${instance(parameters.map(() => 'any'))}`
    return [...constructors, ...this.#members(file, statics), prototype].join('; ')
  }

  /** Writes methods as properties. The compiler would accept a method whose parameters have become narrower. */
  #members(file: DeclarationFile, members: readonly Node[]): readonly string[] {
    const others: string[] = []
    const accessors = new Map<string, string>()
    const methods = new Map<string, string[]>()
    for (const member of members.filter(each => this.#isUsable(file, each))) {
      if (member.key === undefined) {
        others.push(this.#print(file, member).replace(/;$/, ''))
        continue
      }
      const plain = file.text.slice(member.key.start, member.key.end)
      const key = (member.computed ? `[${plain}]` : plain) + (member.optional ? '?' : '')
      const signature = member.value?.params ? member.value : member
      if (member.kind === 'method')
        methods.set(key, [...(methods.get(key) ?? []), this.#signature(file, signature)])
      else if (member.kind === 'set')
        accessors.set(key, key + this.#print(file, signature.params[0].typeAnnotation))
      else if (member.kind === 'get')
        accessors.set(key, accessors.get(key) ?? `readonly ${key}${this.#print(file, signature.returnType)}`)
      else {
        others.push(
          (member.readonly ? 'readonly ' : '') +
            key +
            (member.value
              ? `: ${this.#print(file, member.value)}`
              : this.#print(file, member.typeAnnotation)),
        )
      }
    }
    // The type of a property cannot refer to `this`.
    const asProperty = ([key, signatures]: [string, string[]]): string =>
      `readonly ${key}: { ${signatures.join('; ').replaceAll(/\bthis\b(?!:)/g, 'unknown')} }`
    return [...others, ...accessors.values(), ...[...methods].map(asProperty)]
  }

  #signature(file: DeclarationFile, { typeParameters, params, returnType }: Node): string {
    const print = (node: Node | null | undefined): string => (node ? this.#print(file, node) : '')
    return `${print(typeParameters)}(${params.map(print).join(', ')})${print(returnType)}`
  }

  #print(file: DeclarationFile, node: Node): string {
    if (node.type === 'TSTypeLiteral' || node.type === 'TSInterfaceBody') {
      return `{ ${this.#members(file, node.members ?? node.body).join('; ')} }`
    }
    const between = (start: number, end: number): string =>
      file.text
        .slice(start, end)
        .replaceAll(/\/\*.*?\*\//gs, '')
        .replaceAll(/\s+/g, ' ')
    const reference = referenceIn(file, node)
    let text = ''
    let position = node.start
    if (reference?.meaning !== undefined) {
      const isQuery = node.type === 'TSTypeQuery'
      text = (isQuery ? 'typeof ' : '') + this.#nameOf(reference.meaning, '')
      position = reference.end
    }
    for (const [, child] of childrenOf(node)) {
      if (child.start < position) continue
      text += between(position, child.start) + this.#print(file, child)
      position = child.end
    }
    return text + between(position, node.end)
  }

  #nameOf(meaning: Meaning | undefined, global: string): string {
    if (meaning === undefined || 'namespace' in meaning) return global
    if ('foreign' in meaning) return meaning.foreign
    return this.#exports.get(meaning.declaration)?.[0]!.name ?? this.#names.get(meaning.declaration)!
  }
}

function isInternal(meaning: Meaning): boolean {
  if (!('declaration' in meaning)) return false
  const { file, nodes } = meaning.declaration
  return nodes.every(({ start }) => {
    const comment = file.text.slice(file.text.lastIndexOf('/**', start), start)
    return /@internal\b[^/]*\*\/\s*(export\s+)?$/.test(comment)
  })
}

function extending(bases: readonly string[]): string {
  return bases.length === 0 ? '' : `extends ${bases.join(', ')} `
}

/** Returns what a node refers to, and where the name ends in the text. */
function referenceIn(
  file: DeclarationFile,
  node: Node,
): { meaning: Meaning | undefined; end: number } | undefined {
  if (node.type === 'TSImportType' && node.qualifier) {
    const [first] = partsOf(node.qualifier)
    return { meaning: file.imported(node.source.value, first!.name), end: first!.end }
  }
  const name =
    node.typeName ??
    node.exprName ??
    node.superClass ??
    (node.type === 'TSInterfaceHeritage' && node.expression)
  if (!name || name.type === 'TSImportType') return undefined
  const [first, second] = partsOf(name)
  const meaning = file.lookUp(first!.name)
  if (meaning === undefined || !('namespace' in meaning)) return { meaning, end: first!.end }
  return { meaning: meaning.namespace.exports.get(second!.name), end: second!.end }
}

/** Splits a name with dots. */
function partsOf(name: Node): readonly Node[] {
  if (name.type === 'Identifier') return [name]
  return [...partsOf(name.left ?? name.object), name.right ?? name.property]
}
