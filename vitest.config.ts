import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { NEEDS } from './scripts/needs.mjs'
import { LANES, runsAlone, secondsOf } from './scripts/test/durations.mjs'
import { readSources } from './scripts/test/sources.mjs'
import { mayHaveTier, TIERS } from './scripts/test/tiers.mjs'

const { CONCLAVE_TEST_TIER: tier, CONCLAVE_TEST_PLAN: plan, NODE_EXTRA_CA_CERTS } = process.env
// Node.js parses these certificates at every start, which takes as long as the rest of the start. Only npm needs them.
if (NODE_EXTRA_CA_CERTS !== undefined) {
  process.env.NPM_EXTRA_CA_CERTS = NODE_EXTRA_CA_CERTS
  delete process.env.NODE_EXTRA_CA_CERTS
}

/** `scripts/test/run-vitest.mjs` may limit the files. */
const { paths }: { paths?: string[] } = plan === undefined ? {} : JSON.parse(readFileSync(plan, 'utf8'))
const files = readSources()
  .filter(file => file.path.endsWith('.test.ts') && (tier === undefined || mayHaveTier(file, tier)))
  .filter(({ path }) => paths?.includes(path) ?? true)

/** Starts the longest files first, so that no worker is idle at the end. */
class LongestFirst extends BaseSequencer {
  override async sort(specs: TestSpecification[]): Promise<TestSpecification[]> {
    const secondsFor = ({ project, moduleId }: TestSpecification): number =>
      secondsOf(relative(project.config.root, moduleId))
    return (await super.sort(specs)).sort((a, b) => secondsFor(b) - secondsFor(a))
  }
}

/** A file that replaces a module cannot share its process, and needs Vite. The tests in `test` need Linux. */
function projectOf({ path, text }: { path: string; text: string }): string | undefined {
  if (path.startsWith('packages/')) return text.includes('/virtual-modules.ts') ? 'system' : 'unit'
  if (process.platform !== 'linux' && tier !== undefined) return undefined
  return runsAlone(path) ? 'alone' : 'system'
}

function settingsOf(name: string) {
  return {
    name,
    include: files.filter(file => projectOf(file) === name).map(({ path }) => path),
    runner: fileURLToPath(new URL('scripts/test/runner.mjs', import.meta.url)),
    // Node.js loads compiled code itself, which is faster than Vite.
    server: {
      deps: {
        external: [/\/packages\/[^/]+\/dist\//, /\/bundled-tests-/, /\/scripts\/(test\/)?[\w-]+\.mjs$/],
      },
    },
    experimental: { fsModuleCache: true },
    // CI may keep only the summary, and by default it shows a checker's findings as `[ Array(1) ]`.
    chaiConfig: { truncateThreshold: 500 },
    // Only for tests that hang. On a busy machine, a test can take fifty times as long.
    testTimeout: 300_000,
    hookTimeout: 300_000,
  }
}

// In unit tests, packages import each other's sources. System tests start processes and threads, which Node.js cannot
// run from TypeScript, so they use `dist`, as users do.
const conditions = ['@conclave/source', 'node', 'import', 'default']

const projects = [
  {
    resolve: { conditions },
    ssr: { resolve: { conditions, externalConditions: conditions } },
    test: {
      ...settingsOf('unit'),
      globalSetup: 'scripts/test/bundle-tests.mjs',
      setupFiles: 'test/support/seed-properties.ts',
      // A pure unit test owns no port and no process: one worker for many files is five times faster.
      isolate: false,
    },
  },
  // A new worker costs a second. But the files of a CI run vary, and a leak between two of them would be hard to repeat.
  { test: { ...settingsOf('system'), isolate: tier !== 'quick' } },
  { test: { ...settingsOf('alone'), maxWorkers: 1, sequence: { groupOrder: 1 } } },
]

export default defineConfig({
  test: {
    // More workers starve the tests' servers, and sessions expire.
    maxWorkers: Math.floor(availableParallelism() * (tier === 'full' ? LANES / 2 : 1)),
    ...(tier === 'full' && { sequence: { sequencer: LongestFirst } }),
    tags: [
      ...Object.entries(TIERS).map(([name, description]) => ({ name, description })),
      ...Object.entries(NEEDS).map(([name, { requires }]) => ({
        name,
        description: `Requires ${requires}.`,
      })),
    ],
    projects,
  },
})
