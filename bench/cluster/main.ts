// Measures jobs on their whole path: submission, the leader, a worker's thread, the write of the result, and the submitter. The
// server, the leader and each worker have their own processes. Needs Linux.
//
//     npm run bench -- cluster --only waiting,large

import { Choice, readArguments } from '../arguments.ts'
import { buildPreviousRelease, THIS_BUILD } from './builds.ts'
import { compareComputingTasks } from './rows/computing-tasks.ts'
import { compareCrowdedClusters } from './rows/crowded-cluster.ts'
import { compareLargeJobs, compareWithPeers } from './rows/no-op-tasks.ts'
import { compareManyWaitingTasks, compareWaitingTasks } from './rows/waiting-tasks.ts'

const ROWS = ['waiting', 'many-waiting', 'large', 'overhead', 'crowded', 'peers'] as const

const { only, rounds, tasks, seconds, waiting, jobs, release } = readArguments('npm run bench -- cluster', {
  only: new Choice(ROWS),
  rounds: 3,
  /** The size of a job of no-op tasks. */
  tasks: 500_000,
  /** The length of a job whose tasks wait or compute. */
  seconds: 3,
  /** How many tasks wait in one worker. */
  waiting: 10_000,
  /** How many other jobs a crowded cluster has. */
  jobs: 10_000,
  /** The folder of a built checkout. Default: the previous release. */
  release: '',
})

const builds = async (): Promise<Record<string, string>> => ({
  Conclave: THIS_BUILD,
  [release === '' ? 'previous release' : release]: release === '' ? await buildPreviousRelease() : release,
})

const rows: Record<(typeof ROWS)[number], () => Promise<void>> = {
  waiting: () => compareWaitingTasks(rounds, seconds),
  'many-waiting': () => compareManyWaitingTasks(rounds, waiting),
  large: async () => compareLargeJobs(rounds, tasks, await builds()),
  overhead: async () => compareComputingTasks(rounds, seconds, await builds()),
  crowded: () => compareCrowdedClusters(rounds, jobs),
  peers: () => compareWithPeers(rounds, tasks),
}
for (const name of only) await rows[name]()
