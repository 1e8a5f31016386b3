import type { ZooKeeper } from '@conclave/client'
import { LeaderElection, type Lease } from '@conclave/recipes'
import { expect, test } from 'vitest'
import { decodeJobRecord, encodeJobRecord } from '../../src/jobs/job-record.ts'
import { ResultWriter } from '../../src/jobs/result-writer.ts'
import { DeposedError } from '../../src/base/znodes/apply-fenced.ts'
import { examineTree } from '../../src/base/znodes/deletion.ts'
import type { JobWrite } from '../../src/jobs/job-write.ts'
import { SimulatedCoordination, type SimulatedClient } from '../support/simulated-coordination.ts'
import { jobRecord, storeJob } from '../support/stored-jobs.ts'

const record = jobRecord()
const job = { record, identity: [] }
const recordOf = () => job

interface Leader extends SimulatedClient {
  readonly lease: Lease
  readonly writer: ResultWriter
}

async function elect(coordination: SimulatedCoordination): Promise<Leader> {
  const { layout } = coordination
  const client = await coordination.connect()
  const lease = await coordination.passing(new LeaderElection(client.zk, layout.election).campaign())
  const writer = new ResultWriter({ zk: client.zk, layout, lease })
  return { ...client, lease, writer }
}

function resultOf(jobId: string, isLast = false): JobWrite {
  const end = { state: 'finished', succeeded: 1, failed: 0, resultBytes: 1 } as const
  const segment = { number: 0, lines: ['[0,0,1,"w",1]'] }
  return { jobId, segment, checkpoint: undefined, pages: [], end: isLast ? end : undefined }
}

/** The parts of a job that are on the servers. */
async function stored(
  { layout }: SimulatedCoordination,
  zk: ZooKeeper,
  jobId: string,
): Promise<{ results: number; state: string; begun: string }> {
  const { children } = await zk.getChildren(layout.results(jobId))
  const { state } = decodeJobRecord((await zk.getData(layout.job(jobId))).data, '')
  return { results: children.length, state, begun: String((await zk.getData(layout.begun(jobId))).data) }
}

test('result writer - a leader writes results and the end of a job together', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, writer } = await elect(coordination)
  await storeJob(zk, coordination.layout, 'j')
  expect(await writer.write([resultOf('j', true)], recordOf)).toEqual(new Map())
  expect(await stored(coordination, zk, 'j')).toMatchObject({ results: 1, state: 'finished' })
})

test('result writer - a deposed leader with a living session changes nothing', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, lease, writer } = await elect(coordination)
  await storeJob(zk, coordination.layout, 'j')
  // Somebody else deletes the znode, and the leader does not know it yet.
  await zk.delete(lease.path)
  const begun = { workerId: 'w', incarnation: 'i', items: [] }
  await expect(writer.write([resultOf('j', true)], recordOf)).rejects.toThrow(DeposedError)
  await expect(writer.writeBegun('j', job, [begun])).rejects.toThrow(DeposedError)
  const { czxid } = (await zk.getData(coordination.layout.job('j'))).stat
  await expect(writer.failJob('j', czxid, { reason: 'no reason', isDamaged: false })).rejects.toThrow(
    DeposedError,
  )
  expect(await stored(coordination, zk, 'j')).toEqual({ results: 0, state: 'submitted', begun: 'null' })
})

test('result writer - a leader whose session has expired is deposed', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, process, writer } = await elect(coordination)
  const other = await coordination.connect()
  await storeJob(zk, coordination.layout, 'j')
  process.hold()
  const writing = writer.write([resultOf('j')], recordOf)
  const refused = expect(writing).rejects.toThrow(DeposedError)
  await coordination.advance(12_000)
  process.heal()
  await coordination.passing(refused)
  expect((await stored(coordination, other.zk, 'j')).results).toBe(0)
})

test('result writer - a write whose reply is lost is applied once', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, writer } = await elect(coordination)
  const connection = coordination.simulated.network.last
  await storeJob(zk, coordination.layout, 'j')
  connection.cutAfter('toClient', 1)
  expect(await coordination.passing(writer.write([resultOf('j', true)], recordOf))).toEqual(new Map())
  expect(coordination.simulated.network.last).not.toBe(connection)
  expect(await stored(coordination, zk, 'j')).toMatchObject({ results: 1, state: 'finished' })
})

test('result writer - a lost write that is now fenced off does not count as a success', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, lease, process, writer } = await elect(coordination)
  const other = await coordination.connect()
  await storeJob(zk, coordination.layout, 'j')
  process.hold('out')
  const writing = writer.write([resultOf('j')], recordOf)
  const refused = expect(writing).rejects.toThrow(DeposedError)
  await coordination.advance(0)
  process.cut()
  await other.zk.delete(lease.path)
  process.heal()
  await coordination.passing(refused)
  expect((await stored(coordination, other.zk, 'j')).results).toBe(0)
})

test('result writer - reports removed jobs, and writes the results of the others', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, writer } = await elect(coordination)
  for (const jobId of ['a', 'c']) await storeJob(zk, coordination.layout, jobId)
  const asked: string[] = []
  const refused = await writer.write(
    ['a', 'b', 'c', 'd'].map(jobId => resultOf(jobId, jobId < 'b')),
    jobId => {
      asked.push(jobId)
      return job
    },
  )
  expect([...refused.keys()]).toEqual(['b', 'd'])
  // The writer asks for each record only once: if a job is removed between two attempts, its record disappears.
  expect(asked).toEqual(['a', 'b', 'c', 'd'])
  expect(await stored(coordination, zk, 'a')).toMatchObject({ results: 1, state: 'finished' })
  expect(await stored(coordination, zk, 'c')).toMatchObject({ results: 1, state: 'submitted' })
})

test('result writer - marks a job as failed despite concurrent changes, unless it is over', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, process, writer } = await elect(coordination)
  const other = await coordination.connect()
  const { layout } = coordination
  await storeJob(zk, layout, 'j')
  const { czxid } = (await examineTree(zk, layout.job('j'), () => true))!.stat
  process.delay(100)
  const failing = writer.failJob('j', czxid, { reason: 'a reason', isDamaged: false })
  // The leader has read the record, and its write is on its way.
  await coordination.advance(250)
  await other.zk.setData(layout.job('j'), encodeJobRecord(jobRecord({ state: 'cancelling' })))
  expect(await coordination.passing(failing)).toBe(true)
  expect(decodeJobRecord((await other.zk.getData(layout.job('j'))).data, '')).toMatchObject({
    state: 'failed',
    reason: 'a reason',
  })
  expect(
    await coordination.passing(writer.failJob('j', czxid, { reason: 'another reason', isDamaged: false })),
  ).toBe(false)
  expect(
    await coordination.passing(writer.failJob('none', czxid, { reason: 'a reason', isDamaged: false })),
  ).toBe(false)
})
