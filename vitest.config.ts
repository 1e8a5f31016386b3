import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { TEST_PROGRAMS } from './scripts/programs.mjs'
import './scripts/zookeeper.mjs'

// In unit tests packages import each other's sources, so they need no build. System tests start processes and threads,
// which Node.js cannot run from TypeScript, so all of it runs from `dist`, as at its users'.
const conditions = ['@conclave/source', 'node', 'import', 'default']
// Node.js parses these certificates at every start, which takes as long as the rest of the start. Only npm needs them.
const { NODE_EXTRA_CA_CERTS } = process.env
if (NODE_EXTRA_CA_CERTS !== undefined) {
  process.env.NPM_EXTRA_CA_CERTS = NODE_EXTRA_CA_CERTS
  delete process.env.NODE_EXTRA_CA_CERTS
}

/** Only for tests that hang. On a busy machine, a test can take fifty times as long. */
const limits = { testTimeout: 300_000, hookTimeout: 300_000 }
const shared = {
  resolve: { conditions },
  ssr: { resolve: { conditions, externalConditions: conditions } },
}

/** Vitest keeps the compiled tests and sources on disk, so a later run compiles only the files that have changed. */
const cached = { experimental: { fsModuleCache: true } }

/** The settings for tests that start processes. */
const processes = {
  ...cached,
  globalSetup: 'scripts/bundle.mjs',
  // Node.js loads the compiled packages itself, which is faster than Vite.
  server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
  // Much of their time they wait: for a timeout, a disk, a process that starts.
  maxWorkers: 4,
  // CI may keep only the summary, and by default it shows a checker's findings as `[ Array(1) ]`.
  chaiConfig: { truncateThreshold: 500 },
  ...limits,
}
const LONG_TESTS = '{test,packages/*/test}/**/*.long.test.ts'

export default defineConfig({
  test: {
    tags: [
      { name: 'apache-zookeeper', description: 'Starts Apache ZooKeeper.' },
      { name: 'browser', description: 'Opens the dashboard in Chromium.' },
      { name: 'compiler', description: 'Starts a further TypeScript compiler.' },
      { name: 'curator-and-kazoo', description: 'Runs programs in Java and Python.' },
      { name: 'current-zookeeper', description: 'Needs the pinned release of Apache ZooKeeper.' },
      { name: 'linux', description: 'Needs signals, sockets, shells or the paths of Linux.' },
      { name: 'root', description: 'Creates network namespaces or mounts a disk.' },
      { name: 'shells', description: 'Types into bash, zsh and fish on a terminal.' },
      { name: 'slow', description: 'Runs in `test:long`, to keep `npm test` short.' },
      { name: 'smoke', description: 'Stays in `npm test`, although another tag would move it.' },
      { name: 'thorough', description: 'Runs in `test:thorough`, to keep `.ci/run` short.' },
      ...TEST_PROGRAMS.map(name => ({ name, description: `Runs ${name}.` })),
    ],
    projects: [
      {
        ...shared,
        test: {
          name: 'unit',
          include: ['packages/*/test/**/*.test.ts'],
          exclude: [LONG_TESTS, '**/node_modules/**'],
          // A pure unit test owns no port and no process: one worker for many files is five times faster.
          isolate: false,
          // By default, Vitest keeps one core for itself.
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 0 },
          ...cached,
          ...limits,
        },
      },
      {
        test: {
          ...processes,
          name: 'system',
          include: ['test/**/*.test.ts'],
          exclude: [LONG_TESTS, '**/node_modules/**'],
          // After the unit tests: what fails there explains what fails here.
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          ...processes,
          name: 'long',
          include: [LONG_TESTS],
          // Each of these files starts several servers, or a compiler.
          maxWorkers: 3,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
})
