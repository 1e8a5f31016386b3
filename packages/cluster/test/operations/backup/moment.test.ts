// A cluster goes on during its backup. These tests check that the file shows one moment all the same.

import { SimulatedDisk } from '@conclave/testing'
import { expect, test } from 'vitest'
import { BackupWriter } from '../../../src/operations/backup/backup-writer.ts'
import { saveJobs } from '../../../src/operations/backup/save-jobs.ts'
import { QueueSaver } from '../../../src/operations/backup/save-queues.ts'
import { schedulesAt } from '../../../src/operations/backup/save-schedules.ts'
import { ZnodeCopier } from '../../../src/operations/backup/znode-copier.ts'
import { decodeJobRecord, encodeJobRecord } from '../../../src/jobs/job-record.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'
import { jobRecord, storeJob } from '../../support/stored-jobs.ts'

async function startCopying() {
  const coordination = await SimulatedCoordination.start()
  const [{ layout }, { zk }] = [coordination, await coordination.connect()]
  const writer = await BackupWriter.create({ ...zk.platform, disk: new SimulatedDisk() }, '/file')
  const copier = new ZnodeCopier(zk, layout, writer, undefined)
  return {
    ...{ zk, layout, copier },
    /** Runs `act` before the backup first reads this znode. */
    before(wanted: string, act: () => Promise<unknown>) {
      const read = copier.read.bind(copier)
      copier.read = path =>
        path === wanted ? ((copier.read = read), act().then(() => read(path))) : read(path)
    },
    /** The data in the file, by the rest of their paths. */
    async saved(prefix: string) {
      await writer.flush()
      const znodes = [...writer.znodes].filter(([path]) => path.startsWith(prefix))
      return Object.fromEntries(
        await Promise.all(
          znodes.map(async ([path, extent]) => [
            path.slice(prefix.length),
            (await writer.read(extent)).toString('latin1'),
          ]),
        ),
      )
    },
    [Symbol.asyncDispose]: () => coordination[Symbol.asyncDispose](),
  }
}

test.each([
  ['goes on', undefined, 'submitted', false],
  ['finishes', { state: 'finished' }, 'submitted', false],
  ['is cancelled', { state: 'cancelled' }, 'cancelled', true],
  ['finishes a retry', { state: 'finished', retriedFrom: 1 }, 'finished', true],
] as const)('backup - of a job that %s after the cut', async (_, change, state, hasLateResult) => {
  await using scene = await startCopying()
  const { zk, layout } = scene
  const [job, results] = [layout.job('j'), layout.results('j')]
  await storeJob(zk, layout, 'j')
  await zk.setData(layout.begun('j'), 'begun')
  await zk.create(`${job}/mark-1`)
  await zk.create(`${job}/submitter`, null, { mode: 'ephemeral' })
  await zk.create(`${results}/0`, 'early')
  const { czxid: zxid } = (await zk.exists(`${results}/0`))!
  await zk.create(`${results}/1`, 'late')
  await zk.setData(results, 'checkpoint')
  await zk.create(`${job}/attempts-0`, 'failed')
  if (change !== undefined) await zk.setData(job, encodeJobRecord(jobRecord(change)))

  await saveJobs(scene.copier, { zxid, atMs: 0 })
  const { '': record, ...rest } = await scene.saved('jobs/j')
  expect(decodeJobRecord(Buffer.from(record, 'latin1'), job).state).toBe(state)
  expect(rest).toEqual({
    '/inputs': '',
    '/begun': '',
    '/attempts-0': 'failed',
    '/results': '',
    '/results/0': 'early',
    ...(hasLateResult && { '/results': 'checkpoint', '/results/1': 'late' }),
  })
})

test('backup - has only the jobs that were whole at the cut, and stay so while it reads them', async () => {
  await using scene = await startCopying()
  const { zk, layout, copier } = scene
  for (const state of ['uploading', 'removing'] as const)
    await storeJob(zk, layout, state, jobRecord({ state }))
  await zk.create(layout.job('unreadable'), 'nonsense')
  const remove = () => zk.deleteRecursive(layout.job('j'))
  const finished = encodeJobRecord(jobRecord({ state: 'finished' }))
  await zk.create(layout.job('ended'), finished)
  for (const act of [
    remove,
    () => remove().then(() => storeJob(zk, layout, 'j')),
    () => zk.setData(layout.job('j'), encodeJobRecord(jobRecord({ state: 'removing' }))),
  ]) {
    if ((await zk.exists(layout.job('j'))) === null) await storeJob(zk, layout, 'j')
    const { mzxid: zxid } = await zk.setData(layout.job('ended'), finished)
    await zk.create(layout.job('late'), finished)
    scene.before(layout.inputs('j'), act)
    await saveJobs(copier, { zxid, atMs: 0 })
    expect(await scene.saved('jobs/')).toEqual({ unreadable: 'nonsense', ended: finished.toString('latin1') })
    await zk.delete(layout.job('late'))
  }
})

test('backup - repeats its pass over the queues until nothing that it needs has gone', async () => {
  await using scene = await startCopying()
  const { zk, layout, copier } = scene
  const at = (name: string) => `${layout.queues.root}/${name}`
  for (const name of ['head', 'log/1/0', 'pages/1', 'inbox/frame', 'keeper', 'producers/1', 'pause-all'])
    await zk.ensurePath(at(name))
  const saver = new QueueSaver(copier, layout.jobs)
  scene.before(at('inbox/frame'), () => zk.delete(at('inbox/frame')).then(() => zk.create(at('log/1/1'))))
  expect(await saver.pass()).toBeUndefined()

  // A new leader folds the log, and uses the name of a page again.
  scene.before(at('log/1/1'), async () => {
    for (const name of ['log/1', 'pages/1']) await zk.deleteRecursive(at(name))
    for (const name of ['head', 'log']) await zk.setData(at(name), 'new')
    for (const name of ['pages/1', 'pages/unused']) await zk.create(at(name), 'new')
  })
  expect(await saver.pass()).toBeUndefined()

  scene.before(at('pages/unused'), () => zk.delete(at('pages/unused')))
  expect(await saver.pass()).toMatchObject({ zxid: (await zk.exists(layout.jobs))!.mzxid })
  await saver.saveRest()
  expect(await scene.saved('queues/')).toEqual({ head: 'new', inbox: '', 'pages/1': 'new', 'pause-all': '' })
})

test.each([
  ['was created at the cut', undefined, [10, 10, 0], ['after']],
  ['was created after the cut', undefined, [11, 11, 0], []],
  ['has changed once since the cut', [1, 5, 3], [1, 11, 4], ['before']],
  ['has changed twice', [1, 5, 3], [1, 11, 5], undefined],
  ['was replaced, and has changed', [1, 1, 0], [9, 11, 1], undefined],
  ['is new, and has changed', undefined, [9, 11, 1], undefined],
])('backup - of a schedule that %s', (_, before, after, expected) => {
  const reading = (data: string, [czxid, mzxid, version]: number[] = []) =>
    new Map(czxid === undefined ? [] : [['s', { data, stat: { czxid, mzxid, version } } as never]])
  const chosen = schedulesAt({ zxid: 10n, atMs: 0 }, reading('before', before), reading('after', after))
  expect(chosen && [...chosen.values()].map(({ data }) => data)).toEqual(expected)
})

test('backup - gives each znode its own data, also beyond the reads in flight', async () => {
  await using scene = await startCopying()
  const paths = Array.from({ length: 70 }, (_, at) => `/${at}`)
  await Promise.all(paths.map(path => scene.zk.create(path, path)))
  const data: string[] = []
  for await (const [, znode] of scene.copier.readAll(paths)) data.push(String(znode!.data))
  expect(data).toEqual(paths)
})
