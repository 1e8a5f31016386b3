import { expect, test } from 'vitest'
import { describeObstacles } from '../../src/connecting/explain-connecting.ts'

test('connecting - the user learns which servers give no session, but only if none does', () => {
  const obstacles = [
    { server: 'zk1:2181', reason: 'ENOTFOUND' },
    { server: 'zk2:2181', reason: 'no quorum' },
  ]
  expect(describeObstacles(obstacles)).toBe(
    'cannot connect yet to zk1:2181 (ENOTFOUND), zk2:2181 (no quorum)',
  )
  expect(describeObstacles([...obstacles, { server: 'zk3:2181', reason: undefined }])).toBeUndefined()
  expect(describeObstacles([])).toBeUndefined()
})
