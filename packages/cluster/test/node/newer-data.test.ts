import { silentLogger } from '@conclave/core'
import { expect, test } from 'vitest'
import { FleetControl } from '../../src/fleet/control/fleet-control.ts'
import { readStatus } from '../../src/operations/observe/status.ts'
import { Schedules } from '../../src/schedules/schedules.ts'
import { ensureCluster } from '../../src/base/znodes/access.ts'
import { removeCluster } from '../../src/base/znodes/clusters.ts'
import { electLeader, submit } from '../support/elected-leader.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'

const REFUSAL = {
  code: 'NEWER_FORMAT',
  message: expect.stringMatching(/format version 99.*upgrade Conclave/),
}

async function znodesBelow(zk, root) {
  const znodes = []
  for await (const { path } of zk.walk(root)) znodes.push([path, await zk.getData(path)])
  return znodes
}

test.each(['uploading', 'submitted', 'cancelling', 'finished', 'removing', 'unheard-of'])(
  'job of a newer version, %s - the leader and its readers change nothing',
  { tags: ['ci'] },
  async state => {
    await using coordination = await SimulatedCoordination.start()
    const { zk } = await coordination.connect()
    const job = await submit(coordination, 2, { retentionMs: 0, jobId: 'newer' })
    const path = coordination.layout.job(job.id)
    await zk.setData(path, JSON.stringify({ ...(await job.record()), format: 99, state }))
    // This would be corrupt in a known format.
    await zk.create(coordination.layout.resultSegment(job.id, 0), 'a new kind of result')
    const before = await znodesBelow(zk, path)
    const { leader, self, failures } = await electLeader(coordination)
    await leader.start()
    await submit(coordination, 1)
    await coordination.until(() => self.assigned.length > 0, 'the task of the other job')
    for (const operation of ['record', 'pause', 'resume', 'retry', 'cancel', 'remove']) {
      await expect(job[operation]()).rejects.toMatchObject(REFUSAL)
    }
    await expect(job.results().next()).rejects.toMatchObject(REFUSAL)
    await expect(submit(coordination, 1, { jobId: 'newer' })).rejects.toMatchObject(REFUSAL)
    const status = await readStatus({ zk, layout: coordination.layout, logger: silentLogger }, 'test')
    expect(status.versionProblems).toEqual([expect.stringContaining(`${path} has format version 99`)])
    await coordination.advance(1_000)
    expect(await znodesBelow(zk, path)).toEqual(before)
    expect(self.assigned).toHaveLength(1)
    expect(failures).toEqual([])
    await leader.close()
  },
)

test('failed attempts of a newer version - do not fail their job', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const job = await submit(coordination, 1)
  await zk.create(coordination.layout.attempts(job.id, 0), '{"format":99}')
  const before = await znodesBelow(zk, coordination.layout.job(job.id))
  const { leader, self, failures } = await electLeader(coordination)
  await leader.start()
  await coordination.advance(1_000)
  expect(await znodesBelow(zk, coordination.layout.job(job.id))).toEqual(before)
  expect([self.assigned, failures]).toEqual([[], []])
  await leader.close()
})

test('cluster, fleet and schedule of a newer version - are refused and stay as they are', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const { layout } = coordination
  const paths = [layout.root, layout.fleet, layout.schedule('nightly')]
  for (const path of paths) {
    await zk.ensurePath(path)
    await zk.setData(path, '{"format":99}')
  }
  const before = await znodesBelow(zk, layout.root)
  const fleet = new FleetControl(zk, layout)
  const schedules = new Schedules(zk, layout, () => ({ next: afterMs => afterMs + 1 }))
  for (const operation of [
    () => ensureCluster(zk, layout),
    () => removeCluster(zk, layout.cluster),
    () => fleet.scale(2),
    () => fleet.drain('node', undefined),
    () => fleet.undrain('node'),
    () => schedules.list(),
    () => schedules.set('nightly', { times: '* * * * *', task: 'work' }),
    () => schedules.pause('nightly'),
    () => schedules.resume('nightly'),
    () => schedules.remove('nightly'),
  ]) {
    await expect(operation()).rejects.toMatchObject(REFUSAL)
  }
  expect(await znodesBelow(zk, layout.root)).toEqual(before)
})

test('new records - carry their format version', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const { layout } = coordination
  await removeCluster(zk, layout.cluster)
  await ensureCluster(zk, layout)
  const job = await submit(coordination, 1)
  await new FleetControl(zk, layout).scale(2)
  const schedules = new Schedules(zk, layout, () => ({ next: afterMs => afterMs + 1 }))
  await schedules.set('nightly', { times: '* * * * *', task: 'work' })
  for (const path of [layout.root, layout.job(job.id), layout.fleet, layout.schedule('nightly')]) {
    expect(JSON.parse(String((await zk.getData(path)).data)), path).toMatchObject({ format: 2 })
  }
  expect(await job.record()).not.toHaveProperty('format')
})
