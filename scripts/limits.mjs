// Fills a cluster to its real limits, on Apache ZooKeeper with the generated settings: `npm run test:limits`. It prints the peak
// memory of the servers and the nodes. Then it fills the memory and the disks of three hubs. It needs Linux, and 16 GB of memory.

import { runTests } from './long-test.mjs'

runTests('test/docs/limits/limits.long.test.ts', 'limits on Apache', { CONCLAVE_FULL_SIZE: 1 })
runTests('test/hub/three-hubs.long.test.ts', '2 GB hold', { CONCLAVE_FULL_SIZE: 1 })
runTests('test/hub/shortages.long.test.ts', 'beyond the size', { CONCLAVE_FULL_SIZE: 1 })
