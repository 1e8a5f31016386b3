import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { CONTAINED, WORKSPACES } from '../../scripts/workspaces.mjs'

export const root = fileURLToPath(new URL('../..', import.meta.url))

/** A package, as its own files describe it. */
export interface Package {
  /** For example `client`. */
  readonly folder: string
  /** For example `@conclave/client`. */
  readonly name: string
  readonly dependencies: readonly string[]
  /** Dependencies of a single entry point. Only users of that entry point install them. */
  readonly optionalPeers: readonly string[]
  /** The folders of other packages that its tsconfig.json refers to. */
  readonly references: readonly string[]
  readonly sources: readonly Source[]
}

/** One TypeScript source. */
export interface Source {
  /** The path from the root of the repository, with `/`. */
  readonly path: string
  readonly text: string
}

export const packages: readonly Package[] = readdirSync(join(root, 'packages'))
  .filter(folder => existsSync(join(root, 'packages', folder, 'package.json')))
  // The dashboard is a page, which nobody imports.
  .filter(folder => [...WORKSPACES, ...CONTAINED].includes(folder))
  .map(readPackage)

/** Returns all files in a folder whose names have this ending, except installed and compiled ones. */
export function findFiles(folder: string, ending: string): readonly string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap(entry => {
    const path = join(folder, entry.name)
    if (entry.isDirectory())
      return /^(node_modules|dist|lib|\.\w+)$/.test(entry.name) ? [] : findFiles(path, ending)
    return entry.name.endsWith(ending) ? [path.replaceAll('\\', '/')] : []
  })
}

/** Returns all imports of a source: static, dynamic, re-exported, and those located with `resolve`. */
export function importsOf({ text }: Source): readonly string[] {
  const code = text.replaceAll(/^\s*(\/\/|\*|\/\*).*$/gm, '')
  const found = code.matchAll(/(?:(?<!')\bfrom|^import|\bimport\(|\)\.resolve\()\s*'([^']+)'/gm)
  return [...found].map(([, specifier]) => specifier!)
}

/**
 * Returns `@conclave/core` for `@conclave/core/x`. Returns `undefined` for relative paths and modules of
 * Node.js.
 */
export function packageNameOf(specifier: string): string | undefined {
  if (/^(\.|node:)/.test(specifier)) return undefined
  return specifier
    .split('/')
    .slice(0, specifier.startsWith('@') ? 2 : 1)
    .join('/')
}

export function readText(path: string): string {
  return readFileSync(join(root, path), 'utf8')
}

function readPackage(folder: string): Package {
  const manifest = readJson(`packages/${folder}/package.json`) as {
    name: string
    dependencies?: Record<string, string>
    optionalDependencies?: Record<string, string>
    peerDependencies?: Record<string, string>
    peerDependenciesMeta?: Record<string, { optional?: boolean }>
  }
  const tsconfig = readJson(`packages/${folder}/tsconfig.json`) as { references?: { path: string }[] }
  const { dependencies, optionalDependencies, peerDependencies = {}, peerDependenciesMeta = {} } = manifest
  const peers = Object.keys(peerDependencies)
  const isOptional = (name: string): boolean => peerDependenciesMeta[name]?.optional === true
  return {
    folder,
    name: manifest.name,
    dependencies: [
      ...Object.keys({ ...dependencies, ...optionalDependencies }),
      ...peers.filter(name => !isOptional(name)),
    ],
    optionalPeers: peers.filter(isOptional),
    references: (tsconfig.references ?? []).map(({ path }) => relative('..', path)),
    sources: findFiles(`packages/${folder}/src`, '.ts').map(path => ({ path, text: readText(path) })),
  }
}

function readJson(path: string): unknown {
  return JSON.parse(readText(path))
}
