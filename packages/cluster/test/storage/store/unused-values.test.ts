import { expect, test } from 'vitest'
import { UnusedValues } from '../../../src/storage/store/unused-values.ts'
import { stampOf } from '../../../src/base/tasks/job-stamp.ts'
import { decodeValue } from '../../../src/base/tasks/value-encoding.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'
import { jobRecord, storeJob } from '../../support/stored-jobs.ts'

const readTail = ({ hash }) => Promise.resolve(Buffer.from(hash))

test('unused values - a question without an answer proves nothing', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await storeJob(zk, layout, 'hidden')
  await zk.setAcl(layout.job('hidden'), [{ scheme: 'world', id: 'anyone', perms: 2 }])
  const values = ['queues/input-1', 'hidden', 'gone'].map(owner => ({ owner, hash: '1' }))
  const unusedOwners = () => Promise.reject(new Error('no leader'))
  const verdict = await new UnusedValues({ zk, layout, unusedOwners, readTail }).among(values)
  expect(verdict).toMatchObject({ used: [], unused: [{ owner: 'gone' }] })
})

test('unused values - those of an earlier job go, although its id is in use again', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const sweep = new UnusedValues({ zk, layout, unusedOwners: () => Promise.resolve([]), readTail })
  const values = [1, 2, undefined].map(atMs => ({ owner: 'j', hash: `"text"${stampOf(atMs)}` }))
  expect(values.map(({ hash }) => decodeValue(hash))).toEqual(['text', 'text', 'text'])
  await storeJob(zk, layout, 'j', jobRecord({ submittedAtMs: 1 }))
  expect((await sweep.among(values)).unused).toEqual([])
  await zk.deleteRecursive(layout.job('j'))
  await storeJob(zk, layout, 'j', jobRecord({ submittedAtMs: 2 }))
  for (const _round of [1, 2]) expect((await sweep.among(values)).unused).toEqual([values[0]])
})
