// Joins the built workspaces into the one package that users install. The manifest of that package is the package.json
// at the root, because npm reads it when it installs from a git URL. npm then runs this script as `prepare`.
//
// - `lib/<workspace>` has the code. Imports between workspaces are relative, so each class exists once, and nothing
//   depends on how a package manager arranges `node_modules`.
// - `lib/vendor` has the code of other people's packages, and their licenses.
// - `lib/threads` has copies of threads, for applications that are bundled.
// - `lib/types` has the declarations. They are marked as CommonJS, which both kinds of modules can import.
// - `lib/entries` has what `conclave` and `conclave/<topic>` resolve to.

import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { codeOf, dataFiles, manifests, tracingHints } from './assemble/code.mjs'
import { withSharedHelpers } from './assemble/helpers.mjs'
import { compactPrograms, withTabs } from './assemble/indentation.mjs'
import { workspaceFile } from './assemble/specifiers.mjs'
import { addThreadCopies } from './assemble/threads.mjs'
import { placeOfTypes, typesOf } from './assemble/types.mjs'
import { addVendor } from './assemble/vendor.mjs'
import { adaptManualOfGitInstall } from './manual.mjs'
import { root } from './workspaces.mjs'

/**
 * Jest runs each test in a context of its own, with a `require` that cannot load ES modules. So the entry leaves that context,
 * and uses the `require` of Node.js. The other branch stays a plain call, which bundlers can follow. The sandbox's
 * module remains available for peers whose identity matters.
 */
const commonJsEntry = name => `const node = require('node:vm').runInThisContext('globalThis')
if (node.Object === Object) module.exports = require('./${name}.js')
else {
  node[Symbol.for('conclave.sandboxModule')] = module
  module.exports = node.process.getBuiltinModule('node:module').createRequire(__filename)('./${name}.js')
}
`

/** Replaces the folder `lib` in `folder`. */
export async function assemble(folder) {
  const entries = entryPoints()
  const modules = codeOf(entries.map(({ code }) => code))
  await Promise.all(
    [...modules].map(async ([path, code]) => modules.set(path, await withTabs(withSharedHelpers(code)))),
  )
  await addVendor(modules)
  await addThreadCopies(modules)
  await compactPrograms(modules)
  const daily = 'conclave/dist/program/daily.cjs'
  modules.set(`${daily}.gz`, gzipSync(modules.get(daily), { level: 9 }))
  modules.delete(daily)
  const atRunTime = new Map([...modules, ...manifests()])
  const files = [
    ...atRunTime,
    ['shipped-files.js', tracingHints(['../package.json', ...atRunTime.keys(), ...dataFiles()])],
    ...typesOf(entries.map(({ types }) => types)),
    ['types/package.json', '{ "type": "commonjs" }\n'],
    ...entries.flatMap(filesOfEntry),
  ]
  const lib = join(folder, 'lib')
  rmSync(lib, { recursive: true, force: true })
  for (const [path, text] of files) write(join(lib, path), text)
  for (const path of dataFiles()) cpSync(join(root, 'packages', path), join(lib, path))
}

function entryPoints() {
  const topics = readdirSync(join(root, 'packages/conclave/src/entries')).map(file => basename(file, '.ts'))
  return ['index', ...topics].map(name => {
    const specifier = name === 'index' ? '@conclave/conclave' : `@conclave/conclave/${name}`
    return { name, code: workspaceFile(specifier), types: workspaceFile(specifier, 'types') }
  })
}

/** `require` loads the ES module, so a program that uses both ways gets the same classes. */
function filesOfEntry({ name, code, types }) {
  const declarations = `/// <reference lib="es2022" />
/// <reference lib="esnext.disposable" />
/// <reference types="node" />
export * from '../${placeOfTypes(types).replace(/\.d\.ts$/, '.js')}'
`
  return [
    [`entries/${name}.js`, `import '../shipped-files.js'\nexport * from '../${code}'\n`],
    [`entries/${name}.cjs`, commonJsEntry(name)],
    [`entries/${name}.d.ts`, declarations],
    [`entries/${name}.d.cts`, declarations],
  ]
}

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  await assemble(root)
  adaptManualOfGitInstall()
}
