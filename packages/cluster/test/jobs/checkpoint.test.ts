import { silentLogger } from '@conclave/core'
import { LeaderElection } from '@conclave/recipes'
import { expect, test } from 'vitest'
import { checkpointOf, TaskEndCode } from '../../src/jobs/checkpoint.ts'
import { loadJob } from '../../src/jobs/job-loading.ts'
import type { JobRecord } from '../../src/jobs/job-record.ts'
import { ResultWriter } from '../../src/jobs/result-writer.ts'
import { MAX_SEGMENT_BYTES } from '../../src/base/znodes/segment.ts'
import type { JobWrite } from '../../src/jobs/job-write.ts'
import { TermClock } from '../../src/base/znodes/term-clock.ts'
import { assignments, Driver, job, results, writes } from '../support/dispatch-driver.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'
import { jobRecord, storeJob } from '../support/stored-jobs.ts'

const { none, succeeded, failed } = TaskEndCode
const TASKS = 50
/** How many tasks end before the leader dies. Each result fills a segment. Together, they need a checkpoint. */
const ENDED = 40

/** Lets a leader run the tasks of a job one after another, and returns its writes. Task 3 fails. */
function leadUntil(ended: number): JobWrite[] {
  const json = JSON.stringify('x'.repeat(MAX_SEGMENT_BYTES - 100))
  const driver = new Driver()
  driver.link('w')
  const options = { attempts: 1, concurrency: 1 }
  const written: JobWrite[] = []
  let effects = driver.load(job('j', TASKS, { options }))
  while (written.length < ended) {
    const [next] = assignments(effects)
    const isFailing = next!.items[0]![0] === 3
    const ending = driver.step(
      isFailing ? results(next!, '{"name":"Error","message":"3"}', 'failed') : results(next!, json),
    )
    written.push(...writes(ending).flatMap(effect => effect.writes))
    effects = [...ending, ...driver.step({ type: 'recorded' })]
  }
  return written
}

/** Stores a job whose leader has died. */
async function abandonedJob(coordination: SimulatedCoordination) {
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const record = jobRecord({ taskCount: TASKS })
  await storeJob(zk, layout, 'j', record)
  await zk.create(layout.inputSegment('j', 0))
  const lease = await coordination.passing(new LeaderElection(zk, layout.election).campaign())
  const writer = new ResultWriter({ zk, layout, lease })
  const written = leadUntil(ENDED)
  for (const write of written) await writer.write([write], () => ({ record, identity: [] }))
  const summarized = written.findLast(({ checkpoint }) => checkpoint !== undefined)!.checkpoint!.segments
  const term = {
    zk,
    layout,
    lease,
    platform: zk.platform,
    logger: silentLogger,
    nodeId: 'next',
    onFailure: () => {},
  }
  const clock = new TermClock(term)
  const load = async (changes: Partial<JobRecord> = {}) => {
    const { stat } = await zk.getData(layout.job('j'))
    return loadJob({ zk, layout, clock }, 'j', { record: { ...record, ...changes }, stat })
  }
  return { zk, layout, summarized, load }
}

const endsOf = (...runs: (readonly [count: number, end: number])[]): Uint8Array =>
  Uint8Array.from(runs.flatMap(([count, end]) => Array<number>(count).fill(end)))

test(
  'checkpoint - the next leader reads it instead of the first results, and the segments after it',
  { tags: ['ci'] },
  async () => {
    await using coordination = await SimulatedCoordination.start()
    const { zk, layout, summarized, load } = await abandonedJob(coordination)
    const complete = await load()
    const ends = endsOf([3, succeeded], [1, failed], [ENDED - 4, succeeded], [TASKS - ENDED, none])
    expect(complete).toMatchObject({ ends, nextSegment: ENDED })
    // Only somebody who reads these segments notices the damage.
    for (let segment = 0; segment < summarized; segment++)
      await zk.setData(layout.resultSegment('j', segment), 'damaged')
    expect(await load()).toMatchObject({ ends, nextSegment: ENDED, resultBytes: complete.resultBytes })
    await zk.setData(layout.resultSegment('j', summarized), 'damaged')
    await expect(load()).rejects.toMatchObject({ code: 'CORRUPT_SEGMENT' })
  },
)

test(
  'checkpoint - a retried job runs its failed tasks again, also those in the checkpoint',
  { tags: ['ci'] },
  async () => {
    await using coordination = await SimulatedCoordination.start()
    const { load } = await abandonedJob(coordination)
    const { ends } = await load({ retriedFrom: ENDED })
    expect(ends).toEqual(endsOf([3, succeeded], [1, none], [ENDED - 4, succeeded], [TASKS - ENDED, none]))
  },
)

test('checkpoint - there is none if the tasks have ended in a very irregular order', () => {
  const codes = Uint8Array.from({ length: 30_000 }, (_, index) => index % 2)
  expect(checkpointOf(codes, { segments: 1, resultBytes: 1 })).toBeUndefined()
})
