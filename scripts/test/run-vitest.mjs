import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { missingNeedsOf } from '../needs.mjs'
import { root } from '../workspaces.mjs'
import { isCi } from './passes.mjs'
import { tierOf } from './tiers.mjs'

const SLOWEST_FILES = 10
const isLinuxCi = process.platform === 'linux' && isCi

/**
 * Runs the tests of one tier, or else of all tiers. Returns how many passed, and one line for each failure.
 * `folder` is Vitest's root, and `paths` limits the files.
 * With `passes`, the run skips the files that have passed, and records the others as they pass.
 */
export function runVitest(args, { tier, paths, passes, folder = root } = {}) {
  const earlier = passes?.read() ?? []
  const passedEarlier = earlier.reduce((sum, { tests }) => sum + tests, 0)
  if (earlier.length > 0) console.log(`${earlier.length} files have already passed on this code.`)
  const left = paths?.filter(path => !earlier.some(pass => pass.path === path))
  if (left?.length === 0) return { passed: passedEarlier, failures: [] }
  const plan = join(root, '.cache', `test-plan-${process.pid}.json`)
  writeFileSync(plan, JSON.stringify({ paths: left, passes }))
  const report = join(root, '.cache', `test-report-${tier ?? process.pid}.json`)
  const flags = ['--allowOnly=false', '--reporter=default', '--reporter=json', `--outputFile.json=${report}`]
  const unhandledReport = join(root, '.cache', `unhandled-errors-${process.pid}.json`)
  flags.push(`--root=${folder}`, `--reporter=${join(root, 'scripts/test/unhandled-reporter.mjs')}`)
  if (passes !== undefined) flags.push(`--reporter=${join(root, 'scripts/test/passes-reporter.mjs')}`)
  for (const path of [report, unhandledReport]) rmSync(path, { force: true })
  const { status } = spawnSync(
    process.execPath,
    ['node_modules/vitest/vitest.mjs', 'run', ...flags, ...args],
    {
      cwd: root,
      env: {
        ...process.env,
        CONCLAVE_TEST_TIER: tier,
        CONCLAVE_TEST_PLAN: plan,
        CONCLAVE_UNHANDLED_REPORT: unhandledReport,
      },
      stdio: 'inherit',
    },
  )
  rmSync(plan)
  const files = readReport(report, tier, folder)
  if (tier === undefined) rmSync(report, { force: true })
  printSlowest(files)
  printLeftOut(files)
  const isFiltered = args.some(word => /^(-t|--test-?name|--tags-?filter|--bail)|:\d+$/i.test(word))
  const failures = files.flatMap(file => failuresOf(file, isFiltered))
  failures.push(...takeUnhandledErrors(unhandledReport))
  const hasFailedFile = files.some(file => file.status === 'failed')
  if (status !== 0 && failures.length === 0 && !hasFailedFile)
    failures.push(`vitest: exit code ${status}, see above`)
  const passed = files.flatMap(file => file.tests).filter(test => test.status === 'passed').length
  return { passed: passedEarlier + passed, failures }
}

function takeUnhandledErrors(report) {
  if (!existsSync(report)) return []
  const messages = JSON.parse(readFileSync(report, 'utf8'))
  rmSync(report)
  return messages.map(message => `vitest: unhandled error: ${oneLine(message)}`)
}

function readReport(report, tier, folder) {
  if (!existsSync(report)) return []
  return JSON.parse(readFileSync(report, 'utf8')).testResults.map(file => {
    const path = relative(folder, file.name).replaceAll(sep, '/')
    const tests = file.assertionResults.filter(
      ({ tags }) => tier === undefined || tierOf(path, tags) === tier,
    )
    return { ...file, path, tests, durationMs: file.endTime - file.startTime }
  })
}

/** Returns one line for each failure in a file. */
function failuresOf({ path, tests, status, message }, isFiltered) {
  const failed = tests.filter(test => test.status === 'failed')
  if (status === 'failed' && failed.length === 0) return [`${path}: ${oneLine(message || 'see above')}`]
  // A skipped test proves nothing. Only a filter on the command line or a missing need excuses it.
  const skipped = tests.filter(
    test => !['passed', 'failed'].includes(test.status) && !isFiltered && !isExcused(test),
  )
  return [
    ...failed.map(test => `${path}: "${test.fullName}": ${oneLine(test.failureMessages[0])}`),
    ...skipped.map(test => `${path}: "${test.fullName}" was ${test.status}`),
  ]
}

function isExcused({ tags }) {
  return missingNeedsOf(tags).some(({ isOptionalInCi }) => isOptionalInCi || !isLinuxCi)
}

function oneLine(error = '') {
  return error.replaceAll(/\s+/g, ' ').slice(0, 600)
}

function printSlowest(files) {
  if (files.length <= SLOWEST_FILES) return
  console.log('\nThe slowest files:')
  for (const { path, durationMs } of files
    .toSorted((a, b) => b.durationMs - a.durationMs)
    .slice(0, SLOWEST_FILES))
    console.log(`${(durationMs / 1_000).toFixed(1).padStart(7)} s  ${path}`)
}

function printLeftOut(files) {
  for (const { path, tests } of files) {
    const missing = tests.map(({ tags }) => missingNeedsOf(tags)).filter(needs => needs.length > 0)
    const names = [...new Set(missing.flat().map(({ requires }) => requires))].join(' and ')
    if (missing.length > 0)
      console.log(`Left out: ${missing.length} of ${tests.length} tests in ${path} need ${names}.`)
  }
}
