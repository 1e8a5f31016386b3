import { expect, test } from 'vitest'
import { YoungMap } from '../src/young-map.ts'

test('young map - keeps its entries and their order while many others come and go', () => {
  const map = new YoungMap<number, string>()
  for (let key = 0; key < 5_000; key++) {
    map.set(key, `value ${key}`)
    if (key % 2_000 !== 0) map.delete(key)
  }

  expect([...map]).toEqual([0, 2_000, 4_000].map(key => [key, `value ${key}`]))
  expect([map.size, map.has(1), map.get(2_000)]).toEqual([3, false, 'value 2000'])
})
