// Runs the checks and tests in stages, and stops after the first stage that fails. The last line is `N passed, N failed`.
//
//   npm test                     lint, and the tier `quick`
//   npm test -- --ci             adds the tier `ci`, and one shard of the tier `full`
//   npm test -- --full           adds both tiers whole, and the tests of the previous release
//   npm test -- --previous ...   only the tests of the previous release, or those that the further arguments select
//   npm test -- --shard N        only that shard
//   npm test -- FILE [OPTIONS]   only Vitest, with the tests of all tiers

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { changedFiles, checkFormat, lint } from './test/checks.mjs'
import { runPreviousTests } from './test/previous-release.mjs'
import { runVitest } from './test/run-vitest.mjs'
import { readSources } from './test/sources.mjs'
import { drawFrom, SHARDS } from './test/tiers.mjs'

const drawn = drawFrom(readSources())
const stages = stagesOf(process.argv.slice(2))
const seed = (process.env.CONCLAVE_SEED ??= String(drawn.seed))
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
console.log(['', plan, ...failures.map(failure => `FAILED ${failure}`)].join('\n'))
console.log(`${passed} passed, ${failures.length} failed`)
process.exitCode = failures.length === 0 ? 0 : 1

function stagesOf(args) {
  const tier = name => ({ name: `${name} tests`, run: () => runVitest([], { tier: name }) })
  const shard = number => ({
    name: `shard ${number} of ${SHARDS}`,
    run: () => runVitest([], { tier: 'full', shard: number }),
  })
  const quick = paths => [
    { name: 'lint', run: lint },
    { name: 'format', run: () => checkFormat(paths) },
    tier('quick'),
  ]
  const previous = words => ({ name: 'tests of the previous release', run: () => runPreviousTests(words) })
  const line = args.join(' ')
  if (line === '') return quick(changedFiles())
  if (line === '--ci') return [...quick(['.']), tier('ci'), shard(drawn.shard)]
  if (line === '--full') return [...quick(['.']), tier('ci'), tier('full'), previous([])]
  if (args[0] === '--previous') return [previous(args.slice(1))]
  if (!args.some(word => /^--(ci$|full$|shard)/.test(word)))
    return [{ name: 'tests', run: () => runVitest(args) }]
  const number = Number(/^--shard[ =](\d+)$/.exec(line)?.[1])
  if (number >= 1 && number <= SHARDS) return [shard(number)]
  console.error(
    `usage: npm test -- [--ci | --full | --shard 1..${SHARDS} | [--previous] FILE... [OPTIONS OF VITEST]]`,
  )
  return process.exit(2)
}
