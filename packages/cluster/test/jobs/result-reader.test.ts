import type { ZooKeeper } from '@conclave/client'
import { expect, test } from 'vitest'
import { encodeJobRecord } from '../../src/jobs/job-record.ts'
import { followResults, JobNotFoundError } from '../../src/jobs/result-reader.ts'
import type { ClusterLayout } from '../../src/base/znodes/layout.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'
import { jobRecord, storeJob } from '../support/stored-jobs.ts'

/** The indexes of all results. */
async function follow(zk: ZooKeeper, layout: ClusterLayout, jobId: string): Promise<readonly number[]> {
  const indexes: number[] = []
  for await (const results of followResults(zk, layout, jobId))
    indexes.push(...results.map(({ index }) => index))
  return indexes
}

/** Writes a segment with one result, and with the last one the end of the job. */
async function writeResult(
  zk: ZooKeeper,
  layout: ClusterLayout,
  { jobId, index, isLast }: { readonly jobId: string; readonly index: number; readonly isLast: boolean },
): Promise<void> {
  const end = encodeJobRecord(jobRecord({ state: 'finished' }))
  await zk.multi([
    { op: 'create', path: layout.resultSegment(jobId, index), data: `[${index},0,1,"w",null]` },
    ...(isLast ? [{ op: 'setData', path: layout.job(jobId), data: end } as const] : []),
  ])
}

test('result reader - misses no result, whenever it is written', { tags: ['ci'] }, async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const reader = await coordination.connect()
  // Each request of the reader takes 200 ms.
  reader.process.delay(100)
  for (let firstMs = 0; firstMs <= 600; firstMs += 50) {
    const jobId = `job-${firstMs}`
    await storeJob(zk, layout, jobId)
    const reading = follow(reader.zk, layout, jobId)
    await coordination.advance(firstMs)
    await writeResult(zk, layout, { jobId, index: 0, isLast: false })
    await coordination.advance(firstMs % 300)
    await writeResult(zk, layout, { jobId, index: 1, isLast: true })
    expect(await coordination.passing(reading), jobId).toEqual([0, 1])
  }
})

test('result reader - notices a change that arrives with the reply to its read', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const reader = await coordination.connect()
  await storeJob(zk, layout, 'j')
  // The job's record and the event of its watch are delivered at once.
  reader.process.hold('in')
  const reading = follow(reader.zk, layout, 'j')
  await coordination.advance(0)
  await writeResult(zk, layout, { jobId: 'j', index: 0, isLast: true })
  reader.process.heal()
  expect(await coordination.passing(reading)).toEqual([0])
})

test('result reader - ends with a job that is cancelled while it waits for more', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await storeJob(zk, layout, 'j')
  const reading = follow(zk, layout, 'j')
  await coordination.advance(0)
  await writeResult(zk, layout, { jobId: 'j', index: 0, isLast: false })
  await coordination.advance(0)
  await zk.setData(layout.job('j'), encodeJobRecord(jobRecord({ state: 'cancelled' })))
  expect(await coordination.passing(reading)).toEqual([0])
})

test.each([
  ['a pause of the process', 'freeze', 'thaw'],
  ['a long time without servers', 'hold', 'heal'],
] as const)('result reader - continues after %s', async (_what, begin, end) => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const reader = await coordination.connect()
  await storeJob(zk, layout, 'j')
  reader.process.delay(100)
  const reading = follow(reader.zk, layout, 'j')
  await coordination.advance(150)
  reader.process[begin]()
  await coordination.advance(30_000)
  await writeResult(zk, layout, { jobId: 'j', index: 0, isLast: true })
  reader.process[end]()
  expect(await coordination.passing(reading)).toEqual([0])
})

test('result reader - ends when the removal of the job begins', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await storeJob(zk, layout, 'j')
  const ended = expect(follow(zk, layout, 'j')).rejects.toThrow(JobNotFoundError)
  await coordination.advance(0)
  await zk.setData(layout.job('j'), encodeJobRecord(jobRecord({ state: 'removing' })))
  await coordination.passing(ended)
})
