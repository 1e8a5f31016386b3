// Sends the same random operations to Apache ZooKeeper and the embedded server until their replies differ, or
// until Ctrl-C: `npm run test:differential -- --seed 7`. With `--operations N` it ends after that many.
// Without `--seed` it chooses one and prints it.

import { randomInt } from 'node:crypto'
import { readNumbers, runTests } from './long-test.mjs'

const { seed, operations } = readNumbers({ seed: randomInt(2 ** 31), operations: Infinity })
console.log(`seed ${seed}`)
runTests('test/server/differential', 'with reconnects', {
  CONCLAVE_SEED: seed,
  CONCLAVE_OPERATIONS: operations,
})
