// Makes the release tarballs: `npm run pack [-- [--no-jars] FOLDER]`. The default folder is `release`.
//
// `conclave-<version>.tgz` contains everything. `conclave-zookeeper-<version>.tgz` has the jars that three hubs
// run, and needs Maven or `MVNW_REPOURL`. `--no-jars` makes only the first tarball.

import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { assemble } from './assemble.mjs'
import { provideJars, stageJars } from './jars.mjs'
import { copyManual } from './manual.mjs'
import { manifestOf, root } from './workspaces.mjs'

/** These fields of the manifest serve only a clone. */
const DEVELOPMENT_FIELDS = ['private', 'workspaces', 'scripts', 'devDependencies', 'allowScripts']

const { values, positionals } = parseArgs({
  options: { 'no-jars': { type: 'boolean' } },
  allowPositionals: true,
})
const release = resolve(positionals[0] ?? join(root, 'release'))
const staging = mkdtempSync(join(tmpdir(), 'conclave-pack-'))

try {
  pack(await stageWhole())
  if (values['no-jars'] !== true) await packJars()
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
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  return folder
}

/** A machine that cannot get the jars still makes Conclave's tarball. Standard output names only that tarball. */
async function packJars() {
  const tarball = join(release, `conclave-zookeeper-${manifestOf('conclave').version}.tgz`)
  const jars = await provideJars().catch(error => console.error(`Left out ${tarball}: ${error.message}`))
  if (jars === undefined) return
  pack(stageJars(jars, join(staging, 'jars')))
  console.error(`Three hubs also need ${tarball}.`)
}

function pack(folder) {
  mkdirSync(release, { recursive: true })
  const { status } = spawnSync('npm', ['pack', '--loglevel=error', '--pack-destination', release, folder], {
    stdio: ['ignore', 'ignore', 'inherit'],
    shell: process.platform === 'win32',
  })
  if (status !== 0) throw new Error('npm pack failed: see above.')
}
