import { expect, test } from 'vitest'
import { connectCluster } from '../../../src/node/connect-cluster.ts'

test('value store - one without all functions is refused before anything is connected', async () => {
  const valueStore = { put: () => Promise.resolve() } as never
  await expect(connectCluster({ connect: '127.0.0.1:1', valueStore })).rejects.toThrow(
    'valueStore.get must be a function',
  )
})
