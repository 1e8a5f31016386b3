import { expect, test } from 'vitest'
import { outputOf, Stage } from '../../support/stage.ts'

test.each(['server', 'hub'] as const)('scale - simultaneous changes all count, with a %s', async servers => {
  await using stage = new Stage()
  await stage[servers]()
  const cluster = await stage.connect()
  await cluster.scale(1, { name: 'web' })
  await Promise.all(Array.from({ length: 6 }, () => outputOf(stage.conclave('scale --name web +1'))))
  expect((await cluster.status()).programs).toMatchObject([{ target: { min: 7, max: 7 } }])
})
