// Makes the release tarballs: `npm run pack [-- [--no-parts] FOLDER]`. The default folder is `release`.
//
// `conclave-<version>.tgz` contains everything. `conclave-zookeeper-<version>.tgz` has the jars that three hubs
// run, and needs Maven or `MVNW_REPOURL`. The other tarballs are the single workspaces, for programs that import
// `@conclave/*`: see docs/guides/installing.md. `--no-parts` makes only the first tarball.

import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { assemble } from './assemble.mjs'
import { provideJars, stageJars } from './jars.mjs'
import { forwardersOf, MOVED_MODULES, MOVED_PROGRAMS } from './assemble/moved.mjs'
import { replaceSpecifiers, specifierOf, workspaceFile } from './assemble/specifiers.mjs'
import { copyManual } from './manual.mjs'
import { CONTAINED, manifestOf, releasedFiles, root, WORKSPACES } from './workspaces.mjs'

/** These fields of the manifest serve only a clone. */
const DEVELOPMENT_FIELDS = ['private', 'workspaces', 'scripts', 'devDependencies', 'allowScripts']

const { values, positionals } = parseArgs({
  options: { 'no-parts': { type: 'boolean' } },
  allowPositionals: true,
})
const release = resolve(positionals[0] ?? join(root, 'release'))
const staging = mkdtempSync(join(tmpdir(), 'conclave-pack-'))

try {
  pack([await stageWhole()], release)
  if (values['no-parts'] !== true) {
    pack(
      WORKSPACES.filter(name => name !== 'conclave').map(name => copyWorkspace(name, join(staging, name))),
      release,
    )
    pack([stageOnParts()], join(release, 'on-parts'))
    await packJars()
  }
  console.log(join(release, `conclave-${manifestOf('conclave').version}.tgz`))
} catch (error) {
  console.error(error.message)
  process.exitCode = 1
} finally {
  rmSync(staging, { recursive: true, force: true })
}

async function stageWhole() {
  const folder = join(staging, 'whole')
  await assemble(folder)
  for (const file of ['bin', 'deploy', 'LICENSE'])
    cpSync(join(root, file), join(folder, file), { recursive: true })
  copyManual(folder)
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  for (const field of DEVELOPMENT_FIELDS) delete manifest[field]
  writeManifest(folder, manifest)
  return folder
}

/** A machine that cannot get the jars still makes the other tarballs. Standard output names only the first tarball. */
async function packJars() {
  const tarball = join(release, `conclave-zookeeper-${manifestOf('conclave').version}.tgz`)
  const jars = await provideJars().catch(error => console.error(`Left out ${tarball}: ${error.message}`))
  if (jars === undefined) return
  pack([stageJars(jars, join(staging, 'jars'))], release)
  console.error(`Three hubs also need ${tarball}.`)
}

/** The variant of `conclave` that imports the installed workspaces. Its `lib` has the private workspaces beside its own. */
function stageOnParts() {
  const folder = join(staging, 'on-parts')
  const names = ['conclave', ...CONTAINED]
  const isContained = specifier => CONTAINED.includes(/^@conclave\/([^/]+)/.exec(specifier)?.[1])
  for (const name of names) {
    copyWorkspace(name, join(folder, 'lib', name))
    for (const file of releasedFiles(name).filter(each => /\.[jt]s$/.test(each))) {
      const condition = file.startsWith('src/')
        ? '@conclave/source'
        : file.endsWith('.ts')
          ? 'types'
          : 'default'
      const relative = specifier =>
        isContained(specifier)
          ? specifierOf(workspaceFile(specifier, condition), `${name}/${file}`)
          : specifier
      const path = join(folder, 'lib', name, file)
      writeFileSync(path, replaceSpecifiers(readFileSync(path, 'utf8'), relative))
    }
  }
  for (const [path, text] of forwardersOf({ ...MOVED_MODULES, ...MOVED_PROGRAMS }, 'dist', 'lib')) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  for (const file of ['bin', 'LICENSE']) cpSync(join(root, file), join(folder, file), { recursive: true })
  cpSync(join(root, 'packages/conclave/README.md'), join(folder, 'README.md'))
  const manifest = manifestOf('conclave')
  const dependencies = names.flatMap(name => Object.entries(manifestOf(name).dependencies))
  writeManifest(folder, {
    ...manifest,
    exports: JSON.parse(JSON.stringify(manifest.exports).replaceAll(':"./', ':"./lib/conclave/')),
    files: ['bin', 'dist', 'lib'],
    dependencies: Object.fromEntries(dependencies.filter(([name]) => !isContained(name))),
  })
  return folder
}

function writeManifest(folder, manifest) {
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
}

function copyWorkspace(name, folder) {
  for (const file of ['package.json', ...releasedFiles(name)]) {
    cpSync(join(root, 'packages', name, file), join(folder, file))
  }
  cpSync(join(root, 'LICENSE'), join(folder, 'LICENSE'))
  return folder
}

function pack(folders, destination) {
  mkdirSync(destination, { recursive: true })
  const { status } = spawnSync(
    'npm',
    ['pack', '--loglevel=error', '--pack-destination', destination, ...folders],
    {
      stdio: ['ignore', 'ignore', 'inherit'],
      shell: process.platform === 'win32',
    },
  )
  if (status !== 0) throw new Error('npm pack failed: see above.')
}
