// Prepares a clone for `npm start`, `npm run conclave` and `npm test`. Installs the dependencies and compiles
// the packages. With --test, also unpacks Debian's ZooKeeper if necessary. --current adds the pinned release, and --long
// the programs of `programs.mjs` and the earlier releases. Takes less than 0.3 s if everything is ready.
// Uses only modules of Node.js, because nothing may be installed yet.

import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const buildStamp = join(root, '.cache', 'build-stamp')

try {
  ensureNode()
  ensureDependencies()
  ensureBuild()
  if (process.argv.includes('--test')) {
    await ensureZooKeeper()
    await ensurePeers()
  }
  if (process.argv.includes('--current')) await ensureCurrentZooKeeper()
  if (process.argv.includes('--long')) await Promise.all([ensurePrograms(), ensureReleases()])
} catch (error) {
  console.error(error.message)
  process.exitCode = 1
}

/** The minimum version is `engines.node` in package.json. */
function ensureNode() {
  const wanted = readJson('package.json').engines.node.replace('>=', '')
  const [major, minor] = wanted.split('.').map(Number)
  const [haveMajor, haveMinor] = process.versions.node.split('.').map(Number)
  if (haveMajor > major || (haveMajor === major && haveMinor >= minor)) return
  throw new Error(
    `Conclave needs Node.js ${wanted} or newer, and this is ${process.versions.node}: please update it.`,
  )
}

/**
 * Compares the lock file with npm's record of the installed packages. So a manual `npm install` counts, too.
 */
function ensureDependencies() {
  const record = join(root, 'node_modules', '.package-lock.json')
  if (existsSync(record) && isInstalled(readJson('package-lock.json').packages, readJson(record).packages))
    return
  console.error('Installing dependencies (npm ci) ...')
  // Development dependencies contain the compiler, so they are needed even with NODE_ENV=production.
  // The script `prepare` would run this script again.
  const args = ['ci', '--include=dev', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error']
  const npm = process.env.npm_execpath
  const { status, output } =
    npm === undefined
      ? run('npm', args, { shell: process.platform === 'win32' })
      : run(process.execPath, [npm, ...args])
  if (status !== 0) throw new Error(`${output}\nnpm ci failed: see above, then run the command again.`)
}

/** Optional packages for other platforms may be missing, but must not have another version. */
function isInstalled(wanted, installed) {
  return Object.entries(wanted).every(([path, { version, integrity, optional, link, resolved }]) => {
    if (!path.startsWith('node_modules/')) return true
    const found = installed[path]
    if (found === undefined) return optional === true
    return link === true
      ? found.resolved === resolved
      : found.version === version && found.integrity === integrity
  })
}

/** Comparing the times of the sources is faster than asking `tsc -b`. */
function ensureBuild() {
  const projects = readJson('tsconfig.json').references.map(({ path }) => path)
  const fingerprint = fingerprintOf(['tsconfig.json', 'tsconfig.base.json', 'package-lock.json', ...projects])
  const isBuilt = projects.every(path => existsSync(join(root, path, 'dist', '.tsbuildinfo')))
  if (isBuilt && existsSync(buildStamp) && readFileSync(buildStamp, 'utf8') === fingerprint) return
  // An interrupted build must not count as finished.
  rmSync(buildStamp, { force: true })
  const { status, output } = run(process.execPath, [
    join(root, 'node_modules', 'typescript', 'bin', 'tsc'),
    '-b',
  ])
  if (status !== 0) throw new Error(`${output}\nThe build failed: see above.`)
  const bundling = run(process.execPath, [join(root, 'scripts', 'bundle.mjs')])
  if (bundling.status !== 0) throw new Error(`${bundling.output}\nThe build failed: see above.`)
  mkdirSync(join(root, '.cache'), { recursive: true })
  writeFileSync(buildStamp, fingerprint)
}

/** Returns a hash of the names, sizes and times of all TypeScript and JSON files in these paths. */
function fingerprintOf(paths) {
  const hash = createHash('sha256')
  const add = path => {
    const stat = statSync(join(root, path))
    if (stat.isDirectory()) {
      for (const name of readdirSync(join(root, path)).sort()) {
        if (name !== 'dist' && name !== 'node_modules' && name !== 'test') add(join(path, name))
      }
    } else if (/\.(m?tsx?|json|css|html)$/.test(path)) {
      hash.update(`${path} ${stat.size} ${stat.mtimeMs}\n`)
    }
  }
  for (const path of paths) add(path)
  return hash.digest('hex')
}

/** The tests also need Apache ZooKeeper. Without it, `test.mjs` leaves some out and says so. */
async function ensureZooKeeper() {
  const { debianHome, unpackedZooKeeper } = await import('./zookeeper.mjs')
  const { findZooKeeper } = await import('../packages/testing/dist/index.js')
  const found = findZooKeeper({ ...process.env, CONCLAVE_ZOOKEEPER_HOME: debianHome })
  if (found !== undefined || run('apt-get', ['--version']).status !== 0) return
  console.error('Unpacking Apache ZooKeeper and Java for the tests (apt-get download) ...')
  const { status, output } = run(join(root, 'packages', 'launcher', 'scripts', 'unpack-zookeeper.sh'), [
    unpackedZooKeeper,
  ])
  if (status !== 0) return console.error(output)
  await archiveClasses(unpackedZooKeeper)
}

/** Downloads the missing programs in another process, so that the releases can compile meanwhile. */
async function ensurePrograms() {
  const { isProvided, TEST_PROGRAMS } = await import('./programs.mjs')
  const names = TEST_PROGRAMS.filter(name => !isProvided(name))
  if (names.length === 0) return
  const script = join(root, 'scripts', 'programs.mjs')
  await once(spawn(process.execPath, [script, ...names], { stdio: 'inherit' }), 'close')
}

/** If a build fails, only the tests of that release fail. */
async function ensureReleases() {
  const { builtRelease, TESTED_RELEASES } = await import('./releases.mjs')
  await Promise.all(
    TESTED_RELEASES.map(commit => builtRelease(commit).catch(error => console.error(error.message))),
  )
}

/** Needs Maven. Without it, the tests run on Debian's ZooKeeper. */
async function ensureCurrentZooKeeper() {
  const { currentZooKeeper: folder } = await import('./zookeeper.mjs')
  const starter = join(folder, 'bin', 'java')
  if (existsSync(starter)) return
  console.error('Fetching the current Apache ZooKeeper for the tests (mvn) ...')
  const conclave = join(root, 'packages', 'conclave', 'bin', 'conclave.js')
  const { status, output } = run(process.execPath, [
    conclave,
    'ensemble',
    'install',
    '--out',
    dirname(folder),
  ])
  if (status !== 0) return console.error(output)
  const { findZooKeeper } = await import('../packages/testing/dist/index.js')
  // The containers of the tests see /usr, but no other place of Java.
  const java = existsSync('/usr/bin/java')
    ? '/usr/bin/java'
    : findZooKeeper({ ...process.env, CONCLAVE_ZOOKEEPER_HOME: folder }).java
  const script = `#!/bin/sh
archive=\${0%/*}/../classes.jsa
[ ! -f "$archive" ] || set -- -XX:SharedArchiveFile="$archive" "$@"
exec '${realpathSync(java)}' "$@"
`
  mkdirSync(dirname(starter), { recursive: true })
  writeFileSync(starter, script, { mode: 0o755 })
  await archiveClasses(folder)
}

/** With an archive of the loaded classes, each start of the server costs a third less processor time. */
async function archiveClasses(folder) {
  const { ApacheZooKeeper, findZooKeeper } = await import('../packages/testing/dist/index.js')
  process.env.CONCLAVE_ZOOKEEPER_HOME = folder
  const list = join(folder, 'classes.txt')
  const server = await ApacheZooKeeper.start({ javaOptions: [`-XX:DumpLoadedClassList=${list}`] })
  await server.close()
  const { java, classPath } = findZooKeeper()
  const options = ['-XX:+UseSerialGC', `-XX:SharedClassListFile=${list}`, '-cp', classPath]
  run(java, ['-Xshare:dump', `-XX:SharedArchiveFile=${join(folder, 'classes.jsa')}`, ...options])
}

/** Some tests also run programs with Apache Curator and kazoo, open the dashboard in a browser, or type into shells. */
async function ensurePeers() {
  const { unpackedBrowser, unpackedPeers, unpackedShells } = await import('./zookeeper.mjs')
  if (run('apt-get', ['--version']).status !== 0) return
  for (const [folder, script, name] of [
    [unpackedPeers, 'unpack-peers.sh', 'Apache Curator and kazoo'],
    [unpackedBrowser, 'unpack-browser.sh', 'Chromium'],
    [unpackedShells, 'unpack-shells.sh', 'zsh and fish'],
  ]) {
    if (existsSync(folder)) continue
    console.error(`Unpacking ${name} for the tests (apt-get download) ...`)
    const { status, output } = run(join(root, 'scripts', script), [folder])
    if (status !== 0) console.error(output)
  }
}

/** Runs a program to its end. Returns its output for error messages. */
function run(command, args, options = {}) {
  const child = spawnSync(command, args, { cwd: root, encoding: 'utf8', maxBuffer: 64 << 20, ...options })
  const failure = child.error === undefined ? '' : `${child.error.message}\n`
  return { status: child.status, output: `${child.stdout ?? ''}${child.stderr ?? ''}${failure}` }
}

function readJson(path) {
  return JSON.parse(readFileSync(path.startsWith(root) ? path : join(root, path), 'utf8'))
}
