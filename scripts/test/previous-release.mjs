// Runs the previous release's own end-to-end tests against this build. A change of behaviour then fails a test, even if
// its commit has rewritten today's test to match. docs/contributing/releases.md explains the stage.

import { execFileSync } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { EXPECTED_DIFFERENCES, REWORDED_TEXTS } from '../../test/releases/expected-differences.mjs'
import { PREVIOUS_RELEASE, PREVIOUS_VERSION } from '../releases.mjs'
import { root } from '../workspaces.mjs'
import { publicTests } from './public-tests.mjs'
import { reword } from './reword.mjs'
import { runVitest } from './run-vitest.mjs'

/** The release's tests get today's version of these paths. The command host runs commands through an internal module. */
const TODAYS_PATHS = ['packages', 'node_modules', '.cache', 'scripts', 'test/support/command-host.js']

/** `args` are filters and options for Vitest. */
export function runPreviousTests(args, passes) {
  if (process.platform !== 'linux') return { passed: 0, failures: [] }
  mkdirSync(join(root, '.cache'), { recursive: true })
  const folder = mkdtempSync(join(root, '.cache', 'previous-tests-'))
  try {
    checkOut(folder)
    const record = readFileSync(join(root, 'test/releases', PREVIOUS_RELEASE, 'exports.d.ts'), 'utf8')
    const sources = sourcesIn(folder)
    const files = publicTests(sources, record)
    const helpers = [...sources.keys()].filter(path => path.startsWith('test/') && !path.endsWith('.test.ts'))
    const { changed, unmatched } = reword(sources, [...files, ...helpers], REWORDED_TEXTS)
    for (const [path, text] of changed) writeFileSync(join(folder, path), text)
    console.log(`${files.length} test files of ${PREVIOUS_VERSION} use only public names and commands.`)
    for (const name of TODAYS_PATHS) symlinkSync(join(root, name), join(folder, name))
    const env = { CONCLAVE_PREVIOUS_TESTS: folder }
    const settings = { env, folder, paths: files, passes, expected: EXPECTED_DIFFERENCES }
    const { passed, failures } = runVitest(args, settings)
    const unknown = EXPECTED_DIFFERENCES.filter(({ file }) => !files.includes(file))
    return {
      passed,
      failures: [
        ...failures,
        ...unknown.map(({ file }) => `${file}: has an expected difference, but is not selected`),
        ...unmatched.map(text => `"${text}" is listed as reworded, but no selected test contains it`),
      ],
    }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function checkOut(folder) {
  const archive = join(folder, 'sources.tar')
  const paths = ['.', ...TODAYS_PATHS.map(path => `:!${path}`)]
  execFileSync('git', ['archive', '--output', archive, PREVIOUS_RELEASE, ...paths], { cwd: root })
  execFileSync('tar', ['-xf', archive], { cwd: folder })
}

function sourcesIn(folder) {
  const paths = readdirSync(folder, { recursive: true }).filter(path => /\.[cm]?[jt]sx?$/.test(path))
  return new Map(paths.map(path => [path, readFileSync(join(folder, path), 'utf8')]))
}
