import { expect, test } from 'vitest'
import { unreachableIn } from '../../../src/base/members/unreachable-workers.ts'
import { electLeader } from '../../support/elected-leader.ts'
import { ScriptedWorker } from '../../support/scripted-worker.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

test('unreachable workers - are published until they link or the leader is deposed', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { leader, lease } = await electLeader(coordination)
  const { zk } = await coordination.connect()
  const read = async (term: bigint) => {
    const znodeExists = (await zk.exists(layout.unreachable)) !== null
    return unreachableIn(znodeExists ? (await zk.getData(layout.unreachable)).data : null, term).workers
  }
  expect(await read(lease.fencingToken)).toEqual(new Map())
  await leader.start()
  const worker = new ScriptedWorker('w')
  leader.workerAdded(worker.instance)
  await coordination.until(async () => (await read(lease.fencingToken)).size > 0, 'the list')
  expect(await read(lease.fencingToken)).toEqual(
    new Map([['w', { unreachable: 'refused', absence: { workerId: 'w', sinceMs: expect.any(Number) } }]]),
  )
  expect(await read(lease.fencingToken + 1n)).toEqual(new Map())
  await worker.listen(coordination.simulated)
  await coordination.until(async () => (await read(lease.fencingToken)).size === 0, 'an empty list')
  await leader.close()
})
