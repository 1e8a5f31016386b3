// Runs the checks and tests in stages, and stops after the first stage that fails. The last line is `N passed, N failed`.
//
//   npm test                     lint, and the tier `quick`
//   npm test -- --ci             adds the tier `ci`, and the `full` tests of the latest changes
//   npm test -- --full           adds both tiers whole; resumes an earlier run
//   npm test -- --changed REV    only the tests of the areas that have changed since REV, in all tiers
//   npm test -- --durations      runs nothing, and copies the durations from the last `--full` into the table
//   npm test -- FILE [OPTIONS]   only Vitest, with the tests of all tiers

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { changedSince, isCommit, latestChanges, upstreamBase } from './test/changes.mjs'
import { checkFormat, lint } from './test/checks.mjs'
import { writeDurations } from './test/durations.mjs'
import { codeOf, passesOf } from './test/passes.mjs'
import { runVitest } from './test/run-vitest.mjs'
import { describeSelection, filesOfChange, select } from './test/selection.mjs'
import { readSources } from './test/sources.mjs'
import { mayHaveTier, seedOf } from './test/tiers.mjs'

const sources = readSources()
const seed = (process.env.CONCLAVE_SEED ??= String(seedOf(sources)))
const notes = []
const stages = stagesOf(process.argv.slice(2))
const plan = `Stages: ${stages.map(({ name }) => name).join(', ')}. CONCLAVE_SEED=${seed}`
// The first test that packs the tarball leaves it here for the others.
const tarballs = (process.env.CONCLAVE_TEST_TARBALLS = mkdtempSync(join(tmpdir(), 'conclave-tarballs-')))

console.log(plan)
if (process.platform !== 'linux') console.log('The tiers leave out the tests in test/, which need Linux.')
let passed = 0
let failures = []
for (const { name, run } of stages) {
  const startMs = performance.now()
  const result = run()
  console.log(`Stage "${name}" took ${Math.round((performance.now() - startMs) / 1_000)} s.`)
  passed += result.passed
  failures = result.failures
  if (failures.length > 0) break
}
rmSync(tarballs, { recursive: true })
// Some CI services keep only the end of the output.
console.log(['', ...notes, plan, ...failures.map(failure => `FAILED ${failure}`)].join('\n'))
console.log(`${passed} passed, ${failures.length} failed`)
process.exitCode = failures.length === 0 ? 0 : 1

function stagesOf(args) {
  const tier = name => ({
    name: `${name} tests`,
    run: passes => runVitest([], { tier: name, paths: filesOf(name), passes }),
  })
  const quick = paths => [
    { name: 'lint', run: lint },
    { name: 'format', run: () => checkFormat(paths) },
    tier('quick'),
  ]
  const line = args.join(' ')
  // Prettier needs a minute for all files.
  if (line === '') return quick(changedSince(upstreamBase()))
  if (line === '--ci')
    return [...quick(['.']), tier('ci'), part('full', select(filesOf('full'), latestChanges(), seed))]
  if (line === '--full') return resumable([...quick(['.']), tier('ci'), tier('full')])
  if (line === '--durations') return [{ name: 'durations', run: copyDurations }]
  if (!args.some(word => /^--(ci$|full$|durations$|changed)/.test(word)))
    return [{ name: 'tests', run: () => runVitest(args) }]
  const revision = /^--changed[ =]([^-\s]\S*)$/.exec(line)?.[1]
  if (revision === undefined)
    return refuse(
      'usage: npm test -- [--ci | --full | --changed REV | --durations | FILE... [OPTIONS OF VITEST]]',
    )
  if (!isCommit(revision)) return refuse(`--changed needs a commit, but git does not know "${revision}".`)
  return [part(undefined, filesOfChange(filesOf(), changedSince(revision)))]
}

function filesOf(tier) {
  // Only Linux runs the tests in `test`.
  const files = sources.filter(
    ({ path }) => path.endsWith('.test.ts') && (process.platform === 'linux' || !path.startsWith('test/')),
  )
  return files.filter(file => tier === undefined || mayHaveTier(file, tier)).map(({ path }) => path)
}

function part(tier, paths) {
  const run = () => {
    notes.push(...describeSelection(filesOf(tier), paths))
    return runVitest([], { tier, paths })
  }
  return { name: `${paths.length} ${tier ?? 'test'} files`, run }
}

function recordOf(stage) {
  const names = Object.keys(process.env).filter(name => /^CONCLAVE_(?!TEST_)/.test(name))
  return passesOf(stage, { code: codeOf(), settings: names.sort().map(name => [name, process.env[name]]) })
}

function resumable(all) {
  return all.map(({ name, run }) => {
    const passes = recordOf(name)
    return { name, run: () => run(passes) }
  })
}

function copyDurations() {
  const passes = recordOf('full tests').read()
  writeDurations(passes)
  return {
    passed: 0,
    failures: passes.length > 0 ? [] : ['durations: run `npm run test:full` on this code first'],
  }
}

function refuse(message) {
  console.error(message)
  return process.exit(2)
}
