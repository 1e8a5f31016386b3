// The project's settings, for many short runs of the same files.

import { BaseSequencer } from 'vitest/node'
import base from '../../vitest.config.ts'

const { CONCLAVE_FILES, CONCLAVE_MUTANT_PLAN, CONCLAVE_TEST_TIMEOUT_MS, CONCLAVE_WORKERS } = process.env
const limitMs = Number(CONCLAVE_TEST_TIMEOUT_MS)

class GivenOrder extends BaseSequencer {
  sort(files) {
    const rankOf = ({ moduleId }) => CONCLAVE_FILES.split(',').findIndex(file => moduleId.endsWith(file))
    return files.toSorted((a, b) => rankOf(a) - rankOf(b))
  }
}

const projects = base.test.projects.map(({ test, resolve, ssr }) => ({
  resolve,
  ssr,
  test: {
    ...test,
    ...(limitMs > 0 && { testTimeout: limitMs, hookTimeout: limitMs }),
    maxWorkers: test.name === 'unit' ? 1 : Number(CONCLAVE_WORKERS),
    // Vite's cache serves many short runs better than a new bundle for each.
    globalSetup: [],
    setupFiles: ['name-tests', ...(CONCLAVE_MUTANT_PLAN ? ['in-process'] : [])].map(
      name => `scripts/mutants/${name}.mjs`,
    ),
    experimental: { fsModuleCache: true, fsModuleCachePath: '../modules' },
  },
}))

export default {
  test: { ...base.test, projects, sequence: { sequencer: GivenOrder, setupFiles: 'list', hooks: 'list' } },
}
