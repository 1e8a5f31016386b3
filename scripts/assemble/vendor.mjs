// Bundles what Conclave uses of other people's packages. That is a twentieth of their size.

import { readdirSync, readFileSync } from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { basename, join } from 'node:path'
import { build } from 'esbuild'
import { root } from '../workspaces.mjs'
import { replaceSpecifiers, specifierOf } from './specifiers.mjs'

/** The dashboard contains this package. */
const IN_THE_PAGE = 'node_modules/preact'

/** A package that the code loads synchronously, and on demand. */
const REQUIRED = /(?<=\bcreateRequire\d*\(import\.meta\.url\))\(['"](@[^'"]+)['"]\)/g
/** These packages share one file of CommonJS, which has no chunks. */
const REQUIRED_FILE = 'vendor/required.cjs'

const S3_SDK = '@aws-sdk/client-s3'

/** Notices for code that a package contains without its license file. */
const FURTHER_NOTICES = {
  undici: 'Conclave uses only its build of llhttp, under the same license: Copyright Fedor Indutny, 2018.',
}

const SHARED = {
  absWorkingDir: root,
  write: false,
  metafile: true,
  bundle: true,
  platform: 'node',
  target: 'node20.19',
  mainFields: ['module', 'main'],
  // Functions keep their names, and lines stay short, so that stacks are readable.
  minify: true,
  keepNames: true,
  lineLimit: 200,
  logLevel: 'warning',
}

const manifestIn = folder => JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))

/** Adds the folder `vendor` to `files`, and makes their code import from there. The root's dependencies stay imports. */
export async function addVendor(files) {
  const { dependencies, peerDependencies } = manifestIn('.')
  const installed = Object.keys({ ...dependencies, ...peerDependencies })
  const isBundled = specifier =>
    !specifier.startsWith('.') &&
    !isBuiltin(specifier) &&
    !installed.some(name => `${specifier}/`.startsWith(`${name}/`))
  const [used, required] = [new Map(), new Set()]
  for (const [path, code] of files) {
    const redirect = specifier => {
      if (!isBundled(specifier)) return specifier
      used.set(specifier, new Set([...(used.get(specifier) ?? []), ...importedNames(code, specifier)]))
      return specifierOf(`vendor/${stemOf(specifier)}.js`, path)
    }
    const redirectRequire = (_, specifier) => {
      required.add(specifier)
      return `('${specifierOf(REQUIRED_FILE, path)}')['${specifier}']`
    }
    files.set(path, replaceSpecifiers(code, redirect).replace(REQUIRED, redirectRequire))
  }
  const results = await Promise.all([
    build({
      ...SHARED,
      entryPoints: [...used.keys()].map(specifier => ({ in: specifier, out: stemOf(specifier) })),
      outdir: 'vendor',
      splitting: true,
      format: 'esm',
      plugins: [onlyUsed(used), importedBuiltins, llhttpAsBytes],
    }),
    build({
      ...SHARED,
      stdin: {
        contents: [...required].map(name => `export * as '${name}' from '${name}'`).join('\n'),
        resolveDir: root,
      },
      outfile: REQUIRED_FILE,
      format: 'cjs',
    }),
  ])
  for (const { path, text } of results.flatMap(({ outputFiles }) => outputFiles))
    files.set(`vendor/${basename(path)}`, text + importsOfLateChunks(basename(path), results[0].metafile))
  const folders = results
    .flatMap(({ metafile }) => Object.keys(metafile.inputs))
    .flatMap(path => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [])
  files.set('vendor/LICENSES.txt', licensesOf([...new Set([...folders, IN_THE_PAGE])].sort()))
}

/** Amazon's SDK imports each source of credentials at its first use. By then, a deployment may have removed the files. */
function importsOfLateChunks(name, { outputs }) {
  if (name !== `${stemOf(S3_SDK)}.js`) return ''
  const [reached, late] = [new Set([`vendor/${name}`]), new Set()]
  // The loop also visits the paths that it adds.
  for (const from of reached)
    for (const { path, kind } of outputs[from].imports.filter(({ external }) => !external)) {
      reached.add(path)
      if (kind === 'dynamic-import') late.add(path)
    }
  return [...late].map(path => `import './${basename(path)}'\n`).join('')
}

function stemOf(specifier) {
  return specifier.replace('@', '').replaceAll('/', '-')
}

/** Returns `*` for an import that does not list its names. */
function importedNames(code, specifier) {
  const imports = new RegExp(
    `(?:\\{([\\w\\s,:$]*)\\} (?:from |= await import\\()|from |import\\()['"]${specifier}['"]`,
    'g',
  )
  return [...code.matchAll(imports)].flatMap(([, list]) => list?.match(/(?<=(^|,)\s*)[\w$]+/g) ?? '*')
}

/** Makes each entry point export only the names in `used`. */
function onlyUsed(used) {
  const setup = ({ onResolve, onLoad }) => {
    onResolve({ filter: /^[^.]/ }, ({ path, kind }) =>
      kind === 'entry-point' ? { path, namespace: 'used' } : undefined,
    )
    onLoad({ filter: /./, namespace: 'used' }, ({ path }) => ({
      contents: [...used.get(path)]
        .map(name => `export ${name === '*' ? name : `{ ${name} }`} from '${path}'`)
        .join('\n'),
      resolveDir: root,
    }))
    // The translations are half of zod. It imports its English messages directly.
    onLoad({ filter: /zod.v4.locales.index\.js$/ }, () => ({ contents: 'export {}' }))
  }
  return { name: 'only-used', setup }
}

/** An ES module has no `require`. `createRequire` would need `import.meta`, which an application's CommonJS bundle lacks. */
const importedBuiltins = {
  name: 'imported-builtins',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[a-z]/ }, ({ path, kind }) => {
      if (!isBuiltin(path)) return undefined
      const name = path.replace(/^(node:)?/, 'node:')
      return kind === 'require-call' ? { path: name, namespace: 'builtin' } : { path: name, external: true }
    })
    onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `import builtin from '${path}'\nmodule.exports = builtin`,
    }))
  },
}

/** undici's module exports a buffer. esbuild would import that buffer with one getter for each byte. */
const llhttpAsBytes = {
  name: 'llhttp-as-bytes',
  setup: ({ onLoad }) =>
    onLoad({ filter: /llhttp-wasm\.js$/, namespace: 'file' }, ({ path }) => ({
      contents: createRequire(import.meta.url)(path),
      loader: 'binary',
    })),
}

/** Packages with the same text share it. */
function licensesOf(folders) {
  const packagesByText = new Map()
  for (const folder of folders) {
    const { name, version, license } = manifestIn(folder)
    const paths = readdirSync(join(root, folder))
      .filter(file => /^(licen[cs]e|notice|copying|copyright)/i.test(file))
      .map(file => join(root, folder, file))
    // Some packages of Amazon only name their license, which is also Conclave's.
    if (paths.length === 0 && license !== 'Apache-2.0')
      throw new Error(`${name} has no license file to ship.`)
    const text =
      paths
        .map(path => readFileSync(path, 'utf8').trim())
        .concat(FURTHER_NOTICES[name] ?? [])
        .join('\n\n') || "The file LICENSE of Conclave has this license's text."
    packagesByText.set(text, [...(packagesByText.get(text) ?? []), `${name} ${version} (${license})`])
  }
  const sections = [...packagesByText].map(([text, names]) => `${names.join('\n')}\n\n${text}\n`)
  return ['Conclave contains parts of these packages.\n', ...sections].join(`\n${'='.repeat(80)}\n`)
}
