import { expect, test } from 'vitest'
import { namesOf, ownerName } from '../src/live/names.ts'

test.each([
  ['a:1', 'shop.0 on a'],
  ['a:1 ./report.sh', 'shop.0 on a ./report.sh'],
  ['a:12', 'a:12'],
  ['pipeline-81', 'pipeline-81'],
])('names - the lock owner %s is %s', (owner, name) => {
  expect(ownerName(owner, namesOf({ replicaNames: { 'a:1': { name: 'shop.0 on a' } } }))).toBe(name)
})
