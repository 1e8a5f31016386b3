// Runs tests of the suite at a size for which no tier has the time: `npm run test:stress -- NAME [--OPTION N]...`.

import { randomInt } from 'node:crypto'
import { readNumbers, runTests } from './test/stress-run.mjs'

const RUNS = {
  /** Sends the same random operations to Apache ZooKeeper and the embedded server, until their replies differ. */
  differential(args) {
    const { seed, operations } = readNumbers(args, { seed: randomInt(2 ** 31), operations: Infinity })
    console.log(`seed ${seed}`)
    runTests(['test/server/differential', '-t', 'with reconnects'], {
      CONCLAVE_SEED: seed,
      CONCLAVE_OPERATIONS: operations,
    })
  },

  /** 2,000 seeds take a quarter of an hour for the simulations, and four minutes for each recipe. */
  faults(args) {
    const { seed, seeds } = readNumbers(args, { seed: 0, seeds: 2_000 })
    const env = { CONCLAVE_SEED: seed, CONCLAVE_SEEDS: seeds }
    runTests(['simulation.test.ts', '-t', 'simulation'], env)
    runTests(['under-faults.test.ts', '-t', 'with a fault at any message'], env)
    runTests(['test/client/faults-at-every-byte', '-t', 'a conversation'], { CONCLAVE_BYTE_STEP: 1 })
  },

  /** Needs 16 GB of memory. */
  limits(args) {
    readNumbers(args, {})
    const env = { CONCLAVE_FULL_SIZE: 1 }
    runTests(['test/docs/limits', '-t', 'limits on Apache'], env)
    runTests(['test/hub/three-hubs', '-t', '2 GB hold'], env)
    runTests(['test/hub/shortages', '-t', 'beyond the size'], env)
  },

  locks(args) {
    const { processes, increments } = readNumbers(args, { processes: 50, increments: 3_000 })
    runTests(['test/recipes/shared-file', '-t', 'no increment is lost'], {
      CONCLAVE_PROCESSES: processes,
      CONCLAVE_INCREMENTS: increments,
    })
    runTests(['test/recipes/shell-scripts', '-t', 'no increment is lost'], {
      CONCLAVE_PROCESSES: processes,
      // The start of a command takes much longer than an increment.
      CONCLAVE_INCREMENTS: Math.ceil(increments / 10),
      CONCLAVE_SESSION_TIMEOUT: '10s',
    })
  },

  /** The arguments go to Vitest. */
  pauses(args) {
    runTests(['node/pauses/pauses.test', 'node/pauses/hubs.test', ...args], { CONCLAVE_ALL_PAUSES: 1 })
  },

  scale(args) {
    const { znodes, sessions } = readNumbers(args, { znodes: 1_000_000, sessions: 3_000 })
    runTests(['test/server/storage-compatibility', '-t', 'znodes and'], {
      CONCLAVE_ZNODES: znodes,
      CONCLAVE_SESSIONS: sessions,
    })
  },
}

const [name = '', ...args] = process.argv.slice(2)
if (!Object.hasOwn(RUNS, name)) {
  console.error(
    `usage: npm run test:stress -- NAME [OPTIONS]\nNAME is one of: ${Object.keys(RUNS).join(', ')}`,
  )
  process.exit(2)
}
RUNS[name](args)
