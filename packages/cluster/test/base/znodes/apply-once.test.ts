import { SessionExpiredError, ThrottledError } from '@conclave/client'
import { expect, test } from 'vitest'
import { applyOnce } from '../../../src/base/znodes/apply-once.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

const create = { op: 'create', path: '/made' } as const

test('apply once - a znode that existed before is a failure', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  await zk.create('/made')
  await expect(applyOnce(zk, [create])).rejects.toMatchObject({ code: 'NODE_EXISTS' })
})

test.each([
  ['creates a znode', create],
  ['expects a version', { op: 'setData', path: '/versioned', data: 'new', expectedVersion: 0 } as const],
])('apply once - a transaction that %s succeeds though its answer is lost', async (_what, op) => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  await zk.create('/versioned')
  coordination.simulated.network.last.cutAfter('toClient', 1)
  await coordination.passing(applyOnce(zk, [op]))
})

test('apply once - a throttled transaction is tried again', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const { multi } = zk
  zk.multi = () => {
    zk.multi = multi
    return Promise.reject(new ThrottledError())
  }
  await coordination.passing(applyOnce(zk, [create]))
  expect(await zk.exists('/made')).not.toBeNull()
})

test('apply once - after an unknown outcome, later attempts without a server leave the outcome unknown', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk, process } = await coordination.connect()
  coordination.simulated.network.last.cutAfter('toClient', 1)
  const applying = applyOnce(zk, [create])
  const failed = expect(applying).rejects.toMatchObject({
    name: SessionExpiredError.name,
    outcome: 'unknown',
  })
  await coordination.advance(0)
  process.hold()
  // The client gives up on the next attempt, and the session expires.
  await coordination.advance(15_000)
  process.heal()
  await coordination.passing(failed)
})
