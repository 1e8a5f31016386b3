import { expect, it } from 'vitest'
import { rotateSecret } from '../../../src/base/secret/rotate-secret.ts'
import { clusterKeys } from '../../../src/base/secret/secret.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'
import { sourceOf } from '../../support/stored-jobs.ts'

it('rotation - two at a time leave one new key', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const [old] = await clusterKeys(zk, layout)
  const source = sourceOf(zk, layout)
  await coordination.passing(Promise.all([rotateSecret(source), rotateSecret(source)]))
  const keys = await clusterKeys(zk, layout)
  expect(keys).toHaveLength(1)
  expect(keys).not.toContainEqual(old)
})
