import { UnimplementedError } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { encodeJobRecord, type JobRecord } from '../../src/jobs/job-record.ts'
import { JobWatcher } from '../../src/jobs/job-watcher.ts'
import { SimulatedCoordination, type SimulatedClient } from '../support/simulated-coordination.ts'
import { jobRecord } from '../support/stored-jobs.ts'

const record = (state: JobRecord['state']): Buffer => encodeJobRecord(jobRecord({ state }))

interface Watched extends SimulatedClient {
  readonly watcher: JobWatcher
  /** The reports of the watcher, as `job state`, `job removed` or `failure`. */
  readonly told: string[]
}

async function watched(coordination: SimulatedCoordination): Promise<Watched> {
  const client = await coordination.connect()
  const told: string[] = []
  const watcher = new JobWatcher(
    { zk: client.zk, layout: coordination.layout, logger: silentLogger },
    {
      onRecord: (jobId, job) => told.push(`${jobId} ${job.record.state}`),
      onRemoved: jobId => told.push(`${jobId} removed`),
      onFailure: () => told.push('failure'),
    },
  )
  return { ...client, watcher, told }
}

test('job watcher - reports every job, each change and its removal', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await zk.create(layout.job('a'), record('submitted'))
  const { watcher, told } = await watched(coordination)
  await watcher.start()
  expect(told.splice(0)).toEqual(['a submitted'])
  await zk.create(layout.job('b'), record('uploading'))
  for (const state of ['submitted', 'finished'] as const) {
    await coordination.advance(0)
    await zk.setData(layout.job('b'), record(state))
  }
  await coordination.advance(0)
  expect(told.splice(0)).toEqual(['b uploading', 'b submitted', 'b finished'])
  await zk.delete(layout.job('a'))
  await coordination.advance(0)
  expect(told).toEqual(['a removed'])
})

test('job watcher - misses no new or removed job while it reads others', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await zk.create(layout.job('a'), record('submitted'))
  const { watcher, told, process } = await watched(coordination)
  process.delay(100)
  const started = watcher.start()
  // The watch is set, the list has arrived, and the requests for the records are in flight.
  await coordination.advance(650)
  await zk.create(layout.job('b'), record('submitted'))
  await coordination.advance(250)
  await zk.delete(layout.job('a'))
  await coordination.passing(started)
  await coordination.advance(1_000)
  expect(told).toEqual(['a submitted', 'b submitted', 'a removed'])
})

test('job watcher - reports nothing after close', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  for (const jobId of ['a', 'b']) await zk.create(layout.job(jobId), record('submitted'))
  const { watcher, told, process } = await watched(coordination)
  await watcher.start()
  told.length = 0
  process.delay(100)
  await zk.setData(layout.job('a'), record('finished'))
  await zk.delete(layout.job('b'))
  await zk.create(layout.job('c'), record('submitted'))
  // The watch events have arrived, and the watcher has sent the next requests.
  await coordination.advance(150)
  expect(told.splice(0)).toEqual(['b removed'])
  await zk.delete(layout.job('a'))
  watcher.close()
  await coordination.advance(1_000)
  expect(told).toEqual([])
})

test('job watcher - does not report a job that is removed while its record is read', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await zk.create(layout.job('a'), record('submitted'))
  const { watcher, told, process } = await watched(coordination)
  await watcher.start()
  process.delay(100)
  await zk.setData(layout.job('a'), record('cancelling'))
  await coordination.advance(150)
  await zk.delete(layout.job('a'))
  await coordination.advance(1_000)
  expect(told).toEqual(['a submitted', 'a removed'])
})

test('job watcher - reports a failed read', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const { watcher, told, process } = await watched(coordination)
  await watcher.start()
  process.delay(100)
  await zk.create(layout.job('a'), record('submitted'))
  // The watch event has arrived. The session expires before the record arrives.
  await coordination.advance(150)
  process.hold()
  await coordination.advance(11_000)
  process.heal()
  await coordination.advance(1_000)
  expect(told).toEqual(['failure'])
})

test('job watcher - tells a job from a later one with the same id', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await zk.create(layout.job('a'), record('submitted'))
  const { watcher, told, process } = await watched(coordination)
  await watcher.start()
  process.hold()
  process.cut()
  await zk.delete(layout.job('a'))
  await zk.create(layout.job('a'), record('paused'))
  process.heal()
  await coordination.advance(3_000)
  expect(told).toEqual(['a submitted', 'a removed', 'a paused'])
})

test.each([
  ['with a recursive watch', true],
  ['on a server before 3.6', false],
])(
  'job watcher - knows exactly the existing jobs after changes and lost connections, %s',
  { tags: ['ci'] },
  async (_, isNew) => {
    for (let seed = 1; seed <= 4; seed++) {
      await using coordination = await SimulatedCoordination.start()
      const { layout } = coordination
      const random = seededRandom(seed)
      const { zk } = await coordination.connect()
      const { watcher, told, process, zk: watching } = await watched(coordination)
      if (!isNew) watching.watch = () => Promise.reject(new UnimplementedError())
      await watcher.start()
      process.delay(20)
      const stored = new Map<string, string>()
      for (let step = 0; step < 100; step++) {
        const jobId = `j${Math.floor(random.float() * 8)}`
        const state = random.float() < 0.5 ? 'submitted' : 'finished'
        const isRemoval = stored.has(jobId) && random.float() < 0.6
        if (isRemoval) await zk.delete(layout.job(jobId))
        else if (stored.has(jobId)) await zk.setData(layout.job(jobId), record(state))
        else await zk.create(layout.job(jobId), record(state))
        if (isRemoval) stored.delete(jobId)
        else stored.set(jobId, state)
        if (step % 33 === 31) process.cut()
        await coordination.advance(random.float() < 0.5 ? 0 : random.float() * 40)
      }
      await coordination.advance(5_000)
      const last = new Map(told.map(line => line.split(' ') as [string, string]))
      expect(new Map([...last].filter(([, state]) => state !== 'removed')), `seed ${seed}`).toEqual(stored)
    }
  },
)

test('job watcher - works beside a watch of the program on the list of jobs', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { watcher, told, zk } = await watched(coordination)
  await zk.watch(layout.jobs)
  await watcher.start()
  await zk.create(layout.job('a'), record('submitted'))
  await coordination.advance(0)
  expect(told).toEqual(['a submitted'])
})
