// @module-tag quick

import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { expect, test } from 'vitest'
import { CONTAINED } from '../../scripts/workspaces.mjs'
import { importsOf, packageNameOf, packages, readText, root } from './repository.ts'

const LIBRARIES = [
  'core',
  'protocol',
  'client',
  'server',
  'recipes',
  'discovery',
  'registry',
  'supervisor',
  'cluster',
  'gateway',
  'launcher',
  'hub',
  'testing',
]

/** The packages that each package may import. */
const ARROWS: Readonly<Record<string, readonly string[]>> = {
  core: [],
  protocol: ['core'],
  client: ['core', 'protocol'],
  server: ['core', 'protocol'],
  recipes: ['core', 'protocol', 'client'],
  discovery: ['core', 'protocol', 'client', 'recipes'],
  registry: ['core', 'protocol', 'client', 'recipes', 'discovery'],
  supervisor: ['core', 'discovery'],
  cluster: ['core', 'protocol', 'client', 'recipes', 'discovery', 'supervisor'],
  gateway: ['core', 'client', 'recipes', 'discovery', 'cluster'],
  launcher: ['core', 'protocol', 'client', 'server'],
  hub: ['core', 'protocol', 'client', 'server', 'recipes', 'cluster', 'gateway', 'launcher'],
  testing: ['core', 'protocol', 'client', 'server'],
  host: LIBRARIES,
  cli: [...LIBRARIES, 'host'],
  conclave: [...LIBRARIES, 'host', 'cli'],
}

/** These packages have no dependencies on other people's code. */
const WITHOUT_DEPENDENCIES = ['core', 'protocol', 'client', 'server', 'recipes', 'discovery', 'cluster']

/** Each of these entry points keeps code out of the starts that do not need it. */
const FURTHER_ENTRIES = [
  '@conclave/client/opentelemetry',
  '@conclave/hub/peers',
  '@conclave/launcher/apache',
  '@conclave/launcher/certificates',
]

test('packages - the list of this test is complete', () => {
  expect(packages.map(({ folder }) => folder).sort()).toEqual(Object.keys(ARROWS).sort())
})

test.each(packages)(
  'packages - $folder depends only on what its arrows allow',
  ({ folder, dependencies }) => {
    const own = dependencies
      .filter(name => name.startsWith('@conclave/'))
      .map(name => name.replace('@conclave/', ''))
    expect(ARROWS[folder]).toEqual(expect.arrayContaining(own))
    if (WITHOUT_DEPENDENCIES.includes(folder)) expect(own).toHaveLength(dependencies.length)
  },
)

test.each(packages)('packages - $folder imports exactly what its package.json names', pkg => {
  const names = pkg.sources.flatMap(importsOf).map(packageNameOf)
  const imported = new Set(names.filter(name => name !== undefined))
  expect([...imported].sort()).toEqual([...pkg.dependencies, ...pkg.optionalPeers].sort())
})

test('packages - the installed package depends only on tsx, and contains its other dependencies', () => {
  const dependenciesIn = (path: string): [string, string][] =>
    Object.entries(JSON.parse(readText(path)).dependencies ?? {})
  expect(dependenciesIn('package.json')).toEqual(
    dependenciesIn('packages/host/package.json').filter(([name]) => name === 'tsx'),
  )
})

test.each(packages)('packages - $folder can be imported without its optional peers', pkg => {
  const importing = pkg.sources.filter(source =>
    importsOf(source).some(specifier => pkg.optionalPeers.includes(specifier)),
  )
  // Follows the imports backwards. The loop also visits the paths that it adds.
  const needing = new Set(importing.map(({ path }) => path))
  for (const path of needing)
    for (const source of pkg.sources)
      if (importsOf(source).some(specifier => posix.join(source.path, '..', specifier) === path))
        needing.add(source.path)
  // The entry point of a peer has the name of its scope.
  const entries = [...needing]
    .filter(path => !path.includes('/src/adapters/'))
    .map(path => posix.basename(path))
  expect(new Set(entries)).toEqual(
    new Set(pkg.optionalPeers.map(name => name.replace(/^@|\/.*/g, '') + '.ts')),
  )
})

test.each(packages)('packages - $folder has references to what it depends on, and no others', pkg => {
  const own = pkg.dependencies.filter(name => name.startsWith('@conclave/'))
  expect([...pkg.references].sort()).toEqual(own.map(name => name.replace('@conclave/', '')).sort())
})

test.each(packages)('packages - $folder imports public packages by name, never a file of theirs', pkg => {
  const names = packages.filter(({ folder }) => !CONTAINED.includes(folder)).map(({ name }) => name)
  const deep = pkg.sources.flatMap(source =>
    importsOf(source).filter(specifier => {
      const name = packageNameOf(specifier)
      return name !== undefined && names.includes(name) && specifier !== name
    }),
  )
  expect(deep.filter(specifier => !FURTHER_ENTRIES.includes(specifier))).toEqual([])
})

test.each(packages)(
  'packages - $folder has a README that opens with one sentence and shows an example',
  pkg => {
    const path = `packages/${pkg.folder}/README.md`
    expect(existsSync(join(root, path)), `${path} exists`).toBe(true)
    const text = readText(path)
    const [title, opening] = text.split(/\n\s*\n/)
    // Only an entry point has a title that users can import.
    const isEntry =
      pkg.name === 'conclave' || existsSync(join(root, `packages/conclave/src/entries/${pkg.folder}.ts`))
    expect(title).toBe(`# ${isEntry ? pkg.name.replace('@', '') : `The ${pkg.folder} package`}`)
    expect(opening).toMatch(/[.]$/)
    expect(opening).not.toMatch(/[.!?]\s+[A-Z]/)
    expect(text).toMatch(/^```(ts|sh)$/m)
  },
)

test('machines - are pure: without platform modules and asynchronous code', () => {
  const machines = packages
    .flatMap(({ sources }) => sources)
    .filter(({ path }) => path.endsWith('-machine.ts'))
  expect(machines.length).toBeGreaterThan(0)
  const impure = machines.filter(
    source =>
      importsOf(source).some(specifier => specifier.startsWith('node:')) ||
      /\b(async|await|Promise)\b/.test(withoutComments(source.text)),
  )
  expect(impure.map(({ path }) => path)).toEqual([])
})

test('machines - are all in the table of the architecture', () => {
  const page = readText('docs/architecture.md')
  const missing = packages.flatMap(({ folder, sources }) =>
    sources
      .map(({ path }) => posix.basename(path, '.ts'))
      .filter(
        name => name.endsWith('-machine') && !new RegExp(`\`${name}\`.*\\(\`${folder}\`\\)`).test(page),
      ),
  )
  expect(missing).toEqual([])
})

function withoutComments(text: string): string {
  return text.replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, '')
}

// Bundles look for a workspace's libraries at the root. If a tool takes that place, pin the library in the root's `devDependencies`.
test('packages - the lockfile installs each library of a workspace at the root', () => {
  const installed = Object.keys(JSON.parse(readText('package-lock.json')).packages)
  expect(installed.filter(path => /^packages\/.*\/node_modules\//.test(path))).toEqual([])
})

test("packages - npm's files contain no registry", () => {
  expect(readText('package-lock.json')).not.toMatch(/"resolved": "https?:/)
  expect(readText('.npmrc')).not.toContain('://')
})
