// Runs the fast tests, and beside them the checks of types, lint and format. With `--long`, runs the slow tests.
// With `--thorough`, runs the tests with that tag, which the other two leave out.
// Other arguments go to vitest, and then nothing else runs: `npm test -- packages/client`. The last line is always
// `N passed, N failed`.

import { spawn, spawnSync } from 'node:child_process'
import { existsSync, lstatSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { findZooKeeper } from '../packages/testing/dist/index.js'
import { isProvided, TEST_PROGRAMS, toolOf } from './programs.mjs'
import { currentZooKeeper, debianHome, unpackedBrowser, unpackedPeers, unpackedShells } from './zookeeper.mjs'

const isLinux = process.platform === 'linux'

/** What some tests need, by the tag of those tests. `npm test` usually unpacks the programs. */
const NEEDS = {
  'apache-zookeeper': {
    isAvailable: findZooKeeper() !== undefined,
    name: 'Apache ZooKeeper',
    advice:
      'install Java 11 or newer, unpack a release of Apache ZooKeeper, and set CONCLAVE_ZOOKEEPER_HOME to its folder',
  },
  'current-zookeeper': {
    isAvailable: existsSync(currentZooKeeper),
    name: 'the pinned release of Apache ZooKeeper',
    advice: 'install Maven, and run `node scripts/ensure.mjs --current`',
  },
  'curator-and-kazoo': {
    isAvailable: findZooKeeper() !== undefined && existsSync(unpackedPeers),
    name: 'Apache Curator and kazoo',
    advice: `run scripts/unpack-peers.sh ${relative(process.cwd(), unpackedPeers)} on Debian or Ubuntu`,
  },
  browser: {
    isAvailable: existsSync(unpackedBrowser),
    name: 'Chromium',
    advice: `run scripts/unpack-browser.sh ${relative(process.cwd(), unpackedBrowser)} on Debian or Ubuntu`,
  },
  shells: {
    isAvailable: existsSync(unpackedShells),
    name: 'zsh and fish',
    advice: `run scripts/unpack-shells.sh ${relative(process.cwd(), unpackedShells)} on Debian or Ubuntu`,
  },
  linux: {
    isAvailable: isLinux,
    name: 'Linux',
    advice: 'run `npm test` on Linux, for example in a container',
  },
  root: {
    isAvailable: isLinux && process.getuid() === 0,
    name: 'root on Linux',
    advice: 'run `npm test` as root, for example in a virtual machine',
    // No set-up can provide root, and many CI services do not grant it.
    isOptionalInCi: true,
  },
  ...Object.fromEntries(
    TEST_PROGRAMS.map(name => [
      name,
      {
        isAvailable: isProvided(name),
        name,
        advice: `run \`node scripts/programs.mjs ${name}\` on a machine with ${toolOf(name)}`,
        // Few machines have micromamba or Go.
        isOptionalInCi: ['micromamba', 'go'].includes(toolOf(name)),
      },
    ]),
  ),
}
const missing = Object.entries(NEEDS).filter(([, { isAvailable }]) => !isAvailable)

/** A test with one of these tags belongs to `test:long` whatever its file, unless it also has the tag `smoke`. */
const HEAVY_TAGS = ['apache-zookeeper', 'curator-and-kazoo', 'browser', 'compiler', 'slow']
/** These tests run a second time on Debian's ZooKeeper, which existing ensembles have. */
const ON_DEBIAN = ['znodes', 'multi', 'watches', 'access-control'].map(
  name => `test/server/conformance/${name}.test.ts`,
)
const SLOWEST_FILES = 10

const root = fileURLToPath(new URL('..', import.meta.url))
const report = fileURLToPath(new URL('../.cache/test-report.json', import.meta.url))
const isLong = process.argv.includes('--long')
const isThorough = process.argv.includes('--thorough')
const args = process.argv.slice(2).filter(argument => !['--long', '--thorough'].includes(argument))
const isCi = !['', 'false', undefined].includes(process.env.CI)

const checking = args.length === 0 && !isThorough ? runChecks() : []
const runs = selectedRuns().map(runTests)
const files = runs.flatMap(run => run.files)
const failures = [...(await checking), ...runs.flatMap(run => run.failures)]
const countOf = wanted => files.flatMap(({ tests }) => tests).filter(({ status }) => status === wanted).length

reportSlowest()
for (const failure of [...failedTests(), ...failures]) console.log(`FAILED ${failure}`)
reportLeftOut()
console.log(`\n${countOf('passed')} passed, ${countOf('failed') + failures.length} failed`)
process.exitCode = countOf('failed') + failures.length === 0 ? 0 : 1

/** Runs all static checks at the same time, and returns the failures. */
async function runChecks() {
  const format = paths => [
    'format',
    'prettier/bin/prettier.cjs',
    '--check',
    '--log-level=warn',
    '--ignore-unknown',
    ...paths,
  ]
  const checks = isLong
    ? [format(['.'])]
    : [
        ['types', 'typescript/bin/tsc', '-b'],
        ['lint', 'oxlint/bin/oxlint', '--type-aware', '--deny-warnings'],
        format(['package.json', ...changedFiles()]),
      ]
  console.log(`${checks.map(([name]) => name).join(', ')} ...`)
  const results = await Promise.all(checks.map(([, binary, ...rest]) => outputOf(binary, rest)))
  return results.flatMap(({ status, output }, i) => {
    if (status === 0) return []
    console.log(output)
    return [`${checks[i][0]}: see above`]
  })
}

/** Prettier needs a minute for all files. So `npm test` gives it only those that differ from the upstream branch, or from the last commit. */
function changedFiles() {
  const git = (...words) => spawnSync('git', words, { cwd: root, encoding: 'utf8' }).stdout ?? ''
  const base = git('merge-base', 'HEAD', '@{upstream}').trim() || 'HEAD'
  const names =
    git('diff', '-z', '--name-only', '--relative', base) +
    git('ls-files', '-z', '--others', '--exclude-standard')
  return names
    .split('\0')
    .filter(name => name !== '' && lstatSync(join(root, name), { throwIfNoEntry: false })?.isFile())
}

/** Runs a program to its end. Its output is for the case that it fails. */
function outputOf(path, options) {
  const child = spawn(process.execPath, [binaryOf(path), ...options], { cwd: root })
  // The checks use the time in which the tests wait.
  setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL)
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', text => (output += text))
  }
  return new Promise((resolve, reject) => {
    child.on('error', reject).on('close', status => resolve({ status, output }))
  })
}

/** Arguments select all tests of their files, also the thorough ones. */
function selectedRuns() {
  const hasTag = ({ tags }) => tags.includes('thorough')
  if (isThorough) {
    // Most of these tests keep the cores busy. Three at a time on two cores starve each other's servers and sessions.
    const env = { VITEST_MAX_WORKERS: '2', ...process.env }
    return [{ words: ['--tagsFilter=thorough', ...args], includes: hasTag, env }]
  }
  if (args.length > 0) return plannedRuns()
  return plannedRuns().map(({ words, includes = () => true, env }) => ({
    words: ['--tagsFilter=!thorough', ...words],
    includes: test => !hasTag(test) && includes(test),
    env,
  }))
}

/** Returns the arguments of each run of vitest. `includes` tells which of the reported tests belong to that run. */
function plannedRuns() {
  const heavy = `(${HEAVY_TAGS.join(' || ')}) && !smoke`
  const isHeavy = ({ tags }) => !tags.includes('smoke') && tags.some(tag => HEAVY_TAGS.includes(tag))
  const fast = ['--project=unit', '--project=system']
  if (isLong) {
    const long = { words: ['--project=long', ...args] }
    if (args.length > 0) return [long]
    // Only system tests start the other programs.
    const paths = testFiles().filter(
      path => isSystemTest(path) || /@module-tag slow|'slow'/.test(sourceOf(path)),
    )
    return [
      { ...long, env: { ...process.env, CONCLAVE_TEST_TARBALL: packOnce() } },
      { words: [...fast, '--no-isolate', `--tagsFilter=${heavy}`, ...paths], includes: isHeavy },
      ...runsOnDebian(),
    ]
  }
  if (args.length === 0) {
    const paths = testFiles().filter(path => mayHaveFastTests(sourceOf(path)))
    // A new worker costs a second for each file. So a file must restore the variables, timers and hooks that it changes.
    // Windows limits a command line to 32,767 characters, and needs no list to leave out the system tests.
    const chosen = isLinux ? [...fast, ...paths] : ['--project=unit']
    const words = ['--no-isolate', `--tagsFilter=!(${heavy})`, ...chosen]
    return [{ words, includes: test => !isHeavy(test) }]
  }
  // A filter finds its files in any project.
  const namesProject = args.some(argument => argument.startsWith('--project'))
  return [{ words: namesProject || !args[0].startsWith('-') ? args : [...fast, ...args] }]
}

/** Many files install the package. After a failure each packs it again, and shows the error. */
function packOnce() {
  const words = ['scripts/pack.mjs', '--no-parts', '.cache/tarball']
  const { status, stdout } = spawnSync(process.execPath, words, { cwd: root, encoding: 'utf8' })
  return status === 0 ? stdout.trim() : undefined
}

function runsOnDebian() {
  const env = { ...process.env, CONCLAVE_ZOOKEEPER_HOME: debianHome }
  if (process.env.CONCLAVE_ZOOKEEPER_HOME === debianHome || findZooKeeper(env) === undefined) return []
  const includes = ({ tags }) => tags.includes('apache-zookeeper')
  return [{ words: ['--project=system', '--tagsFilter=apache-zookeeper', ...ON_DEBIAN], includes, env }]
}

/** These tests start processes with signals, shells and `/proc`, so they need Linux. */
function isSystemTest(path) {
  return path.startsWith('test/')
}

function mayHaveFastTests(source) {
  return !source.includes('@module-tag slow') || source.includes("'smoke'")
}

function sourceOf(path) {
  return readFileSync(join(root, path), 'utf8')
}

/** Returns the files of unit and system tests. A run names its files, because vitest must load a file to learn its tags. */
function testFiles() {
  const folders = ['test', ...readdirSync(join(root, 'packages')).map(name => join('packages', name, 'test'))]
  return folders
    .filter(folder => existsSync(join(root, folder)))
    .flatMap(folder => readdirSync(join(root, folder), { recursive: true }).map(name => join(folder, name)))
    .filter(path => /(?<!\.long)\.test\.ts$/.test(path))
    .map(path => path.replaceAll(sep, '/'))
}

/**
 * Runs vitest. Returns its files, and the failures that no single test reports: files that do not load, errors outside of
 * tests, and skipped tests.
 */
function runTests({ words, includes = () => true, env }) {
  rmSync(report, { force: true })
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`]
  const tags = missing.map(([tag]) => `--tagsFilter=!${tag}`)
  const exitCode = runBinary(
    'vitest/vitest.mjs',
    ['run', '--allowOnly=false', ...reporters, ...tags, ...words],
    env,
  )
  const { testResults = [], numFailedTests = 0 } = readReport()
  const files = testResults.map(({ name, assertionResults, startTime, endTime }) => ({
    path: relative(root, name),
    tests: assertionResults.filter(includes),
    durationMs: endTime - startTime,
  }))
  const broken = testResults
    .filter(file => file.status === 'failed' && file.assertionResults.every(test => test.status !== 'failed'))
    .map(file => `${relative(root, file.name)}: ${file.message}`)
  // A skipped test proves nothing. Only a pattern on the command line or a missing need excuses it.
  const mayLeaveOut = words.some(argument => /^(-t|--testNamePattern)/.test(argument))
  const skipped = mayLeaveOut
    ? []
    : files.flatMap(({ path, tests }) =>
        tests
          .filter(test => test.status !== 'passed' && test.status !== 'failed' && !isExcused(test))
          .map(test => `${path}: "${test.fullName}" was ${test.status}`),
      )
  const unexplained = exitCode !== 0 && numFailedTests + broken.length === 0
  return {
    files,
    failures: [...broken, ...skipped, ...(unexplained ? [`vitest: exit code ${exitCode}, see above`] : [])],
  }
}

/** One line for each, with the start of its error. */
function failedTests() {
  return files.flatMap(({ path, tests }) =>
    tests
      .filter(({ status }) => status === 'failed')
      .map(
        ({ fullName, failureMessages: [error = ''] }) =>
          `${path}: "${fullName}": ${error.replaceAll(/\s+/g, ' ').slice(0, 600)}`,
      ),
  )
}

function reportSlowest() {
  if (files.length <= SLOWEST_FILES) return
  const lines = files
    .toSorted((a, b) => b.durationMs - a.durationMs)
    .slice(0, SLOWEST_FILES)
    .map(({ path, durationMs }) => `${(durationMs / 1_000).toFixed(1).padStart(7)} s  ${path}`)
  console.log(`\nThe slowest files:\n${lines.join('\n')}`)
}

/** Whether a test may be left out, because this machine lacks what the test needs. */
function isExcused({ tags }) {
  return missing.some(
    ([tag, { isOptionalInCi }]) => tags.includes(tag) && (!isCi || !isLinux || isOptionalInCi),
  )
}

function reportLeftOut() {
  if (!isLinux && args.length === 0)
    console.log(
      `\nThe ${testFiles().filter(isSystemTest).length} files of system tests in test/ did not run, because they need Linux.`,
    )
  for (const [tag, { name: need, advice }] of missing) {
    const lines = files.flatMap(({ path, tests }) => {
      const count = tests.filter(({ tags }) => tags.includes(tag)).length
      return count === 0 ? [] : [`  ${path}: ${count} of ${tests.length}`]
    })
    if (lines.length === 0) continue
    console.log(`\nTests that did not run, because they need ${need}:\n${lines.join('\n')}`)
    console.log(`To run them, ${advice}.`)
  }
}

function runBinary(path, options, env) {
  return spawnSync(process.execPath, [binaryOf(path), ...options], { cwd: root, env, stdio: 'inherit' })
    .status
}

function binaryOf(path) {
  return fileURLToPath(new URL(`../node_modules/${path}`, import.meta.url))
}

function readReport() {
  return existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')) : {}
}
