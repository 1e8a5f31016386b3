// Mixes faults on three hosts, which are network namespaces: `npm run test:chaos -- --minutes 15 --seed 7`. Holders of every
// kind of lease, jobs, queues and flows run on Apache ZooKeeper and a store on S3, and a checker reads their journal (`test/cluster/node/faults`).
// With `--agents`, the faults hit clusters of `conclave up` instead: half of the time on the embedded server, and half on an
// ensemble. With `--hub` or `--three-hubs`, the holders know only a hub's URL, and the faults hit the hubs, too.
// A single hub runs its own server for half of the time, and uses a remote server for the other half.
// Every round prints its seed, which repeats the faults of this round.

import { randomInt } from 'node:crypto'
import { readNumbers, runTests } from './test/stress-run.mjs'
import { provide } from './programs.mjs'

const MIXES = { '--hub': 'a mix around a hub', '--three-hubs': 'a mix around three hubs' }
const SET_UPS = ['--agents', ...Object.keys(MIXES)]
const [setUp, ...others] = SET_UPS.filter(flag => process.argv.includes(flag))
const hasAgents = setUp === '--agents'
if (others.length > 0) {
  console.error(`Choose one of ${SET_UPS.join(', ')}.`)
  process.exit(2)
}
const args = process.argv.slice(2).filter(argument => !SET_UPS.includes(argument))
const { minutes, seed } = readNumbers(args, { minutes: 15, seed: randomInt(1_000_000) })
if (process.getuid?.() !== 0) {
  console.error('Only root can create the network namespaces that act as hosts.')
  process.exit(2)
}
if (setUp === undefined && !provide('seaweedfs')) process.exit(2)
const env = { CONCLAVE_SECONDS: minutes * (hasAgents || setUp === '--hub' ? 30 : 60), CONCLAVE_SEED: seed }
if (hasAgents) runTests(['test/cluster/node/chaos.test.ts', '-t', 'three hosts'], env)
else runTests(['test/cluster/node/faults/faults.test.ts', '-t', MIXES[setUp] ?? 'a mix from a seed'], env)
