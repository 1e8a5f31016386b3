// Prepares a clone for `npm start`, `npm run conclave` and `npm test`. Installs the dependencies and compiles
// the packages. Takes less than 0.3 s if everything is ready.
// Uses only modules of Node.js, because nothing may be installed yet.

import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { removeStaleOutputs } from './stale-outputs.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const buildStamp = join(root, '.cache', 'build-stamp')

try {
  ensureNode()
  ensureDependencies()
  ensureBuild()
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
  const fingerprint = fingerprintOf([
    'tsconfig.json',
    'tsconfig.base.json',
    'package-lock.json',
    'scripts/bundle.mjs',
    'scripts/stale-outputs.mjs',
    ...projects,
  ])
  const isBuilt = projects.every(path => existsSync(join(root, path, 'dist', '.tsbuildinfo')))
  if (isBuilt && existsSync(buildStamp) && readFileSync(buildStamp, 'utf8') === fingerprint) return
  // An interrupted build must not count as finished.
  rmSync(buildStamp, { force: true })
  const { status, output } = run(process.execPath, [
    join(root, 'node_modules', 'typescript', 'bin', 'tsc'),
    '-b',
  ])
  if (status !== 0) throw new Error(`${output}\nThe build failed: see above.`)
  for (const path of projects) if (path.startsWith('packages/')) removeStaleOutputs(join(root, path))
  const bundling = run(process.execPath, [join(root, 'scripts', 'bundle.mjs')])
  if (bundling.status !== 0) throw new Error(`${bundling.output}\nThe build failed: see above.`)
  mkdirSync(join(root, '.cache'), { recursive: true })
  writeFileSync(buildStamp, fingerprint)
}

/** Returns a hash of the names, sizes and times of all source files in these paths. */
function fingerprintOf(paths) {
  const hash = createHash('sha256')
  const add = path => {
    const stat = statSync(join(root, path))
    if (stat.isDirectory()) {
      for (const name of readdirSync(join(root, path)).sort()) {
        if (name !== 'dist' && name !== 'node_modules' && name !== 'test') add(join(path, name))
      }
    } else if (/\.(m?tsx?|mjs|json|css|html)$/.test(path)) {
      hash.update(`${path} ${stat.size} ${stat.mtimeMs}\n`)
    }
  }
  for (const path of paths) add(path)
  return hash.digest('hex')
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
