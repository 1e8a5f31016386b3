import { UsageError } from '@conclave/core'
import { expect, it } from 'vitest'
import { clusterKeys } from '../../../src/base/secret/secret.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

it('secret - nodes that start together get the same secret', async () => {
  await using coordination = await SimulatedCoordination.start()
  const clients = await Promise.all([coordination.connect(), coordination.connect()])
  const [first, second] = await Promise.all(clients.map(({ zk }) => clusterKeys(zk, coordination.layout)))
  expect(first).toMatchObject([{ length: 32 }])
  expect(first).toEqual(second)
})

it.each([null, '', 'short', 'x'.repeat(33), 'x'.repeat(96)])(
  'the secret %j - is refused: others could guess it',
  async data => {
    await using coordination = await SimulatedCoordination.start()
    const { layout } = coordination
    const { zk } = await coordination.connect()
    await zk.create(layout.secret, data)
    await expect(clusterKeys(zk, layout)).rejects.toThrow(UsageError)
  },
)
