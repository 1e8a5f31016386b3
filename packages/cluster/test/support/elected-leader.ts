import { silentLogger } from '@conclave/core'
import type { SimulatedProcess } from '@conclave/testing'
import { LeaderElection, type Lease } from '@conclave/recipes'
import { DeathWatch } from '../../src/base/death/death-watch.ts'
import { resolveJobOptions, type JobOptions } from '../../src/jobs/job-options.ts'
import { submitJob } from '../../src/jobs/job-submission.ts'
import { StoredJob, type Job } from '../../src/jobs/job.ts'
import { zxidTokens } from './zxid-tokens.ts'
import { Leader } from '../../src/node/leader/leader.ts'
import { sourceOf } from './stored-jobs.ts'
import { ScriptedWorker } from './scripted-worker.ts'
import type { SimulatedClient, SimulatedCoordination } from './simulated-coordination.ts'

export interface ElectedLeader extends SimulatedClient {
  readonly lease: Lease
  readonly leader: Leader
  /** The leader's own worker. */
  readonly self: ScriptedWorker
  /** Causes faults of the connections to this worker. */
  readonly selfLinks: SimulatedProcess
  /** Why the leader gave up. */
  readonly failures: unknown[]
}

/** Elects a leader without starting it. `campaign` is that of a client that is a candidate already. */
export async function electLeader(
  coordination: SimulatedCoordination,
  nodeId = 'self',
  given: { readonly client?: SimulatedClient; readonly campaign?: Promise<Lease> } = {},
): Promise<ElectedLeader> {
  const { layout, simulated } = coordination
  const client = given.client ?? (await coordination.connect())
  const { zk, process } = client
  const lease = await coordination.passing(
    given.campaign ?? new LeaderElection(zk, layout.election).campaign(),
  )
  const self = new ScriptedWorker(nodeId)
  const selfLinks = simulated.process()
  await self.listen(selfLinks.platform)
  const failures: unknown[] = []
  const { clock } = zk.platform
  const leader = new Leader({
    // The clock of this host is an hour late, because hosts can disagree about the time.
    platform: { ...zk.platform, clock: { ...clock, wallMs: () => clock.wallMs() - 3_600_000 } },
    network: simulated.network,
    logger: silentLogger,
    zk,
    layout,
    lease,
    tokens: zxidTokens(lease),
    nodeId: self.id,
    self: self.endpoint,
    advertised: self.endpoint,
    deathWatch: new DeathWatch({
      platform: zk.platform,
      network: simulated.network,
      logger: silentLogger,
      askWitnesses: () => Promise.resolve('none'),
      endSession: () => Promise.resolve(),
    }),
    handOver: () => Promise.resolve(),
    onResign: () => {},
    onFailure: error => failures.push(error),
  })
  return { zk, process, lease, leader, self, selfLinks, failures }
}

/** Submits a job with these inputs, or with this number of tasks. */
export async function submit(
  coordination: SimulatedCoordination,
  tasks: number | AsyncIterable<unknown>,
  options: Partial<JobOptions> & { readonly submitter?: SimulatedClient; readonly jobId?: string } = {},
): Promise<Job<unknown>> {
  const { submitter = await coordination.connect(), jobId, ...jobOptions } = options
  const { zk } = submitter
  const { layout } = coordination
  const source = sourceOf(zk, layout)
  const context = { ...source, platform: zk.platform, signal: undefined }
  const inputs = typeof tasks === 'number' ? Array.from({ length: tasks }, (_, index) => index) : tasks
  const specification = { task: 'work', ...resolveJobOptions(jobOptions) }
  return new StoredJob(source, await submitJob(context, specification, inputs, jobId))
}
