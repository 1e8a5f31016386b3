// Runs test/install/windows/scenes.ts from the tarball, with Node.js for Windows under Wine: `npm run test:windows`. It needs root on Linux.

import { execFileSync, spawnSync } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './workspaces.mjs'

const TOOLS = {
  wine: "Debian's wine and wine64",
  'x86_64-w64-mingw32-ld': "Debian's binutils-mingw-w64-x86-64",
  micromamba: 'micromamba',
}

const prefix = join(root, '.cache', 'wine')
const drive = join(prefix, 'drive_c')
const project = join(drive, 'Ada Lovelace', 'Shop')
const onWindows = path => `Z:${path.replaceAll('/', '\\')}`
const env = {
  PATH: process.env.PATH,
  HOME: prefix,
  NO_COLOR: '1',
  WINEPREFIX: prefix,
  WINEDEBUG: '-all',
  WINEDLLOVERRIDES: 'mscoree,mshtml=',
  WINEPATH: 'C:\\node',
}

for (const [tool, source] of Object.entries(TOOLS))
  if (spawnSync(tool, ['--version']).error !== undefined) {
    console.error(`This test needs ${tool}: install ${source}.`)
    process.exit(2)
  }
if (!existsSync(join(drive, 'node', 'node.exe'))) createPrefix()
install()
process.exitCode = runScenes()

function run(command, args, options = {}) {
  return execFileSync(command, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'], ...options })
}

/** Wine gets only loopback. `wineserver -k` ends the processes of this prefix alone. */
function inWine(script, args, options) {
  const whole = `ip link set lo up; ${script}; code=$?; wineserver -k; exit $code`
  return spawnSync('unshare', ['--net', 'sh', '-c', whole, 'sh', ...args], { env, ...options }).status ?? 1
}

function createPrefix() {
  console.error('Setting up Wine ...')
  mkdirSync(prefix, { recursive: true })
  if (inWine('wine wineboot -i && wine winecfg -v win10', []) !== 0)
    throw new Error('Wine does not start. It needs root here.')
  // esbuild needs this library, which Wine 8 lacks.
  writeFileSync(join(prefix, 'random.def'), 'EXPORTS\nProcessPrng = advapi32.SystemFunction036\n')
  const library = join(drive, 'windows/system32/bcryptprimitives.dll')
  run('x86_64-w64-mingw32-ld', ['--shared', '--entry=0', '-o', library, join(prefix, 'random.def')])
  const source = ['--override-channels', '-c', 'conda-forge', '--platform', 'win-64']
  run('micromamba', ['create', '--yes', '--prefix', join(drive, 'node'), ...source, 'nodejs=22'])
}

/** Installs from Linux, because npm needs junctions, which Wine lacks. */
function install() {
  for (const folder of [project, join(drive, 'data')]) rmSync(folder, { recursive: true, force: true })
  mkdirSync(project, { recursive: true })
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  const tarball = run(process.execPath, [join(root, 'scripts/pack.mjs'), '--no-jars', prefix]).trim()
  const flags = ['--os=win32', '--cpu=x64', '--ignore-scripts', '--no-bin-links', '--no-audit', '--no-fund']
  run('npm', ['install', ...flags, tarball], { cwd: project })
}

function runScenes() {
  // Node.js under Wine cannot write to a pipe of Linux.
  const log = join(prefix, 'scenes.log')
  const output = openSync(log, 'w')
  const scenes = onWindows(join(root, 'test/install/windows/scenes.ts'))
  const preload = onWindows(join(root, 'test/install/windows/wine.cjs'))
  const code = inWine(
    'wine node --import tsx --test-reporter=spec "$@"',
    [...process.argv.slice(2), scenes],
    {
      cwd: project,
      env: { ...env, NODE_OPTIONS: `--require ${JSON.stringify(preload)}`, CONCLAVE_TEST_DATA: 'C:\\data' },
      stdio: ['ignore', output, output],
    },
  )
  closeSync(output)
  process.stdout.write(readFileSync(log))
  return code
}
