import { expect, test } from 'vitest'
import { Fifo } from '../../src/dispatch/fifo.ts'

test.for([1, 2, 3, 50])('fifo - keeps the order when %i items return in place of two', count => {
  const fifo = new Fifo<number>()
  const returned = [...Array(count).keys()]
  for (const item of [-1, -2, -3]) fifo.push(item)
  expect([fifo.shift(), fifo.shift()]).toEqual([-1, -2])
  fifo.unshift(returned)
  expect(Array.from({ length: fifo.length + 1 }, () => fifo.shift())).toEqual([...returned, -3, undefined])
})
